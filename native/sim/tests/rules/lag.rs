//! Members that stay behind the quorum step aside, and that makes nothing worse (G8).

use std::time::Duration;

use raft::eraftpb::MessageType;
use tinysns_member::{Aside, Disk, Event, NodeId, Stage};
use tinysns_sim::plan::Plan;
use tinysns_sim::world::World;

use crate::{ms, received};

fn slow_down(group: &mut World, node: NodeId, stage: Stage, time: Option<Duration>) {
    match stage {
        Stage::Log => group.host(node).slow_fsync = time,
        _ => group.host(node).slow_apply = time,
    }
}

fn all_know(group: &World, aside: &Aside) -> bool {
    group.processes().all(|(_, process)| process.aside == *aside)
}

/// Lets time pass, in which exactly these members are aside, and no election takes place.
#[track_caller]
fn stays(group: &mut World, aside: &Aside, time: Duration) {
    let (term, end) = (group.term(), group.now + time);
    while group.now < end {
        group.pass(ms(50));
        group.processes().for_each(|(_, process)| assert_eq!(process.aside, *aside));
        assert_eq!(group.term(), term);
    }
}

#[test]
fn a_slow_member_steps_aside_for_as_long_as_it_is_slow_and_for_the_rest_after_that() {
    for seed in 0..12 {
        let mut group = World::serving(3 + seed as usize % 3, seed);
        let leader = group.led_by();
        let slow = if seed % 2 == 0 { leader } else { group.peers_of(leader)[0] };
        let stage = if seed < 6 { Stage::Log } else { Stage::State };
        slow_down(&mut group, slow, stage, Some(ms(400)));
        let aside = Aside::from([(slow, stage)]);
        group.until(ms(2000), |group| all_know(group, &aside));
        group.until_another_leads(slow, ms(200));
        stays(&mut group, &aside, ms(8000));
        slow_down(&mut group, slow, stage, None);
        stays(&mut group, &aside, ms(4000));
        group.until(ms(4000), |group| all_know(group, &Aside::new()));
        group.settle();
    }
}

#[test]
fn a_disk_that_slows_down_in_steps_is_not_accepted() {
    let mut group = World::serving(4, 1);
    let slow = group.led_by();
    for fsync in (20..=400).step_by(20) {
        group.host(slow).slow_fsync = Some(ms(fsync));
        group.pass(ms(500));
    }
    assert!(all_know(&group, &[(slow, Stage::Log)].into()) && group.led_by() != slow);
}

#[test]
fn a_standby_that_loses_packets_steps_aside() {
    for seed in 0..20 {
        let mut group = World::settled(Plan { clients: 2, think: ms(50), ..Plan::without_faults(4) }, seed);
        group.network.set_loss(2, 0.1);
        group.until(ms(10_000), |group| group.processes().any(|(_, p)| p.aside == [(2, Stage::Line)].into()));
    }
}

#[test]
fn a_long_outage_does_not_hide_the_next_slow_member() {
    let mut group = World::serving(3, 1);
    (1..=3).for_each(|node| group.host(node).stall = Some(ms(30_000)));
    group.pass(ms(45_000));
    group.host(2).slow_fsync = Some(ms(400));
    group.until(ms(2000), |group| all_know(group, &[(2, Stage::Log)].into()));
}

#[test]
fn rare_writes_do_not_make_a_slow_member_come_and_go() {
    let mut group = World::idle(4);
    let aside = Aside::from([(2, Stage::Log)]);
    for round in 0..20 {
        group.host(2).stall = Some(ms(900));
        group.write(3, 1);
        if round < 3 {
            group.pass(ms(8000));
        } else {
            stays(&mut group, &aside, ms(8000));
        }
    }
}

#[test]
fn nobody_steps_aside_if_all_disks_pause_in_turn() {
    for voters in [3, 4, 5] {
        let mut group = World::serving(voters, 1);
        for node in group.running().repeat(5) {
            group.host(node).stall = Some(ms(600));
            stays(&mut group, &Aside::new(), ms(1000));
        }
    }
}

#[test]
fn pauses_below_a_raised_limit_do_not_add_up() {
    let mut group = World::idle_with(4, |plan| plan.timing.disk_stall = ms(3000));
    for _ in 0..10 {
        group.host(1).stall = Some(ms(2800));
        group.write(3, 1);
        stays(&mut group, &Aside::new(), ms(4000));
    }
}

