//! The parameters of a run. Swarm testing (Groce and others, 2012): each seed leaves out most kinds of faults and
//! varies the rates of the others. So rare combinations and long periods without faults both occur.

use std::time::Duration;

use tinysns_member::{Limits, NodeId, Timing};

use crate::network::Latency;
use crate::rng::Rng;

const fn us(microseconds: u64) -> Duration {
    Duration::from_micros(microseconds)
}

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

const QUICK_COPY: Duration = ms(40);
const LOOPBACK_BYTES_PER_SECOND: u64 = 10_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A process dies and is restarted. Its applied state remains.
    Kill,
    /// It dies within a turn, after some of its actions.
    KillWithinTurn,
    /// A host loses power: its state falls back to the last checkpoint.
    PowerCut,
    /// A host is down for a second longer, so that the logs of the others leave it behind.
    Outage,
    /// Several hosts lose power at once.
    Blackout,
    /// A process does not get the processor for a while.
    Pause,
    /// One direction between two members is cut.
    CutOneWay,
    /// Both directions between two members are cut. Both reach the others.
    CutPair,
    /// One or two members are cut off from the others.
    Partition,
    /// A connection is reset.
    Reset,
    /// The frames of a leader reach some voters so late that they may suspect it.
    Suspect,
    /// A host gets little processor time, or loses packets, for seconds.
    Late,
    /// Messages take long.
    Latency,
    /// Fsyncs of one host take long.
    SlowDisk,
    /// Fsyncs of all hosts take 400 ms.
    SlowDisks,
    /// A log write does not return for seconds.
    Stall,
    /// A disk is nearly full.
    Scarce,
    /// The leader is asked to hand over leadership.
    Transfer,
    /// Leadership changes so often that some follower misses changes.
    Flap,
    /// An applier is slow.
    SlowApplier,
    /// A member is replaced by one with a new node id.
    Replace,
    /// The leader is asked for a random change of the members. No run has both this and `Replace`.
    Change,
}

/// The faults from which a run draws its own. `Plan::swarm` adds `Change` and `Late` separately.
pub const FAULTS: [Fault; 20] = [
    Fault::Kill,
    Fault::KillWithinTurn,
    Fault::PowerCut,
    Fault::Outage,
    Fault::Blackout,
    Fault::Pause,
    Fault::CutOneWay,
    Fault::CutPair,
    Fault::Partition,
    Fault::Reset,
    Fault::Latency,
    Fault::SlowDisk,
    Fault::SlowDisks,
    Fault::Stall,
    Fault::Scarce,
    Fault::Transfer,
    Fault::Flap,
    Fault::SlowApplier,
    Fault::Replace,
    Fault::Suspect,
];

/// Everything that determines a run, except the random numbers. Durations are means.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The voters and the learners of the new group.
    pub members: usize,
    pub readers: usize,
    pub faults: Vec<Fault>,
    pub fault_every: Duration,
    pub fault_lasts: Duration,
    pub latency: Latency,
    /// The bandwidth of each direction of a link.
    pub bytes_per_second: u64,
    /// The time that a turn takes for each MiB of frames that it receives or sends.
    pub turn_per_mib: Duration,
    pub fsync: Duration,
    /// The largest error of a clock, per second.
    pub drift: f64,
    /// Peers notice the death of a process within half a millisecond, not within 20.
    pub quick_closes: bool,
    pub clients: usize,
    /// Writes that a client has on their way at once, at most.
    pub window: u64,
    /// Time between two operations of a client.
    pub think: Duration,
    /// The share of operations that read.
    pub reads: f64,
    /// The largest padding of a command.
    pub command_bytes: u64,
    /// How long a client waits for its oldest write before it tries another member.
    pub client_timeout: Duration,
    /// The delay of the applier.
    pub apply: Duration,
    /// The members that get `Event::Lazy`.
    pub lazy_members: Vec<NodeId>,
    /// `Now::owner_late`.
    pub owner_late: Duration,
    /// The probability that the applier makes its state durable when it runs.
    pub checkpoint: f64,
    /// Copying a snapshot takes from half of this time to twice as long.
    pub copy_state: Duration,
    pub compact_every: Duration,
    /// Entries that a compaction keeps, at most.
    pub keep: u64,
    pub limits: Limits,
    pub timing: Timing,
}

