//! Random runs: each seed holds, each replays to the byte, and planted bugs are found.

use tinysns_sim::check::{DURABLE_FIRST, ONE_COPY, ON_A_QUORUM, READS};
use tinysns_sim::minority::MAJORITY_SERVES;
use tinysns_sim::old_copy::REFUSED_AFTER_RESTARTS;
use tinysns_sim::planted::Bug;
use tinysns_sim::run::{run, Options, Report};

#[test]
fn repeated_writes_do_not_keep_a_group_from_settling() {
    for seed in [13_556, 14_234, 14_869] {
        assert_eq!(run(seed, &Options::default(), false).violation, None, "seed {seed}");
    }
}

#[test]
fn some_seeds_hold() {
    for seed in 1_000_000..1_000_200 {
        let report = run(seed, &Options::default(), false);
        assert_eq!(report.violation, None, "native/target/release/sim replay {seed}");
    }
}

#[test]
fn a_seed_replays_to_the_byte_and_a_trace_changes_nothing() {
    for seed in 0..12 {
        let [first, again, untraced] = [true, true, false].map(|trace| run(seed, &Options::default(), trace));
        assert!(first.trace.len() > 1000);
        assert_eq!(first.trace.join("\n"), again.trace.join("\n"), "seed {seed}");
        let numbers = |report: &Report| (report.events, report.committed, report.milliseconds);
        assert_eq!(numbers(&first), numbers(&untraced), "seed {seed}");
    }
}

/// A planted bug, and the invariant that finds it `within` so many seeds. Other invariants find its consequences in
/// `consequences_within` seeds.
struct Planted {
    bug: Bug,
    invariant: &'static str,
    within: u64,
    consequences_within: Option<u64>,
}

const REFUSED: &str = "A member that lost no data is never refused.";

const PLANTED: [Planted; 12] = [
    Planted { bug: Bug::AckBeforeFsync, invariant: DURABLE_FIRST, within: 5, consequences_within: Some(50) },
    Planted {
        bug: Bug::VoteForgotten,
        invariant: "A durable term or vote never goes back.",
        within: 20,
        consequences_within: None,
    },
    Planted { bug: Bug::ReadWithoutQuorum, invariant: READS, within: 10, consequences_within: None },
    Planted { bug: Bug::StaleLeaderReads, invariant: READS, within: 50, consequences_within: None },
    Planted {
        bug: Bug::Overtaking,
        invariant: "No write of a session overtakes an earlier one.",
        within: 20,
        consequences_within: None,
    },
    Planted { bug: Bug::CommitBeforeQuorum, invariant: ON_A_QUORUM, within: 5, consequences_within: Some(50) },
    Planted { bug: Bug::LostTail, invariant: REFUSED, within: 5, consequences_within: None },
    Planted { bug: Bug::PageCacheTrusted, invariant: REFUSED, within: 20, consequences_within: None },
    Planted { bug: Bug::ProofsForgotten, invariant: REFUSED_AFTER_RESTARTS, within: 20, consequences_within: None },
    Planted { bug: Bug::ChangesForgotten, invariant: ON_A_QUORUM, within: 100, consequences_within: None },
    Planted { bug: Bug::LogDroppedEarly, invariant: ONE_COPY, within: 30, consequences_within: None },
    Planted { bug: Bug::SilentWhileCopying, invariant: MAJORITY_SERVES, within: 200, consequences_within: None },
];

fn found(options: &Options, within: u64, invariant: &str) -> bool {
    (0..within).any(|seed| run(seed, options, false).violation.is_some_and(|violation| violation.contains(invariant)))
}

#[test]
fn planted_bugs_are_found_by_their_checks() {
    for Planted { bug, invariant, within, .. } in PLANTED {
        let options = Options { bug: Some(bug), ..Options::default() };
        assert!(found(&options, within, invariant), "{bug:?} is not found by {within} seeds");
    }
}

#[test]
fn planted_bugs_are_found_by_their_consequences() {
    for Planted { bug, consequences_within, .. } in PLANTED {
        let Some(within) = consequences_within else { continue };
        let options = Options { bug: Some(bug), only_consequences: true };
        assert!(found(&options, within, ""), "{bug:?} has no consequences in {within} seeds");
    }
}
