//! A host: its disk and clock, and the process that runs on it with its member, log thread and state machine.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tinysns_member::{
    Aside, AwakeTime, Committed, Disk as DiskHealth, Event, Member, NodeId, Now, Objection, Opening, Proofs, Ticket,
    Unusable, View, Write,
};

use crate::agenda::Pid;
use crate::check::Members;
use crate::disk::{Disk, Log};
use crate::entry::Command;
use crate::plan::Plan;
use crate::rng::Rng;
use crate::state::State;

/// The parts of a host that outlive its process.
pub struct Host {
    pub node: NodeId,
    pub disk: Disk,
    pub clock: Clock,
    /// The durable state: a power cut leaves this.
    pub checkpoint: State,
    /// Where the state began that was copied from another member; 0 if none was.
    pub installed: u64,
    /// The number of processes that it has started.
    pub pids: Pid,
    /// Starts, as counted on the disk: restoring an older copy of the disk resets it.
    pub incarnation: u64,
    /// The disk has lost data that was durable. Peers must refuse this member.
    pub lost_data: bool,
    /// The log that the next power cut leaves, if a failed fsync left more in the page cache (`Bug::PageCacheTrusted`).
    pub not_cached: Option<Log>,
    /// The mean time of an fsync, if it is not that of the plan.
    pub slow_fsync: Option<Duration>,
    /// The next write takes this long.
    pub stall: Option<Duration>,
    /// The disk is nearly full.
    pub scarce: bool,
    /// The mean delay of the applier, if it is not that of the plan.
    pub slow_apply: Option<Duration>,
    /// The event loop runs only for a part of the time.
    pub quota: Option<Quota>,
    pub process: Option<Process>,
    pub rng: Rng,
}

/// A limit of processor time: a process `runs` at the beginning of each `period` of its host's clock.
#[derive(Clone, Copy, Debug)]
pub struct Quota {
    pub runs: Duration,
    pub period: Duration,
}

/// All data of a host, as a snapshot of its virtual machine or file system has it.
pub struct DiskCopy {
    log: Log,
    checkpoint: State,
    installed: u64,
    incarnation: u64,
}

#[derive(Default)]
pub struct LogThread {
    pub queue: VecDeque<Write>,
    /// The writes in its system calls, and since when.
    pub batch: Vec<Write>,
    pub since: Duration,
    /// Counts batches.
    pub batches: u64,
    /// Proofs that wait for the thread, and those that it has written without an fsync since.
    pub new_proofs: Option<Proofs>,
    pub cached_proofs: Option<Proofs>,
}

/// A read that was not answered yet.
#[derive(Clone, Copy, Debug)]
pub struct Read {
    /// The last position that any client had seen when this read began.
    pub min_position: u64,
    pub began: Duration,
}

/// Work of the applier, in order.
#[derive(Clone, Debug)]
pub enum Todo {
    /// An entry, with the member's own proposals in it: client and command.
    Entry(Committed, Vec<(usize, Command)>),
    /// Reads to answer from the state at this point.
    Answer(Vec<Read>),
}

pub struct Process {
    pub pid: Pid,
    pub member: Member,
    pub awake: AwakeTime,
    pub inbox: VecDeque<Event>,
    /// When the event loop runs next, and when it ran last.
    pub turn_at: Option<Duration>,
    pub last_turn: Duration,
    /// When the last turn ends, and its frames leave.
    pub busy_until: Duration,
    /// Consecutive turns without a pause, an event or an action.
    pub idle_turns: u32,
    /// The process does not get the processor.
    pub paused: bool,
    /// It dies in its next turn, after this many actions.
    pub dies_after: Option<u64>,
    /// The last `Action::Aside`, and the last `Event::StateLag`.
    pub aside: Aside,
    pub state_lag: Duration,
    pub log_thread: LogThread,
    /// The log once all writes that were handed out are durable, and the order of the last one.
    pub handed_out: Log,
    pub writes: u64,
    /// The index of the next entry to be committed.
    pub next_commit: u64,
    pub view: View,
    /// The answer to the last request for a change of membership.
    pub objection: Option<Objection>,
    pub state: State,
    pub todo: VecDeque<Todo>,
    /// The applier is about to run.
    pub applying: bool,
    /// It needs a snapshot at this index or later.
    pub fetching: Option<u64>,
    pub last_ticket: Ticket,
    /// Bytes proposed since the last turn.
    pub room_taken: usize,
    /// Own proposals that are not committed yet: client and command.
    pub proposed: BTreeMap<Ticket, (usize, Command)>,
    pub reads: BTreeMap<Ticket, Read>,
}

impl Host {
    /// Without voters: the host of a member that joins later.
    pub fn new(node: NodeId, members: &Members, plan: &Plan, rng: &mut Rng) -> Host {
        let mut rng = rng.fork();
        Host {
            node,
            disk: Disk::new(Log::created(members)),
            clock: Clock::new(plan.drift, &mut rng),
            checkpoint: State::default(),
            installed: 0,
            pids: 0,
            incarnation: 0,
            lost_data: false,
            not_cached: None,
            slow_fsync: None,
            stall: None,
            scarce: false,
            slow_apply: None,
            quota: None,
            process: None,
            rng,
        }
    }

