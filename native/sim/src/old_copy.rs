//! Ends some runs: a disk is put back from a copy, while all members with proofs against it restart.
//!
//! It is not among the random faults, because the guarantee is weaker here. An old copy that meets only members that
//! were away can lose entries (member/src/rollback.rs). So the group is healthy before, and the member that was away
//! returns last.

use std::time::Duration;

use crate::agenda::Happening;
use crate::world::World;

pub const REFUSED_AFTER_RESTARTS: &str = "An old copy of a disk is refused, also by members that have restarted.";

const WITHIN: Duration = Duration::from_secs(5);

impl World {
    /// The group must have settled, with three voters or more. It settles again, with a new member instead of the one
    /// with the old copy.
    pub fn put_back_an_old_copy(&mut self) {
        for node in self.running() {
            if !self.checker.members().has(node) {
                self.destroy(node);
            }
        }
        let within = self.plan.stretch(WITHIN);
        // time for a heartbeat, which is the proof of a leader, and for the tick at which proofs are written
        let proved_after = self.plan.timing.heartbeat + self.plan.timing.tick * 3;
        let mut nodes = self.checker.members().voters.clone();
        self.rng.shuffle(&mut nodes);
        let (target, away, writer) = (nodes[0], nodes[1], nodes[2]);
        self.trace.line(self.now, || format!("fault: the disk of n{target} is copied, n{away} is away"));
        let copy = self.host(target).copy_disk();
        self.kill(away, None);
        // a power cut can lose the proofs of the last write
        let power = self.rng.chance(0.5);
        for _ in 0..1 + u8::from(power) {
            let session = self.write(writer, 1);
            self.until(within, |world| world.checker.executed(session) == 1);
            let committed = self.checker.last_committed(); // the target must have it, or its copy is not old
            self.until(within, |world| world.status(target).commit >= committed);
            self.pass(proved_after);
        }
        let restarted = self.running();
        for node in &restarted {
            if power {
                self.cut_power(*node, None);
            } else {
                self.kill(*node, None);
            }
        }
        self.host(target).restore_disk(copy);
        restarted.into_iter().for_each(|node| self.agenda.at(self.now, Happening::Start { node }));
        let runs = |world: &World| world.running().contains(&target).then(|| format!("n{target} takes part"));
        self.within(within, REFUSED_AFTER_RESTARTS, runs);
        self.agenda.at(self.now, Happening::Start { node: away });
        self.begin_replacement(target);
        self.complete_replacement();
        self.settle();
    }
}
