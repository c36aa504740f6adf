//! Chooses the member that campaigns when a leader is lost, so that votes do not split.
//!
//! Raft alone makes this safe: a term has at most one leader, whose log has all committed entries. The rules here make
//! it fast:
//!
//! - A survivor whose log lacks the last entry cannot win, and of four members all three survivors must vote. So the
//!   survivors send each other the ends of their logs, and only the one with the longest log campaigns, at once.
//! - Among equal logs the first member of the configuration campaigns. All have the same list, except while a deploy
//!   changes it. Two members or none may campaign in that time, and the delays below decide.
//! - Members that are aside (lag.rs) go to the end of that list. One with the longest log wins, and hands over.
//!
//! failover.rs defines the terms. A survivor leaves out the pre-vote only if a quorum, itself included, has lost the
//! same leader of the same term. A pre-vote would only confirm that. Any other survivor requests pre-votes first.
//! Members refuse them while they receive heartbeats.
//!
//! A report counts for one election timeout. Its sender may have its leader back over a new link. Two members that lost
//! the leader at different times must not depose it.
//!
//! A survivor that does not report must not stop the others. So each campaigns after a delay that grows with its rank,
//! a few times, and then raft's own timeout takes over. An election needs several fsyncs in a row. On a disk slower
//! than `Timing::quick_fsync` the delays grow with it, and each is twice the one before. Otherwise the survivors would
//! depose each other before one could win.
//!
//! Raft's timeout runs out for the first member of the list first (`Timing::election_per_rank`). A member that could
//! not lead does not campaign (`may_campaign` in failover.rs). If raft's timeout elects a member whose disk is nearly
//! full, it hands leadership over (handover.rs).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::event::{LogEnd, NodeId};
use crate::timing::Timing;

/// After so many tries raft's own election timeout takes over.
const ATTEMPTS: u32 = 5;

/// A leader of one term.
type Lost = (NodeId, u64);
/// Term and index of the last entry of a log. A member with a greater one can win the vote of the other.
type End = (u64, u64);
/// Where the log of a survivor ends, and until when that report counts.
type Report = (End, Duration);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Wait,
    /// With a pre-vote.
    Campaign,
    /// Without a pre-vote: a quorum has lost this leader, and this log is the longest.
    CampaignNow,
}

struct Loss {
    lost: Lost,
    ends: BTreeMap<NodeId, Report>,
    /// The member with the longest log was chosen, once. From then on the delays decide.
    decided: bool,
    next_at: Option<Duration>,
    delay: Duration,
    attempts_left: u32,
}

pub(crate) struct Succession {
    me: NodeId,
    order: Vec<NodeId>,
    loss: Option<Loss>,
    /// The last report of each peer about a loss that this member has not noticed.
    reports: BTreeMap<NodeId, (Lost, Report)>,
}

impl Succession {
    /// `order`: all voters, in the order of succession.
    pub fn new(me: NodeId, order: Vec<NodeId>) -> Succession {
        Succession { me, order, loss: None, reports: BTreeMap::new() }
    }

    pub fn set_order(&mut self, order: Vec<NodeId>) {
        self.order = order;
    }

    fn quorum(&self) -> usize {
        self.order.len() / 2 + 1
    }

    /// The place among the survivors, from 0.
    pub fn rank(&self, member: NodeId, lost: NodeId) -> usize {
        let survivors = self.order.iter().filter(|other| **other != lost);
        survivors.clone().position(|other| *other == member).unwrap_or_else(|| survivors.count())
    }

    /// Whether this member has already lost this leader of this term.
    pub fn has_lost(&self, leader: NodeId, term: u64) -> bool {
        self.loss.as_ref().is_some_and(|loss| loss.lost == (leader, term))
    }

    /// This member has lost its leader. Its own log ends at `end`.
    pub fn begin(&mut self, lost: Lost, end: End, now: Duration, usual_write: Duration, timing: &Timing) {
        let reports = std::mem::take(&mut self.reports).into_iter().filter(|(_, (theirs, _))| *theirs == lost);
        let mut ends: BTreeMap<NodeId, Report> = reports.map(|(peer, (_, report))| (peer, report)).collect();
        ends.insert(self.me, (end, Duration::MAX));
        let rank = u32::try_from(self.rank(self.me, lost.0)).expect("a group has few members");
        let slowness = (usual_write.as_secs_f64() / timing.quick_fsync.as_secs_f64()).max(1.0);
        let delay = (timing.succession + timing.succession_per_rank * rank).mul_f64(slowness);
        let loss = Loss { lost, ends, decided: false, next_at: Some(now + delay), delay, attempts_left: ATTEMPTS };
        self.loss = Some(loss);
    }

