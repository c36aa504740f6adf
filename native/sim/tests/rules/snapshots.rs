//! Compaction, and members that need a snapshot because the logs of the others begin after their own.

use std::collections::VecDeque;

use raft::eraftpb::{Entry, Message, MessageType};
use tinysns_member::{Action, Event, Frame, Role};
use tinysns_sim::world::World;

use crate::ms;

/// Member 4 is cut off, and the others have compacted the entries that it lacks.
fn left_behind(copy_state_ms: u64) -> World {
    let mut group = World::idle_with(4, |plan| plan.copy_state = ms(copy_state_ms));
    group.cut_off(4);
    write_entries(&mut group, 20);
    group.compact_now(&[1, 2, 3], 5);
    group
}

fn write_entries(group: &mut World, count: u64) {
    for _ in 0..count {
        group.write(1, 1);
        group.pass(ms(5));
    }
}

#[test]
fn a_compaction_keeps_the_last_entries() {
    let group = left_behind(40);
    let log = group.hosts[&1].disk.log();
    let applied = group.checker.last_committed();
    assert_eq!((log.point.index, log.base.index), (applied, applied - 5));
}

#[test]
fn a_compaction_that_would_remove_nothing_is_not_written() {
    let mut group = World::idle(3);
    write_entries(&mut group, 5);
    let writes = group.process(1).writes;
    group.compact_now(&[1], 100);
    assert_eq!(group.process(1).writes, writes);
}

#[test]
fn the_log_records_a_snapshot_after_its_state_is_installed() {
    let mut group = left_behind(1000);
    let writes = group.process(4).writes;
    group.reconnect();
    group.until(ms(3000), |group| group.status(4).fetching);
    assert_eq!(group.process(4).writes, writes);
    group.settle();
}

#[test]
fn a_snapshot_that_is_lost_is_sent_again() {
    let mut group = left_behind(40);
    group.reconnect();
    let snapshot = |frame: &Frame| matches!(frame, Frame::Raft(message) if message.has_snapshot());
    group.until(ms(3000), |group| group.network.in_flight(1, 4).any(snapshot));
    group.close_link(4, 1);
    group.until(ms(500), |group| group.status(4).fetching);
}

#[test]
fn a_state_that_was_installed_before_a_crash_is_not_copied_again() {
    let mut group = left_behind(1000);
    group.reconnect();
    group.until(ms(3000), |group| group.status(4).fetching);
    group.until(ms(3000), |group| group.hosts[&4].installed > 0);
    group.cut_power(4, Some(ms(10))); // before its log records the snapshot
    group.until(ms(300), |group| group.hosts[&4].process.is_some() && group.status(4).handed_out > 20);
}

#[test]
fn a_member_that_copies_a_state_does_not_take_part_in_elections() {
    let mut group = left_behind(2000);
    group.reconnect();
    group.until(ms(3000), |group| group.status(4).fetching);
    group.kill(1, None);
    group.pass(ms(900));
    assert_eq!((group.leader(), group.view(4).role), (None, Role::Follower), "two of four are no quorum");
    group.until(ms(9000), |group| group.leader().is_some());
}

/// raft-rs would look for the entries before the snapshot, which are gone, and end the process.
#[test]
fn a_member_does_not_campaign_while_it_writes_a_snapshot() {
    let mut group = left_behind(40);
    group.reconnect();
    group.until(ms(3000), |group| group.status(4).fetching);
    group.host(4).stall = Some(ms(900));
    group.until(ms(500), |group| !group.status(4).fetching);
    group.kill(1, None);
    group.pass(ms(700));
    assert_eq!(group.view(4).role, Role::Follower);
    group.until(ms(3000), |group| group.leader().is_some());
}

#[test]
fn a_copy_that_takes_longer_than_compactions_is_of_use() {
    let mut group = left_behind(500);
    group.reconnect();
    group.until(ms(3000), |group| group.status(4).fetching);
    for _ in 0..60 {
        write_entries(&mut group, 10);
        group.compact_now(&[1, 2, 3], 10); // keeps more while a member copies a snapshot
    }
    assert!(group.status(4).handed_out + 10 > group.checker.last_committed());
}

#[test]
fn a_member_that_is_megabytes_behind_receives_them_in_large_messages() {
    let mut group = World::idle_with(4, |plan| plan.command_bytes = 1 << 20);
    group.cut_off(4);
    group.write(1, 100);
    group.reconnect();
    let (mut largest, mut most_in_flight) = (0, 0);
    while group.status(4).handed_out < group.checker.last_committed() {
        group.happen();
        let bytes = |frame: &Frame| match frame {
            Frame::Raft(message) => message.entries.iter().map(|entry| entry.data.len()).sum(),
            _ => 0,
        };
        let in_flight: Vec<usize> = group.network.in_flight(1, 4).map(bytes).collect();
        largest = in_flight.iter().copied().fold(largest, usize::max);
        most_in_flight = in_flight.iter().sum::<usize>().max(most_in_flight);
    }
    assert!(largest <= 2 << 20, "{largest} bytes in one message");
    assert!(most_in_flight <= 20 << 20, "{most_in_flight} bytes; a link accepts 64 MiB");
}

/// Member 1 leads, then 2 without the entries of 1, then 1 again. An entry that returns is durable only after the write
/// that removed it.
#[test]
fn an_entry_that_was_replaced_and_returns_is_committed_once_it_is_durable_for_good() {
    let mut group = World::idle(3);
    let (now, term, plan) = (group.now, group.term(), group.plan.clone());
    let host = group.host(3);
    let (local, last) = (host.clock.now(now, &plan), host.disk.log().last());
    let member = &mut host.process.as_mut().expect("it runs").member;
    let append = |from, message_term, index, terms: &[u64], commit| {
        let mut message =
            Message { from, to: 3, term: message_term, index, log_term: term, commit, ..Message::default() };
        message.set_msg_type(MessageType::MsgAppend);
        let entry = |(index, term): (u64, &u64)| Entry { index, term: *term, ..Entry::default() };
        message.set_entries((index + 1..).zip(terms).map(entry).collect::<Vec<_>>().into());
        Event::Frame { from, frame: Frame::Raft(message) }
    };
    let appends = [
        append(1, term, last, &[term, term], last),
        append(2, term + 1, last, &[term + 1], last),
        append(1, term + 2, last, &[term], last),
        append(1, term + 2, last + 1, &[term, term + 2], last + 3),
    ];
    let (mut writes, mut committed) = (VecDeque::new(), 0);
    let mut step = |event, writes: &mut VecDeque<_>| {
        for action in member.step(local, [event]) {
            match action {
                Action::Write(write) => writes.push_back(write),
                Action::Commit(_) => committed += 1,
                _ => {}
            }
        }
        committed
    };
    for append in appends {
        assert_eq!(step(append, &mut writes), 0);
    }
    for durable_for_good in [0, 0, 1, 3] {
        let write = writes.pop_front().expect("one for each append");
        host.disk.log().execute(&write);
        let committed = step(Event::Written { order: write.order, took: ms(1) }, &mut writes);
        assert_eq!(committed, durable_for_good, "after a crash the log would end before a committed entry");
    }
}
