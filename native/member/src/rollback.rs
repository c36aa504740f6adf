//! Finds members that have lost data without noticing: an older copy of their disk was restored, or their log lost its
//! end.
//!
//! A *proof* is a message of a peer that shows how far its disk was. Each member stores the furthest proof of every
//! peer, also across restarts. A peer that starts at an earlier position has lost data that others count on, and must
//! not vote (ARCHITECTURE.md, rule 14). history.rs covers the case that the peer has voted before it meets this member.
//!
//! # A proof never refuses a member that lost no data
//!
//! 1. A proof is true when it is sent. Votes and acknowledgements are durable by then (rule 2), and a heartbeat names
//!    only durable entries. No crash or power cut of the peer undoes them.
//! 2. A proof stays true. The term on a disk only grows, and within a term no confirmed entry is replaced. A later
//!    term may shorten the log, so positions are ordered by term first.
//! 3. A proof is compared only with a later start. `start` is where the disk was when an incarnation began, and that
//!    incarnation itself proves more.
//! 4. A proof is a fact about the disk of the peer, and independent of this member's disk. If a crash loses the newest
//!    proofs, or an older release runs without updating them, earlier ones remain. They refuse fewer peers, never more.
//!
//! The links refuse one such member (node/src/link/greeting.rs): a current disk that returns after an older copy has
//! run in its place. Both start with the same incarnation, and the copy may have voted.
//!
//! By 4, proofs need no fsync. They join the next write of the log. If none comes until the next tick, the driver
//! writes them without an fsync, which is enough for a killed process.
//!
//! # When an old copy loses committed entries
//!
//! An entry is at risk if only the smallest quorum has it, because the other voters were down or behind. The old copy
//! replaces one member of that quorum, and can form a new quorum with those others. That takes an odd number of voters:
//! with four, two quorums share two members, so one old copy loses nothing.
//!
//! A *holder* is a remaining member with the entry. Three voters have one holder, five have two, and seven have three.
//! A holder refuses the copy, unless it is away or lacks the proof. So the entry is lost if one of these cases applies
//! to every holder:
//!
//! - The holder is down or cut off until the copy and the others have elected a leader.
//! - The copy lacks only entries from the last 0.2 s before its member or the holder ended. A proof can take a
//!   heartbeat to arrive, and a tick to be written.
//! - The copy lacks only the last write before a power cut of the holder, which undoes proofs without an fsync.
//! - The holder ran release 0.2.0 or older when the entry was written, and has restarted since. Those store no proofs.
//!
//! # When that loss goes unnoticed
//!
//! A holder that returns finds that the leader lacks an entry which it has applied, and stops (history.rs). Until that
//! leader has a quorum, the holder only closes its link. The two histories cannot be merged, so the operator chooses
//! one. The holder misses the loss in three cases:
//!
//! - Its database had not stored the entry. That takes 0.15 s, and a power cut can undo the last write.
//! - The others have compacted their logs beyond its last entry. It then copies their snapshot.
//! - The copy lacks an election, so that a term is used twice, and no fingerprint shows that. A leader of release 0.2.0
//!   or older sends none. With a newer leader, the fingerprints are equal only by rare chance.

use std::collections::BTreeMap;

use raft::eraftpb::{Message, MessageType};

use crate::event::{Action, NodeId};
use crate::member::Member;

/// The position of a log on disk, ordered by term first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiskPosition {
    pub term: u64,
    /// The last index.
    pub index: u64,
}

/// A position of a peer's disk, and the incarnation of the peer that proved it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Proof {
    pub position: DiskPosition,
    pub incarnation: u64,
}

/// The furthest proof of each peer.
pub type Proofs = BTreeMap<NodeId, Proof>;

/// The proofs that this member has collected.
pub(crate) struct PeerProofs {
    furthest: Proofs,
    /// The driver lacks the newest proofs.
    changed: bool,
}

impl PeerProofs {
    pub fn new(proofs: Proofs) -> PeerProofs {
        PeerProofs { furthest: proofs, changed: false }
    }

    /// This incarnation of a peer has sent a message.
    pub fn note(&mut self, incarnation: u64, message: &Message) {
        let index = match message.get_msg_type() {
            MessageType::MsgAppendResponse if !message.reject => message.index,
            MessageType::MsgHeartbeat => message.index, // see `Member::send`
            MessageType::MsgRequestVoteResponse if !message.reject => 0,
            _ => return,
        };
        let position = DiskPosition { term: message.term, index };
        let furthest = self.furthest.entry(message.from).or_default();
        if position > furthest.position {
            (*furthest, self.changed) = (Proof { position, incarnation }, true);
        }
    }

    /// Whether a peer that starts at this position has lost data that an earlier incarnation had.
    pub fn has_lost_data(&self, peer: NodeId, incarnation: u64, start: DiskPosition) -> bool {
        self.furthest.get(&peer).is_some_and(|proof| proof.incarnation < incarnation && start < proof.position)
    }
}

impl Member {
    /// The proofs, if they have changed since the last `Action::Remember`. The driver stores them before it stops.
    pub fn take_new_proofs(&mut self) -> Option<Proofs> {
        std::mem::take(&mut self.peer_proofs.changed).then(|| self.peer_proofs.furthest.clone())
    }

    /// Hands out new proofs ahead of the writes of this turn, or alone at a tick.
    pub(crate) fn remember_proofs(&mut self, ticks: bool) {
        let write_follows = self.out.iter().any(|action| matches!(action, Action::Write(_)));
        if write_follows || ticks {
            if let Some(proofs) = self.take_new_proofs() {
                self.out.insert(0, Action::Remember { proofs, write_follows });
            }
        }
    }
}
