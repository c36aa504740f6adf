//! Readers: members without a vote.

use tinysns_member::{Change, Event};
use tinysns_sim::plan::Plan;
use tinysns_sim::world::World;

use crate::ms;

/// Voters 1 to 3, and readers from 4 on.
fn idle(readers: usize) -> World {
    World::idle_with(3, |plan| plan.readers = readers)
}

#[test]
fn writes_and_reads_of_others_cost_a_reader_few_messages() {
    let mut group = idle(8);
    group.messages.extend([(2, 0), (11, 0)]);
    for ticket in 1..=500 {
        group.write(1, 1);
        group.read_at(4 + ticket % 2);
        group.pass(ms(2));
    }
    assert!(group.messages[&2] > 1000, "a voter takes part in every round: {:?}", group.messages);
    assert!(group.messages[&11] < 90, "a feed every 24 ms, heartbeats, their answers: {:?}", group.messages);
    group.until(ms(50), |group| group.unsettled_why().is_none());
}

#[test]
fn the_clients_of_a_reader_do_not_wait_for_the_next_feed() {
    let mut group = World::idle_with(3, |plan| (plan.readers, plan.timing.feed_per_reader) = (4, ms(100)));
    for _ in 0..20 {
        let session = group.write(1, 1);
        group.until(ms(20), |group| group.clients[session as usize - 1].done == 1);
        group.read_at(4);
        group.until(ms(20), |group| group.hosts[&4].process.as_ref().is_some_and(|it| it.reads.is_empty()));
        let session = group.write(5, 1);
        group.until(ms(20), |group| group.clients[session as usize - 1].done == 1);
    }
}

#[test]
fn no_write_waits_for_the_acknowledgement_that_a_promoted_reader_held_back() {
    for delay in 0..8 {
        let mut group = World::idle_with(1, |plan| plan.readers = 1);
        group.change(Change::Voter(2));
        group.pass(ms(delay) / 2);
        let session = group.write(1, 1);
        group.until(ms(20), |group| group.checker.executed(session) == 1);
    }
}

#[test]
fn readers_that_are_dead_stalled_or_cut_off_delay_no_write() {
    let mut group = idle(3);
    group.cut_off(4);
    group.kill(5, None);
    group.host(6).stall = Some(ms(3000));
    for _ in 0..100 {
        let session = group.write(1, 1);
        group.until(ms(20), |group| group.checker.executed(session) == 1);
        group.pass(ms(20));
    }
    group.settle();
}

#[test]
fn a_reader_that_is_cut_off_together_with_the_leader_drops_it() {
    let mut group = idle(1);
    for (inside, outside) in [(1, 2), (1, 3), (4, 2), (4, 3)] {
        group.network.cut(inside, outside);
        group.network.cut(outside, inside);
    }
    group.until(ms(1500), |group| group.view(4).leader == 0);
    assert!(group.network.link(4, 1).is_some());
}

#[test]
fn readers_link_to_each_other_only_to_find_a_leader() {
    let mut group = World::settled(Plan { readers: 2, clients: 0, ..Plan::without_faults(1) }, 1);
    assert!(group.network.link(3, 2).is_none());
    group.kill(3, None);
    group.change(Change::Voter(2));
    group.pass(ms(100));
    group.notify(1, Event::Transfer);
    group.until_another_leads(1, ms(100));
    group.pass(ms(100));
    group.change(Change::Remove(1));
    group.pass(ms(100));
    group.destroy(1);
    group.settle();
    assert_eq!(group.view(3).leader, 2, "it has missed that the other reader was promoted");
}

#[test]
fn only_voters_count_for_the_rank_of_a_voter() {
    let mut group = World::idle(7);
    for reader in 2..=5 {
        group.change(Change::Learner(reader));
        group.pass(ms(100));
    }
    group.process(1).paused = true;
    group.until_another_leads(1, group.plan.timing.election + ms(200));
    assert_eq!(group.leader(), Some(6));
}
