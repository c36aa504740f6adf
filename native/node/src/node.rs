//! Starts and stops a member with its threads, and passes calls to them. Results return through `poll` and `committed`.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::os::fd::RawFd;
use std::path::Path;
use std::sync::mpsc;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::Bytes;
use mio::{Poll, Waker};
use raft::eraftpb::{Entry, EntryType};
use tinysns_member::{state_index, Archive, Change, Event, Member, NodeId, Opening, Status, Ticket, Unusable};

use crate::clock;
use crate::disk::log::Log;
use crate::disk::log_thread::LogThread;
use crate::disk::space::{Space, SpaceNote};
use crate::disk::watch::DiskWatch;
use crate::event_loop::{EventLoop, LISTENER, WAKER};
use crate::inbox::{Inbox, Overloaded};
use crate::link::frame::COMMAND_BYTES;
use crate::link::greeting::{life, Identity};
use crate::link::links::Links;
use crate::link::listen;
use crate::link::tls::Tls;
use crate::outbox::{Batch, Outbox, Output};
use crate::published::Published;
use crate::settings::{Settings, StartError};
use crate::state_lag::StateLag;
use crate::threads::{self, Signals};

/// Creates the log of a member of a new group. It is durable when this returns. `index`: the log index of the state
/// with which all members begin; 1 for an empty one.
///
/// Can be repeated: does nothing if the log was created in the same way and never used. Any other log that exists
/// is `Unusable`.
pub fn found(path: &Path, voters: &[NodeId], learners: &[NodeId], index: u64) -> Result<(), StartError> {
    // small files are enough for one record, and the log can use files of any size
    Log::open(path, FOUNDING_FILE_MB, FOUNDING_FILE_MB)?.found_behind(voters, learners, index)
}

/// Returns the last term of a log that no member has open, and the entries that a state with these indexes lacks. That
/// can change its files. A log with which that state could not start is `Unusable`.
pub fn read_log(path: &Path, applied: u64, installed: u64) -> Result<(u64, Vec<LogEntry>), StartError> {
    let log = Log::open(path, FOUNDING_FILE_MB, FOUNDING_FILE_MB)?;
    let records = log.records()?;
    let after = state_index(&records, applied, installed)?;
    let first = (after + 1).min(records.last).max(records.base.index + 1); // the last entry has the term
    let entries = if first > records.last { Vec::new() } else { log.entries(first, records.last + 1, usize::MAX)? };
    let term = entries.last().map_or(records.base.term, |entry| entry.term);
    let later = entries.into_iter().filter(|entry| entry.index > after);
    Ok((term, later.map(|entry| LogEntry::new(entry, records.hard.commit)).collect()))
}

const FOUNDING_FILE_MB: u64 = 16;

