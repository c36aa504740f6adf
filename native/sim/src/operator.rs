//! The operator who replaces a member: a new one joins as a learner under an unused node id, becomes a voter once it
//! has caught up, and then the old one is removed. The operator looks at intervals, and repeats requests that had no
//! effect.

use std::time::Duration;

use tinysns_member::{Change, Event, NodeId};

use crate::agenda::Happening;
use crate::host::Host;
use crate::world::World;

const LOOKS_EVERY: Duration = Duration::from_millis(150);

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
        let gone = self.rng.chance(0.5);
        self.trace.line(self.now, || format!("n{new} replaces n{old}{}", if gone { ", which is gone" } else { "" }));
        self.replacement = Some(Replacement { old, new });
        if gone {
            self.remove_host(old);
        }
        self.agenda.at(self.now + LOOKS_EVERY, Happening::Operator);
    }

    /// Adds a member that does not vote.
    pub fn add_learner(&mut self) {
        let new = self.add_host(self.order.len());
        self.change(Change::Learner(new));
    }

    /// Asks the leader for a change of membership.
    pub fn change(&mut self, change: Change) {
        let leader = self.leader().expect("a leader");
        self.notify(leader, Event::Change(vec![change]));
    }

    /// A host with an empty log, whose member has this place in the succession.
    fn add_host(&mut self, place: usize) -> NodeId {
        let new = self.next_node;
        self.next_node += 1;
        self.order.insert(place, new);
        let host = Host::new(new, Vec::new(), &self.plan, &mut self.rng);
        self.checker.add_disk(new, host.disk.clone());
        self.hosts.insert(new, host);
        self.agenda.at(self.now, Happening::Start { node: new });
        new
    }

    fn remove_host(&mut self, node: NodeId) {
        self.cut_power(node, None);
        self.hosts.remove(&node);
    }

    pub(crate) fn operate(&mut self) {
        let Some(Replacement { old, new }) = self.replacement else { return };
        self.agenda.at(self.now + LOOKS_EVERY, Happening::Operator);
        let Some(leader) = self.leader() else { return };
        let (voters, learners) = self.process(leader).member.members();
        if voters.contains(&new) && !voters.contains(&old) {
            if self.all_have_removed(old) {
                self.remove_host(old);
                self.order.retain(|node| *node != old);
                self.replacement = None;
            }
        } else if voters.contains(&new) {
            self.change(Change::Remove(old));
        } else if !learners.contains(&new) {
            self.change(Change::Learner(new));
        } else if self.has_caught_up(new, leader) {
            self.change(Change::Voter(new));
        }
    }

    /// Whether no member needs the old one for a quorum. raft-rs counts by the membership that is applied: a member
    /// that has not applied the removal, or is down, may need it.
    fn all_have_removed(&self, old: NodeId) -> bool {
        let removed = |host: &Host| {
            let process = host.process.as_ref();
            process.is_some_and(|process| !process.member.members().0.contains(&old))
        };
        self.hosts.values().filter(|host| host.node != old).all(removed)
    }

    fn has_caught_up(&self, new: NodeId, leader: NodeId) -> bool {
        let next = |node: NodeId| self.hosts[&node].process.as_ref().map_or(0, |process| process.next_commit);
        next(new) > 1 && next(new) + 20 > next(leader)
    }
}
