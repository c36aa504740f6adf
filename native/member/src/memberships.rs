//! The memberships since the compaction point. Raft knows the latest one; a compaction point needs that of its own
//! index.
//!
//! A membership also has the highest id that was ever used, so that this id survives restarts and reaches new members.

use protobuf::Message as _;
use raft::eraftpb::{ConfChangeSingle, ConfChangeType, ConfChangeV2, ConfState, Entry, SnapshotMetadata};
use raft::RawNode;

use crate::event::Change;
use crate::store::Store;

/// The number of a Protobuf field that extends `ConfState` with the highest id. It is set only while that id belongs to
/// a removed member. So a cluster that never changed has the files of release 0.2.0. That release and raft-rs ignore
/// the field.
const HIGHEST_ID_FIELD: u32 = 1000;

pub(crate) struct Memberships {
    /// Each with the index from which it holds, oldest first.
    since: Vec<(u64, ConfState)>,
    /// Changes up to this index are committed, and the log on disk has that commit index.
    durable: u64,
}

impl Memberships {
    pub fn at_point(point: &SnapshotMetadata) -> Memberships {
        Memberships { since: vec![(point.index, point.get_conf_state().clone())], durable: point.index }
    }

    /// A snapshot from the leader replaces the log.
    pub fn restored(&mut self, start: &SnapshotMetadata) {
        self.since.push((start.index, start.get_conf_state().clone()));
    }

    pub fn latest(&self) -> &ConfState {
        &self.since.last().expect("one at least").1
    }

    /// The lowest id above those of all present and former members.
    pub fn next_node(&self) -> u64 {
        highest_id(self.latest()) + 1
    }

    /// The membership at this index.
    pub fn at(&self, index: u64) -> ConfState {
        let found = self.since.iter().rev().find(|(since, _)| *since <= index);
        found.map(|(_, members)| members.clone()).unwrap_or_default()
    }

    /// The log was compacted up to this index.
    pub fn drop_before(&mut self, index: u64) {
        let kept = self.since.iter().rposition(|(since, _)| *since <= index).unwrap_or(0);
        self.since.drain(..kept);
    }

    pub fn durable_up_to(&mut self, index: u64) {
        self.durable = self.durable.max(index);
    }

    /// `(voters, learners)`, each in ascending order. A removed voter counts until its removal is durable: a crash
    /// before would bring it back into every quorum (ARCHITECTURE.md, rule 15).
    pub fn counted(&self) -> (Vec<u64>, Vec<u64>) {
        let first = self.since.iter().rposition(|(since, _)| *since <= self.durable).unwrap_or(0);
        let mut voters: Vec<u64> = self.since[first..].iter().flat_map(|(_, members)| members.voters.clone()).collect();
        voters.sort_unstable();
        voters.dedup();
        let mut learners = self.latest().learners.clone();
        learners.retain(|member| !voters.contains(member));
        learners.sort_unstable();
        (voters, learners)
    }

    /// Applies a committed change of membership. It takes effect before the driver receives any later entry.
    pub fn apply(&mut self, node: &mut RawNode<Store>, entry: &Entry) {
        if self.since.last().is_some_and(|(since, _)| entry.index <= *since) {
            return; // the compaction point includes it
        }
        let change = ConfChangeV2::parse_from_bytes(&entry.data).expect("a leader proposed it");
        // raft-rs refuses the removal of the last voter. That changes nothing, on every member alike.
        if let Ok(mut members) = node.apply_conf_change(&change) {
            let highest = highest_id(self.latest());
            if highest > highest_id(&members) {
                members.mut_unknown_fields().add_varint(HIGHEST_ID_FIELD, highest);
            }
            self.since.push((entry.index, members));
        }
    }
}

fn highest_id(members: &ConfState) -> u64 {
    let removed = members.get_unknown_fields().get(HIGHEST_ID_FIELD).into_iter().flat_map(|field| &field.varint);
    members.voters.iter().chain(&members.learners).chain(removed).copied().max().unwrap_or(0)
}

/// The change as raft-rs proposes it.
pub(crate) fn proposal(change: Change) -> ConfChangeV2 {
    let (kind, node_id) = match change {
        Change::Voter(node) => (ConfChangeType::AddNode, node),
        Change::Learner(node) => (ConfChangeType::AddLearnerNode, node),
        Change::Remove(node) => (ConfChangeType::RemoveNode, node),
    };
    let mut single = ConfChangeSingle { node_id, ..ConfChangeSingle::default() };
    single.set_change_type(kind);
    let mut proposal = ConfChangeV2::default();
    proposal.mut_changes().push(single);
    proposal
}