pub struct Node {
    inbox: Arc<Inbox>,
    outbox: Arc<Outbox>,
    published: Arc<Published>,
    log: Arc<Log>,
    space: Arc<SpaceNote>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// Figures of a node, in addition to the `Status` of its member. For people.
#[derive(Clone, Copy, Debug)]
pub struct Counters {
    pub fsyncs: u64,
    /// Turns of the event loop.
    pub turns: u64,
    /// How often Python was woken.
    pub wakes: u64,
    /// How long slow writes to the log have taken recently.
    pub usual_write: Duration,
    pub log_bytes: u64,
    pub space: Space,
}

/// A durable entry of the log, for display or a salvage.
pub struct LogEntry {
    pub index: u64,
    pub term: u64,
    pub is_committed: bool,
    /// None: the entry changes the membership.
    pub data: Option<Bytes>,
}

impl LogEntry {
    fn new(entry: Entry, committed: u64) -> LogEntry {
        let data = (entry.get_entry_type() == EntryType::EntryNormal).then_some(entry.data);
        LogEntry { index: entry.index, term: entry.term, is_committed: entry.index <= committed, data }
    }
}

impl Node {
    /// Opens the log, compares it with the state, and starts the threads.
    pub fn start(settings: Settings) -> Result<Node, StartError> {
        settings.validate().map_err(StartError::Invalid)?;
        let tls = settings.tls.as_ref().map(Tls::load).transpose().map_err(StartError::Invalid)?;
        let _signals = Signals::block(); // signals must reach Python's main thread, not these threads
        let log = Arc::new(Log::open(&settings.path, settings.file_mb, settings.keep_mb)?);
        let member = open_member(&settings, &log)?;
        log.delete_abandoned_files()?;
        log.measure();
        let poll = Poll::new().map_err(no_descriptor)?;
        let listener = listen(settings.listen, poll.registry(), LISTENER).map_err(|error| {
            StartError::CannotListen(format!("cannot listen for members on {}: {error}", settings.listen))
        })?;
        let space = Space::of(&settings.path).map_err(|error| no_statistics(&settings.path, &error))?;
        let space = Arc::new(SpaceNote::new(space));
        let waker = Waker::new(poll.registry(), WAKER).map_err(no_descriptor)?;
        let inbox = Arc::new(Inbox::new(waker, settings.first_ticket(), member.room()));
        let outbox = Arc::new(Outbox::new(log.clone()).map_err(no_descriptor)?);
        outbox.set_applied(settings.applied);
        let published = Arc::new(Published::new(&member));
        let (jobs, queue) = mpsc::channel();
        let event_loop = EventLoop {
            links: Links::new(
                identity(&settings, &log, &member),
                settings.timing,
                other_addresses(&settings),
                poll.registry().try_clone().map_err(no_descriptor)?,
                listener,
                tls,
            ),
            poll,
            member,
            log: log.clone(),
            jobs,
            disk: DiskWatch::new(log.notes.clone(), space.clone(), settings.reserve_bytes, settings.timing.disk_stall),
            inbox: inbox.clone(),
            outbox: outbox.clone(),
            published: published.clone(),
            state_lag: StateLag::new(settings.stuck),
        };
        let log_thread = LogThread {
            log: log.clone(),
            path: settings.path,
            reserve_bytes: settings.reserve_bytes,
            jobs: queue,
            inbox: inbox.clone(),
            space: space.clone(),
        };
        let threads = vec![
            threads::spawn("tinysns-log", move || log_thread.run()).map_err(no_thread)?,
            threads::spawn("tinysns-loop", move || event_loop.run()).map_err(no_thread)?,
        ];
        Ok(Node { inbox, outbox, published, log, space, threads: Mutex::new(threads) })
    }

    /// A descriptor that is readable when `poll` or `committed` has something.
    pub fn fileno(&self) -> RawFd {
        self.outbox.fileno()
    }

    /// Returns the events since the last call, in order, except committed entries.
    pub fn poll(&self) -> Vec<Output> {
        self.outbox.poll()
    }

    /// Returns the next committed entries, about `max_bytes` of them. If more are left, `fileno` is readable again.
    pub fn committed(&self, max_bytes: usize) -> Option<Batch> {
        self.outbox.committed(max_bytes)
    }

    /// The state has applied the entries up to this index. A member whose state stands still steps aside.
    pub fn applied(&self, index: u64) {
        self.outbox.set_applied(index);
    }

    /// Proposes all of these commands, in this order and after all earlier ones of this node, or none of them. Without
    /// a leader they wait. None may have more than `COMMAND_BYTES`.
    pub fn propose(&self, commands: Vec<Bytes>) -> Result<(), Overloaded> {
        assert!(commands.iter().all(|command| command.len() <= COMMAND_BYTES), "it would fit into no frame");
        self.inbox.propose(commands)
    }

    /// Begins a linearizable read, and returns its ticket, which comes back in `Output::Reads`.
    pub fn read_index(&self) -> Ticket {
        self.inbox.read()
    }

    /// Sets how long committed entries may wait before they wake Python. Those with proposals of this node never wait.
    /// Unless `lazy` is zero, a follower may also learn of a commit only with the next heartbeat.
    pub fn lazy(&self, lazy: Duration) {
        self.inbox.lazy(lazy);
    }

    /// The state that `Output::StateWanted` requested is durable, at this index.
    pub fn installed(&self, index: u64) {
        self.applied(index);
        self.inbox.event(Event::Installed { index });
    }

    /// The state is durable up to `index`. The log may drop the entries up to there, except the last `keep`.
    /// `is_tight`: it keeps no more for a member that copies a snapshot.
    pub fn compact(&self, index: u64, keep: u64, is_tight: bool) {
        self.inbox.event(Event::Compact { index, keep, is_tight });
    }

    /// Hands leadership to the best other member, if this one leads.
    pub fn transfer(&self) {
        self.inbox.event(Event::Transfer);
    }

