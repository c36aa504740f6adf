//! Catching up has a bounded cost: the turns of the leader stay short, and one snapshot is enough.

use std::time::Duration;

use raft::eraftpb::Message;
use tinysns_member::{Action, Event, Frame, Limits, NodeId};

use super::Checker;
use crate::agenda::Pid;
use crate::disk::Log;
use crate::host::Process;

pub const SHORT_TURNS: &str = "A turn sends about two appends of earlier entries, at most.";
pub const ONE_COPY: &str = "One copy of the state is enough, within the bound of the log.";

/// The bounds that docs/operations.md states.
const KEPT_FOR_COPIES: u64 = 20;
const KEPT_WITHOUT_LINK: Duration = Duration::from_secs(60);

/// A snapshot that a leader has sent.
pub(super) struct Snapshot {
    leader: NodeId,
    term: u64,
    index: u64,
    sent_at: Duration,
    /// The process that has begun to copy a snapshot for it.
    copied_by: Option<Pid>,
}

impl Checker {
    /// The actions of one turn. `before`: the log at its beginning.
    pub fn turn(&self, node: NodeId, actions: &[Action], before: &Log, limits: &Limits) {
        let messages = actions.iter().filter_map(|action| match action {
            Action::Send { frame: Frame::Raft(message), .. } => Some(message),
            _ => None,
        });
        let earlier = messages.flat_map(|message| &message.entries);
        let earlier = earlier.filter(|entry| before.term(entry.index) == Some(entry.term));
        let (bytes, largest) =
            earlier.fold((0, 0), |(sum, most), entry| (sum + entry.data.len(), entry.data.len().max(most)));
        // two allowances of half an append, and the append that exceeds each
        let most = limits.append_bytes + 2 * limits.append_bytes.max(largest);
        assert!(bytes <= most, "{SHORT_TURNS}\n  n{node} sends {bytes} bytes");
    }

    /// The events of one turn. A compaction may leave a follower behind that has caught up, or exceeds the bound.
    pub fn takes_in(&mut self, node: NodeId, events: &[Event]) {
        for event in events {
            let Event::Compact { index, keep, .. } = event else { continue };
            let index = (*index).min(self.disks[&node].log().last());
            self.copies.retain(|follower, snapshot| {
                let is_behind = self.disks[follower].log().last() < index;
                snapshot.leader != node || is_behind && index <= snapshot.index + keep * KEPT_FOR_COPIES
            });
        }
    }

    /// A leader sends a snapshot to a follower with this process.
    pub fn snapshot_sent(&mut self, message: &Message, process: Option<&Process>, now: Duration) {
        let index = message.get_snapshot().get_metadata().index;
        let snapshot = Snapshot { leader: message.from, term: message.term, index, sent_at: now, copied_by: None };
        let (Some(earlier), Some(process)) = (self.copies.insert(message.to, snapshot), process) else { return };
        let is_kept = earlier.term == message.term && now < earlier.sent_at + KEPT_WITHOUT_LINK;
        let again = earlier.copied_by == Some(process.pid) && index > process.state.position.max(earlier.index);
        assert!(
            !(is_kept && again),
            "{ONE_COPY}\n  n{} gets a snapshot at {index}, after {}",
            message.to,
            earlier.index
        );
    }

    /// A process begins to copy a snapshot at this index.
    pub fn begins_copy(&mut self, node: NodeId, pid: Pid, index: u64) {
        if let Some(snapshot) = self.copies.get_mut(&node).filter(|snapshot| snapshot.index == index) {
            snapshot.copied_by = Some(pid);
        }
    }
}
