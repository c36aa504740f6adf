//! A member that has lost durable data must not vote. Its own state notices that, or its peers do.

use tinysns_member::NodeId;
use tinysns_sim::agenda::Happening;
use tinysns_sim::plan::{Fault, Plan};
use tinysns_sim::world::World;

use crate::ms;

fn a_follower(group: &World, seed: u64) -> NodeId {
    let followers = group.peers_of(group.led_by());
    followers[seed as usize % followers.len()]
}

/// The peers refuse a dead member that has lost data. A replacement makes the group whole, also if the leader dies at
/// once.
fn is_refused(mut group: World, node: NodeId, seed: u64) {
    group.host(node).lost_data = true;
    group.agenda.at(group.now, Happening::Start { node });
    group.pass(ms(500));
    assert!(group.hosts[&node].process.is_none(), "seed {seed}: n{node} takes part");
    group.begin_replacement(node);
    group.kill(group.led_by(), Some(ms(300)));
    group.complete_replacement();
    group.settle();
}

#[test]
fn an_older_copy_of_a_disk_is_refused() {
    for seed in 0..20 {
        let mut group = World::serving(3 + seed as usize % 2, seed);
        let node = a_follower(&group, seed);
        let copy = group.host(node).copy_disk();
        group.keeps_its_leader(ms(300));
        if seed % 4 > 1 {
            group.inject(Fault::Transfer, group.led_by()); // the old leader still knows, as a follower
            group.pass(ms(300));
        }
        if group.led_by() != node {
            group.kill(node, None);
            group.host(node).restore_disk(copy);
            is_refused(group, node, seed);
        }
    }
}

#[test]
fn a_log_that_lost_entries_which_its_state_lacks_is_refused() {
    for seed in 0..20 {
        // states that are far behind their logs
        let plan = Plan { checkpoint: 0.01, ..Plan::without_faults(3 + seed as usize % 2) };
        let mut group = World::settled(plan, seed);
        let node = a_follower(&group, seed);
        group.cut_power(node, None);
        group.pass(ms(100));
        let host = group.host(node);
        let mut log = host.disk.log();
        let lost = (log.last() - host.checkpoint.position.max(log.point.index)).min(5);
        assert!(lost > 0, "seed {seed}: there are entries to lose");
        log.lose_tail(lost as usize);
        drop(log);
        is_refused(group, node, seed);
    }
}

#[test]
fn a_log_that_lost_entries_which_its_state_has_is_not_opened() {
    let mut group = World::serving(3, 9);
    group.kill(1, None);
    let (now, order, plan) = (group.now, group.order.clone(), group.plan.clone());
    let host = group.host(1);
    let lost = host.disk.log().last() - host.checkpoint.position + 1;
    host.disk.log().lose_tail(lost as usize);
    let why = host.start(order, now, &plan).expect_err("it must not vote");
    assert!(why.to_string().contains("lost its end"), "{why}");
}
