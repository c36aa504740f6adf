//! Runs one seed: faults, and then the recovery from them.
//!
//! The seed selects a *plan* (plan.rs): the size of the group, its speeds, and the kinds of faults. The *world*
//! (world.rs) has the hosts, the network and the clients of that plan.
//!
//! Every invariant must hold after every event. A broken one panics, and `run` reports the message as a *violation*.
//!
//! 1. Clients write and read during random faults, for `EVENTS` events.
//! 2. In some runs, a minority of the voters stays down, and the others must serve (minority.rs).
//! 3. All faults end, and the group must recover (settle.rs).
//! 4. In some runs, a disk is put back from an old copy, and its peers must refuse it (old_copy.rs).

use std::cell::RefCell;
use std::panic::{catch_unwind, AssertUnwindSafe};

use crate::plan::Plan;
use crate::planted::Bug;
use crate::rng::Rng;
use crate::trace::Trace;
use crate::world::World;

/// Events before the faults end.
const EVENTS: u64 = 15_000;
/// The share of runs with fixed members in which a minority stays down for a while.
const LOST_MINORITY_SHARE: f64 = 0.7;
/// The share of runs that end with a disk that is put back from a copy.
const OLD_COPY_SHARE: f64 = 0.3;

#[derive(Clone, Copy, Debug, Default)]
pub struct Options {
    /// A bug to plant, which the checks must find (planted.rs).
    pub bug: Option<Bug>,
    /// Switches off the checks that find that bug at once. The others must then find its consequences.
    pub only_consequences: bool,
}

#[derive(Debug)]
pub struct Report {
    /// The message of a broken invariant, or of any other panic.
    pub violation: Option<String>,
    /// Empty if no trace was requested.
    pub trace: Vec<String>,
    pub events: u64,
    /// Virtual time.
    pub milliseconds: u64,
    /// Committed entries.
    pub committed: u64,
    /// Committed changes of membership.
    pub changes: u64,
    /// Terms that had a leader.
    pub leaders: u64,
    /// Virtual time from the end of all faults until all members knew a leader.
    pub led_after_ms: u64,
}

thread_local! {
    /// The message of the last panic.
    static PANIC: RefCell<String> = const { RefCell::new(String::new()) };
}

/// `trace`: whether to record a line for each event.
pub fn run(seed: u64, options: &Options, trace: bool) -> Report {
    // keeps the message of a panic instead of printing it
    std::panic::set_hook(Box::new(|info| PANIC.with(|panic| *panic.borrow_mut() = info.to_string())));
    let mut rng = Rng::new(seed);
    let mut plan = Plan::swarm(&mut rng);
    Bug::prepare(options.bug, &mut plan);
    let mut world = World::new(plan, rng, Trace::new(trace));
    (world.bug, world.checker.only_consequences) = (options.bug, options.only_consequences);
    let plan = format!("{:?}", world.plan);
    world.trace.line(world.now, || plan);
    let outcome = catch_unwind(AssertUnwindSafe(|| run_steps(&mut world)));
    Report {
        violation: outcome.err().map(|_| PANIC.with(RefCell::take)),
        trace: world.trace.take(),
        events: world.happened,
        milliseconds: world.now.as_millis() as u64,
        committed: world.checker.last_committed(),
        changes: world.checker.changes(),
        leaders: world.checker.terms_led(),
        led_after_ms: world.led_after.as_millis() as u64,
    }
}

fn run_steps(world: &mut World) {
    let loses_minority = world.can_lose_a_minority() && world.rng.chance(LOST_MINORITY_SHARE);
    // The worst moment to lose a host is while a voter copies a snapshot that no other host has.
    while world.happened < EVENTS && !(loses_minority && world.copy_has_one_source()) {
        world.happen();
    }
    if loses_minority {
        world.lose_a_minority();
    }
    world.settle();
    if world.rng.chance(OLD_COPY_SHARE) && world.checker.members().voters.len() >= 3 {
        world.put_back_an_old_copy();
    }
}
