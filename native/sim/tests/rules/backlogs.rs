//! Followers that are megabytes behind. The leader sends nothing during a turn, so each turn must stay short.

use tinysns_member::{Frame, NodeId};
use tinysns_sim::agenda::Happening;
use tinysns_sim::world::World;

use crate::ms;

/// An append to a voter, one to a reader, and some small ones. Each MiB takes a leader about 5 ms.
const MAX_TURN_BYTES: usize = 5 << 19;

/// Five voters and the readers 6 and 7. Those that are away have missed 8 MB, of which a leader has half in memory.
fn without(away: &[NodeId]) -> World {
    let mut group = World::idle_with(5, |plan| {
        (plan.readers, plan.command_bytes, plan.limits.cache_bytes) = (2, 100_000, 4 << 20);
    });
    away.iter().for_each(|node| group.kill(*node, None));
    let session = group.write(1, 160);
    group.until(ms(5000), |group| group.checker.executed(session) == 160);
    group.pass(ms(200));
    group
}

fn start(group: &mut World, nodes: &[NodeId]) {
    nodes.iter().for_each(|node| group.agenda.at(group.now, Happening::Start { node: *node }));
    group.pass(ms(0));
}

/// Runs until all members have all entries. Returns the most bytes of entries that one turn has sent.
fn largest_turn(group: &mut World) -> usize {
    let bytes = |frame: &Frame| match frame {
        Frame::Raft(message) => message.entries.iter().map(|entry| entry.data.len()).sum(),
        _ => 0,
    };
    let in_flight = |group: &World| -> usize {
        let links = group.order.iter().flat_map(|from| group.order.iter().map(move |to| (*from, *to)));
        links.flat_map(|(from, to)| group.network.in_flight(from, to)).map(bytes).sum()
    };
    let (mut largest, end) = (0, group.now + ms(3000));
    while group.running().iter().any(|node| group.status(*node).handed_out < group.checker.last_committed()) {
        assert!(group.now < end, "{:?}", group.unsettled_why());
        let before = in_flight(group);
        group.happen();
        largest = in_flight(group).saturating_sub(before).max(largest);
    }
    largest
}

#[test]
fn members_that_return_get_their_backlogs_in_short_turns() {
    for away in [&[5][..], &[6, 7], &[4, 5, 6, 7]] {
        let mut group = without(away);
        let term = group.term();
        start(&mut group, away);
        let largest = largest_turn(&mut group);
        assert!(largest <= MAX_TURN_BYTES, "{largest} bytes in one turn, for {away:?}");
        assert_eq!(group.term(), term);
    }
}

#[test]
fn a_new_leader_sends_backlogs_in_short_turns() {
    let mut group = without(&[4, 5, 6, 7]);
    group.kill(1, None);
    start(&mut group, &[4, 5, 6, 7]);
    let largest = largest_turn(&mut group);
    assert!(largest <= MAX_TURN_BYTES, "{largest} bytes in one turn");
}

#[test]
fn writes_and_readers_do_not_wait_for_a_backlog() {
    let mut group = without(&[4, 5]);
    group.plan.turn_per_mib = ms(5);
    start(&mut group, &[4, 5]);
    group.until(ms(1000), |group| group.status(4).last > 10);
    group.plan.command_bytes = 0;
    let (last, session) = (group.checker.last_committed(), group.write(6, 1));
    group.until(ms(1000), |group| group.clients[session as usize - 1].done == 1);
    assert!(group.status(4).handed_out.min(group.status(5).handed_out) < last);
}
