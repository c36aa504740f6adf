//! The thread that runs the member. One turn:
//!
//! ```text
//!   sleep until there is input, or a deadline has come
//!   read sockets and inbox    frames, durable writes, proposals and reads become events of the member
//!   check timeouts            after reading, because a peer whose frames are here is not silent
//!   call member.step          once
//!   execute its actions       writes go to the log thread, frames into the buffers of links, the rest to Python
//!   flush the links           one system call for each socket
//!   publish                   status and events for Python, with at most one wake-up
//! ```
//!
//! This thread never takes Python's GIL. It waits for the disk only to read old entries, for a peer that is far behind.

use std::io::ErrorKind;
use std::sync::mpsc::Sender;
use std::sync::Arc;
use std::time::Duration;

use mio::{Events, Poll, Token};
use tinysns_member::{Action, AwakeTime, Event, Member, NodeId, Now, Proofs, Write};

use crate::clock;
use crate::disk::fail_stop;
use crate::disk::log::Log;
use crate::disk::log_thread::Job;
use crate::disk::watch::DiskWatch;
use crate::inbox::Inbox;
use crate::link::links::Links;
use crate::outbox::{Loss, Made, Outbox, Output};
use crate::published::Published;
use crate::state_lag::{python_is_busy, StateLag};
use crate::turn::Turn;
use crate::wake::WakePolicy;

pub const WAKER: Token = Token(usize::MAX);
pub const LISTENER: Token = Token(usize::MAX - 1);
/// The most events that one call of epoll returns.
const EVENTS: usize = 64;

/// The parts that the thread uses.
pub struct EventLoop {
    pub poll: Poll,
    pub member: Member,
    pub links: Links,
    pub log: Arc<Log>,
    pub jobs: Sender<Job>,
    pub disk: DiskWatch,
    pub inbox: Arc<Inbox>,
    pub outbox: Arc<Outbox>,
    pub published: Arc<Published>,
    pub state_lag: StateLag,
}

/// The event loop between two turns.
struct Running {
    this: EventLoop,
    turn: Turn,
    awake: AwakeTime,
    wake: WakePolicy,
    /// The term in which this member was elected and has committed nothing yet, or 0.
    elected_in: u64,
}

impl EventLoop {
    /// Runs until the inbox has `stop`.
    pub fn run(self) {
        let now = clock::monotonic();
        let turn = Turn::starting(now);
        let (awake, wake) = (AwakeTime::starting(now), WakePolicy::default());
        let mut running = Running { this: self, turn, awake, wake, elected_in: 0 };
        running.this.links.admit(running.this.member.members());
        running.this.links.spare(running.this.member.spared_peers());
        running.this.links.knock(&mut running.turn);
        let mut events = Events::with_capacity(EVENTS);
        while running.turn(&mut events) {}
        if let Some(proofs) = running.this.member.take_new_proofs() {
            running.remember(proofs, false);
        }
    }
}

impl Running {
    /// Runs one turn. Returns false after the last one.
    fn turn(&mut self, events: &mut Events) -> bool {
        self.sleep(events);
        let mut now = clock::now(self.this.outbox.owner_late());
        self.awake.turn(now.monotonic);
        now.awake = self.awake.now();
        (self.turn.now, self.turn.awake) = (now.monotonic, now.awake);
        self.read_sockets(events);
        if self.take_inbox() {
            return false;
        }
        self.timers();
        if let Some(heard) = self.turn.heard.take() {
            self.job(Job::Remember(heard));
        }
        let events = std::mem::take(&mut self.turn.events);
        let actions = self.this.member.step(now, events);
        actions.into_iter().for_each(|action| self.act(action, now));
        self.this.links.flush(&mut self.turn); // if a link breaks here, the next turn handles it
        self.publish();
        true
    }

    fn sleep(&mut self, events: &mut Events) {
        let deadline =
            if !self.turn.events.is_empty() || self.this.links.has_unread() { self.turn.now } else { self.deadline() };
        self.awake.sleep_until(deadline);
        let timeout = deadline.saturating_sub(clock::monotonic());
        match self.this.poll.poll(events, Some(timeout)) {
            Err(error) if error.kind() == ErrorKind::Interrupted => events.clear(),
            other => other.expect("epoll works on what was registered"),
        }
    }

    /// When the next turn begins at the latest, on the monotonic clock.
    fn deadline(&self) -> Duration {
        let EventLoop { member, links, .. } = &self.this;
        let awake = links.deadline().into_iter().map(|deadline| self.awake.on_the_clock(deadline));
        awake.chain(self.wake.deadline()).fold(member.idle_deadline(), Duration::min)
    }

    // -- input -------------------------------------------------------------------------------------------------------

