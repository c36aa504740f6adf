//! The operator, who changes the members in one of two ways in each run.
//!
//! - A *replacement*: a new member joins as a learner under an unused node id, becomes a voter, and then the old one is
//!   removed. The operator looks at intervals, and repeats requests that had no effect.
//! - *Random changes*, sensible or not. The leader has to reject those that are not safe.
//!
//! A removed host runs until a majority of the voters has its removal durably. Then the operator destroys it.

use std::time::Duration;

use tinysns_member::{Change, Event, NodeId};

use crate::agenda::Happening;
use crate::check::Members;
use crate::host::Host;
use crate::world::World;

const LOOKS_EVERY: Duration = Duration::from_millis(150);
const MAX_HOSTS: usize = 12;
const MAX_VOTERS: usize = 7;

#[derive(Clone, Copy, Debug)]
pub struct Replacement {
    pub old: NodeId,
    pub new: NodeId,
}

impl World {
    /// Begins to replace a member, unless another one is being replaced. Its host may be gone already.
    pub fn begin_replacement(&mut self, old: NodeId) {
        if self.replacement.is_some() {
            return;
        }
        let place = self.order.iter().position(|node| *node == old).expect("it is configured");
        let new = self.add_host(place);
        let gone = self.rng.chance(0.5) && self.checker.members().voters.len() >= 3;
        self.trace.line(self.now, || format!("n{new} replaces n{old}{}", if gone { ", which is gone" } else { "" }));
        self.replacement = Some(Replacement { old, new });
        if gone {
            self.destroy(old);
        }
        self.agenda.at(self.now + LOOKS_EVERY, Happening::Operator);
    }

    /// Adds a member that does not vote.
    pub fn add_learner(&mut self) -> NodeId {
        let new = self.add_host(self.order.len());
        self.change(Change::Learner(new));
        new
    }

    /// Asks the leader for a change of membership.
    pub fn change(&mut self, change: Change) {
        let leader = self.leader().expect("a leader");
        self.notify(leader, Event::Change(change));
    }

    /// Asks each member that claims to lead for a random change. That includes deposed leaders.
    pub(crate) fn change_at_random(&mut self) {
        let removed: Vec<NodeId> = self.hosts.keys().copied().filter(|node| self.may_destroy(*node)).collect();
        if self.rng.chance(0.3) {
            removed.into_iter().for_each(|node| self.destroy(node));
        }
        let next = self.checker.next_node();
        if self.next_node <= next && self.hosts.len() < MAX_HOSTS && self.rng.chance(0.3) {
            self.add_host(self.order.len());
        }
        for leader in self.running() {
            if self.view(leader).leads() {
                let change = self.random_change();
                self.notify(leader, Event::Change(change));
            }
        }
    }

    fn random_change(&mut self) -> Change {
        let hosts: Vec<NodeId> = self.hosts.keys().copied().collect();
        let newest = self.next_node - 1;
        let node = match self.rng.below(10) {
            0 => self.rng.between(1, newest),
            1..=3 => newest,
            _ => *self.rng.pick(&hosts),
        };
        let Members { voters, learners } = self.checker.members();
        match self.rng.below(10) {
            0..=1 => Change::Remove(node),
            2..=8 if learners.contains(&node) && voters.len() < MAX_VOTERS => Change::Voter(node),
            9 if !learners.contains(&node) => Change::Voter(node),
            _ => Change::Learner(node),
        }
    }

    /// A host with an empty log, whose member has this place in the succession.
    fn add_host(&mut self, place: usize) -> NodeId {
        let new = self.next_node;
        self.next_node += 1;
        self.order.insert(place, new);
        let host = Host::new(new, &Members::default(), &self.plan, &mut self.rng);
        self.checker.add_disk(new, host.disk.clone());
        self.hosts.insert(new, host);
        self.agenda.at(self.now, Happening::Start { node: new });
        new
    }

    /// The host is gone for good.
    pub fn destroy(&mut self, node: NodeId) {
        self.cut_power(node, None);
        self.hosts.remove(&node);
        self.order.retain(|other| *other != node);
    }

    pub(crate) fn operate(&mut self) {
        let Some(Replacement { old, new }) = self.replacement else { return };
        self.agenda.at(self.now + LOOKS_EVERY, Happening::Operator);
        let Some(leader) = self.leader() else { return };
        let (voters, learners) = self.process(leader).member.members();
        if self.may_destroy(old) {
            self.destroy(old);
            self.replacement = None;
        } else if voters.contains(&new) && leader == old {
            self.notify(leader, Event::Transfer);
        } else if voters.contains(&new) {
            self.change(Change::Remove(old));
        } else if learners.contains(&new) {
            self.change(Change::Voter(new));
        } else {
            self.change(Change::Learner(new));
        }
    }

    /// Whether a majority of the voters reports the removal of this node, as src/tinysns/operators/members.py requires.
    fn may_destroy(&self, node: NodeId) -> bool {
        let Some(index) = self.checker.removed_at(node) else { return false };
        let voters = &self.checker.members().voters;
        let knowing = self.processes().filter(|(voter, process)| {
            voters.contains(voter) && process.state.position >= index && !process.member.members().0.contains(&node)
        });
        2 * knowing.count() > voters.len()
    }
}
