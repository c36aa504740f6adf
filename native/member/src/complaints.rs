//! Replaces a leader that alone is late: it lacks processor time, or its network loses packets. suspicion.rs would
//! adapt to it, as it must where all hosts are slow.
//!
//! # Terms
//!
//! - A watched member sends a frame in each `Timing::watched_pulse`. A longer silence has *missed pulses*.
//! - A *complaint* asks the leader to step aside. It is a `Frame::LogEnd` to the leader that it names as lost, because
//!   release 0.4.0 ignores that, and would close the link at an unknown frame.
//!
//! # Invariant
//!
//! A leader steps aside only for a quorum whose members have measured each other to be much more punctual. Any doubt
//! favours the leader: a voter's own stalls count against its peers, and a peer without pulses counts as late.
//!
//! # Steps
//!
//! 1. A voter counts the missed pulses of its leader. Time and replicated bytes excuse some.
//! 2. At `LATE`, it begins a *comparison*: it sends pulses to the other voters. A healthy group has no such traffic.
//! 3. It keeps an *advantage* for each voter that does the same: the leader's missed pulses, less that voter's.
//! 4. It complains while it makes a quorum with the voters whose advantage is `CLEAR`.
//! 5. With the complaints of a quorum, the leader steps aside (lag.rs). Its lag queries cannot show that it is late.
//!
//! If the successor is late from its start, the cause is the work of a leader and not the host. That one stays.
//!
//! Rejected: a shorter timeout for such a leader. It loses packets to each voter at other times, so no quorum would
//! suspect it at once. And an election often fails while a leader still appends.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::eraftpb::Message;

use crate::event::{Action, Frame, LogEnd, NodeId, Now};
use crate::member::Member;
use crate::timing::Timing;

/// The most missed pulses that one silence counts for. So a comparison needs two silences, and a complaint five.
const MAX_MISSED: f64 = 8.0;
/// So many missed pulses of the leader begin a comparison.
const LATE: f64 = 9.0;
/// The advantage that justifies an election, and its limit in both directions.
const CLEAR: f64 = 20.0;
const MAX_ADVANTAGE: f64 = 28.0;
/// A missed pulse of a voter outweighs so many of the leader, which has more work.
const VOTER_WEIGHT: f64 = 8.0;
/// The share of all pulses that may be missed. All counts fade at this rate.
const EXCUSED_SHARE: f64 = 0.03;
/// So many bytes of entries excuse a missed pulse: a leader that replicates megabytes is busy, not slow.
const EXCUSING_BYTES: f64 = 32_768.0;

#[derive(Default)]
pub(crate) struct Complaints {
    /// The last known leader. It stays during a suspicion.
    leader: NodeId,
    /// Its missed pulses that are not excused, up to `LATE`.
    missed: f64,
    advantages: BTreeMap<NodeId, f64>,
    /// The leader about which this voter has complained, until some leader is punctual.
    accused: Option<NodeId>,
    /// Times are those of `Now::monotonic`.
    faded_at: Duration,
    compares_until: Duration,
    complains_again_at: Duration,
    /// As leader: until when the last complaint of each voter counts.
    received: BTreeMap<NodeId, Duration>,
}

impl Complaints {
    pub fn compares(&self, now: Duration) -> bool {
        now < self.compares_until
    }

    /// Returns whether this leader replaces one about which this voter has complained.
    pub fn on_leader_known(&mut self, leader: NodeId) -> bool {
        let old = std::mem::replace(&mut self.leader, leader);
        if old == leader {
            return false;
        }
        self.advantages.values_mut().for_each(|advantage| *advantage = advantage.min(0.0));
        self.received.clear();
        self.accused == Some(old)
    }

    fn excuse(&mut self, pulses: f64) {
        self.missed = (self.missed - pulses).max(0.0);
        for advantage in self.advantages.values_mut() {
            *advantage -= advantage.clamp(-pulses, pulses);
        }
        if self.missed == 0.0 {
            self.accused = None;
        }
    }

    fn pass_time(&mut self, now: Duration, timing: &Timing) {
        let passed = now - std::mem::replace(&mut self.faded_at, now);
        self.excuse(pulses_in(passed, timing) * EXCUSED_SHARE);
        if !self.compares(now) {
            self.advantages.clear();
        }
    }

