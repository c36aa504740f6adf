//! Keeps the turns of a leader short while followers are behind.
//!
//! A follower's *backlog* is the entries in the store that the leader has not sent to it. raft-rs would read and encode
//! a whole window of them at once, for each follower. The leader sends nothing during a turn, so the others would
//! suspect it. The store therefore refuses to read for an append, except within an *allowance*:
//!
//! - Each turn has two allowances of about one append: one for feeds (readers.rs), and one for all other appends.
//! - If an allowance is used up, the next turn follows at once.
//! - New entries need none. raft-rs has them itself in the turn that proposes them.
//!
//! Only the time of messages changes, so none of this affects safety.

use std::cmp::Reverse;

use raft::StateRole;

use crate::event::NodeId;
use crate::limits::Limits;
use crate::member::Member;

/// The bytes that one turn may still read from the store. The last read may exceed them.
pub(crate) struct Allowances {
    pub appends: usize,
    pub feeds: usize,
}

impl Allowances {
    /// Half an append, because a full one is slightly smaller than its limit.
    pub fn of_a_turn(limits: &Limits) -> Allowances {
        let bytes = limits.append_bytes.div_ceil(2);
        Allowances { appends: bytes, feeds: bytes }
    }
}

impl Member {
    /// As leader: sends backlogs. The shortest come first, because commits wait for them.
    pub(crate) fn send_backlogs(&mut self, allowance: &mut usize) {
        if self.raft.raft.state != StateRole::Leader {
            return;
        }
        let behind = self.links.keys().filter_map(|peer| Some((Reverse(self.backlog_from(*peer)?), *peer)));
        let mut behind: Vec<_> = behind.collect();
        behind.sort_unstable();
        self.backlog_waits |= !behind.into_iter().all(|(_, peer)| self.send_appends(peer, usize::MAX, allowance));
    }

    /// The first index of this peer's backlog, if it has one and may get an append.
    fn backlog_from(&self, peer: NodeId) -> Option<u64> {
        let progress = self.raft.raft.prs().get(peer).filter(|progress| !progress.is_paused())?;
        (progress.next_idx <= self.raft.raft.raft_log.last_index()).then_some(progress.next_idx)
    }

    /// Sends one append, and up to `most` while the peer has a backlog. Returns false if the allowance was too small.
    pub(crate) fn send_appends(&mut self, peer: NodeId, most: usize, allowance: &mut usize) -> bool {
        self.raft.store().allow(*allowance);
        for _ in 0..most {
            let before = self.backlog_from(peer);
            self.raft.raft.send_append(peer);
            if self.backlog_from(peer).is_none_or(|from| Some(from) == before) {
                break;
            }
        }
        let left = self.raft.store().end_allowance();
        *allowance = left.unwrap_or(0);
        left.is_some()
    }
}
