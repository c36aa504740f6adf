//! How writes and reads reach the leader, and how many of them share a round to the disks.
//!
//! - A *round* is the commands that the leader proposes at once. Small commands of one round share one log entry.
//! - A follower *forwards* the commands of its clients to the leader.
//! - A *lazy* follower has no clients that wait for the commits of others, so the leader sends it no extra message.

use raft::eraftpb::MessageType;
use tinysns_member::{Event, Frame, Item, Role};
use tinysns_sim::entry::Command;
use tinysns_sim::host::Read;
use tinysns_sim::network::Latency;
use tinysns_sim::world::World;

use crate::{ms, received};

fn forwarded_bytes(frame: &Frame) -> usize {
    match frame {
        Frame::Forward { items, .. } => items.iter().map(Item::bytes).sum(),
        _ => 0,
    }
}

#[test]
fn a_lone_write_does_not_wait_for_others() {
    let (leader, follower) = (1, 3);
    for node in [leader, follower] {
        let mut group = World::idle_with(4, |plan| plan.timing.gather = plan.timing.gather_most);
        let session = group.write(node, 1);
        group.until(ms(10), |group| group.checker.executed(session) == 1);
    }
}

#[test]
fn writes_that_arrive_during_a_round_share_the_next_one() {
    let mut group = World::idle(4);
    (1..=4).for_each(|node| group.host(node).stall = Some(ms(10)));
    let before = group.checker.last_committed();
    for _ in 0..10 {
        group.write(1, 1);
        group.pass(ms(1) / 10);
    }
    group.pass(ms(50));
    assert_eq!(group.checker.last_committed(), before + 2, "one round for the first write, and one for the other nine");
}

#[test]
fn rounds_are_fewer_on_a_busy_machine() {
    // 100 writes in 200 ms. Python reacts `owner_late` after a wake-up, which is how a member notices a busy machine.
    let rounds = |owner_late| {
        let mut group = World::idle_with(3, |plan| plan.owner_late = owner_late);
        let before = group.checker.last_committed();
        for _ in 0..100 {
            group.write(1, 1);
            group.pass(ms(2));
        }
        group.checker.last_committed() - before
    };
    assert!(rounds(ms(0)) > 40, "more than one in each 5 ms");
    assert!(rounds(ms(1)) <= 11, "one in each 20 ms");
}

#[test]
fn a_large_round_does_not_wait_on_a_busy_machine() {
    let mut group = World::idle_with(3, |plan| plan.owner_late = ms(1));
    let first = group.write(1, 1);
    group.until(ms(10), |group| group.checker.executed(first) == 1);
    let sessions: Vec<_> = (0..group.plan.limits.enough_proposals).map(|_| group.write(1, 1)).collect();
    group.until(ms(8), |group| sessions.iter().all(|session| group.checker.executed(*session) == 1));
}

#[test]
fn a_follower_where_no_client_waits_learns_of_a_commit_with_the_next_heartbeat() {
    let mut group = World::idle_with(4, |plan| plan.lazy_members = vec![2, 3]);
    let before = group.status(1).commit;
    group.write(1, 1);
    group.until(ms(10), |group| group.status(4).commit > before);
    assert_eq!([2, 3].map(|node| group.status(node).commit), [before, before]);
    group.until(group.plan.timing.heartbeat * 2, |group| group.status(2).commit > before);
}

#[test]
fn a_lazy_follower_learns_at_once_of_its_own_write_even_if_its_disk_is_the_slowest() {
    let mut group = World::idle_with(4, |plan| plan.lazy_members = vec![1, 2, 3, 4]);
    for _ in 0..10 {
        group.write(1, 1);
        group.pass(ms(7));
        let before = group.status(1).commit;
        group.host(3).stall = Some(ms(4));
        group.write(3, 1);
        group.until(ms(10), |group| group.status(3).commit > before);
    }
}

#[test]
fn a_read_at_a_lazy_follower_does_not_wait_for_a_heartbeat() {
    let mut group = World::idle_with(4, |plan| plan.lazy_members = vec![2]);
    for ticket in 1..=10 {
        let session = group.write(1, 1);
        group.until(ms(10), |group| group.checker.executed(session) == 1);
        let read = Read { min_position: group.status(1).commit, began: group.now };
        group.process(2).reads.insert(ticket, read);
        group.notify(2, Event::Read { ticket });
        group.until(ms(10), |group| group.processes().all(|(_, process)| process.reads.is_empty()));
    }
}

#[test]
fn the_first_write_of_a_new_leader_has_the_commands_that_waited_at_its_voters() {
    let mut group = World::idle(4);
    group.kill(1, None);
    group.write(3, 1);
    group.until(ms(20), |group| group.view(2).role == Role::Leader);
    let first = &group.process(2).log_thread.batch[0];
    assert_eq!(first.entries.len(), 2, "the empty entry of its term, and one with the command");
}