impl Plan {
    /// The run that a seed selects.
    pub fn swarm(rng: &mut Rng) -> Plan {
        let share = *rng.pick(&[0.1, 0.25, 0.5]);
        let mut faults: Vec<Fault> = FAULTS.into_iter().filter(|fault| rng.chance(share * weight(*fault))).collect();
        if rng.chance(0.35) {
            faults.retain(|fault| *fault != Fault::Replace);
            faults.extend(vec![Fault::Change; 1 + faults.len()]); // most requests are rejected
        }
        let limits = limits(rng);
        let copy_state = *rng.pick(&[QUICK_COPY, QUICK_COPY, ms(300), ms(1000)]);
        let mut plan = Plan {
            members: *rng.pick(&[1, 2, 3, 3, 3, 3, 4, 4, 4, 4, 5, 5, 6, 7]),
            readers: *rng.pick(&[0, 0, 0, 1, 2, 4]),
            faults,
            fault_every: *rng.pick(&[ms(30), ms(100), ms(300), ms(1000)]),
            fault_lasts: *rng.pick(&[ms(30), ms(200), ms(600), ms(1500)]),
            latency: Latency {
                least: *rng.pick(&[us(20), us(60), us(500)]),
                jitter: *rng.pick(&[us(20), us(200), ms(3), ms(10)]),
            },
            bytes_per_second: *rng.pick(&[6_000_000, 100_000_000, LOOPBACK_BYTES_PER_SECOND]),
            turn_per_mib: *rng.pick(&[ms(0), ms(5), ms(50)]),
            fsync: *rng.pick(&[us(300), us(900), ms(3), ms(12)]),
            drift: *rng.pick(&[0.0, 0.001, 0.05]),
            quick_closes: rng.chance(0.7),
            clients: rng.between(1, 6) as usize,
            window: *rng.pick(&[1, 4, 16, 64]),
            think: *rng.pick(&[ms(5), ms(20), ms(60)]),
            reads: *rng.pick(&[0.0, 0.2, 0.6]),
            // a command larger than `pending_bytes` would never be accepted
            command_bytes: (*rng.pick(&[0, 0, 100, 1000])).min(limits.pending_bytes as u64 / 2),
            client_timeout: *rng.pick(&[ms(300), ms(2000), ms(10_000)]),
            apply: *rng.pick(&[us(100), us(800), ms(20)]),
            owner_late: *rng.pick(&[us(0), us(200), ms(20)]),
            checkpoint: *rng.pick(&[0.05, 0.3, 1.0]),
            copy_state,
            compact_every: *rng.pick(&[ms(200), ms(1000), ms(5000)]),
            // the entries that are kept for a copy are a multiple of this
            keep: *rng.pick(if copy_state == QUICK_COPY { &[0, 5, 100] } else { &[5, 20, 100] }),
            limits,
            timing: timing(rng),
            lazy_members: (1..=20).filter(|_| rng.chance(0.5)).collect(),
        };
        if rng.chance(0.1) {
            plan = plan.with_many_copies();
        }
        if rng.chance(share / 2.0) {
            plan.faults.push(Fault::Late);
        }
        plan
    }

    /// Outages overlap and the logs are short, so that the quorum often needs a voter that copies a snapshot.
    fn with_many_copies(mut self) -> Plan {
        self.faults.retain(|fault| !matches!(fault, Fault::Change | Fault::Replace));
        self.faults.extend(vec![Fault::Outage; 1 + self.faults.len() * 2]);
        (self.fault_every, self.fault_lasts) = (ms(700), ms(1500));
        Plan { members: 3, readers: 0, checkpoint: 1.0, compact_every: ms(200), keep: 5, ..self }
    }

    /// Whether a new member catches up while the clients write. Otherwise, the operator has to reduce the writes.
    pub fn catches_up_under_load(&self) -> bool {
        self.copy_state <= QUICK_COPY && self.limits.append_bytes == Limits::default().append_bytes
    }

    /// Adapts a time limit that holds for the default timeouts and for snapshots that are copied quickly.
    pub fn stretch(&self, bound: Duration) -> Duration {
        let factor = self.timing.election.div_duration_f64(Timing::default().election).max(1.0);
        bound.mul_f64(factor) + self.copy_state * 4 // a copy that fails, and the next one
    }

    /// For tests that inject their own faults.
    pub fn without_faults(members: usize) -> Plan {
        Plan {
            members,
            readers: 0,
            faults: Vec::new(),
            fault_every: ms(1000),
            fault_lasts: ms(100),
            latency: Latency { least: us(60), jitter: us(60) },
            bytes_per_second: LOOPBACK_BYTES_PER_SECOND,
            turn_per_mib: ms(0),
            fsync: us(900),
            drift: 0.001,
            quick_closes: true,
            clients: 3,
            window: 16,
            think: ms(10),
            reads: 0.3,
            command_bytes: 0,
            client_timeout: ms(400),
            apply: us(500),
            lazy_members: Vec::new(),
            owner_late: us(0),
            checkpoint: 0.3,
            copy_state: QUICK_COPY,
            compact_every: ms(1000),
            keep: 100,
            limits: Limits::default(),
            timing: Timing::default(),
        }
    }
}

/// Faults that affect all members are rarer.
fn weight(fault: Fault) -> f64 {
    match fault {
        Fault::SlowDisks | Fault::Blackout | Fault::Latency => 0.5,
        Fault::Kill | Fault::KillWithinTurn | Fault::Outage | Fault::Reset => 1.6,
        _ => 1.0,
    }
}

/// The durations of the product, or those that follow from other settings.
fn timing(rng: &mut Rng) -> Timing {
    let settings: [&[(&str, Duration)]; 4] = [
        &[("election", ms(150)), ("heartbeat", ms(50)), ("suspect", ms(20))],
        &[("election", ms(1000)), ("heartbeat", ms(300))],
        &[("election", ms(1500)), ("suspect", ms(100))],
        &[("suspect", ms(2000))],
    ];
    let set = if rng.chance(0.75) { &[] } else { *rng.pick(&settings) };
    Timing::derive(set.iter().copied()).expect("these durations exist")
}

/// The limits of the product, or limits so small that a run reaches them.
fn limits(rng: &mut Rng) -> Limits {
    let usual = Limits::default();
    if rng.chance(0.6) {
        return usual;
    }
    Limits {
        entry_bytes: *rng.pick(&[60, 300, 4000]),
        rounds: rng.between(1, 3) as usize,
        append_bytes: *rng.pick(&[2000, 10_000, usual.append_bytes]),
        pending_bytes: *rng.pick(&[400, 4000, 100_000]),
        forward_bytes: *rng.pick(&[100, 1000, 20_000]),
        frame_bytes: *rng.pick(&[60, 500, 4000]),
        cache_bytes: *rng.pick(&[0, 200, 4000]),
        ..usual
    }
}
