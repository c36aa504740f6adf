//! Replaces a lost leader without waiting for raft's election timeout. succession.rs chooses the member that campaigns.
//!
//! # Terms
//!
//! - A leader is *lost* when its link ends or is silent, or when so many voters report this that it has no quorum.
//! - A *survivor* is a voter that has lost its leader. Its *report* (`Frame::LogEnd`) names the end of its log.
//! - To *campaign* is to request votes. A *pre-vote* first asks whether the others would vote, and begins no new term.
//! - The *lease* of a leader is the time after its last message, in which raft-rs refuses votes to other members.
//! - The *timeout factor* lengthens raft's election timeout while there is no leader.
//!
//! # Invariant
//!
//! A lost leader may still run (ARCHITECTURE.md, rule 11). So a member leaves out the pre-vote only if a quorum has
//! lost the same leader of the same term. A false alarm of one member then deposes no leader. This module decides only
//! when to campaign: Raft keeps every election safe.
//!
//! # Steps
//!
//! 1. `on_leader_lost`: a survivor ends the lease, and sends its report to the others.
//! 2. `on_log_end`: it collects their reports.
//! 3. `campaign_if_chosen`: the survivor with the longest log campaigns at once, without a pre-vote.
//! 4. `campaign_if_due`: if no leader follows, each survivor campaigns after its own delay, with a pre-vote.
//! 5. `on_leader_known`: a leader ends the failover.

use std::time::Duration;

use raft::eraftpb::{Message, MessageType};
use raft::StateRole;

use crate::event::{Action, Disk, Elected, Frame, LogEnd, Loss, NodeId};
use crate::member::Member;
use crate::succession::{Succession, Verdict};
use crate::suspicion::Suspicion;
use crate::timing::Timing;

/// An election needs about this many fsyncs in a row.
const FSYNCS_OF_AN_ELECTION: u32 = 4;
/// The largest timeout factor. Once the faults have ended, there must be a leader soon.
const MAX_TIMEOUT_FACTOR: f64 = 16.0;
/// The largest timeout factor that failed elections cause. Most of them failed because of faults that have ended since.
const MAX_BACK_OFF: f64 = 4.0;

pub(crate) struct Failover {
    succession: Succession,
    /// How long slow writes of the log have taken recently.
    usual_write: Duration,
    /// The durations of the last three writes, the newest last.
    last_writes: [Duration; 3],
    /// How often this member became candidate since there was a leader.
    candidacies: i32,
    /// How the last leader was lost, until there is a new one.
    loss: Option<Loss>,
    /// This member's last request for votes.
    vote_request: Option<Message>,
}

impl Failover {
    pub fn new(me: NodeId) -> Failover {
        Failover {
            succession: Succession::new(me, Vec::new()),
            usual_write: Duration::ZERO,
            last_writes: [Duration::ZERO; 3],
            candidacies: 0,
            loss: None,
            vote_request: None,
        }
    }

    /// `voters`: in the order of succession.
    pub fn set_voters(&mut self, voters: Vec<NodeId>) {
        self.succession.set_order(voters);
    }

    /// The place of a member among the voters, from 0. All others come last.
    pub fn rank(&self, member: NodeId) -> usize {
        self.succession.rank(member, 0)
    }

    /// When to request votes, unless there is a leader by then.
    pub fn campaign_at(&self) -> Option<Duration> {
        self.succession.deadline()
    }

    /// Another candidate has begun a new term, perhaps with this member's vote.
    pub fn on_other_candidate(&mut self, now: Duration) {
        self.succession.postpone(now);
    }

    pub fn on_votes_requested(&mut self, request: &Message) {
        self.vote_request = Some(request.clone());
    }

    // -- the timeout factor -------------------------------------------------------------------------------------------

    /// The factor is at least 1. It grows on a slow disk, and doubles with each failed election.
    pub fn timeout_factor(&self, timing: &Timing) -> f64 {
        let slow_disk = (self.usual_write * FSYNCS_OF_AN_ELECTION).as_secs_f64() / timing.election.as_secs_f64();
        let back_off = 2f64.powi(self.candidacies.saturating_sub(1)).min(MAX_BACK_OFF);
        slow_disk.max(back_off).clamp(1.0, MAX_TIMEOUT_FACTOR)
    }

    pub fn on_written(&mut self, took: Duration) {
        self.last_writes.rotate_left(1);
        self.last_writes[2] = took;
        let mut sorted = self.last_writes;
        sorted.sort_unstable();
        // the median leaves out a single stall, which would delay elections long after it ended
        self.usual_write = sorted[1].max(self.usual_write.mul_f64(0.9));
    }

    pub fn on_became_candidate(&mut self) {
        self.candidacies += 1;
    }

    pub fn reset_back_off(&mut self) {
        self.candidacies = 0;
    }
}

impl Member {
    /// Step 1. Does nothing unless this member follows `peer`.
    pub(crate) fn on_leader_lost(&mut self, peer: NodeId, why: &'static str) {
        let term = self.view.term;
        let failover = &mut self.failover;
        if peer != self.view.leader || self.view.leads() || failover.succession.has_lost(peer, term) {
            return;
        }
        if self.fetching.is_some() {
            return;
        }
        let now = self.now.monotonic;
        failover.loss = Some(Loss { leader: peer, term, why, at: now, asked_at: None });
        let log = &self.raft.raft.raft_log;
        let (last_term, last_index) = (log.last_term(), log.last_index());
        let usual_write = failover.usual_write;
        failover.succession.begin((peer, term), (last_term, last_index), now, usual_write, &self.timing);
        // Ends the lease, so that this member grants votes. raft-rs keeps a lease only while `leader_id` is set.
        if self.raft.raft.leader_id == peer {
            self.raft.raft.leader_id = 0;
        }
        let report = LogEnd { lost_leader: peer, lost_term: term, last_term, last_index };
        let is_voter = self.raft.raft.promotable(); // only the reports of voters count
        for other in self.links.keys().filter(|other| is_voter && **other != peer) {
            self.out.push(Action::Send { to: *other, frame: Frame::LogEnd(report) });
        }
        self.campaign_if_chosen();
    }

