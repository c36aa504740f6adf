//! A member that has lost durable data must not vote. Its own state notices that, or its peers do.

use raft::eraftpb::{Entry, Message, MessageType};
use tinysns_member::{Event, Frame, NodeId, Write};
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

#[test]
fn an_older_copy_is_refused_by_a_leader_that_was_killed_after_its_only_write() {
    let mut group = World::idle(3);
    let copy = group.host(3).copy_disk();
    group.kill(2, None);
    let session = group.write(1, 1);
    group.until(ms(100), |group| group.checker.executed(session) == 1);
    group.pass(group.plan.timing.tick + ms(10));
    group.kill(1, Some(ms(1)));
    group.kill(3, None);
    group.host(3).restore_disk(copy);
    group.agenda.at(group.now + ms(1), Happening::Start { node: 2 });
    is_refused(group, 3, 0);
}

/// Member 3 has applied an entry at the returned index. It has restarted, and its disk has a smaller commit index.
fn restarted_after_a_write() -> (World, u64) {
    let mut group = World::idle(3);
    group.write(1, 1);
    group.pass(ms(300));
    let index = group.status(3).last;
    group.kill(3, None);
    group.kill(1, None);
    group.agenda.at(group.now, Happening::Start { node: 3 });
    group.until(ms(400), |group| group.network.link(3, 2).is_some());
    group.pass(ms(5));
    assert_eq!((group.status(3).commit, group.status(3).handed_out), (index - 1, index));
    group.host(2).lost_data = true;
    (group, index)
}

/// Member 2 leads a later term, with an entry of its own at this index.
fn another_entry_at(index: u64, commit: u64, group: &World) -> Message {
    let (term, log_term) = (group.term() + 1, group.hosts[&3].disk.log().term(index - 1).unwrap_or(1));
    let mut message = Message { from: 2, to: 3, term, index: index - 1, log_term, commit, ..Message::default() };
    message.set_msg_type(MessageType::MsgAppend);
    message.entries.push(Entry { index, term, ..Entry::default() });
    message
}

/// Member 3 receives this message, and keeps its entries. Returns whether it has stopped.
fn stops_at(message: Message, group: &mut World) -> bool {
    let last = |group: &World| {
        let log = group.hosts[&3].disk.log();
        (log.last(), log.term(log.last()))
    };
    let before = last(group);
    group.step(3, vec![Event::Frame { from: 2, frame: Frame::Raft(message) }]);
    assert_eq!(group.network.link(3, 2), None);
    group.pass(ms(10));
    assert_eq!(last(group), before);
    !group.running().contains(&3)
}

#[test]
fn a_member_stops_rather_than_replace_an_entry_that_it_has_applied() {
    let (mut group, index) = restarted_after_a_write();
    assert!(stops_at(another_entry_at(index, index, &group), &mut group));
}

#[test]
fn a_member_stops_at_a_snapshot_that_contradicts_an_entry_that_it_has_applied() {
    let (mut group, index) = restarted_after_a_write();
    let mut message = Message { from: 2, to: 3, term: group.term() + 1, ..Message::default() };
    message.set_msg_type(MessageType::MsgSnapshot);
    let start = message.mut_snapshot().mut_metadata();
    (start.index, start.term, start.mut_conf_state().voters) = (index, group.term() + 1, vec![1, 2, 3]);
    assert!(stops_at(message, &mut group));
}

#[test]
fn a_member_stops_at_another_entry_below_its_commit_index_even_if_it_has_compacted_its_own() {
    for compacted in [false, true] {
        let mut group = World::idle(3);
        for _ in 0..3 {
            group.write(1, 1);
            group.pass(ms(300));
        }
        if compacted {
            group.compact_now(&[3], 0);
        }
        let index = group.status(3).commit - 2;
        assert_eq!(group.status(3).first > index + 1, compacted);
        group.host(2).lost_data = true;
        assert!(stops_at(another_entry_at(index, index, &group), &mut group));
    }
}

/// The leader is real, and the log of member 3 is from another history, in which the same term had other entries.
#[test]
fn a_member_stops_at_another_entry_of_the_same_index_and_term() {
    let mut group = World::idle(3);
    group.write(1, 1);
    group.pass(ms(300));
    group.kill(3, Some(ms(10)));
    let mut log = group.hosts[&3].disk.log();
    let other = Entry { data: Default::default(), ..log.entry(log.last()).expect("it was written").clone() };
    log.execute(&Write { entries: vec![other], ..Write::default() });
    drop(log);
    group.host(2).lost_data = true;
    group.pass(ms(1000));
    assert_eq!((group.running(), group.hosts[&3].pids), (vec![1, 2], 2));
}

/// A deposed leader can send this, although no disk has lost data.
#[test]
fn a_member_only_closes_the_link_if_the_leader_has_not_committed_the_other_entry() {
    let (mut group, index) = restarted_after_a_write();
    assert!(!stops_at(another_entry_at(index, index - 1, &group), &mut group));
}

/// A crash came after the snapshot was installed, and before the log recorded it.
#[test]
fn entries_below_a_copied_state_may_be_replaced() {
    let mut group = World::idle(3);
    for peer in [2, 3] {
        group.network.cut(1, peer);
    }
    group.write(1, 1);
    group.pass(ms(20));
    let never_committed = group.status(1).last;
    group.kill(1, None);
    group.write(2, 1);
    group.until(ms(3000), |group| group.hosts[&2].checkpoint.position >= never_committed);
    let state = group.host(2).checkpoint.clone();
    let host = group.host(1);
    assert_eq!(host.disk.log().last(), never_committed);
    (host.installed, host.checkpoint) = (state.position, state);
    group.settle();
}