    fn read_sockets(&mut self, events: &Events) {
        let links = &mut self.this.links;
        links.read_on(&mut self.turn);
        for event in events {
            let closed = event.is_read_closed() || event.is_error();
            match event.token() {
                WAKER => {}
                LISTENER => links.accept(&mut self.turn),
                Token(token) => links.ready(token, closed, &mut self.turn),
            }
        }
    }

    /// Returns whether to stop.
    fn take_inbox(&mut self) -> bool {
        let Some(mail) = self.this.inbox.take() else { return false };
        if let Some((order, took)) = mail.written {
            self.turn.events.push(Event::Written { order, took });
        }
        self.turn.events.extend(mail.events);
        if let Some(lazy) = mail.lazy {
            self.wake.set_lazy(lazy, self.turn.now);
            self.turn.events.push(Event::Lazy(!lazy.is_zero()));
        }
        mail.stop
    }

    fn timers(&mut self) {
        let awake = self.turn.awake;
        self.this.links.clock(&mut self.turn);
        let EventLoop { member, disk, state_lag, outbox, .. } = &mut self.this;
        if let Some(health) = disk.look(awake) {
            self.turn.events.push(Event::Disk(health.disk.for_member()));
            self.turn.made.push(Made::Output(Output::Health(health)));
        }
        let lag = state_lag.look(outbox.applied(), member.status().handed_out, awake, python_is_busy);
        self.turn.events.extend(lag.map(Event::StateLag));
    }

    // -- actions -----------------------------------------------------------------------------------------------------

    fn act(&mut self, action: Action, now: Now) {
        let made = match action {
            Action::Write(write) => return self.write(write),
            Action::Send { to, frame } => return self.this.links.send(to, &frame),
            Action::Commit(entry) => {
                if entry.term == self.elected_in {
                    self.elected_in = 0;
                    self.turn.made.push(Made::Output(Output::FirstCommit { at: now.unix_ns, term: entry.term }));
                }
                Made::Commit(entry)
            }
            Action::Read { tickets, index } => Made::Output(Output::Reads { tickets, index }),
            Action::View(view) => Made::Output(Output::View(view)),
            Action::Suspect { peer, is_silent } => {
                return self.this.links.report_silence(peer, is_silent, &mut self.turn)
            }
            Action::FetchState { index } => Made::Output(Output::StateWanted { index }),
            Action::Decided(objection) => Made::Output(Output::Decided(objection)),
            Action::Compacted => return self.job(Job::Purge),
            Action::Refuse { peer } => return self.this.links.refuse_peer(peer, &mut self.turn),
            Action::Remember { proofs, write_follows } => return self.remember(proofs, write_follows),
            Action::Diverged { leader, index } => self.diverged(leader, index),
            Action::DropLink { peer, why } => return self.this.links.drop_link(peer, why, &mut self.turn),
            Action::Aside(aside) => Made::Output(Output::Aside(aside)),
            Action::Note(elected) => {
                self.elected_in = if elected.view.leads() { elected.view.term } else { 0 };
                let loss = elected.loss.map(|loss| Loss {
                    leader: loss.leader,
                    term: loss.term,
                    why: loss.why,
                    ago: now.monotonic - loss.at,
                    asked_ago: loss.asked_at.map_or(Duration::ZERO, |at| now.monotonic - at),
                });
                Made::Output(Output::Elected { at: now.unix_ns, view: elected.view, loss })
            }
        };
        self.turn.made.push(made);
    }

    fn write(&mut self, write: Write) {
        if write.restore.is_some() {
            self.this.outbox.discard_committed(); // before the write, because Python may read them from the log
        }
        self.job(Job::Write(Box::new(write)));
    }

    fn remember(&self, proofs: Proofs, write_follows: bool) {
        self.this.log.note_proofs(proofs);
        if !write_follows {
            self.job(Job::Remember(self.this.links.heard().clone()));
        }
    }

    fn diverged(&self, leader: NodeId, index: u64) -> ! {
        let sentence = format!(
            "the leader, member #{leader}, lacks entry {index}, which this master has applied. Another master has lost \
             data, and acknowledged posts may exist only here. First save them with `sudo /usr/local/bin/sns backup \
             FILE` on this host, and read \"Disks put back from a copy\" in docs/recovery.md"
        );
        self.this.log.mark_diverged(&sentence);
        fail_stop(&sentence)
    }

    fn job(&self, job: Job) {
        self.this.jobs.send(job).expect("the log thread ends behind this one, or with the process");
    }

    fn publish(&mut self) {
        let EventLoop { member, inbox, outbox, published, links, .. } = &mut self.this;
        if published.set(member) {
            links.admit(member.members());
        }
        links.spare(member.spared_peers());
        links.set_watchers(member.watchers());
        inbox.set_room(member.room());
        let mut made = std::mem::take(&mut self.turn.made);
        made.extend(self.turn.journal.take());
        let wake = self.wake.decide(&made, self.turn.now);
        if wake || !made.is_empty() {
            outbox.publish(made, wake);
        }
    }
}
