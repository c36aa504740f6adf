//! Changes of membership.

use raft::eraftpb::MessageType;
use tinysns_member::{Change, Event, NodeId, Objection};
use tinysns_sim::world::World;

use crate::{ms, received};

/// Asks the leader for a change, gives it time, and returns the objection.
fn ask(group: &mut World, change: Change) -> Option<Objection> {
    let leader = group.led_by();
    group.change(change);
    group.pass(ms(100));
    group.process(leader).objection.clone()
}

fn voters(group: &World) -> Vec<NodeId> {
    let mut voters = group.checker.members().voters.clone();
    voters.sort_unstable();
    voters
}

#[test]
fn two_of_five_that_are_lost_for_good_are_removed_but_no_voter_that_the_quorum_needs() {
    let mut group = World::idle(5);
    group.destroy(4);
    group.destroy(5);
    group.pass(ms(500));
    assert_eq!(ask(&mut group, Change::Remove(3)), Some(Objection::Missing(vec![4, 5])));
    assert_eq!(ask(&mut group, Change::Learner(4)), Some(Objection::Missing(vec![4])));
    assert_eq!(ask(&mut group, Change::Remove(4)), None);
    assert_eq!(ask(&mut group, Change::Remove(5)), None);
    assert_eq!(voters(&group), [1, 2, 3]);
    group.kill(1, None);
    group.until_another_leads(1, ms(100));
}

#[test]
fn a_learner_is_promoted_only_when_it_is_connected_and_has_caught_up() {
    let mut group = World::serving(3, 1);
    group.plan.copy_state = ms(4000);
    let new = group.add_learner();
    group.pass(ms(1000));
    assert!(group.status(new).fetching);
    assert_eq!(ask(&mut group, Change::Voter(new)), Some(Objection::Missing(vec![new])));
    group.until(ms(60_000), |group| !group.status(new).fetching);
    group.pass(ms(1000));
    group.host(new).stall = Some(ms(950)); // it answers heartbeats, but acknowledges no entry
    group.pass(ms(900));
    assert_eq!(ask(&mut group, Change::Voter(new)), Some(Objection::Missing(vec![new])));
    group.pass(ms(500));
    assert_eq!(ask(&mut group, Change::Voter(new)), None);
    assert_eq!(voters(&group), [1, 2, 3, new]);
}

#[test]
fn a_second_change_waits_until_the_first_is_applied() {
    let mut group = World::idle(5);
    group.step(1, vec![Event::Change(Change::Remove(4)), Event::Change(Change::Remove(5))]);
    assert_eq!(group.process(1).objection, Some(Objection::Busy));
    group.pass(ms(100));
    assert_eq!(voters(&group), [1, 2, 3, 5]);
}

#[test]
fn a_group_shrinks_to_one_voter_and_grows_again() {
    let mut group = World::idle(3);
    assert_eq!(ask(&mut group, Change::Learner(1)), Some(Objection::Leads));
    assert_eq!(ask(&mut group, Change::Learner(2)), None);
    assert_eq!(ask(&mut group, Change::Remove(3)), None);
    assert_eq!(ask(&mut group, Change::Remove(1)), Some(Objection::LastVoter(1)));
    group.cut_power(1, Some(ms(10)));
    group.pass(ms(2000));
    assert_eq!(ask(&mut group, Change::Voter(2)), None);
    assert_eq!(voters(&group), [1, 2]);
}

/// raft-rs ends the process if a member begins to lead while a write of its log is under way.
#[test]
fn a_sole_voter_campaigns_only_with_a_durable_log() {
    let mut group = World::idle(2);
    assert_eq!(ask(&mut group, Change::Learner(2)), None);
    group.host(1).stall = Some(ms(900));
    let session = group.write(1, 1);
    group.pass(ms(5));
    let term = group.term();
    group.notify(1, received(MessageType::MsgAppendResponse, 2, 1, term + 1));
    group.until(ms(50), |group| group.leader().is_none());
    group.until(ms(5000), |group| group.checker.executed(session) == 1);
}

#[test]
fn the_id_of_a_removed_member_stays_used_after_compactions_and_restarts_and_in_snapshots() {
    let mut group = World::idle(5);
    group.cut_off(2);
    assert_eq!(ask(&mut group, Change::Remove(5)), None);
    group.destroy(5);
    group.compact_now(&[1, 3, 4], 0);
    group.reconnect();
    group.until(ms(3000), |group| group.status(2).fetching);
    group.pass(ms(1000));
    (1..=4).for_each(|node| group.cut_power(node, Some(ms(10))));
    group.pass(ms(2000));
    assert_eq!([1, 2, 3, 4].map(|node| group.status(node).next_node), [6; 4]);
    assert_eq!(ask(&mut group, Change::Learner(5)), Some(Objection::WrongId { node: 5, next: 6 }));
    assert_eq!(ask(&mut group, Change::Learner(u64::MAX)), Some(Objection::WrongId { node: u64::MAX, next: 6 }));
    assert_eq!(ask(&mut group, Change::Voter(6)), Some(Objection::NoLearner(6)));
}

#[test]
fn a_removed_member_drops_its_leader() {
    let mut group = World::idle(4);
    assert_eq!(ask(&mut group, Change::Remove(4)), None);
    assert_eq!(group.process(4).member.members().0, [1, 2, 3]);
    group.until(ms(500), |group| group.view(4).leader == 0);
}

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