    /// `peer` reports the loss of a leader. Returns whether that leader has no quorum left, although this member still
    /// has a link to it.
    pub fn on_report(&mut self, peer: NodeId, report: &LogEnd, now: Duration, timing: &Timing) -> bool {
        let (lost, end) = ((report.lost_leader, report.lost_term), (report.last_term, report.last_index));
        if !self.order.contains(&peer) || peer == report.lost_leader {
            return false;
        }
        let report = (end, now + timing.election);
        if let Some(loss) = self.loss.as_mut().filter(|loss| loss.lost == lost) {
            loss.ends.insert(peer, report);
            return false;
        }
        self.reports.insert(peer, (lost, report));
        let same = self.reports.values().filter(|(theirs, (_, until))| *theirs == lost && now < *until);
        same.count() > self.order.len() - self.quorum()
    }

    /// Whether to campaign at once: all voters among the `linked` peers have reported the loss, they are a quorum with
    /// this member, and its log is the longest.
    pub fn decide(&mut self, linked: impl Iterator<Item = NodeId>, now: Duration) -> Verdict {
        let quorum = self.quorum();
        let Some(loss) = self.loss.as_mut().filter(|loss| !loss.decided) else { return Verdict::Wait };
        loss.ends.retain(|_, (_, until)| now < *until);
        let leader = loss.lost.0;
        let expected: Vec<NodeId> = linked.filter(|peer| *peer != leader && self.order.contains(peer)).collect();
        let reported = expected.iter().all(|peer| loss.ends.contains_key(peer));
        if !reported || expected.len() + 1 < quorum || !self.order.contains(&self.me) {
            return Verdict::Wait;
        }
        loss.decided = true;
        let loss = self.loss.as_ref().expect("it has just been there");
        let rank = |member: &NodeId| std::cmp::Reverse(self.rank(*member, leader));
        match loss.ends.iter().max_by_key(|(member, (end, _))| (*end, rank(member))) {
            Some((member, _)) if *member == self.me => {
                self.postpone(now);
                Verdict::CampaignNow
            }
            _ => Verdict::Wait,
        }
    }

    /// The next attempt of a member that was not chosen, or whose requests were lost.
    pub fn pass_time(&mut self, now: Duration) -> Verdict {
        let Some(loss) = self.loss.as_mut().filter(|loss| loss.next_at.is_some_and(|at| at <= now)) else {
            return Verdict::Wait;
        };
        loss.attempts_left -= 1;
        loss.delay *= 2;
        loss.next_at = (loss.attempts_left > 0).then(|| now + loss.delay);
        Verdict::Campaign
    }

    /// A survivor requests votes. The next attempt waits for the end of that election.
    pub fn postpone(&mut self, now: Duration) {
        if let Some(Loss { next_at: Some(at), delay, .. }) = &mut self.loss {
            *at = (*at).max(now + *delay);
        }
    }

    /// When to call `pass_time`.
    pub fn deadline(&self) -> Option<Duration> {
        self.loss.as_ref().and_then(|loss| loss.next_at)
    }

