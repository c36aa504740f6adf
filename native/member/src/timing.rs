//! Every duration of the consensus member and its links, and the relations that must hold.
//!
//! None of them delays a failover after a kill, which follows events (succession.rs). They are for hangs, lost hosts
//! and network partitions. A busy machine does not make them expire. A thread's or process's own record of time decides
//! whether it hangs. A member that did not run ignores the ticks that it missed.

use std::time::Duration;

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Timing {
    /// The resolution of `heartbeat` and `election`.
    pub tick: Duration,
    /// The interval of the leader's heartbeats. Also the longest time until followers know of a commit.
    pub heartbeat: Duration,
    /// A follower that receives nothing from a leader for so long requests pre-votes. The voter of rank n waits for
    /// n times `election_per_rank` more, so that not all campaign at once. A leader without a quorum for so long steps
    /// down, and a member without a vote drops a silent leader.
    pub election: Duration,
    pub election_per_rank: Duration,
    /// A voter treats a leader that is silent for so long like one whose link has ended. The time grows up to
    /// `election` where leaders are often late (suspicion.rs).
    pub suspect: Duration,
    /// The longest time between two frames on a link.
    pub pulse: Duration,
    /// A link that received nothing for so long is replaced by a new connection. After a partition, TCP may wait for
    /// seconds before it sends again. The end of a leader's link starts an election, so this outlasts `election`.
    pub silence: Duration,
    /// Between two attempts to connect to a peer, and how long TCP may take for one. `connect` limits the round trip.
    /// It stays short, because a new attempt notices the end of a partition sooner than TCP's own retries do.
    pub redial: Duration,
    pub connect: Duration,
    /// How long TLS and the hellos may take once TCP has connected. They need two round trips.
    pub handshake: Duration,
    /// A survivor that was not chosen campaigns after this, and after `succession_per_rank` more for each rank
    /// (succession.rs). Both are for fsyncs of up to `quick_fsync`, and grow with slower ones.
    pub succession: Duration,
    pub succession_per_rank: Duration,
    pub quick_fsync: Duration,
    /// A read request is repeated after `ask_again`, then after twice as long, up to `ask_again_most`.
    pub ask_again: Duration,
    pub ask_again_most: Duration,
    /// While a round is on its way to the disks, the next one waits so long for more writes. A lone write never waits.
    pub gather: Duration,
    /// The longest time between the beginnings of two rounds on a busy machine (`Timing::gather_when_late`).
    pub gather_most: Duration,
    /// The least time between two appends to a reader, for each reader that the group has (readers.rs).
    pub feed_per_reader: Duration,
    /// A disk is stalled when a log write has been in its system call for so long. See also `lag_margin`.
    pub disk_stall: Duration,
    /// An unfit leader that no other member replaces offers leadership again after this.
    pub transfer_again: Duration,
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            tick: ms(50),
            heartbeat: ms(100),
            election: ms(400),
            election_per_rank: ms(100),
            suspect: ms(80),
            pulse: ms(200),
            silence: ms(1000),
            redial: ms(100),
            connect: ms(500),
            handshake: ms(2000),
            succession: ms(30),
            succession_per_rank: ms(15),
            quick_fsync: ms(6),
            ask_again: ms(5),
            ask_again_most: ms(100),
            gather: ms(2),
            gather_most: ms(20),
            feed_per_reader: ms(3),
            disk_stall: ms(1000),
            transfer_again: ms(60_000),
        }
    }
}

/// Durations that cannot be set.
impl Timing {
    /// How often free space is measured while the log is written, and while it is not.
    pub const SPACE_BUSY: Duration = ms(200);
    pub const SPACE_IDLE: Duration = ms(1000);
    /// The pause before a peer that sent something invalid is dialed again.
    pub const REDIAL_AFTER_INVALID: Duration = ms(1000);
    /// How long the log is kept for a follower that copies a snapshot, and has no link (copies.rs). A broken transfer
    /// can be resumed for half as long (tinysns/master/snapshot_sender.py).
    pub const KEPT_WITHOUT_LINK: Duration = ms(60_000);
    /// How long voters compare each other with a leader after it was late (complaints.rs).
    pub const COMPARISON: Duration = ms(30_000);
    /// A watched member sends so many frames in `suspect`.
    pub const PULSES_IN_SUSPECT: u32 = 4;
    /// The shortest time between two equal log lines that a peer can cause.
    pub const TOLD_AGAIN: Duration = ms(10_000);
}

