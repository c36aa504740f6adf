//! A leader that alone is late is replaced. Where others are late as well, it stays.

use std::time::Duration;

use tinysns_member::NodeId;
use tinysns_sim::agenda::Undo;
use tinysns_sim::host::Quota;
use tinysns_sim::plan::{Fault, Plan};
use tinysns_sim::world::World;

use crate::ms;

const SEEDS: u64 = 3;

#[derive(Clone, Copy, Debug)]
enum Slowness {
    /// The host runs for 6 % of each period of so many milliseconds.
    Starved(u64),
    /// The host loses this share of its packets.
    Lossy(f64),
}
use Slowness::{Lossy, Starved};

fn slow_down(group: &mut World, node: NodeId, slowness: Slowness) {
    match slowness {
        Starved(period) => group.host(node).quota = Some(Quota { runs: ms(period) * 6 / 100, period: ms(period) }),
        Lossy(share) => group.network.set_loss(node, share),
    }
}

/// A group with few writes. Member 1 leads, and the others have adapted to long silences.
fn tolerant_group(members: usize, seed: u64) -> World {
    let mut group = World::settled(Plan { clients: 1, think: ms(100), ..Plan::without_faults(members) }, seed);
    for silence in [55, 110, 200] {
        for voter in group.peers_of(1) {
            group.network.hold_up(1, voter, group.now + ms(silence));
        }
        group.pass(ms(4000));
    }
    assert_eq!(group.leader(), Some(1));
    group
}

fn failover_after_a_hang(group: &mut World) -> Duration {
    let leader = group.led_by();
    group.plan.fault_lasts = ms(600_000);
    group.inject(Fault::Pause, leader);
    group.until_another_leads(leader, ms(1000))
}

#[test]
fn a_leader_that_alone_is_late_is_replaced_in_one_election() {
    for (slowness, bound) in [(Starved(50), 3), (Starved(100), 2), (Starved(300), 3), (Lossy(0.1), 15)] {
        for seed in 0..SEEDS {
            let mut group = tolerant_group(3 + seed as usize % 3, seed);
            let term = group.term();
            slow_down(&mut group, 1, slowness);
            group.until_another_leads(1, Duration::from_secs(bound));
            group.keeps_its_leader(ms(10_000));
            assert_eq!(group.term(), term + 1, "{slowness:?}, seed {seed}");
        }
    }
}

#[test]
fn a_replaced_leader_stays_aside_while_it_is_late_and_does_not_win_the_next_election() {
    for slowness in [Starved(50), Starved(100), Lossy(0.1)] {
        let mut group = tolerant_group(5, 1);
        group.clients_active = false;
        slow_down(&mut group, 1, slowness);
        group.until_another_leads(1, ms(15_000));
        for _ in 0..100 {
            group.pass(ms(200));
            assert!(group.process(5).aside.keys().eq(&[1]), "{slowness:?}");
        }
        group.kill(group.led_by(), None);
        group.until(ms(1000), |group| group.leader().is_some());
        assert_ne!(group.led_by(), 1, "{slowness:?}");
        group.undo(Undo::Late(1));
        group.pass(ms(7000));
        assert!(group.process(5).aside.is_empty(), "{slowness:?}");
    }
}

#[test]
fn a_leader_stays_if_all_are_late() {
    for slowness in [Starved(50), Starved(100), Lossy(0.01), Lossy(0.03), Lossy(0.05)] {
        for seed in 0..SEEDS {
            let mut group = tolerant_group(3 + seed as usize % 3, seed);
            group.running().into_iter().for_each(|node| slow_down(&mut group, node, slowness));
            group.keeps_its_leader(ms(30_000));
        }
    }
}

#[test]
fn a_leader_stays_if_the_punctual_voters_are_no_quorum() {
    let mut group = tolerant_group(4, 1);
    slow_down(&mut group, 1, Starved(100));
    slow_down(&mut group, 3, Starved(100));
    group.keeps_its_leader(ms(20_000));
}

#[test]
fn a_late_standby_deposes_no_leader() {
    for slowness in [Starved(100), Lossy(0.1)] {
        let mut group = tolerant_group(3, 1);
        slow_down(&mut group, 2, slowness);
        group.keeps_its_leader(ms(20_000));
    }
}

#[test]
fn a_leader_that_is_late_because_it_replicates_megabytes_stays() {
    let mut group = tolerant_group(5, 1);
    group.plan = Plan { turn_per_mib: ms(100), command_bytes: 300_000, window: 1, reads: 0.0, ..group.plan };
    group.keeps_its_leader(ms(8000));
}

#[test]
fn a_successor_is_replaced_only_if_it_was_punctual_at_first() {
    let mut group = tolerant_group(4, 1);
    slow_down(&mut group, 1, Starved(60));
    group.until_another_leads(1, ms(5000));
    let successor = group.led_by();
    group.host(successor).quota = group.host(1).quota.take();
    group.keeps_its_leader(ms(20_000));
    group.host(successor).quota = None;
    group.keeps_its_leader(ms(7000));
    slow_down(&mut group, successor, Starved(60));
    group.until_another_leads(successor, ms(5000));
}

#[test]
fn voters_adapt_to_silences_but_not_to_those_of_a_replaced_leader() {
    assert!(failover_after_a_hang(&mut tolerant_group(5, 1)) > ms(300));
    let mut group = tolerant_group(5, 1);
    slow_down(&mut group, 1, Starved(200));
    group.until_another_leads(1, ms(5000));
    group.host(1).quota = None;
    group.pass(ms(1000));
    assert!(failover_after_a_hang(&mut group) < ms(100));
}

#[test]
fn standbys_send_extra_pulses_only_after_a_late_leader_and_readers_get_none() {
    let mut group = World::idle_with(3, |plan| plan.readers = 1);
    let watchers = |group: &mut World| [1, 2, 3, 4].map(|node| group.process(node).member.watchers().count());
    assert_eq!(watchers(&mut group), [2, 0, 0, 0]);
    slow_down(&mut group, 1, Starved(60));
    group.pass(ms(600));
    assert_eq!(watchers(&mut group), [2, 1, 1, 0]);
    group.host(1).quota = None;
    group.pass(ms(31_000));
    assert_eq!(watchers(&mut group), [2, 0, 0, 0]);
}

#[test]
fn a_reader_suspects_no_leader() {
    let mut group = World::idle_with(3, |plan| plan.readers = 1);
    group.network.cut(1, 4);
    assert!(group.until(ms(1000), |group| group.view(4).leader == 0) > ms(250));
}

#[test]
fn no_standby_steps_aside_for_the_pauses_of_its_leader() {
    for (voters, down) in [(3, 0), (3, 1), (4, 0), (4, 1), (5, 2)] {
        let mut group = tolerant_group(voters, 1);
        group.clients_active = false;
        (2..2 + down).for_each(|node| group.kill(node, None));
        group.host(1).quota = Some(Quota { runs: ms(830), period: ms(1030) });
        for _ in 0..200 {
            group.pass(ms(100));
            assert!(group.process(1).aside.keys().all(|node| *node == 1), "{down} of {voters} are down");
        }
    }
}
