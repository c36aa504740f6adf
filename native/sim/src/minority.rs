//! Liveness without all hosts: the faults end, but a minority of the voters stays down. The others must serve.

use std::cmp::Reverse;

use crate::host::Host;
use crate::plan::Fault;
use crate::world::World;

pub const MAJORITY_SERVES: &str = "A majority of the voters commits new entries while the others stay down.";

impl World {
    /// While the members change, a minority of the new voters can be a majority of the old ones.
    pub fn can_lose_a_minority(&self) -> bool {
        let changes = |fault: &Fault| matches!(fault, Fault::Change | Fault::Replace);
        self.plan.members >= 3 && !self.plan.faults.iter().any(changes)
    }

    /// Whether a voter copies a snapshot that only one host has. That is the worst moment to lose the host.
    pub fn copy_has_one_source(&self) -> bool {
        let sources = |index: u64| self.hosts.values().filter(|host| position(host) >= index).count();
        let voters = self.processes().filter(|(node, _)| self.checker.members().voters.contains(node));
        voters.filter_map(|(_, process)| process.fetching).any(|index| sources(index) == 1)
    }

    /// Stops a random minority, or the one with the newest states. Undoes all other faults, and checks the progress.
    pub fn lose_a_minority(&mut self) {
        let mut voters = self.checker.members().voters.clone();
        self.rng.shuffle(&mut voters);
        if self.copy_has_one_source() || self.rng.chance(0.3) {
            voters.sort_by_key(|node| Reverse(position(&self.hosts[node])));
        }
        voters.truncate((voters.len() - 1) / 2);
        self.trace.line(self.now, || format!("fault: {voters:?} stay down"));
        for node in &voters {
            if self.rng.chance(0.5) {
                self.cut_power(*node, None);
            } else {
                self.kill(*node, None);
            }
        }
        self.kept_down = voters;
        self.undo_all();
        let last = self.hosts.values().map(|host| host.disk.log().last()).max().unwrap_or(0);
        let stands = |world: &World| (world.checker.last_committed() <= last).then(|| world.views());
        // the voters that remain may have the longest timeouts, and their votes may split once
        self.within(self.leader_within() * 3, MAJORITY_SERVES, stands);
        self.kept_down.clear();
    }
}

/// The index that the state of this host has applied.
fn position(host: &Host) -> u64 {
    host.process.as_ref().map_or(&host.checkpoint, |process| &process.state).position
}
