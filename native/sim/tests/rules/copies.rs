//! A member that copies a snapshot, while the others write, compact, lose links and elect leaders.

use raft::eraftpb::{Message, MessageType};
use tinysns_member::{Event, Frame, NodeId};
use tinysns_sim::agenda::Happening;
use tinysns_sim::world::World;

use crate::ms;

/// Compactions keep so many entries, and 20 times as many for a copy.
const KEEP: u64 = 5;

/// Writes 20 entries, and compacts all logs.
fn write_and_compact(group: &mut World) {
    let leader = group.led_by();
    for _ in 0..20 {
        let session = group.write(leader, 1);
        group.until(ms(100), |group| group.checker.executed(session) == 1);
    }
    group.pass(group.plan.timing.heartbeat * 2);
    group.compact_now(&group.running(), KEEP);
}

/// Member 5 has just begun a copy, which takes more than two seconds.
fn copying() -> World {
    let mut group = World::idle_with(5, |plan| plan.copy_state = ms(5000));
    group.cut_off(5);
    write_and_compact(&mut group);
    group.reconnect();
    group.until(ms(3000), |group| group.status(5).fetching);
    group
}

#[track_caller]
fn catches_up_with_this_copy(group: &mut World) {
    group.until(ms(60_000), |group| !group.status(5).fetching);
    group.until(ms(5000), |group| {
        assert!(!group.status(5).fetching, "it copies the state again");
        group.status(5).handed_out == group.checker.last_committed()
    });
}

fn entries(group: &World, node: NodeId) -> u64 {
    let status = group.status(node);
    status.last + 1 - status.first
}

#[test]
fn one_copy_is_enough_if_the_log_is_compacted_while_the_member_catches_up() {
    let mut group = copying();
    group.plan.command_bytes = 1 << 20; // more arrives during the copy than a leader sends at once
    write_and_compact(&mut group);
    write_and_compact(&mut group);
    write_and_compact(&mut group);
    group.until(ms(60_000), |group| !group.status(5).fetching);
    group.host(5).slow_fsync = Some(ms(100));
    group.until(ms(1000), |group| group.status(5).last > group.status(1).first);
    group.compact_now(&[1], KEEP);
    catches_up_with_this_copy(&mut group);
}

#[test]
fn one_copy_is_enough_if_the_link_is_lost() {
    let mut group = copying();
    group.close_link(1, 5);
    write_and_compact(&mut group);
    write_and_compact(&mut group);
    catches_up_with_this_copy(&mut group);
}

#[test]
fn one_copy_is_enough_if_another_member_leads() {
    let mut group = copying();
    write_and_compact(&mut group);
    group.kill(1, Some(ms(500)));
    group.until_another_leads(1, ms(1000));
    write_and_compact(&mut group);
    catches_up_with_this_copy(&mut group);
}

#[test]
fn the_logs_become_short_again_once_the_member_has_caught_up() {
    let mut group = copying();
    write_and_compact(&mut group);
    catches_up_with_this_copy(&mut group);
    write_and_compact(&mut group); // the leader's next heartbeat reports it
    write_and_compact(&mut group);
    assert_eq!([1, 2].map(|node| entries(&group, node)), [KEEP; 2]);
}

#[test]
fn the_logs_stay_within_their_bound_and_become_short_again_if_the_member_is_lost() {
    let mut group = copying();
    group.kill(5, None);
    (0..7).for_each(|_| write_and_compact(&mut group));
    assert_eq!([1, 2].map(|node| entries(&group, node)), [20 * KEEP; 2]);
    group.pass(ms(61_000));
    write_and_compact(&mut group);
    assert_eq!([1, 2].map(|node| entries(&group, node)), [KEEP; 2]);
}

/// Member 2 has every entry, but has not applied the one that the copy needs. It needs the vote of member 3 to lead.
#[test]
fn a_member_that_loses_the_only_source_of_its_copy_does_not_block_the_election() {
    let mut group = World::idle_with(3, |plan| (plan.copy_state, plan.lazy_members) = (ms(1000), vec![2]));
    group.kill(3, None);
    write_and_compact(&mut group);
    let session = group.write(1, 1);
    group.until(ms(100), |group| group.checker.executed(session) == 1);
    group.kill(2, None); // before it learns of the commit
    group.pass(ms(20));
    group.compact_now(&[1], 0);
    group.agenda.at(group.now, Happening::Start { node: 3 });
    let snapshot = |frame: &Frame| matches!(frame, Frame::Raft(message) if message.has_snapshot());
    group.until(ms(3000), |group| group.network.in_flight(1, 3).any(snapshot));
    group.cut_power(1, None);
    group.until(ms(100), |group| group.status(3).fetching);
    group.agenda.at(group.now, Happening::Start { node: 2 });
    group.pass(ms(50));
    assert!(group.status(2).commit < group.checker.last_committed());
    let session = group.write(2, 1);
    group.until(ms(20_000), |group| group.checker.executed(session) == 1);
}

fn in_flight(group: &World, from: NodeId, to: NodeId, kind: MessageType) -> Option<Message> {
    group.network.in_flight(from, to).find_map(|frame| match frame {
        Frame::Raft(message) if message.get_msg_type() == kind => Some(message.clone()),
        _ => None,
    })
}

/// After a lost link, the leader would take it for the answer to its probe, and send another snapshot.
#[test]
fn a_rejection_from_before_a_snapshot_is_not_sent_after_it() {
    let mut group = World::idle(5);
    group.cut_off(5);
    write_and_compact(&mut group);
    group.reconnect();
    group.until(ms(3000), |group| in_flight(group, 1, 5, MessageType::MsgSnapshot).is_some());
    let snapshot = in_flight(&group, 1, 5, MessageType::MsgSnapshot).expect("it is sent");
    let term = group.term();
    let mut append =
        Message { from: 1, to: 5, term, log_term: term, index: group.status(1).last, ..Message::default() };
    append.set_msg_type(MessageType::MsgAppend);
    group.step(5, [append, snapshot].map(|message| Event::Frame { from: 1, frame: Frame::Raft(message) }).into());
    let response = |group: &World| in_flight(group, 5, 1, MessageType::MsgAppendResponse);
    group.until(ms(3000), |group| !group.status(5).fetching && response(group).is_some());
    assert!(!response(&group).expect("it is sent").reject);
}

#[test]
fn one_copy_is_enough_if_the_log_is_compacted_in_the_turn_that_sends_the_snapshot() {
    let mut group = World::idle(5);
    group.cut_off(5);
    write_and_compact(&mut group);
    for _ in 0..3 {
        group.write(1, 1);
        group.pass(ms(100));
    }
    group.reconnect();
    group.until(ms(3000), |group| in_flight(group, 5, 1, MessageType::MsgHeartbeatResponse).is_some());
    let response = crate::received(MessageType::MsgHeartbeatResponse, 5, 1, group.term());
    let index = group.host(1).checkpoint.position;
    group.step(1, vec![response, Event::Compact { index, keep: 1, is_tight: false }]);
    let snapshot = in_flight(&group, 1, 5, MessageType::MsgSnapshot).expect("it is sent");
    assert_eq!(group.status(1).first, snapshot.get_snapshot().get_metadata().index + 1);
}
