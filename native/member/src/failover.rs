//! Replaces a lost leader, and moves leadership away from bad disks. succession.rs decides which member campaigns.
//!
//! A member with a stalled disk seems to be alive, because it needs no disk to answer heartbeats. But raft hands out
//! only entries that are durable here, so its clients wait. The member therefore hands over leadership, which needs
//! no disk. Then it closes all links until the write returns (ARCHITECTURE.md, rule 12). A member with a nearly full
//! disk only follows.

use std::collections::BTreeSet;
use std::time::Duration;

use raft::eraftpb::{Message, MessageType};
use raft::StateRole;

use crate::event::{Action, Disk, Elected, Frame, LogEnd, Loss, NodeId, Role};
use crate::member::Member;
use crate::succession::{Succession, Verdict};
use crate::timing::Timing;

/// An election needs about this many fsyncs in a row.
const FSYNCS_OF_AN_ELECTION: u32 = 4;
/// The largest factor for election timeouts. Once the faults have ended, there must be a leader soon.
const MAX_PATIENCE: f64 = 16.0;
/// The largest factor for failed elections. Most of them failed because of faults that have ended since.
const MAX_FOR_DISPUTES: f64 = 4.0;

pub(crate) struct Failover {
    succession: Succession,
    disk: Disk,
    isolate_at: Option<Duration>,
    isolated: bool,
    transfer_again_at: Duration,
    /// Members that were offered leadership and did not take it.
    offered_to: BTreeSet<NodeId>,
    /// How long slow writes have taken recently.
    usual_write: Duration,
    /// The durations of the last three writes, the newest last.
    last_writes: [Duration; 3],
    /// How often this member became candidate since there was a leader.
    elections: i32,
    /// How the last leader was lost, until there is a new one.
    loss: Option<Loss>,
    /// This member's last request for votes.
    request: Option<Message>,
}

impl Failover {
    pub fn new(me: NodeId) -> Failover {
        Failover {
            succession: Succession::new(me, Vec::new()),
            disk: Disk::Good,
            isolate_at: None,
            isolated: false,
            transfer_again_at: Duration::ZERO,
            offered_to: BTreeSet::new(),
            usual_write: Duration::ZERO,
            last_writes: [Duration::ZERO; 3],
            elections: 0,
            loss: None,
            request: None,
        }
    }

    pub fn set_voters(&mut self, voters: Vec<NodeId>) {
        self.succession.set_order(voters);
    }

    /// The place of a member among the voters, from 0. All others come last.
    pub fn rank(&self, member: NodeId) -> usize {
        self.succession.rank(member, 0)
    }

    pub fn disk(&self) -> Disk {
        self.disk
    }

    pub fn isolated(&self) -> bool {
        self.isolated
    }

    pub fn wrote(&mut self, took: Duration) {
        self.last_writes.rotate_left(1);
        self.last_writes[2] = took;
        let mut sorted = self.last_writes;
        sorted.sort_unstable();
        // the median leaves out a single stall, which would delay elections long after it ended
        self.usual_write = sorted[1].max(self.usual_write.mul_f64(0.9));
    }

    pub fn role_is(&mut self, role: Role) {
        if role == Role::Candidate {
            self.elections += 1;
        }
    }

    /// Another candidate has begun a new term, perhaps with this member's vote.
    pub fn another_campaigns(&mut self, now: Duration) {
        self.succession.put_off(now);
    }

    pub fn asked_for_votes(&mut self, request: &Message) {
        self.request = Some(request.clone());
    }

    /// Forgets failed elections, which lengthen timeouts.
    pub fn forgive(&mut self) {
        self.elections = 0;
    }

    /// How much longer an election takes than on a quick disk and without other candidates.
    pub fn patience(&self, timing: &Timing) -> f64 {
        let disk = (self.usual_write * FSYNCS_OF_AN_ELECTION).as_secs_f64() / timing.election.as_secs_f64();
        let disputes = 2f64.powi(self.elections.saturating_sub(1)).min(MAX_FOR_DISPUTES);
        disk.max(disputes).clamp(1.0, MAX_PATIENCE)
    }

