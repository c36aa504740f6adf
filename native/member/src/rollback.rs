//! Finds members that have lost data without noticing: an older copy of their disk was restored, or their log lost its
//! end.
//!
//! A member sends votes and acknowledgements only when they are durable (ARCHITECTURE.md, rule 2). So each of them
//! proves a position of its disk, and a healthy disk never goes back: its term only grows, and within a term an
//! acknowledged entry is never replaced. Each member remembers the furthest position of every peer. A peer that starts
//! at an earlier position has lost data that others count on, and must not vote (rule 14).

use std::collections::BTreeMap;

use raft::eraftpb::{Message, MessageType};

use crate::event::NodeId;

/// The position of a log on disk, ordered by term first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiskPosition {
    pub term: u64,
    /// The last index.
    pub index: u64,
}

/// The furthest position that each peer has proved, and the incarnation that did. Kept in memory only.
#[derive(Default)]
pub(crate) struct Proofs(BTreeMap<NodeId, (DiskPosition, u64)>);

impl Proofs {
    /// This incarnation of a peer has sent a message.
    pub fn note(&mut self, incarnation: u64, message: &Message) {
        let index = match message.get_msg_type() {
            MessageType::MsgAppendResponse if !message.reject => message.index,
            MessageType::MsgHeartbeat => message.index, // see `Member::send`
            MessageType::MsgRequestVoteResponse if !message.reject => 0,
            _ => return,
        };
        let position = DiskPosition { term: message.term, index };
        let (furthest, from) = self.0.entry(message.from).or_default();
        if position > *furthest {
            (*furthest, *from) = (position, incarnation);
        }
    }

    /// Whether a peer that starts at this position has lost data that an earlier incarnation had.
    pub fn refute(&self, peer: NodeId, incarnation: u64, start: DiskPosition) -> bool {
        self.0.get(&peer).is_some_and(|(furthest, from)| *from < incarnation && start < *furthest)
    }
}
