//! Takes in the events of links: they begin, end, and carry frames. Only checked messages reach raft-rs.

use std::time::Duration;

use raft::eraftpb::{Message, MessageType};
use raft::{Error, StateRole};

use crate::event::{Action, Frame, NodeId, Now, Role};
use crate::member::Member;
use crate::rollback::DiskPosition;
use crate::turn::LAZY;

/// A peer that is linked.
#[derive(Default)]
pub(crate) struct Link {
    incarnation: u64,
    /// It accepts commands before it leads. Members of release 0.1.0 drop them.
    takes_early_commands: bool,
    /// The last term in which it requested votes over this link.
    candidate_in: u64,
    /// As follower, it needs no message for a new commit index (`Member::announce`).
    pub lazy: bool,
    /// The commit index that this member has sent to it as leader.
    pub announced: u64,
    /// When its last bytes arrived.
    pub bytes_at: Now,
    /// It was silent as leader, and has sent nothing since.
    pub is_suspected: bool,
    /// When its last raft message arrived.
    pub received_at: Option<Duration>,
    /// The shortest recent time from a lag query to its answer (lag_queries.rs).
    pub round_trip: Option<Duration>,
    /// As reader: the last index that its clients wait for, and when it got its last heartbeat (readers.rs).
    pub awaited: u64,
    pub heartbeat_at: Duration,
    /// The acknowledgement that this member holds back as reader, and for how many appends it stands.
    pub held: Option<(Message, usize)>,
}

impl Link {
    /// Whether it accepts commands for this term, in which it does not lead yet.
    pub fn takes_commands_as_candidate(&self, term: u64) -> bool {
        self.takes_early_commands && self.candidate_in == term
    }
}

impl Member {
    pub(crate) fn link_up(&mut self, peer: NodeId, incarnation: u64, start: Option<DiskPosition>) {
        if self.links.contains_key(&peer) {
            self.link_lost(peer);
        }
        if start.is_some_and(|start| self.peer_proofs.has_lost_data(peer, incarnation, start)) {
            return self.out.push(Action::Refuse { peer });
        }
        let link = Link { incarnation, takes_early_commands: start.is_some(), bytes_at: self.now, ..Link::default() };
        self.links.insert(peer, link);
        self.probe_again(peer);
        self.request_vote_again(peer);
        self.let_others_campaign_first(peer);
        if self.view.leads() {
            self.raft.ping(); // so that the peer knows its leader at once
        } else if peer == self.view.leader {
            self.reads.request_soon();
        }
    }

    pub(crate) fn link_lost(&mut self, peer: NodeId) {
        if self.links.remove(&peer).is_none() {
            return;
        }
        self.acknowledged.remove(&peer);
        self.queue.drop_items_of(peer);
        self.pending.link_lost(peer);
        self.probe_again(peer);
        self.on_leader_lost(peer, "its link ended");
        self.campaign_if_chosen();
    }

    pub(crate) fn receive(&mut self, from: NodeId, frame: Frame) {
        if !self.links.contains_key(&from) {
            return;
        }
        if self.fetching.is_some() {
            return self.receive_while_fetching(from, &frame);
        }
        match frame {
            Frame::Raft(_) if self.log_writes.is_full() => {}
            Frame::Raft(message) => {
                if let Err(why) = self.receive_message(from, message) {
                    self.out.push(Action::DropLink { peer: from, why });
                }
            }
            Frame::Forward { term, items } => {
                // In another term they are dropped, or a later command could overtake a lost one. A candidate keeps
                // them: it can lead this term only if it stays a candidate until then.
                let takes = matches!(self.view.role, Role::Leader | Role::Candidate) && self.raft.raft.term == term;
                let is_member = self.raft.raft.prs().get(from).is_some();
                if takes && is_member && items.iter().all(|item| item.origin == from) {
                    self.queue.extend(items);
                }
            }
            Frame::LogEnd(end) if end.lost_leader == self.me => self.on_complaint(from, end.lost_term),
            Frame::LogEnd(end) => self.on_log_end(from, &end),
            Frame::LagQuery(query) => self.on_lag_query(from, query),
            Frame::Lag { sent_at, lag } => self.on_lag(from, sent_at, lag),
        }
    }

    /// Err: the link carries messages that its peer must not send. Apart from that, raft-rs trusts its peers. It ends
    /// the process at some messages that contradict this log.
    fn receive_message(&mut self, from: NodeId, message: Message) -> Result<(), &'static str> {
        if (message.from, message.to) != (from, self.me) {
            return Err("it sends messages of another member");
        }
        let link = self.links.get_mut(&from).expect("frames arrive over links");
        self.peer_proofs.note(link.incarnation, &message);
        link.received_at = Some(self.now.monotonic);
        match message.get_msg_type() {
            MessageType::MsgRequestVote => link.candidate_in = message.term,
            MessageType::MsgAppendResponse => link.lazy = message.priority == LAZY,
            MessageType::MsgAppend => self.excuse_for_entries(&message),
            _ => {}
        }
        self.check_history(&message)?;
        self.note_needs(&message);
        self.note_kept_index(&message);
        match message.get_msg_type() {
            // A follower would pass these on to the leader, in the name of the sender. The sender repeats a read
            // itself.
            MessageType::MsgPropose | MessageType::MsgTransferLeader => Ok(()),
            MessageType::MsgReadIndex if self.raft.raft.state != StateRole::Leader => Ok(()),
            MessageType::MsgTimeoutNow if !self.may_campaign() => Ok(()),
            // The leader sends lost entries again: heartbeats need no disk, and each response to one lets more entries
            // come.
            MessageType::MsgAppend if !message.entries.is_empty() && self.disk_is_behind() => Ok(()),
            MessageType::MsgRequestVoteResponse if !self.is_own_vote_durable() => {
                self.log_writes.keep_vote(message);
                Ok(())
            }
            _ => self.pass_to_raft(message),
        }
    }

    /// Whether more entries wait for this member's disk than may wait in memory.
    pub(crate) fn disk_is_behind(&self) -> bool {
        self.raft.store().waits_for_more_than(self.limits.pending_bytes)
    }

    /// Whether votes for this candidate count. One that became candidate in this turn has not handed out its own vote
    /// yet. Votes can arrive all the same, if an earlier incarnation has requested them for the same term.
    pub(crate) fn is_own_vote_durable(&self) -> bool {
        self.raft.store().hard().term == self.raft.raft.term && self.log_writes.is_own_vote_durable()
    }

    pub(crate) fn pass_to_raft(&mut self, message: Message) -> Result<(), &'static str> {
        match self.raft.step(message) {
            // not from a member, or dropped by a leader that hands over: the sender repeats it
            Ok(()) | Err(Error::StepPeerNotFound | Error::StepLocalMsg | Error::ProposalDropped) => Ok(()),
            Err(_) => Err("raft refuses a message"),
        }
    }
}
