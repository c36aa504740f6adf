//! Decides which members step aside because they stay behind the quorum. probes.rs measures for it.
//!
//! # Terms
//!
//! - The *lag* of a member is how long a committed entry waits on its way into that member's state, whatever the cause.
//! - The *usual* lag is the recent peak at most other voters, or the time of a commit if that is longer.
//! - A sample is *late* if it exceeds three times the usual lag by more than `Timing::lag_margin`.
//! - A member that is *aside* refuses clients, hands leadership over, and is last in the succession. It still votes.
//!
//! # Invariant
//!
//! At most half of the voters are aside, so each quorum has a voter that serves. Only the leader decides, which makes
//! that easy to keep. If all members are slow, the usual lag is long, and no sample is late. None of this affects safety.
//!
//! # States of a member
//!
//! ```text
//!            a late sample          late for `Timing::lag_limit` in all
//!   OnTime ----------------> Late ---------------------------------------> Aside
//!      ^                      |  20 samples on time for each late one        |  no late sample for `Timing::lag_rest`
//!      +----------------------+----------------------------------------------+
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use crate::event::{Aside, Lag, NodeId, Stage};
use crate::timing::Timing;

const TIMES_USUAL: u32 = 3;
/// So many samples on time make up for a late one. Every disk has a slow write now and then.
const SAMPLES_PER_LATE_ONE: u32 = 20;
/// Each round of probes leaves this share of a peak.
const PEAK_DECAY: f64 = 0.9;

#[derive(Clone, Copy, Default)]
enum Standing {
    #[default]
    OnTime,
    /// `total`: the time that its late samples stand for. `stage`: where the last one waited.
    Late { total: Duration, stage: Stage },
    /// `rested`: the time since its last late sample.
    Aside { rested: Duration, stage: Stage },
}

#[derive(Default)]
struct Record {
    peak: Duration,
    standing: Standing,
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
        let record =
            |stage| Record { standing: Standing::Aside { rested: Duration::ZERO, stage }, ..Record::default() };
        let records = aside.iter().map(|(member, stage)| (*member, record(*stage))).collect();
        Standings { records, commit_peak: Duration::ZERO }
    }

    /// Takes one sample, which stands for one heartbeat interval. `present`: the leader, and its linked voters.
    pub fn on_sample(&mut self, member: NodeId, lag: Lag, present: &[NodeId], timing: &Timing) {
        let excess = lag.time.saturating_sub(self.usual(member, present).saturating_mul(TIMES_USUAL));
        let is_late = excess > timing.lag_margin();
        let record = self.records.entry(member).or_default();
        record.peak = record.peak.max(lag.time);
        record.standing = match record.standing {
            Standing::OnTime if is_late => Standing::Late { total: timing.heartbeat, stage: lag.stage },
            Standing::Late { total, .. } if is_late => {
                Standing::Late { total: (total + timing.heartbeat).min(timing.lag_limit()), stage: lag.stage }
            }
            Standing::Late { total, stage } => match total.checked_sub(timing.heartbeat / SAMPLES_PER_LATE_ONE) {
                Some(total) => Standing::Late { total, stage },
                None => Standing::OnTime,
            },
            // with the whole margin, a member at the limit would come and go
            Standing::Aside { stage, .. } if excess > timing.lag_margin() / 2 => {
                Standing::Aside { rested: Duration::ZERO, stage }
            }
            unchanged => unchanged,
        };
    }

    /// Others have found this member late for long enough (complaints.rs).
    pub fn reach_limit(&mut self, member: NodeId, stage: Stage, timing: &Timing) {
        let standing = &mut self.records.entry(member).or_default().standing;
        *standing = match *standing {
            Standing::Aside { stage, .. } => Standing::Aside { rested: Duration::ZERO, stage },
            _ => Standing::Late { total: timing.lag_limit(), stage },
        };
    }

    /// Ends a round of probes, in which the slowest commit took `commit`. Returns the members that are aside.
    pub fn decide(&mut self, commit: Duration, voters: &[NodeId], timing: &Timing) -> Aside {
        self.commit_peak = decayed(self.commit_peak, timing).max(commit);
        let mut records: Vec<_> = self.records.iter_mut().collect();
        records.sort_by_key(|(_, record)| !matches!(record.standing, Standing::Aside { .. })); // they keep their places
        let mut aside = Aside::new();
        for (member, record) in records {
            let voters_aside = voters.iter().filter(|voter| aside.contains_key(voter)).count();
            let has_place = !voters.contains(member) || voters_aside < voters.len() / 2;
            record.peak = decayed(record.peak, timing);
            record.standing = match record.standing {
                // the samples of a member that pauses arrive together, and the last of them is on time
                Standing::Late { total, stage } if has_place && total + timing.heartbeat / 2 >= timing.lag_limit() => {
                    Standing::Aside { rested: Duration::ZERO, stage }
                }
                Standing::Aside { rested, stage } if has_place && rested < timing.lag_rest() => {
                    Standing::Aside { rested: rested + timing.heartbeat, stage }
                }
                Standing::Aside { .. } => Standing::OnTime,
                unchanged => unchanged,
            };
            if let Standing::Aside { stage, .. } = record.standing {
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

/// A long peak lasts at least twice its own time, because the next slow write needs that long to show. That has a limit,
/// or a long outage would hide the next slow member.
fn decayed(peak: Duration, timing: &Timing) -> Duration {
    peak.mul_f64(PEAK_DECAY).max(peak.min(timing.lag_rest()).saturating_sub(timing.heartbeat / 2))
}
