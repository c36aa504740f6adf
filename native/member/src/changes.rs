//! Decides whether the leader proposes a change of membership (ARCHITECTURE.md, rule 15).
//!
//! Members change one at a time, without joint consensus. Every plan of a deploy is a series of single changes, and
//! release 0.2.0 can apply those.
//!
//! # Why no change needs all voters
//!
//! raft-rs counts a quorum by the members that it has *applied*, so members can differ in what they count.
//!
//! 1. A leader proposes a change only after it has applied the previous one. The append with the new change carries
//!    a commit index that includes the previous change, and both become durable in one write.
//! 2. A member does not campaign while a committed change is not applied. With 1, a candidate or leader counts by the
//!    last membership in its log, or by the one before.
//! 3. Those two differ in one voter, so their majorities overlap. A member whose log lacks earlier changes cannot win:
//!    the first one that it lacks is on a majority that overlaps its own.
//!
//! The other conditions keep the group available. A majority of the old voters must commit the change, and a majority
//! of the new voters all later entries. So both must be connected and caught up.

use std::fmt;
use std::time::Duration;

use raft::StateRole;

use crate::event::{Action, Change, NodeId};
use crate::member::Member;
use crate::memberships::proposal;

/// A new node id may skip so many unused ones. Otherwise, one typing error could use up all of them.
const MAX_SKIPPED_IDS: u64 = 1000;

/// The reason why a change was not proposed. In its sentence, `#2` stands for the name of member 2.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Objection {
    NotLeader,
    /// An earlier change, an election or a handover is not complete.
    Busy,
    /// The change is safe, but takes the vote of the leader. Another member must lead first.
    Leads,
    /// These members are needed, and are not connected or not caught up.
    Missing(Vec<NodeId>),
    /// This node is no member, and its id is not between `next` and `MAX_SKIPPED_IDS` more.
    WrongId {
        node: NodeId,
        next: NodeId,
    },
    NoLearner(NodeId),
    LastVoter(NodeId),
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Objection::NotLeader => write!(f, "this master does not lead"),
            Objection::Busy => write!(f, "another change or an election is not complete"),
            Objection::Leads => write!(f, "another master must lead first"),
            Objection::Missing(members) => {
                let names = members.iter().map(|member| format!("#{member}")).collect::<Vec<_>>().join(", ");
                write!(f, "the leader waits for {names} to connect and catch up, or the change could cost the quorum")
            }
            Objection::WrongId { node, next } if node < next => {
                write!(f, "node id {node} may have been used before; give a new member the id {next}")
            }
            Objection::WrongId { node, next } => {
                write!(f, "node id {node} is too high; give a new member the id {next}")
            }
            Objection::NoLearner(node) => write!(f, "#{node} must be a learner first"),
            Objection::LastVoter(node) => write!(f, "#{node} is the only voter; add another one first"),
        }
    }
}

/// The commit index of one to two election timeouts ago. A member that has this entry counts as caught up.
pub(crate) struct RecentCommit {
    index: u64,
    next: u64,
    next_at: Duration,
}

impl RecentCommit {
    pub fn new(committed: u64) -> RecentCommit {
        RecentCommit { index: committed, next: committed, next_at: Duration::ZERO }
    }

    pub fn tick(&mut self, committed: u64, now: Duration, election: Duration) {
        if now >= self.next_at {
            *self = RecentCommit { index: self.next, next: committed, next_at: now + election };
        }
    }
}

impl Member {
    /// Proposes the change if it is safe and not in effect yet, and reports the decision.
    pub(crate) fn change(&mut self, change: Change) {
        let decision = self.check(change).and_then(|needed| {
            if needed {
                self.raft.propose_conf_change(vec![], proposal(change)).map_err(|_| Objection::Busy)?;
                self.changing = change.node();
            }
            Ok(())
        });
        self.out.push(Action::Decided(decision.err()));
    }

    /// Ok: whether the change alters the membership.
    fn check(&self, change: Change) -> Result<bool, Objection> {
        let raft = &self.raft.raft;
        if raft.state != StateRole::Leader {
            return Err(Objection::NotLeader);
        }
        if raft.has_pending_conf() || !raft.commit_to_current_term() || raft.lead_transferee.is_some() {
            return Err(Objection::Busy);
        }
        let (node, next, members) = (change.node(), self.memberships.next_node(), self.memberships.latest());
        let (votes, learns) = (members.voters.contains(&node), members.learners.contains(&node));
        let mut voters = members.voters.clone();
        match change {
            Change::Voter(_) if votes => return Ok(false),
            Change::Learner(_) if learns => return Ok(false),
            Change::Remove(_) if !votes && !learns => return Ok(false),
            _ if !votes && !learns && !(next..next + MAX_SKIPPED_IDS).contains(&node) => {
                return Err(Objection::WrongId { node, next });
            }
            Change::Voter(_) if !learns => return Err(Objection::NoLearner(node)),
            Change::Voter(_) if !self.is_caught_up(node) => return Err(Objection::Missing(vec![node])),
            Change::Voter(_) => voters.push(node),
            _ if voters == [node] => return Err(Objection::LastVoter(node)),
            // an absent voter may run a release that cannot be a reader
            Change::Learner(_) if votes && !self.is_connected(node) => return Err(Objection::Missing(vec![node])),
            Change::Learner(_) | Change::Remove(_) => voters.retain(|voter| *voter != node),
        }
        self.check_majority(&members.voters)?;
        self.check_majority(&voters)?;
        if node == self.me {
            return Err(Objection::Leads);
        }
        Ok(true)
    }

    fn check_majority(&self, voters: &[NodeId]) -> Result<(), Objection> {
        let mut missing: Vec<NodeId> = voters.iter().copied().filter(|voter| !self.is_caught_up(*voter)).collect();
        if 2 * missing.len() < voters.len() {
            return Ok(());
        }
        missing.sort_unstable();
        Err(Objection::Missing(missing))
    }

    /// A link alone is not enough: it stays open to a member that hangs, or that copies a snapshot.
    fn is_connected(&self, node: NodeId) -> bool {
        let recent = |at: Duration| self.now.monotonic < at + self.timing.election;
        node == self.me || self.links.get(&node).and_then(|link| link.received_at).is_some_and(recent)
    }

    fn is_caught_up(&self, node: NodeId) -> bool {
        let matched = self.raft.raft.prs().get(node).map_or(0, |progress| progress.matched);
        node == self.me || self.is_connected(node) && matched >= self.recent_commit.index
    }
}
