//! Compacts the log, and fetches a snapshot if this member's log ends before those of the others begin.
//!
//! A *snapshot* is the state at one position of the log. Raft's snapshot message has no data: it only names a position.
//! The driver copies the snapshot from any member that has applied that position.

use raft::eraftpb::{Message, MessageType, SnapshotMetadata};

use crate::event::{Action, Compaction, Frame, NodeId, Write};
use crate::log_writes::OnceDurable;
use crate::member::Member;
use crate::store::{Records, Unusable};

/// A compaction keeps this many times more entries for a member that copies a snapshot (`Event::Compact`, `keep`).
const KEPT_FOR_COPIES: u64 = 20;

/// The state at `index` or later is being copied. The log records it afterwards, with `write` (ARCHITECTURE.md, rule
/// 5).
pub(crate) struct Fetching {
    pub index: u64,
    pub write: Write,
}

impl Member {
    /// The state is durable up to `index`: removes the entries before it, except the last `keep`. Does nothing if that
    /// is not possible at the moment. The driver repeats the request at intervals.
    pub(crate) fn compact(&mut self, index: u64, keep: u64, is_tight: bool) {
        let index = index.min(self.raft_applied); // a copied state may be ahead
        if self.fetching.is_some() || self.restoring > 0 || self.compacting || index <= self.compacted {
            return;
        }
        self.end_copies(index);
        let store = self.raft.store();
        let at = |index| {
            let term = raft::Storage::term(store, index).expect("it was applied after the last compaction");
            SnapshotMetadata { index, term, ..SnapshotMetadata::default() }
        };
        let (usual, least) = (index.saturating_sub(keep), index.saturating_sub(keep.saturating_mul(KEPT_FOR_COPIES)));
        let kept_index = self.copies.kept_index().filter(|_| !is_tight);
        let base = at(usual.min(kept_index.unwrap_or(u64::MAX)).max(least).max(store.base().index));
        if base.index == store.base().index {
            return; // raft-engine copies the whole log after several purges that remove nothing
        }
        let mut point = at(index);
        point.set_conf_state(self.memberships.at(index));
        self.raft.mut_store().truncate(&base);
        (self.compacting, self.compacted) = (true, index);
        let mut write = Write { compact: Some(Compaction { point: point.clone(), base }), ..Write::default() };
        self.log_writes.write(&mut write, OnceDurable::Compacted { point });
        self.out.push(Action::Write(write));
    }

    pub(crate) fn compaction_durable(&mut self, point: SnapshotMetadata) {
        self.memberships.drop_before(point.index);
        self.raft.mut_store().set_point(point);
        self.compacting = false;
        self.out.push(Action::Compacted);
    }

    /// The leader sent a snapshot: this log begins at its position.
    pub(crate) fn restore(&mut self, start: &SnapshotMetadata) {
        self.raft.mut_store().restore(start);
        self.memberships.restored(start);
        self.raft_applied = start.index;
        self.compacted = start.index;
        self.restoring += 1;
        self.order_voters();
    }

    /// Ignores all frames, except a request for a pre-vote. The rejection reports that the snapshot's position is
    /// committed, which holds whatever this disk has.
    ///
    /// The copy needs a member that has applied that position. Without a leader, the members that have the entry may
    /// not know that it is committed, and may need this member's vote to elect one. Both would wait for ever.
    pub(crate) fn receive_while_fetching(&mut self, from: NodeId, frame: &Frame) {
        let Frame::Raft(request) = frame else { return };
        let start = self.raft.store().base();
        if request.get_msg_type() != MessageType::MsgRequestPreVote || request.commit >= start.index {
            return;
        }
        let mut rejection = Message { from: self.me, to: from, reject: true, ..Message::default() };
        rejection.set_msg_type(MessageType::MsgRequestPreVoteResponse);
        rejection.term = request.term.saturating_sub(1); // the sender's own term: it requests votes for the next one
        (rejection.commit, rejection.commit_term) = (start.index, start.term);
        self.out.push(Action::Send { to: from, frame: Frame::Raft(rejection) });
    }

    /// The state was copied and is durable. Pending proposals may be in it, and their entries will not be handed out:
    /// they are sent again, and the state machine recognizes them.
    pub(crate) fn installed(&mut self, index: u64) {
        let Some(fetching) = self.fetching.take() else { return };
        assert!(index >= fetching.index, "a state at {index} where one at {} was requested", fetching.index);
        self.state_index = self.state_index.max(index);
        self.out.push(Action::Write(fetching.write));
        self.pending.send_again();
        self.failover.reset_back_off();
    }

    pub(crate) fn restore_durable(&mut self, start: SnapshotMetadata) {
        self.restoring -= 1;
        self.memberships.durable_up_to(start.index);
        self.raft.mut_store().set_point(start);
        // This must wait for the disk: raft-rs ends the process if a snapshot counts as applied that is not durable
        // (ARCHITECTURE.md, rule 4). If another one follows, `raft_applied` is that of the last.
        if self.restoring == 0 {
            self.raft.advance_apply_to(self.raft_applied);
        }
    }
}

/// The index of the state, which must fit the log (ARCHITECTURE.md, rule 6). A log that ends before its state has lost
/// its end, and perhaps a vote or an acknowledged entry. Only a state that was copied from another member may be ahead
/// of the log.
pub fn state_index(records: &Records, applied: u64, installed: u64) -> Result<u64, Unusable> {
    let (before, last) = (records.base.index, records.last);
    // the log of a new group begins at index 1, which stands for the empty state
    let applied = if before == 1 { applied.max(1) } else { applied };
    if applied < before {
        return Err(Unusable(format!("the state is at {applied} but the log begins at {}", before + 1)));
    }
    if applied > last.max(installed) {
        let what = format!("the log ends at {last} but the state had applied {applied}: the log lost its end");
        return Err(Unusable(what));
    }
    Ok(applied)
}