    /// True: asks the leader to set this member aside, so that it votes, but is the last to lead.
    pub fn stay_aside(&self, stays: bool) {
        self.inbox.event(Event::StayAside(stays));
    }

    /// Proposes this change of membership, if this member leads and it is safe. `Output::Decided` follows.
    pub fn change(&self, change: Change) {
        self.inbox.event(Event::Change(change));
    }

    /// See `Member::members`.
    pub fn members(&self) -> (Vec<NodeId>, Vec<NodeId>) {
        self.published.members()
    }

    pub fn status(&self) -> Status {
        self.published.status()
    }

    /// Reads about `max_bytes` of the entries after this index, on the caller's thread. See `Log::peek`.
    pub fn read_log(&self, after: u64, max_bytes: usize) -> Option<Vec<LogEntry>> {
        // Up to the commit index, the disk can still hold entries that are being replaced. Those handed out are final.
        let status = self.status();
        let committed = status.commit.min(status.handed_out);
        let entries = self.log.peek(after.saturating_add(1).max(status.first), max_bytes)?;
        Some(entries.into_iter().map(|entry| LogEntry::new(entry, committed)).collect())
    }

    pub fn counters(&self) -> Counters {
        Counters {
            fsyncs: self.log.notes.fsyncs(),
            turns: self.published.turns(),
            wakes: self.outbox.wakes(),
            usual_write: self.log.notes.usual(),
            log_bytes: self.log.bytes(),
            space: self.space.get(),
        }
    }

    /// Ends the threads, and closes links and log. On a stalled disk, this takes until the write returns. `poll` still
    /// returns the events that are left.
    pub fn stop(&self) {
        self.inbox.stop();
        let threads = std::mem::take(&mut *self.threads.lock().expect("no thread panics with it"));
        for thread in threads {
            thread.join().expect("a thread that panics ends the process");
        }
        self.outbox.close();
        self.log.close();
    }
}

impl Drop for Node {
    /// Does not wait for the threads: the caller may hold the GIL, which others need.
    fn drop(&mut self) {
        self.inbox.stop();
    }
}

/// The log, as the member reads it.
struct Reading(Arc<Log>);

impl Archive for Reading {
    fn entries(&self, low: u64, high: u64, max_bytes: usize) -> Result<Vec<Entry>, Unusable> {
        self.0.entries(low, high, max_bytes)
    }
}

fn open_member(settings: &Settings, log: &Arc<Log>) -> Result<Member, StartError> {
    log.check_not_diverged()?;
    let records = log.records()?;
    log.check_entries(&records)?;
    let opening = Opening {
        me: settings.node,
        incarnation: settings.incarnation,
        order: settings.peers.iter().map(|(node, _)| *node).collect(),
        records,
        archive: Box::new(Reading(log.clone())),
        applied: settings.applied,
        installed: settings.installed,
        proofs: log.proofs(),
        timing: settings.timing,
        limits: settings.limits,
    };
    Ok(Member::open(opening, clock::now(Duration::ZERO))?)
}

fn identity(settings: &Settings, log: &Log, member: &Member) -> Identity {
    Identity {
        cluster_id: settings.cluster_id.clone(),
        node: settings.node,
        incarnation: settings.incarnation,
        life: life(settings.incarnation),
        start: member.start(),
        listen: settings.listen.to_string(),
        heard: log.heard(),
        admitted: Vec::new(), // the event loop calls `Links::admit`
        members: settings.peers.iter().map(|(node, _)| *node).collect(),
    }
}

fn other_addresses(settings: &Settings) -> BTreeMap<NodeId, SocketAddr> {
    settings.peers.iter().filter(|(node, _)| *node != settings.node).copied().collect()
}

fn no_thread(error: io::Error) -> StartError {
    StartError::NoResources(format!("cannot start a thread: {error}; raise TasksMax= of the unit, or free some memory"))
}

fn no_descriptor(error: io::Error) -> StartError {
    StartError::NoResources(format!("cannot get a file descriptor: {error}; raise LimitNOFILE= of the unit"))
}

fn no_statistics(path: &Path, error: &io::Error) -> StartError {
    let path = path.display();
    StartError::NoResources(format!("cannot measure the free space of {path}: {error}; see `sudo dmesg`"))
}