#[test]
fn a_forward_of_another_term_is_dropped() {
    let mut group = World::idle(4);
    let term = group.term();
    // Each command has a session of its own. Only the last one names the leader's term.
    for (session, term) in [(7, term - 1), (8, term + 1), (9, term)] {
        let command = Command { session, number: 1 }.encode(0);
        let frame = Frame::Forward { term, items: vec![Item { origin: 2, ticket: session, command }] };
        group.step(1, vec![Event::Frame { from: 2, frame }]);
    }
    group.pass(ms(20));
    assert_eq!([7, 8, 9].map(|session| group.checker.executed(session)), [0, 0, 1]);
}

#[test]
fn commands_on_their_way_to_a_leader_are_bounded() {
    let mut group = World::idle_with(4, |plan| plan.limits.forward_bytes = 10_000);
    group.plan.command_bytes = 2000;
    group.network.cut(3, 1);
    group.write(3, 100);
    group.pass(ms(20));
    let in_flight: usize = group.network.in_flight(3, 1).map(forwarded_bytes).sum();
    assert!((8000..=10_000).contains(&in_flight), "{in_flight} bytes");
    group.settle();
}

#[test]
fn a_deposed_leader_that_has_not_noticed_answers_no_read() {
    for seed in 0..5 {
        let mut group = World::serving(4, seed);
        let deposed = group.led_by();
        for peer in group.peers_of(deposed) {
            group.network.cut(deposed, peer);
            group.network.cut(peer, deposed);
            group.close_link(peer, deposed);
        }
        group.pass(ms(300)); // its clients read, the others write, and the checker finds a stale read
        assert!(group.view(deposed).leads() && group.led_by() != deposed);
        group.settle();
    }
}

#[test]
fn reads_return_however_long_messages_take() {
    for latency in [ms(20), ms(70), ms(150)] {
        let mut group = World::serving(4, 1);
        for step in 1..=5 {
            // in one step, the leader would be silent for too long
            group.network.latency = Latency { least: latency * step / 5, jitter: ms(2) };
            group.pass(ms(100));
        }
        group.keeps_its_leader(ms(5000));
        let oldest_read =
            group.processes().flat_map(|(_, process)| process.reads.values()).map(|read| read.began).min();
        let waits = oldest_read.map_or(ms(0), |began| group.now - began);
        // A read takes four messages: to the leader, to a quorum, and back. It may first wait for an earlier read.
        assert!(waits < latency * 10, "{waits:?} with a latency of {latency:?}");
    }
}

#[test]
#[should_panic(expected = "n1 drops the link of n2")]
fn a_message_in_the_name_of_another_member_ends_the_link() {
    let mut group = World::idle(4);
    let Event::Frame { frame, .. } = received(MessageType::MsgHeartbeat, 3, 1, group.term()) else { unreachable!() };
    group.step(1, vec![Event::Frame { from: 2, frame }]);
}

#[test]
fn a_burst_at_all_standbys_reaches_the_leader_and_its_log_in_small_parts() {
    let mut group = World::idle_with(3, |plan| plan.command_bytes = 100_000);
    let sessions = [2, 3].map(|standby| group.write(standby, 120)); // 12 MB each
    while sessions.iter().any(|session| group.checker.executed(*session) < 120) {
        let last = group.status(1).last;
        group.happen();
        assert!(
            group.network.in_flight(2, 1).map(forwarded_bytes).sum::<usize>() <= 2 << 20,
            "`Limits::forward_bytes`"
        );
        let log = &group.process(1).handed_out;
        let proposed: usize = (last + 1..=log.last()).filter_map(|index| Some(log.entry(index)?.data.len())).sum();
        assert!(proposed <= 2 << 20, "{proposed} bytes in one turn");
    }
}

#[test]
fn a_reader_that_is_behind_does_not_forward_its_megabytes_to_every_new_leader() {
    let mut group = World::idle_with(3, |plan| {
        plan.readers = 1;
        plan.command_bytes = 100_000;
        plan.client_timeout = ms(60_000);
    });
    let session = group.write(4, 40);
    let proposals = group.process(4).inbox.drain(..).collect();
    group.step(4, proposals);
    let term = group.term();
    for later in 0..10 {
        group.step(4, vec![received(MessageType::MsgHeartbeat, 1, 4, term + later)]);
    }
    let forwarded: usize = group.network.in_flight(4, 1).map(forwarded_bytes).sum();
    assert!((3 << 20..=4 << 20).contains(&forwarded), "{forwarded} bytes");
    group.until(ms(5000), |group| group.checker.executed(session) == 40);
}