    fn count_for_leader(&mut self, missed: f64, now: Duration) {
        self.missed = (self.missed + missed).min(LATE);
        if self.missed >= LATE {
            self.compares_until = now + Timing::COMPARISON;
        }
        for advantage in self.advantages.values_mut() {
            *advantage = (*advantage + missed).min(MAX_ADVANTAGE);
        }
    }

    /// Voters begin their comparisons at different times, so a count begins with the first punctual pulse.
    fn count_for_voter(&mut self, voter: NodeId, missed: f64) {
        if let Some(advantage) = self.advantages.get_mut(&voter) {
            *advantage = (*advantage - missed * VOTER_WEIGHT).max(-MAX_ADVANTAGE);
        } else if missed == 0.0 {
            self.advantages.insert(voter, 0.0);
        }
    }
}

/// A `suspect` below the default does not make shorter delays worth an election.
fn pulses_in(time: Duration, timing: &Timing) -> f64 {
    time.div_duration_f64(timing.suspect.max(Timing::default().suspect) / Timing::PULSES_IN_SUSPECT)
}

/// A pulse is missed when the next one is nearly due.
fn missed_in(silence: Duration, timing: &Timing) -> f64 {
    (pulses_in(silence, timing) - 0.75).floor().clamp(0.0, MAX_MISSED)
}

impl Member {
    /// Steps 1 to 3. Bytes of this peer end a silence that began at `since`.
    pub(crate) fn count_missed_pulses(&mut self, peer: NodeId, since: Now) {
        let now = self.now.monotonic;
        if now == since.monotonic || !self.raft.raft.promotable() {
            return;
        }
        self.complaints.pass_time(now, &self.timing);
        let waited = now - since.monotonic;
        if peer == self.complaints.leader {
            self.complaints.count_for_leader(missed_in(self.now.awake - since.awake, &self.timing), now);
            self.complain_if_due();
            if missed_in(waited, &self.timing) > 0.0 {
                self.on_pulse_missed(waited);
            }
        } else if self.complaints.compares(now) && !self.view.leads() {
            self.complaints.count_for_voter(peer, missed_in(waited, &self.timing));
        }
    }

    /// Step 1.
    pub(crate) fn excuse_for_entries(&mut self, append: &Message) {
        let bytes: usize = append.entries.iter().map(|entry| entry.data.len()).sum();
        self.complaints.excuse(bytes as f64 / EXCUSING_BYTES);
    }

    /// Step 4.
    fn complain_if_due(&mut self) {
        let Complaints { leader, accused, complains_again_at, ref advantages, .. } = self.complaints;
        let is_late_successor = accused.is_some_and(|accused| accused != leader);
        let is_better = |voter| voter != leader && advantages.get(&voter).is_some_and(|advantage| *advantage >= CLEAR);
        let is_due = self.now.monotonic >= complains_again_at && !is_late_successor;
        if !is_due || !self.is_true_of_a_quorum(|voter| voter == self.me || is_better(voter)) {
            return;
        }
        self.complaints.accused = Some(leader);
        self.complaints.complains_again_at = self.now.monotonic + self.timing.pulse;
        let complaint = LogEnd { lost_leader: leader, lost_term: self.view.term, last_term: 0, last_index: 0 };
        self.out.push(Action::Send { to: leader, frame: Frame::LogEnd(complaint) });
    }

    /// Step 5.
    pub(crate) fn on_complaint(&mut self, voter: NodeId, term: u64) {
        if !self.view.leads() || self.view.term != term {
            return;
        }
        let now = self.now.monotonic;
        self.complaints.received.insert(voter, now + self.timing.silence);
        if self.is_true_of_a_quorum(|voter| self.complaints.received.get(&voter).is_some_and(|until| now < *until)) {
            self.step_aside();
        }
    }

    fn is_true_of_a_quorum(&self, condition: impl Fn(NodeId) -> bool) -> bool {
        let voters = &self.memberships.latest().voters;
        voters.iter().filter(|voter| condition(**voter)).count() > voters.len() / 2
    }
}
