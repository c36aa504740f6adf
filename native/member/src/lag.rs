//! Decides which members step aside because they stay behind the quorum. lag_queries.rs measures for it.
//!
//! # Terms
//!
//! - The *lag* of a member is how long a committed entry waits on its way into that member's state. Time in which its
//!   Python computes does not count (../node/src/state_lag.rs).
//! - The *usual* lag is the recent peak at most other voters, or the time of a commit if that is longer.
//! - A sample is *late* if it exceeds three times the usual lag by more than `Timing::lag_margin`.
//! - A member that is *aside* refuses clients, hands leadership over, and is last in the succession. It still votes.
//!
//! # Invariant
//!
//! At most half of the voters are aside, so each quorum has a voter that serves. Only the leader decides, which makes
//! that easy to keep. If all members are slow, the usual lag is long, and no sample is late.
//! None of this affects safety.
//!
//! # States of a member
//!
//! ```text
//!             a late sample                     late for `LIMIT` in all, unlike most other voters
//!   OnTime  ------------------------------>  Late  ---------------------------------------------->  Aside
//!           <------------------------------        <----------------------------------------------
//!             20 on time for each late one      no late sample for `REST`, and for its longest gap
//! ```
//!
//! A *gap* is the time between two late samples. A slow disk shows only during writes, so gaps can be long.
//!
//! # Limits
//!
//! - A member keeps its clients if less than a twentieth of its samples are late.
//! - If the last member that serves fails, clients wait until one that was aside has returned.
//! - A member with a slow disk serves again while the quorum needs that disk, because commits are then as slow.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::event::{Aside, Lag, NodeId, Stage};
use crate::timing::Timing;

const TIMES_USUAL: u32 = 3;
const LIMIT: Duration = Duration::from_secs(1);
pub(crate) const REST: Duration = Duration::from_secs(5);
const MAX_GAP: Duration = Duration::from_secs(15);
/// So many samples on time make up for a late one. Every disk has a slow write now and then.
const SAMPLES_PER_LATE_ONE: u32 = 20;
/// Each round of lag queries leaves this share of a peak.
const PEAK_DECAY: f64 = 0.9;

#[derive(Clone, Copy, Default)]
enum Standing {
    #[default]
    OnTime,
    /// `total`: the time that its late samples stand for. `stage`: where the last one waited.
    Late { total: Duration, stage: Stage },
    /// `stage`: the reason for which it stepped aside.
    Aside { stage: Stage },
}

#[derive(Default)]
struct Record {
    peak: Duration,
    standing: Standing,
    /// The time since its last late sample.
    gap: Duration,
    /// Since it was last `OnTime`.
    longest_gap: Duration,
}

impl Record {
    /// `more`: the time that this sample stands for.
    fn on_late(&mut self, more: Duration, stage: Stage) {
        let gap = std::mem::take(&mut self.gap);
        match self.standing {
            Standing::OnTime => {
                self.longest_gap = Duration::ZERO;
                self.standing = Standing::Late { total: more, stage };
            }
            Standing::Late { total, .. } => {
                self.longest_gap = self.longest_gap.max(gap).min(MAX_GAP);
                // it may exceed the limit: the samples of a member that pauses arrive together, and the last is on time
                self.standing = Standing::Late { total: total.min(LIMIT) + more, stage };
            }
            Standing::Aside { .. } => {}
        }
    }

    fn on_time(&mut self, less: Duration) {
        if let Standing::Late { total, stage } = self.standing {
            self.standing = total.checked_sub(less).map_or(Standing::OnTime, |total| Standing::Late { total, stage });
        }
    }

    fn is_aside(&self) -> bool {
        matches!(self.standing, Standing::Aside { .. })
    }

    fn is_often_late(&self) -> bool {
        self.is_aside() || matches!(self.standing, Standing::Late { total, .. } if total >= LIMIT / 4)
    }
}

/// The leader's records of all members, itself included.
#[derive(Default)]
pub(crate) struct Standings {
    records: BTreeMap<NodeId, Record>,
    commit_peak: Duration,
}