    /// There is a leader.
    pub fn end(&mut self) {
        self.loss = None;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOST: Lost = (1, 7);
    const NOW: Duration = Duration::from_millis(5);

    fn report(end: End) -> LogEnd {
        LogEnd { lost_leader: LOST.0, lost_term: LOST.1, last_term: end.0, last_index: end.1 }
    }

    fn survivor(me: NodeId, end: End) -> Succession {
        let mut succession = Succession::new(me, vec![1, 2, 3, 4]);
        succession.begin(LOST, end, Duration::ZERO, Duration::ZERO, &Timing::default());
        succession
    }

    #[test]
    fn the_longest_log_campaigns_once_all_have_reported() {
        let mut three = survivor(3, (7, 11));
        assert_eq!(three.decide([2, 4].into_iter(), NOW), Verdict::Wait);
        three.on_report(2, &report((7, 10)), NOW, &Timing::default());
        assert_eq!(three.decide([2, 4].into_iter(), NOW), Verdict::Wait, "4 is linked and has not reported");
        three.on_report(4, &report((7, 11)), NOW, &Timing::default());
        assert_eq!(three.decide([2, 4].into_iter(), NOW), Verdict::CampaignNow);
        assert_eq!(three.decide([2, 4].into_iter(), NOW), Verdict::Wait, "only once");
    }

    #[test]
    fn ties_go_to_the_first_of_the_list() {
        let mut four = survivor(4, (7, 11));
        four.on_report(2, &report((7, 11)), NOW, &Timing::default());
        four.on_report(3, &report((7, 10)), NOW, &Timing::default());
        assert_eq!(four.decide([2, 3].into_iter(), NOW), Verdict::Wait);
        let mut two = survivor(2, (7, 11));
        two.on_report(4, &report((7, 11)), NOW, &Timing::default());
        two.on_report(3, &report((7, 10)), NOW, &Timing::default());
        assert_eq!(two.decide([3, 4].into_iter(), NOW), Verdict::CampaignNow);
    }

    #[test]
    fn less_than_a_quorum_does_not_decide() {
        let mut two = survivor(2, (7, 11));
        two.on_report(3, &report((7, 10)), NOW, &Timing::default());
        assert_eq!(two.decide([3].into_iter(), NOW), Verdict::Wait, "two of four");
    }

    #[test]
    fn reports_of_others_count_when_the_leader_has_no_quorum_left() {
        let mut two = Succession::new(2, vec![1, 2, 3, 4]);
        assert!(!two.on_report(3, &report((7, 10)), NOW, &Timing::default()), "three of four may still reach it");
        assert!(two.on_report(4, &report((7, 10)), NOW, &Timing::default()));
    }

    #[test]
    fn an_old_report_does_not_count() {
        let timing = Timing::default();
        let later = NOW + timing.election;
        let mut two = Succession::new(2, vec![1, 2, 3, 4]);
        two.on_report(3, &report((7, 10)), NOW, &timing);
        assert!(!two.on_report(4, &report((7, 10)), later, &timing), "3 may have it back");
        two.begin(LOST, (7, 11), later, Duration::ZERO, &timing);
        assert_eq!(two.decide([3, 4].into_iter(), later), Verdict::Wait, "and then it refuses pre-votes");
        two.on_report(3, &report((7, 10)), later, &timing);
        assert_eq!(two.decide([3, 4].into_iter(), later), Verdict::CampaignNow);
    }

    #[test]
    fn reports_of_strangers_and_of_the_lost_leader_do_not_count() {
        let mut two = survivor(2, (7, 11));
        two.on_report(9, &report((9, 99)), NOW, &Timing::default());
        two.on_report(1, &report((9, 99)), NOW, &Timing::default());
        two.on_report(3, &report((7, 10)), NOW, &Timing::default());
        two.on_report(4, &report((7, 10)), NOW, &Timing::default());
        assert_eq!(two.decide([3, 4].into_iter(), NOW), Verdict::CampaignNow);
    }

    #[test]
    fn only_the_last_report_of_a_peer_is_kept() {
        let mut two = Succession::new(2, vec![1, 2, 3, 4]);
        for lost_term in (0..1000).rev() {
            for lost_leader in [1, 5 + lost_term] {
                two.on_report(3, &LogEnd { lost_leader, lost_term, ..report((7, 10)) }, NOW, &Timing::default());
            }
        }
        assert_eq!(two.reports.len(), 1);
    }

    #[test]
    fn an_election_under_way_postpones_the_next_attempt() {
        let mut third = survivor(3, (7, 11));
        let first = third.deadline().expect("it will try");
        third.postpone(first - NOW);
        assert_eq!(third.deadline(), Some(2 * first - NOW));
        third.postpone(Duration::ZERO);
        assert_eq!(third.deadline(), Some(2 * first - NOW), "never earlier");
    }

    #[test]
    fn delays_grow_with_rank_disk_and_attempt() {
        let timing = Timing::default();
        let second = survivor(3, (7, 11)).deadline().expect("it will try");
        assert_eq!(second, timing.succession + timing.succession_per_rank);
        let mut slow = Succession::new(2, vec![1, 2, 3, 4]);
        slow.begin(LOST, (7, 11), Duration::ZERO, 10 * timing.quick_fsync, &timing);
        assert_eq!(slow.deadline(), Some(timing.succession * 10));
        let first = slow.deadline().expect("it will try");
        assert_eq!(slow.pass_time(first), Verdict::Campaign);
        assert_eq!(slow.deadline(), Some(first + 2 * first));
        for _ in 1..ATTEMPTS {
            let at = slow.deadline().expect("it will try again");
            assert_eq!(slow.pass_time(at), Verdict::Campaign);
        }
        assert_eq!(slow.deadline(), None, "then raft's own clock takes over");
    }
}
