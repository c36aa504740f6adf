//! Changes of membership.

use tinysns_member::Change;
use tinysns_sim::world::World;

use crate::ms;

#[test]
fn members_are_replaced_while_clients_write() {
    for seed in 0..20 {
        let mut group = World::serving(3 + seed as usize % 2, seed);
        let old = if seed % 3 == 0 { group.led_by() } else { group.order[seed as usize % 3] };
        group.begin_replacement(old);
        group.complete_replacement();
        group.settle();
        assert!(!group.hosts.contains_key(&old));
    }
}

#[test]
fn a_learner_does_not_campaign() {
    let mut group = World::idle(4);
    group.change(Change::Learner(2));
    group.pass(ms(50));
    group.kill(1, None);
    group.pass(ms(20));
    assert_eq!(group.leader(), Some(3), "2 comes first in the list");
}

#[test]
fn a_removed_member_is_not_needed_after_a_crash_of_all() {
    let mut group = World::idle(4);
    group.change(Change::Remove(4));
    group.pass(ms(50));
    for node in 1..=3 {
        assert_eq!(group.process(node).member.members().0, [1, 2, 3], "n{node} reports that 4 may be destroyed");
    }
    (1..=4).for_each(|node| group.cut_power(node, (node <= 2).then(|| ms(10))));
    group.until(ms(2000), |group| group.leader().is_some());
}

#[test]
fn a_removed_member_counts_until_the_snapshot_that_says_so_is_durable() {
    let mut group = World::idle(4);
    group.cut_off(4);
    group.change(Change::Remove(3));
    group.pass(ms(50));
    group.compact_now(&[1, 2], 0);
    group.reconnect();
    group.until(ms(3000), |group| group.status(4).fetching);
    group.host(4).stall = Some(ms(500));
    group.until(ms(500), |group| !group.status(4).fetching);
    assert_eq!(group.process(4).member.members().0, [1, 2, 3, 4]);
    group.pass(ms(600));
    assert_eq!(group.process(4).member.members().0, [1, 2, 4]);
}

/// Such a member leads as soon as it campaigns. The learner must receive nothing of a term that a crash can undo.
#[test]
fn a_sole_voter_leads_each_term_once() {
    for seed in 0..40 {
        let mut group = World::serving(1, seed);
        group.add_learner();
        group.pass(ms(500));
        for _ in 0..20 {
            group.cut_power(1, Some(ms(5)));
            let dies_in = ms(5) + group.plan.timing.election + group.plan.timing.tick * 2;
            let dies_in = dies_in + group.rng.span(ms(0), ms(20));
            group.pass(dies_in);
        }
        group.settle();
    }
}