impl Timing {
    /// Sets durations by their names, and derives those that depend on them. The others keep their defaults. Err: a
    /// sentence with an unknown name.
    ///
    /// An operator raises `election` or `suspect` so that a leader survives such a hang. So each of the two follows
    /// the other, and `silence` follows both. A duration that is set never changes: `validate` checks the result.
    pub fn derive<'a>(durations: impl IntoIterator<Item = (&'a str, Duration)>) -> Result<Timing, String> {
        let usual = Timing::default();
        let (mut timing, mut set) = (usual, Vec::new());
        for (name, duration) in durations {
            *timing.named(name).ok_or_else(|| format!("there is no duration '{name}'"))? = duration;
            set.push(name);
        }
        if !set.contains(&"election") {
            timing.election = usual.election.max(timing.suspect);
        }
        if !set.contains(&"suspect") && !(usual.suspect..=usual.election).contains(&timing.election) {
            timing.suspect = timing.election;
        }
        if !set.contains(&"silence") {
            timing.silence = usual.silence + timing.election.saturating_sub(usual.election);
        }
        Ok(timing)
    }

    fn named(&mut self, name: &str) -> Option<&mut Duration> {
        // without `..` in the pattern, a duration that is missing here does not compile
        macro_rules! named {
            ($($field:ident)*) => {{
                let Timing { $($field),* } = self;
                match name { $(stringify!($field) => Some($field),)* _ => None }
            }};
        }
        named!(tick heartbeat election election_per_rank suspect pulse silence redial connect handshake succession
               succession_per_rank quick_fsync ask_again ask_again_most gather gather_most feed_per_reader disk_stall
               transfer_again)
    }

    /// Err: a sentence that names two durations that do not fit.
    pub fn validate(&self) -> Result<(), String> {
        let relations = [
            (self.tick, "tick", self.heartbeat, "heartbeat"),
            (self.heartbeat * 3, "three heartbeats", self.election, "election"),
            (self.tick, "tick", self.election_per_rank, "election_per_rank"),
            (self.suspect, "suspect", self.election, "election"),
            (self.pulse * 3, "three pulses", self.silence, "silence"),
            (self.election, "election", self.silence, "silence"),
            (self.connect * 2, "twice connect", self.handshake, "handshake"),
            (self.gather, "gather", self.gather_most, "gather_most"),
            (self.gather_most, "gather_most", self.heartbeat, "heartbeat"),
            (self.feed_per_reader, "feed_per_reader", self.heartbeat, "heartbeat"),
            (self.quick_fsync, "quick_fsync", self.succession, "succession"),
            (self.succession, "succession", self.election, "election"),
            (self.ask_again, "ask_again", self.ask_again_most, "ask_again_most"),
            (self.disk_stall, "disk_stall", self.transfer_again, "transfer_again"),
        ];
        if self.tick.is_zero() || self.suspect.is_zero() {
            return Err("tick and suspect must not be zero".into());
        }
        for (less, its_name, more, other_name) in relations {
            if less > more {
                return Err(format!("{its_name} ({less:?}) must not be longer than {other_name} ({more:?})"));
            }
        }
        Ok(())
    }

    /// The least time between the beginnings of two rounds. Each round wakes threads on every member. If they run late,
    /// posts queue for the processor and not for the disk, and fewer and larger rounds are faster.
    pub(crate) fn gather_when_late(&self, owner_late: Duration) -> Duration {
        (owner_late * 20).min(self.gather_most)
    }

    /// A lag below this is never late (lag.rs). It covers the pauses that an operator allows with a raised timeout.
    pub(crate) fn lag_margin(&self) -> Duration {
        let is_raised = self.disk_stall > Timing::default().disk_stall;
        self.suspect.max(if is_raised { self.disk_stall } else { ms(100) })
    }

    /// The longest time between two frames to one of `Member::watchers`.
    pub fn watched_pulse(&self) -> Duration {
        self.pulse.min(self.suspect / Timing::PULSES_IN_SUSPECT)
    }

    /// A duration in ticks, at least one.
    pub(crate) fn ticks(&self, duration: Duration) -> usize {
        let ticks = duration.as_nanos().div_ceil(self.tick.as_nanos()).max(1);
        usize::try_from(ticks).expect("durations are seconds at most")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn derived(durations_ms: &[(&'static str, u64)]) -> Timing {
        Timing::derive(durations_ms.iter().map(|(name, duration)| (*name, ms(*duration)))).expect("they exist")
    }

    #[test]
    fn durations_are_set_by_name() {
        assert_eq!(derived(&[]), Timing::default());
        assert_eq!(derived(&[("pulse", 7)]), Timing { pulse: ms(7), ..Timing::default() });
        assert_eq!(Timing::derive([("puls", Duration::ZERO)]), Err("there is no duration 'puls'".into()));
    }

    #[test]
    fn a_raised_timeout_raises_the_others_unless_they_are_set() {
        let timeouts_ms = |set: &[(&'static str, u64)]| {
            let Timing { suspect, election, silence, .. } = derived(set);
            [suspect, election, silence].map(|timeout| timeout.as_millis())
        };
        assert_eq!(timeouts_ms(&[("election", 2000)]), [2000, 2000, 2600]);
        assert_eq!(timeouts_ms(&[("suspect", 2000)]), [2000, 2000, 2600]);
        assert_eq!(timeouts_ms(&[("election", 300)]), [80, 300, 1000]);
        assert_eq!(timeouts_ms(&[("suspect", 300)]), [300, 400, 1000]);
        assert_eq!(timeouts_ms(&[("suspect", 100), ("election", 2000)]), [100, 2000, 2600]);
    }

    #[test]
    fn the_whole_range_of_the_settings_is_valid() {
        for election in [150, 400, 401, 1000, 60_000] {
            for (suspect, heartbeat) in [(20, 50), (election, election / 3)] {
                let timing = derived(&[("election", election), ("suspect", suspect), ("heartbeat", heartbeat)]);
                assert_eq!(timing.validate(), Ok(()));
            }
        }
    }

    #[test]
    fn a_link_must_outlast_the_election_timeout() {
        let refusal = derived(&[("election", 2000), ("silence", 1000)]).validate().expect_err("it ends too early");
        assert!(refusal.contains("election") && refusal.contains("silence"), "{refusal}");
    }
}