#[test]
fn members_that_are_aside_do_not_hand_over_in_circles() {
    let mut group = World::serving(4, 1);
    (1..=2).for_each(|node| slow_down(&mut group, node, Stage::State, Some(ms(600_000))));
    (3..=4).for_each(|node| group.notify(node, Event::Disk(Disk::Scarce)));
    group.pass(ms(3000));
    stays(&mut group, &[(1, Stage::State), (2, Stage::State)].into(), ms(5000));
}

fn hang_disk(group: &mut World, node: NodeId) {
    group.host(node).stall = Some(ms(600_000));
    group.notify(node, Event::Disk(Disk::Stalled));
}

#[test]
fn a_leader_whose_disk_hangs_hands_over_although_no_place_aside_is_free() {
    let mut group = World::serving(3, 1);
    slow_down(&mut group, 3, Stage::State, Some(ms(600_000)));
    group.pass(ms(3000));
    hang_disk(&mut group, 1);
    group.until_another_leads(1, ms(100));
}

#[test]
fn nobody_leads_while_hanging_disks_stop_all_commits() {
    let mut group = World::serving(4, 1);
    (3..=4).for_each(|node| hang_disk(&mut group, node));
    group.pass(ms(3000));
    assert!(group.processes().all(|(_, process)| !process.view.leads()));
}

#[test]
fn single_slow_writes_set_nobody_aside() {
    let mut group = World::serving(4, 1);
    for _ in 0..4 {
        group.host(1).stall = Some(ms(500));
        stays(&mut group, &Aside::new(), ms(10_000));
    }
}

#[test]
fn nobody_steps_aside_if_all_are_slow() {
    for seed in 0..24 {
        let plan = Plan { client_timeout: ms(10_000), ..Plan::without_faults([1, 3, 4, 5][seed as usize % 4]) };
        let mut group = World::settled(plan, seed);
        let time = ms([100, 400, 1500][seed as usize % 3]);
        group.running().into_iter().for_each(|node| slow_down(&mut group, node, Stage::Log, Some(time)));
        stays(&mut group, &Aside::new(), ms(60_000));
    }
}

#[test]
fn each_quorum_has_a_voter_that_serves_when_one_after_the_other_slows_down() {
    for voters in [1, 3, 4, 5, 7] {
        let mut group = World::serving(voters, 1);
        for node in group.running() {
            slow_down(&mut group, node, Stage::State, Some(ms(300 << node)));
            for _ in 0..30 {
                group.pass(ms(100));
                assert!(group.processes().all(|(_, process)| process.aside.len() <= voters / 2));
            }
        }
    }
}

#[test]
fn a_member_that_is_aside_votes_but_is_the_last_to_lead() {
    let mut group = World::idle(4);
    slow_down(&mut group, 2, Stage::State, Some(ms(600_000))); // the next one of the list
    group.write(1, 1);
    let aside = Aside::from([(2, Stage::State)]);
    group.until(ms(2000), |group| all_know(group, &aside));
    group.kill(1, None);
    group.until_another_leads(1, ms(20));
    assert_eq!(group.led_by(), 3);
    stays(&mut group, &aside, ms(8000));
}

#[test]
fn a_leader_that_wants_to_stay_aside_hands_over_and_is_passed_over_until_it_no_longer_does() {
    let mut group = World::idle(4);
    group.notify(1, Event::StayAside(true));
    let aside = Aside::from([(1, Stage::State)]);
    group.until(ms(2000), |group| all_know(group, &aside));
    group.until_another_leads(1, ms(100));
    group.pass(ms(100));
    stays(&mut group, &aside, ms(20_000));
    group.kill(2, None);
    group.until_another_leads(2, ms(20));
    assert_eq!(group.led_by(), 3);
    group.notify(1, Event::StayAside(false));
    group.until(ms(7000), |group| all_know(group, &Aside::new()));
}

#[test]
fn messages_for_a_disk_that_hangs_do_not_pile_up() {
    let mut group = World::idle(3);
    group.host(2).stall = Some(ms(3000));
    let term = group.term() + 1; // each response waits until this term is durable
    (0..60_000).for_each(|_| group.step(2, vec![received(MessageType::MsgHeartbeat, 1, 2, term)]));
    group.messages.insert(2, 0);
    group.pass(ms(3100));
    assert!((49_000..51_000).contains(&group.messages[&2]), "{}", group.messages[&2]);
    group.settle();
}