impl Standings {
    /// A new leader continues with the decisions of the previous one.
    pub fn inherit(aside: &Aside) -> Standings {
        let record = |stage| Record { standing: Standing::Aside { stage }, ..Record::default() };
        let records = aside.iter().map(|(member, stage)| (*member, record(*stage))).collect();
        Standings { records, commit_peak: Duration::ZERO }
    }

    /// Takes one sample, which stands for one heartbeat interval. `present`: the leader, and its linked voters.
    pub fn on_sample(&mut self, member: NodeId, lag: Lag, present: &[NodeId], timing: &Timing) {
        let excess = lag.time.saturating_sub(self.usual(member, present).saturating_mul(TIMES_USUAL));
        let record = self.records.entry(member).or_default();
        record.peak = record.peak.max(lag.time);
        // with one margin for both states, a member near it would come and go
        let margin = if record.is_aside() { timing.lag_margin() / 2 } else { timing.lag_margin() };
        if excess > margin {
            record.on_late(timing.heartbeat.min(LIMIT / 2), lag.stage);
        } else {
            record.on_time(timing.heartbeat / SAMPLES_PER_LATE_ONE);
        }
    }

    /// Others have found this member late for long enough (complaints.rs).
    pub fn reach_limit(&mut self, member: NodeId, stage: Stage, timing: &Timing) {
        // a late leader receives all answers late, which is no fault of their senders
        self.records.retain(|_, record| !matches!(record.standing, Standing::Late { stage: Stage::Line, .. }));
        self.records.entry(member).or_default().on_late(LIMIT + timing.heartbeat, stage);
    }

    /// Ends a round of lag queries, in which the slowest commit took `commit`. Returns the members that are aside.
    pub fn decide(&mut self, commit: Duration, voters: &[NodeId], timing: &Timing) -> Aside {
        self.commit_peak = decayed(self.commit_peak, timing).max(commit);
        let often_late = voters.iter().filter_map(|voter| self.records.get(voter)).filter(|r| r.is_often_late());
        let most_are_late = often_late.count() > voters.len().div_ceil(2);
        let mut records: Vec<_> = self.records.iter_mut().collect();
        records.sort_by_key(|(_, record)| !record.is_aside()); // they keep their places
        let mut aside = Aside::new();
        for (member, record) in records {
            let voters_aside = voters.iter().filter(|voter| aside.contains_key(voter)).count();
            let has_place = !voters.contains(member) || voters_aside < voters.len() / 2;
            record.standing = match record.standing {
                Standing::Late { total, stage } if total >= LIMIT && has_place && !most_are_late => {
                    Standing::Aside { stage }
                }
                Standing::Aside { stage } if !has_place || record.gap >= REST + record.longest_gap => {
                    Standing::Late { total: LIMIT / 2, stage }
                }
                unchanged => unchanged,
            };
            record.peak = decayed(record.peak, timing);
            record.gap += timing.heartbeat;
            if let Standing::Aside { stage } = record.standing {
                aside.insert(*member, stage);
            }
        }
        aside
    }

    /// A slow commit counts, because the members that complete a quorum never lag, however slow their disks are.
    fn usual(&self, member: NodeId, present: &[NodeId]) -> Duration {
        let peak = |voter: &NodeId| self.records.get(voter).map_or(Duration::ZERO, |record| record.peak);
        let mut peaks: Vec<Duration> = present.iter().filter(|voter| **voter != member).map(peak).collect();
        peaks.sort_unstable();
        peaks.get(peaks.len() / 2).map_or(Duration::MAX, |median| self.commit_peak.max(*median))
    }
}

/// A long peak lasts at least twice its own time, because the next slow write needs that long to show. That has a
/// limit, or a long outage would hide the next slow member.
fn decayed(peak: Duration, timing: &Timing) -> Duration {
    peak.mul_f64(PEAK_DECAY).max(peak.min(REST).saturating_sub(timing.heartbeat / 2))
}