    /// When to close all links, if the disk is stalled.
    pub fn isolate_at(&self) -> Option<Duration> {
        self.isolate_at
    }

    /// When to request votes, unless there is a leader by then.
    pub fn campaign_at(&self) -> Option<Duration> {
        self.succession.deadline()
    }
}

impl Member {
    /// Whether this member can lead: it is a voter, its disk is healthy, and its log and state are complete.
    pub(crate) fn may_campaign(&self) -> bool {
        let whole = self.fetching.is_none() && self.restoring == 0;
        self.failover.disk == Disk::Good && whole && self.raft.raft.promotable() && !self.would_lead_too_early()
    }

    /// A sole voter leads as soon as it campaigns. raft-rs ends the process if its log is not durable by then.
    pub(crate) fn would_lead_too_early(&self) -> bool {
        let raft = &self.raft.raft;
        let durable = raft.raft_log.persisted == raft.raft_log.last_index() && self.log_writes.all_durable();
        raft.state != StateRole::Leader && raft.prs().is_singleton() && raft.promotable() && !durable
    }

    /// The link to `peer` has ended or is silent, or others report its loss. Does nothing unless this member follows it.
    pub(crate) fn leader_lost(&mut self, peer: NodeId, why: &'static str) {
        let term = self.view.term;
        let failover = &mut self.failover;
        if peer != self.view.leader || self.view.leads() || failover.succession.deals_with(peer, term) {
            return;
        }
        if self.fetching.is_some() || failover.isolated {
            return;
        }
        let now = self.now.monotonic;
        failover.loss = Some(Loss { leader: peer, term, why, at: now, asked_at: None });
        let log = &self.raft.raft.raft_log;
        let (last_term, last_index) = (log.last_term(), log.last_index());
        let usual_write = failover.usual_write;
        failover.succession.begin((peer, term), (last_term, last_index), now, usual_write, &self.timing);
        // Grants votes from now on. raft-rs refuses them during a leader's lease, but only while `leader_id` is set.
        if self.raft.raft.leader_id == peer {
            self.raft.raft.leader_id = 0;
        }
        let said = LogEnd { lost_leader: peer, lost_term: term, last_term, last_index };
        let votes = self.raft.raft.promotable(); // only the reports of voters count
        for other in self.links.keys().filter(|other| votes && **other != peer) {
            self.out.push(Action::Send { to: *other, frame: Frame::LogEnd(said) });
        }
        self.decide();
    }

    pub(crate) fn hear_log_end(&mut self, from: NodeId, said: &LogEnd) {
        let no_quorum_left = self.failover.succession.heard(from, said, self.now.monotonic, &self.timing);
        if no_quorum_left && said.lost_term == self.view.term {
            self.leader_lost(said.lost_leader, "the other members have lost it");
        }
        self.decide();
    }

    pub(crate) fn decide(&mut self) {
        let linked = self.links.keys().copied();
        if self.failover.succession.decide(linked, self.now.monotonic) == Verdict::CampaignNow {
            self.campaign(false);
        }
    }

    /// A candidate does not campaign again, because it would lose the votes on their way. If it does not win, raft's
    /// own timeout ends the election.
    pub(crate) fn pass_succession_time(&mut self) {
        let due = self.failover.succession.pass_time(self.now.monotonic) == Verdict::Campaign;
        if due && self.raft.raft.state != StateRole::Candidate {
            self.campaign(true);
        }
    }

    /// The request for votes, or the response, may be lost with the previous link.
    pub(crate) fn ask_for_vote_again(&mut self, peer: NodeId) {
        let raft = &self.raft.raft;
        let Some(request) = self.failover.request.as_ref().filter(|request| request.term == raft.term) else { return };
        if raft.state == StateRole::Candidate && raft.prs().conf().voters().contains(peer) {
            self.send(Message { to: peer, ..request.clone() });
        }
    }