    /// Step 2. Enough reports also make this member drop a leader to which it still has a link.
    pub(crate) fn on_log_end(&mut self, from: NodeId, report: &LogEnd) {
        let no_quorum_left = self.failover.succession.on_report(from, report, self.now.monotonic, &self.timing);
        if no_quorum_left && report.lost_term == self.view.term {
            self.on_leader_lost(report.lost_leader, "the other members have lost it");
        }
        self.campaign_if_chosen();
    }

    /// Step 3. The choice waits for the reports of all linked voters, so call this after each report and lost link.
    pub(crate) fn campaign_if_chosen(&mut self) {
        let linked = self.links.keys().copied();
        if self.failover.succession.decide(linked, self.now.monotonic) == Verdict::CampaignNow {
            self.campaign(PreVote::Skip);
        }
    }

    /// Step 4. A candidate does not campaign again, because it would lose the votes on their way. If it does not win,
    /// raft's own timeout ends the election.
    pub(crate) fn campaign_if_due(&mut self) {
        let is_due = self.failover.succession.pass_time(self.now.monotonic) == Verdict::Campaign;
        if is_due && self.raft.raft.state != StateRole::Candidate {
            self.campaign(PreVote::Request);
        }
    }

    /// Step 5. Also runs for a leader that follows no loss, such as the first one.
    pub(crate) fn on_leader_known(&mut self) {
        // the timeout factor lengthens the ticks, but a new leader must send heartbeats in time
        self.next_tick = self.next_tick.min(self.now.monotonic + self.timing.tick);
        if self.complaints.on_leader_known(self.view.leader) {
            self.suspicion = Suspicion::new(&self.timing); // the silences were those of one host
        }
        self.handover.clear_offers();
        self.failover.succession.end();
        self.failover.reset_back_off();
        let loss = self.failover.loss.take();
        self.out.push(Action::Note(Elected { view: self.view, loss }));
    }

    // -- campaigns ----------------------------------------------------------------------------------------------------

    /// Whether this member can lead: it is a voter, its disk is healthy, and its log and state are complete.
    pub(crate) fn may_campaign(&self) -> bool {
        let is_complete = self.fetching.is_none() && self.restoring == 0;
        self.handover.disk() == Disk::Good && is_complete && self.raft.raft.promotable() && !self.would_lead_too_early()
    }

    /// A sole voter leads as soon as it campaigns. raft-rs ends the process if its log is not durable by then.
    pub(crate) fn would_lead_too_early(&self) -> bool {
        let raft = &self.raft.raft;
        let durable = raft.raft_log.persisted == raft.raft_log.last_index() && self.log_writes.all_durable();
        raft.state != StateRole::Leader && raft.prs().is_singleton() && raft.promotable() && !durable
    }

    /// Call this for a new link. The request for votes, or the response, may be lost with the previous one.
    pub(crate) fn request_vote_again(&mut self, peer: NodeId) {
        let raft = &self.raft.raft;
        let Some(request) = self.failover.vote_request.as_ref().filter(|request| request.term == raft.term) else {
            return;
        };
        if raft.state == StateRole::Candidate && raft.prs().conf().voters().contains(peer) {
            self.send(Message { to: peer, ..request.clone() });
        }
    }

    /// Call this for a new link. If it completes a quorum, the last voter of the succession starts its timeout again.
    /// Members start at different times, so any timeout could otherwise be the next to end.
    pub(crate) fn let_others_campaign_first(&mut self, peer: NodeId) {
        let voters = &self.memberships.latest().voters;
        let linked = voters.iter().filter(|voter| self.links.contains_key(voter)).count();
        let completes_quorum = voters.contains(&peer) && linked == voters.len() / 2;
        let is_last = self.failover.rank(self.me) + 1 == voters.len();
        if completes_quorum && is_last && self.raft.raft.leader_id == 0 {
            self.raft.raft.election_elapsed = 0;
        }
    }

    fn campaign(&mut self, pre_vote: PreVote) {
        if !self.may_campaign() || self.raft.raft.state == StateRole::Leader {
            return;
        }
        if let Some(loss) = &mut self.failover.loss {
            loss.asked_at = Some(self.now.monotonic);
        }
        if pre_vote == PreVote::Request {
            let _ = self.raft.campaign(); // refused while a change of membership is not applied; raft tries again later
            return;
        }
        // raft-rs leaves out the pre-vote after MsgTimeoutNow, the message with which a leader hands over.
        let raft = &mut self.raft.raft;
        if raft.state != StateRole::Follower {
            raft.become_follower(raft.term, 0); // only a follower accepts MsgTimeoutNow
        }
        let mut message = Message { from: raft.id, to: raft.id, term: raft.term, ..Message::default() };
        message.set_msg_type(MessageType::MsgTimeoutNow);
        let _ = raft.step(message);
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum PreVote {
    Request,
    /// Voters then ignore the lease, so this deposes even a healthy leader.
    Skip,
}
