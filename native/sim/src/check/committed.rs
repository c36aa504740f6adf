//! Committed entries are on the disks of a quorum. They are the same at every member, in order, and never change.

use bytes::Bytes;
use tinysns_member::{Committed, NodeId};

use super::{Checker, Fixed, ON_A_QUORUM};
use crate::entry::{digest, visible};
use crate::state::State;

/// A leader may count a quorum by the membership before the last one: raft-rs uses the one that the leader has applied.
const MEMBERSHIPS_BACK: usize = 2;

impl Checker {
    /// A member hands out a committed entry, and is expected to hand out `next`.
    pub fn commit(&mut self, node: NodeId, next: u64, entry: &Committed) {
        let Committed { index, term, data, .. } = entry;
        assert_eq!(*index, next, "Committed entries come in log order, without gap or repetition.\n  n{node}");
        self.is_on_own_disk(node, *index, *term, data);
        let received = Fixed { term: *term, data: digest(0, data) };
        if let Some(fixed) = self.committed.get(index) {
            assert_eq!(*fixed, received, "A committed entry is the same at every member.\n  n{node}, entry {index}");
            return;
        }
        self.is_on_a_quorum(node, *index, *term);
        self.committed.insert(*index, received);
        for command in self.state.apply(entry) {
            self.done.insert(command, *index);
        }
        self.states.push(self.state.digest);
        self.change_members(node, *index);
    }

    fn is_on_own_disk(&self, node: NodeId, index: u64, term: u64, data: &Bytes) {
        let log = self.disks[&node].log();
        let durable = log.entry(index).is_some_and(|entry| entry.term == term && visible(entry) == *data);
        assert!(
            durable || self.only_consequences,
            "A member hands out committed entries only when they are on its own disk.\n  \
             n{node}, entry {index} of term {term}; the log ends at {}",
            log.last()
        );
    }

    /// Counts the disks that have the entry, and not the acknowledgements that a leader has counted.
    fn is_on_a_quorum(&self, node: NodeId, index: u64, term: u64) {
        let holds = |member: &NodeId| self.disks.get(member).is_some_and(|disk| disk.log().holds(index, term));
        let quorum = |voters: &Vec<NodeId>| voters.iter().filter(|voter| holds(voter)).count() > voters.len() / 2;
        let in_force = self.memberships.iter().rev().filter(|(since, _)| *since < index).take(MEMBERSHIPS_BACK);
        assert!(
            self.only_consequences || in_force.clone().any(|(_, members)| quorum(&members.voters)),
            "{ON_A_QUORUM}\n  n{node}, entry {index} of term {term}; only {:?}",
            self.disks.keys().filter(|member| holds(member)).collect::<Vec<_>>()
        );
    }

    /// The state machine of a member has reached this state.
    pub fn state(&self, node: NodeId, state: &State) {
        let expected = self.states.get(state.position as usize);
        assert!(
            expected == Some(&state.digest) || state.position == 0,
            "Every member executes the same writes in the same order.\n  n{node}, at {}",
            state.position
        );
    }
}