    /// Without `pre_vote`, voters ignore the leader's lease. Raft stays safe, but a live leader is deposed. Leave the
    /// pre-vote out only if a quorum has lost the leader.
    fn campaign(&mut self, pre_vote: bool) {
        if !self.may_campaign() || self.raft.raft.state == StateRole::Leader {
            return;
        }
        if let Some(loss) = &mut self.failover.loss {
            loss.asked_at = Some(self.now.monotonic);
        }
        let raft = &mut self.raft.raft;
        if pre_vote {
            let _ = self.raft.campaign(); // refused while a change of membership is not applied; raft tries again later
            return;
        }
        if raft.state != StateRole::Follower {
            raft.become_follower(raft.term, 0); // only a follower accepts MsgTimeoutNow
        }
        let mut message = Message { from: raft.id, to: raft.id, term: raft.term, ..Message::default() };
        message.set_msg_type(MessageType::MsgTimeoutNow);
        let _ = raft.step(message);
    }

    pub(crate) fn leader_known(&mut self) {
        // slow elections lengthen the ticks, but a new leader must send heartbeats in time
        self.next_tick = self.next_tick.min(self.now.monotonic + self.timing.tick);
        let failover = &mut self.failover;
        failover.succession.end();
        failover.offered_to.clear();
        failover.elections = 0;
        let loss = failover.loss.take();
        self.out.push(Action::Note(Elected { view: self.view, loss }));
    }

    // -- leadership is handed over ------------------------------------------------------------------------------------

    /// Offers leadership to the linked voter with the longest log. That member ignores the offer if its own disk is
    /// bad, so the next call offers it to the next one. False: nobody is left to ask, and the next call begins again
    /// with the first.
    pub(crate) fn transfer(&mut self) -> bool {
        // `view` may be out of date within a turn, and a follower would forward the request to the new leader
        if self.raft.raft.state != StateRole::Leader {
            return false;
        }
        let members = self.raft.raft.prs();
        let others = members.iter().filter(|(peer, _)| {
            let votes = **peer != self.me && members.conf().voters().contains(**peer);
            votes && self.links.contains_key(peer) && !self.failover.offered_to.contains(peer)
        });
        // the least id among equals, so that the simulator can repeat a run
        let best = others.max_by_key(|(peer, progress)| (progress.matched, std::cmp::Reverse(**peer)));
        let Some(peer) = best.map(|(peer, _)| *peer) else {
            self.failover.offered_to.clear();
            return false;
        };
        self.failover.offered_to.insert(peer);
        self.raft.transfer_leader(peer);
        true
    }

    pub(crate) fn disk_is(&mut self, disk: Disk) {
        let old = std::mem::replace(&mut self.failover.disk, disk);
        if disk == old {
            return;
        }
        self.failover.transfer_again_at = self.now.monotonic;
        if disk == Disk::Stalled {
            // leaves time to send the message that hands leadership over
            self.failover.isolate_at = Some(self.now.monotonic + self.timing.isolate);
        } else {
            self.failover.isolate_at = None;
            if std::mem::take(&mut self.failover.isolated) {
                self.out.push(Action::Isolate(false));
            }
        }
    }

    pub(crate) fn pass_disk_time(&mut self) {
        let now = self.now.monotonic;
        if self.failover.disk != Disk::Good && self.view.leads() && now >= self.failover.transfer_again_at {
            // raft gives up after an election timeout, and accepts no proposals until then
            let pause = if self.transfer() { self.timing.election } else { self.timing.transfer_again };
            self.failover.transfer_again_at = now + pause;
        }
        if self.failover.isolate_at.is_some_and(|at| now >= at) {
            self.failover.isolate_at = None;
            self.failover.isolated = true;
            self.out.push(Action::Isolate(true));
        }
    }
}
