//! The memberships that the committed entries define. Each differs from the one before in a permitted way.

use raft::eraftpb::ConfChangeType;
use tinysns_member::NodeId;

use super::Checker;
use crate::entry::change;

const IDS: &str = "A node id is never used twice.";

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members {
    pub voters: Vec<NodeId>,
    pub learners: Vec<NodeId>,
}

impl Members {
    pub fn all(&self) -> Vec<NodeId> {
        [&self.voters[..], &self.learners[..]].concat()
    }

    pub fn has(&self, node: NodeId) -> bool {
        self.voters.contains(&node) || self.learners.contains(&node)
    }
}

impl Checker {
    /// The members after the last committed entry.
    pub fn members(&self) -> &Members {
        &self.memberships.last().expect("the first members").1
    }

    /// The lowest id above those of all present and former members.
    pub fn next_node(&self) -> NodeId {
        self.memberships.iter().flat_map(|(_, members)| members.all()).max().unwrap_or(0) + 1
    }

    /// The index of the entry that removed this node.
    pub fn removed_at(&self, node: NodeId) -> Option<u64> {
        let last = self.memberships.iter().rposition(|(_, members)| members.has(node))?;
        self.memberships.get(last + 1).map(|(since, _)| *since)
    }

    /// The number of committed changes.
    pub fn changes(&self) -> u64 {
        self.memberships.len() as u64 - 1
    }

    /// This member is the first to hand out the entry at `index`.
    pub(super) fn change_members(&mut self, node: NodeId, index: u64) {
        let Some(change) = self.disks[&node].log().entry(index).and_then(change) else { return };
        let (mut members, changed) = (self.members().clone(), change.node_id);
        assert!(members.has(changed) || changed >= self.next_node(), "{IDS}\n  n{changed} returns in entry {index}");
        let was_learner = members.learners.contains(&changed);
        members.voters.retain(|voter| *voter != changed);
        members.learners.retain(|learner| *learner != changed);
        match change.get_change_type() {
            ConfChangeType::AddNode => {
                assert!(was_learner, "Only a learner becomes a voter.\n  n{changed} in entry {index}");
                members.voters.push(changed);
            }
            ConfChangeType::AddLearnerNode => members.learners.push(changed),
            ConfChangeType::RemoveNode => {}
        }
        assert!(!members.voters.is_empty(), "A group always has a voter.\n  Entry {index}");
        self.memberships.push((index, members));
    }
}