    /// Starts a process. Err: the member must not vote.
    pub fn start(&mut self, order: Vec<NodeId>, now: Duration, plan: &Plan) -> Result<(), Unusable> {
        assert!(self.process.is_none(), "one process at a time");
        self.pids += 1;
        self.incarnation += 1;
        let log = self.disk.log().clone();
        let opening = Opening {
            me: self.node,
            incarnation: self.incarnation,
            order,
            records: log.records(),
            archive: Box::new(self.disk.clone()),
            applied: self.checkpoint.position,
            installed: self.installed,
            proofs: log.proofs.clone(),
            timing: plan.timing,
            limits: plan.limits,
        };
        let member = Member::open(opening, self.clock.now(now, plan))?;
        let mut state = self.checkpoint.clone();
        if log.base.index == 1 {
            state.position = state.position.max(1); // the log of a new group begins at index 1: the empty state
        }
        self.process = Some(Process {
            pid: self.pids,
            member,
            awake: AwakeTime::starting(self.clock.now(now, plan).monotonic),
            inbox: VecDeque::from([Event::Lazy(plan.lazy_members.contains(&self.node))]),
            turn_at: None,
            last_turn: now,
            busy_until: now,
            idle_turns: 0,
            paused: false,
            dies_after: None,
            aside: Aside::new(),
            state_lag: Duration::ZERO,
            log_thread: LogThread::default(),
            handed_out: log,
            writes: 0,
            next_commit: state.position + 1,
            view: View::default(),
            objection: None,
            state,
            todo: VecDeque::new(),
            applying: false,
            fetching: None,
            last_ticket: self.incarnation << 32,
            room_taken: 0,
            proposed: BTreeMap::new(),
            reads: BTreeMap::new(),
        });
        Ok(())
    }

    /// The first moment from `at` on in which the quota lets the process run.
    pub fn runs_at(&self, at: Duration) -> Duration {
        let Some(Quota { runs, period }) = self.quota else { return at };
        let phase = Duration::from_nanos(((self.clock.start + at).as_nanos() % period.as_nanos()) as u64);
        if phase < runs {
            at
        } else {
            at + period - phase
        }
    }

    pub fn copy_disk(&self) -> DiskCopy {
        let (log, checkpoint) = (self.disk.log().clone(), self.checkpoint.clone());
        DiskCopy { log, checkpoint, installed: self.installed, incarnation: self.incarnation }
    }

    /// Replaces the disk by an older copy of it.
    pub fn restore_disk(&mut self, copy: DiskCopy) {
        assert!(self.process.is_none(), "no process uses the disk");
        *self.disk.log() = copy.log;
        (self.checkpoint, self.installed, self.incarnation) = (copy.checkpoint, copy.installed, copy.incarnation);
        self.lost_data = true;
    }

    /// How long the next batch of writes takes.
    pub fn fsync(&mut self, plan: &Plan) -> Duration {
        if let Some(stall) = self.stall.take() {
            return stall;
        }
        let mean = self.slow_fsync.unwrap_or(plan.fsync);
        mean / 2 + self.rng.about(mean / 2)
    }

    pub fn disk_health(&self) -> DiskHealth {
        if self.scarce {
            DiskHealth::Scarce
        } else {
            DiskHealth::Good
        }
    }

    /// Ends the process. Returns the writes that were under way and become durable all the same: any number of the
    /// first ones. `power`: the state falls back to its checkpoint, and proofs without an fsync are lost.
    pub fn crash(&mut self, power: bool) -> Option<Vec<Write>> {
        let process = self.process.take()?;
        let mut batch = process.log_thread.batch;
        batch.truncate(self.rng.between(0, batch.len() as u64) as usize);
        if !power {
            if let Some(proofs) = process.log_thread.cached_proofs {
                self.disk.log().proofs = proofs; // the next process syncs them
            }
            self.checkpoint = process.state;
        }
        Some(batch)
    }
}

impl Process {
    pub fn ticket(&mut self) -> Ticket {
        self.last_ticket += 1;
        self.last_ticket
    }
}

/// The monotonic clock of a host, which runs at a rate of its own.
#[derive(Clone, Debug)]
pub struct Clock {
    rate: f64,
    start: Duration,
}

impl Clock {
    /// `drift`: the largest error per second.
    fn new(drift: f64, rng: &mut Rng) -> Clock {
        let rate = 1.0 + drift * (2.0 * rng.unit() - 1.0);
        Clock { rate, start: rng.span(Duration::from_secs(1), Duration::from_secs(1_000_000)) }
    }

    /// The clocks of a process that could always run.
    pub fn now(&self, world: Duration, plan: &Plan) -> Now {
        let monotonic = self.start + world.mul_f64(self.rate);
        Now { monotonic, awake: monotonic, unix_ns: 0, owner_late: plan.owner_late }
    }

    /// When this clock will have reached `local`. Rounded up.
    pub fn when(&self, local: Duration) -> Duration {
        local.saturating_sub(self.start).div_f64(self.rate) + Duration::from_nanos(200)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deadline_has_passed_when_the_world_reaches_it() {
        let (mut rng, plan) = (Rng::new(3), Plan::without_faults(3));
        for _ in 0..1000 {
            let clock = Clock::new(0.1, &mut rng);
            let local = clock.now(rng.span(Duration::ZERO, Duration::from_secs(100)), &plan).monotonic;
            assert!(clock.now(clock.when(local), &plan).monotonic >= local);
        }
    }
}
