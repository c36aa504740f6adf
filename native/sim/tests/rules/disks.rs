//! Slow, stalled and nearly full disks.

use tinysns_member::Role;
use tinysns_sim::plan::{Fault, Plan};
use tinysns_sim::rng::Rng;
use tinysns_sim::trace::Trace;
use tinysns_sim::world::World;

use crate::ms;

#[test]
fn a_leader_with_a_stalled_disk_hands_over_and_stays_aside() {
    for seed in 0..20 {
        let mut group = World::serving(3 + seed as usize % 2, seed);
        let stalled = group.led_by();
        group.host(stalled).stall = Some(ms(6000));
        group.until_another_leads(stalled, group.plan.timing.disk_stall + ms(300));
        let served = group.checker.last_committed();
        group.pass(ms(2000));
        assert!(group.process(stalled).aside.contains_key(&stalled));
        assert_eq!(group.view(stalled).role, Role::Follower, "it does not campaign");
        assert!(group.checker.last_committed() > served + 50, "the others serve");
        group.settle();
    }
}

#[test]
fn a_leader_with_a_nearly_full_disk_hands_over_and_follows() {
    for seed in 0..10 {
        let mut group = World::serving(4, seed);
        let full = group.led_by();
        group.plan.fault_lasts = ms(60_000);
        group.inject(Fault::Scarce, full);
        group.until_another_leads(full, ms(100));
        group.pass(ms(1000));
        assert!(group.process(full).next_commit + 50 > group.checker.last_committed());
    }
}

#[test]
fn a_member_with_a_nearly_full_disk_does_not_take_over() {
    let mut group = World::idle(4);
    group.plan.fault_lasts = ms(60_000);
    group.inject(Fault::Scarce, 2); // the next one of the list
    group.inject(Fault::Scarce, 1);
    group.until_another_leads(1, group.plan.timing.election * 2);
    assert_eq!(group.leader(), Some(3));
}

#[test]
fn when_all_disks_are_nearly_full_writes_hardly_stop() {
    let mut group = World::serving(4, 1);
    group.plan.fault_lasts = ms(600_000);
    (1..=4).for_each(|node| group.inject(Fault::Scarce, node));
    let mut stopped = ms(0); // while leadership is offered to members that do not take it
    for _ in 0..300 {
        let served = group.checker.last_committed();
        group.pass(ms(100));
        if group.checker.last_committed() == served {
            stopped += ms(100);
        }
    }
    assert!(stopped < ms(2000), "{stopped:?} of 30 s");
}

#[test]
fn slow_disks_everywhere_cost_time_and_no_leader() {
    for seed in 0..20 {
        let plan = Plan { fsync: ms(400), client_timeout: ms(5000), ..Plan::without_faults(3 + seed as usize % 2) };
        let mut group = World::new(plan, Rng::new(seed), Trace::new(false));
        group.within(ms(8000), "A leader is elected.", World::no_leader_why);
        group.keeps_its_leader(ms(10_000));
        for restart in [Some(ms(500)), None] {
            let (killed, term) = (group.led_by(), group.term());
            group.kill(killed, restart);
            group.until(ms(8000), |group| group.leader().is_some() && group.term() > term);
        }
    }
}

#[test]
fn a_new_leader_does_not_wait_for_the_long_ticks_of_slow_elections() {
    let mut group = World::idle(3);
    (1..=3).for_each(|node| group.host(node).slow_fsync = Some(ms(450)));
    for _ in 0..3 {
        group.write(1, 1);
        group.pass(ms(2000));
    }
    group.kill(1, None);
    group.kill(3, Some(ms(4000)));
    group.until(ms(20_000), |group| group.view(2).leader != 0 && group.view(2).leader == group.view(3).leader);
    for node in [2, 3] {
        let host = &group.hosts[&node];
        let next = host.clock.when(host.process.as_ref().expect("it runs").member.deadline());
        assert!(next <= group.now + group.plan.timing.tick * 2, "n{node} waits for {:?}", next - group.now);
    }
}

#[test]
fn the_slow_disk_of_one_member_slows_no_other_down() {
    for of_leader in [true, false] {
        let mut group = World::serving(4, 1);
        let leader = group.led_by();
        let slow = if of_leader { leader } else { group.peers_of(leader)[0] };
        group.host(slow).slow_fsync = Some(ms(400));
        let served = group.checker.last_committed();
        group.pass(ms(10_000));
        assert!(group.checker.last_committed() > served + 1000, "that of the leader: {of_leader}");
    }
}

#[test]
fn what_waits_for_a_disk_is_bounded() {
    for of_leader in [true, false] {
        let mut plan = Plan { window: 200, command_bytes: 20_000, think: ms(50), ..Plan::without_faults(4) };
        (plan.limits.pending_bytes, plan.limits.cache_bytes, plan.limits.round_bytes) = (2 << 20, 0, 1 << 20);
        let mut group = World::settled(plan, 1);
        let leader = group.led_by();
        let slow = if of_leader { leader } else { group.peers_of(leader)[0] };
        group.host(slow).slow_fsync = Some(ms(900));
        let mut most = 0;
        for _ in 0..100 {
            group.pass(ms(10));
            let writes = &group.process(slow).log_thread;
            let entries = writes.queue.iter().chain(&writes.batch).flat_map(|write| &write.entries);
            most = most.max(entries.map(|entry| entry.data.len()).sum());
        }
        assert!((2 << 20..4 << 20).contains(&most), "{most} bytes");
        group.settle();
    }
}
