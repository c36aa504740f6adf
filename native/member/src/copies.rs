//! Keeps the entries that a follower needs after it has copied a snapshot, so that one snapshot is enough.
//!
//! A snapshot has the state from the moment when its copy began. It is useless if the log drops the next entries before
//! the follower has caught up. So compactions keep the entries after the *kept index*, within their bound
//! (snapshots.rs):
//!
//! - The leader keeps those after the snapshot that it has sent, and later those that the follower has not
//!   acknowledged.
//! - That ends when the follower has caught up, or has had no link for `Timing::KEPT_WITHOUT_LINK`.
//! - Heartbeats carry the kept index, and the other voters keep the same entries. A new leader does not know which
//!   follower needs them, and keeps them until each has caught up.
//! - A member with a nearly full disk keeps nothing. The copy may never end, because its source needs room for it.
//!
//! The kept index is not durable. If it is lost, a follower copies a snapshot again.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::eraftpb::{Message, MessageType};
use raft::{ProgressState, SnapshotStatus};

use crate::event::NodeId;
use crate::member::Member;
use crate::timing::Timing;

struct Need {
    /// The follower needs the entries after this one.
    index: u64,
    linked_at: Duration,
}

#[derive(Default)]
pub(crate) struct Copies {
    /// As leader: the followers that have not caught up.
    needs: BTreeMap<NodeId, Need>,
    /// Otherwise: the kept index of the last leader.
    of_leader: Option<u64>,
}

impl Copies {
    pub fn kept_index(&self) -> Option<u64> {
        self.needs.values().map(|need| need.index).min().or(self.of_leader)
    }
}

impl Member {
    /// As leader: this snapshot is sent.
    pub(crate) fn begin_copy(&mut self, snapshot: &Message) {
        if self.view.leads() {
            let need = Need { index: snapshot.get_snapshot().get_metadata().index, linked_at: self.now.monotonic };
            self.copies.needs.insert(snapshot.to, need);
        }
    }

    /// Messages to this peer may be lost. A snapshot counts as received: the next probe shows whether it was. A newer
    /// one would make the peer copy a snapshot again.
    pub(crate) fn probe_again(&mut self, peer: NodeId) {
        self.raft.report_unreachable(peer);
        let progress = self.raft.raft.prs().get(peer);
        if progress.is_some_and(|progress| progress.state == ProgressState::Snapshot) {
            self.raft.report_snapshot(peer, SnapshotStatus::Finish);
        }
    }

    /// As leader: follows the progress of the followers, and drops those that are removed or gone.
    pub(crate) fn track_copies(&mut self) {
        let now = self.now.monotonic;
        self.copies.needs.retain(|peer, need| {
            let Some(progress) = self.raft.raft.prs().get(*peer) else { return false };
            need.index = need.index.max(progress.matched);
            if self.links.contains_key(peer) {
                need.linked_at = now;
            }
            now < need.linked_at + Timing::KEPT_WITHOUT_LINK
        });
    }

    /// As leader: the log is compacted at this index. Followers that have reached it have caught up.
    pub(crate) fn end_copies(&mut self, index: u64) {
        // an earlier event of this turn may have caused a snapshot, which is not sent yet
        let unsent: Vec<_> = self.raft.raft.msgs.iter().filter(|message| message.has_snapshot()).cloned().collect();
        unsent.iter().for_each(|snapshot| self.begin_copy(snapshot));
        self.track_copies();
        let has_reached =
            |peer: NodeId| self.raft.raft.prs().get(peer).is_some_and(|progress| progress.matched >= index);
        self.copies.needs.retain(|peer, _| !has_reached(*peer));
    }

    /// This member has become leader, or has stepped down.
    pub(crate) fn hand_over_copies(&mut self) {
        let Some(index) = self.copies.kept_index() else { return };
        self.copies = Copies::default();
        if self.view.leads() {
            let peers = self.raft.raft.prs().iter().map(|(peer, _)| *peer).filter(|peer| *peer != self.me);
            self.copies.needs = peers.map(|peer| (peer, Need { index, linked_at: self.now.monotonic })).collect();
        } else {
            self.copies.of_leader = Some(index);
        }
    }

    /// raft does not use `reject_hint` in heartbeats, so release 0.3.0 ignores it, and sends 0.
    pub(crate) fn add_kept_index(&self, heartbeat: &mut Message) {
        heartbeat.reject_hint = self.copies.kept_index().unwrap_or(0);
    }

    /// Takes the kept index from a heartbeat of the leader. A reader keeps nothing, because it cannot lead.
    pub(crate) fn note_kept_index(&mut self, message: &Message) {
        let raft = &self.raft.raft;
        if message.get_msg_type() == MessageType::MsgHeartbeat && message.term >= raft.term {
            self.copies.of_leader = Some(message.reject_hint).filter(|index| *index > 0 && raft.promotable());
        }
    }
}
