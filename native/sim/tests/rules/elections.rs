//! Elections: which member becomes leader, and how soon. A healthy leader stays.

use std::time::Duration;

use raft::eraftpb::MessageType;
use tinysns_member::{NodeId, Role, Timing};
use tinysns_sim::agenda::{Happening, Undo};
use tinysns_sim::network::Latency;
use tinysns_sim::plan::Fault;
use tinysns_sim::world::World;

use crate::{ms, received};

/// An election that follows events takes less. The first timer of an election expires later (`Timing::succession`).
const BEFORE_TIMERS: Duration = ms(20);

// -- a leader that is lost -------------------------------------------------------------------------------------------

#[test]
fn the_death_of_a_leader_needs_no_timer_and_one_election() {
    for members in 3..=4 {
        let mut group = World::idle(members);
        let term = group.term();
        group.kill(1, None);
        group.pass(BEFORE_TIMERS);
        assert_eq!((group.leader(), group.term()), (Some(2), term + 1), "the next one of the list");
    }
}

#[test]
fn the_longest_log_wins_whatever_the_list_says() {
    let mut group = World::idle(4);
    group.network.cut(1, 2);
    group.write(1, 1);
    group.pass(ms(10));
    group.kill(1, None);
    group.pass(BEFORE_TIMERS);
    assert_eq!(group.leader(), Some(3));
}

#[test]
fn a_survivor_that_did_not_notice_trusts_the_others() {
    let mut group = World::idle(4);
    group.network.cut(1, 4); // the end of this connection does not arrive
    group.kill(1, None);
    group.pass(BEFORE_TIMERS);
    assert_eq!((group.leader(), group.view(4).leader), (Some(2), 2));
}

#[test]
fn a_killed_leader_is_usually_replaced_within_10_ms() {
    let mut took = Vec::new();
    for seed in 0..60 {
        let mut group = World::serving(3 + seed as usize % 2, seed);
        let killed = group.led_by();
        group.kill(killed, Some(ms(500)));
        took.push(group.until_another_leads(killed, ms(200)));
        group.settle();
    }
    took.sort_unstable();
    assert!(took[30] <= ms(10), "p50 of {took:?}");
    assert!(took[57] <= ms(60), "p95 of {took:?}");
}

#[test]
fn one_election_is_enough_over_long_distances() {
    for least in [ms(1), ms(5), ms(10)] {
        for seed in 0..20 {
            let mut group = World::serving(4, seed);
            group.network.latency = Latency { least, jitter: ms(1) };
            group.keeps_its_leader(ms(1000));
            let (killed, term) = (group.led_by(), group.term());
            group.kill(killed, None);
            group.until_another_leads(killed, ms(1000));
            assert_eq!(group.term(), term + 1, "seed {seed}, latency {least:?}");
        }
    }
}

#[test]
fn one_election_is_enough_on_slower_disks() {
    for fsync in [ms(5), ms(12), ms(20)] {
        for seed in 0..20 {
            let mut group = World::serving(4, seed);
            group.plan.fsync = fsync; // only from here, so that no member has measured it
            let (killed, term) = (group.led_by(), group.term());
            group.kill(killed, None);
            group.until_another_leads(killed, ms(300));
            assert_eq!(group.term(), term + 1, "seed {seed}, fsyncs of {fsync:?}");
        }
    }
}

#[test]
fn a_leader_that_is_cut_off_steps_down_and_is_replaced() {
    for seed in 0..20 {
        let mut group = World::serving(4, seed);
        let cut_off = group.led_by();
        group.cut_off(cut_off);
        group.until_another_leads(cut_off, ms(500));
        group.pass(ms(500));
        assert!(!group.view(cut_off).leads());
        group.settle();
    }
}

#[test]
fn a_leader_that_stands_still_is_replaced() {
    for seed in 0..10 {
        let mut group = World::serving(3, seed);
        let (paused, term) = (group.led_by(), group.term());
        group.plan.fault_lasts = ms(30_000);
        group.inject(Fault::Pause, paused);
        group.pass(ms(1500));
        assert!(group.led_by() != paused && group.term() > term);
        group.settle();
    }
}

#[test]
fn a_leader_that_all_suspect_is_replaced_without_a_timer_in_one_election() {
    for members in 3..=5 {
        let mut group = World::idle(members);
        let term = group.term();
        group.plan.fault_lasts = ms(30_000);
        group.inject(Fault::Pause, 1);
        group.until(group.plan.timing.suspect + ms(5), |group| group.view(2).leader != 1);
        group.pass(BEFORE_TIMERS);
        assert_eq!((group.view(3).leader, group.term()), (2, term + 1));
    }
}

#[test]
fn without_a_quorum_no_member_leads_and_terms_stay() {
    let mut group = World::serving(4, 3);
    group.cut_power(1, Some(ms(5000)));
    group.cut_power(2, Some(ms(5000)));
    group.pass(ms(500));
    let before = (group.checker.last_committed(), group.term());
    group.pass(ms(3000));
    assert_eq!((group.checker.last_committed(), group.term()), before);
    assert_eq!(group.leader(), None);
    group.settle();
}

// -- the order of succession -----------------------------------------------------------------------------------------

/// Moves member 1 to the end of the list. Only these members restart, and read the new list.
fn put_1_last(group: &mut World, restarted: &[NodeId]) {
    group.order.rotate_left(1);
    for node in restarted {
        group.kill(*node, Some(ms(100)));
        group.pass(ms(1500));
    }
}

#[test]
fn the_last_of_the_list_does_not_win_by_starting_first() {
    for members in 3..=5 {
        for head_start in (0..1000).step_by(50) {
            let mut group = World::idle(members);
            let last = members as NodeId;
            (1..last).for_each(|node| group.kill(node, Some(ms(100 + head_start))));
            group.kill(last, Some(ms(100)));
            group.until(ms(2000), |group| group.leader().is_some());
            assert_ne!(group.led_by(), last, "{head_start} ms before the others");
        }
    }
}

#[test]
fn the_last_of_the_list_leads_if_only_its_log_is_complete() {
    let mut group = World::idle(3);
    group.kill(2, Some(ms(2000)));
    group.write(1, 1);
    group.pass(ms(10));
    group.kill(1, None);
    group.pass(ms(3000));
    assert_eq!(group.leader(), Some(3));
}

#[test]
fn a_busy_leader_does_not_hand_over_to_the_last_of_the_list() {
    let mut group = World::serving(4, 1);
    put_1_last(&mut group, &[1, 2, 3, 4]);
    for _ in 0..100 {
        let old = group.led_by();
        group.inject(Fault::Transfer, old);
        group.until_another_leads(old, ms(20));
        assert_ne!(group.led_by(), 1);
        group.pass(ms(50));
    }
}

/// As during a deploy that changes the list. Two survivors can split their votes, and then need raft's timeout.
#[test]
fn members_with_different_lists_replace_a_killed_leader() {
    for (members, bound) in [(3, ms(1200)), (4, ms(150))] {
        for subset in 1..(1 << members) - 1 {
            let restarted: Vec<NodeId> = (1..=members).filter(|node| (subset >> (node - 1)) & 1 == 1).collect();
            for killed in 1..=members {
                let mut group = World::idle(members as usize);
                put_1_last(&mut group, &restarted);
                let (leader, term) = (group.led_by(), group.term());
                group.step(killed, vec![received(MessageType::MsgTimeoutNow, leader, killed, term)]);
                group.pass(ms(100));
                assert_eq!(group.led_by(), killed);
                group.kill(killed, None);
                group.until_another_leads(killed, bound);
            }
        }
    }
}

// -- votes -----------------------------------------------------------------------------------------------------------

#[test]
fn votes_are_requested_before_the_candidates_own_is_durable_and_counted_after() {
    let mut group = World::idle(4);
    group.host(2).stall = Some(ms(15));
    group.kill(1, None);
    group.pass(ms(10));
    assert_eq!((group.view(2).role, group.view(3).term), (Role::Candidate, group.term()));
    group.pass(ms(10));
    assert_eq!(group.leader(), Some(2));
}

#[test]
fn votes_are_requested_after_the_log_of_the_candidate_is_durable() {
    let mut group = World::idle(4);
    let term = group.term();
    group.host(2).stall = Some(ms(15));
    group.write(1, 1);
    group.pass(ms(3));
    group.kill(1, None);
    group.pass(ms(5));
    assert_eq!((group.view(2).role, group.view(3).term), (Role::Candidate, term));
    group.host(2).stall = Some(ms(15)); // of its own vote
    group.pass(ms(12));
    assert_eq!((group.view(2).role, group.view(3).term), (Role::Candidate, term + 1));
}

/// An earlier incarnation of the candidate may have requested votes for the same term.
#[test]
fn a_vote_that_arrives_early_does_not_count_before_the_candidates_own() {
    let mut group = World::idle(3);
    let term = group.term();
    group.host(2).stall = Some(ms(15));
    let campaign = received(MessageType::MsgTimeoutNow, 1, 2, term);
    let vote = received(MessageType::MsgRequestVoteResponse, 3, 2, term + 1);
    group.step(2, vec![campaign, vote]);
    assert_eq!(group.view(2).role, Role::Candidate);
    group.pass(BEFORE_TIMERS);
    assert_eq!(group.leader(), Some(2));
}

#[test]
fn a_candidate_repeats_its_request_over_a_new_link() {
    let mut group = World::idle_with(4, |plan| plan.timing.succession = plan.timing.election); // 2 alone campaigns
    let term = group.term();
    group.kill(1, None);
    group.until(BEFORE_TIMERS, |group| group.view(2).role == Role::Candidate);
    group.close_link(3, 2); // with the request on it
    group.pass(ms(300));
    assert_eq!((group.leader(), group.term()), (Some(2), term + 1));
}

// -- a leader that stays ---------------------------------------------------------------------------------------------

#[test]
fn without_faults_no_member_campaigns() {
    for members in 3..=5 {
        World::serving(members, 1).keeps_its_leader(ms(20_000));
    }
}

#[test]
fn one_broken_link_does_not_depose_a_leader() {
    for members in 3..=4 {
        let mut group = World::serving(members, 5);
        let leader = group.led_by();
        for other in group.peers_of(leader) {
            group.network.cut(leader, other);
            group.network.cut(other, leader);
            group.keeps_its_leader(ms(4000));
            group.reconnect();
            group.keeps_its_leader(ms(2000));
            assert_eq!(group.no_leader_why(), None);
        }
        group.settle();
    }
}

#[test]
fn a_link_that_works_in_one_direction_does_not_depose_a_leader() {
    for from_leader in [true, false] {
        let mut group = World::serving(4, 1);
        let leader = group.led_by();
        let other = group.peers_of(leader)[0];
        let (from, to) = if from_leader { (leader, other) } else { (other, leader) };
        group.network.cut(from, to);
        group.keeps_its_leader(ms(4000));
        group.settle();
    }
}

#[test]
fn connections_that_are_reset_do_not_depose_a_leader() {
    let mut group = World::serving(4, 7);
    let leader = group.led_by();
    for _ in 0..40 {
        group.inject(Fault::Reset, leader);
        group.keeps_its_leader(ms(500));
    }
    group.settle();
}

#[test]
fn a_false_suspicion_of_one_voter_does_not_depose_a_leader() {
    for members in 3..=5 {
        let mut group = World::serving(members, 7);
        let leader = group.led_by();
        for voter in group.peers_of(leader) {
            group.network.hold_up(leader, voter, group.now + ms(100));
            group.until(ms(100), |group| group.view(voter).leader == 0);
            group.keeps_its_leader(ms(500));
            assert_eq!(group.view(voter).leader, leader);
        }
        group.settle();
    }
}

#[test]
fn a_follower_that_returns_does_not_depose_a_leader() {
    let away = |group: &mut World, node: NodeId, how: u64| match how {
        0 => group.kill(node, Some(ms(2000))),
        1 => group.cut_power(node, Some(ms(2000))),
        2 => {
            group.plan.fault_lasts = ms(60_000);
            group.inject(Fault::Pause, node);
            let pid = group.host(node).pids;
            group.agenda.at(group.now + ms(2000), Happening::Undo(Undo::Pause { node, pid }));
        }
        _ => group.host(node).stall = Some(ms(2000)),
    };
    for seed in 0..12 {
        let mut group = World::serving(3 + seed as usize % 2, seed);
        let follower = group.peers_of(group.led_by())[1];
        away(&mut group, follower, seed % 4);
        group.keeps_its_leader(ms(5000));
        group.settle();
    }
}

#[test]
fn a_member_that_did_not_run_does_not_take_its_leader_for_silent() {
    let mut group = World::serving(4, 1);
    let led = (group.leader(), group.term());
    group.plan.fault_lasts = ms(60_000);
    (1..=4).for_each(|node| group.inject(Fault::Pause, node)); // as when their machine is suspended
    group.pass(group.plan.timing.election * 2);
    for node in 1..=4 {
        let pid = group.host(node).pids;
        group.undo(Undo::Pause { node, pid });
    }
    group.pass(ms(1000));
    assert_eq!((group.leader(), group.term()), led);
}

#[test]
fn leadership_is_handed_over_within_20_ms() {
    for seed in 0..10 {
        let mut group = World::serving(4, seed);
        let old = group.led_by();
        group.inject(Fault::Transfer, old);
        group.until_another_leads(old, ms(20));
        group.settle();
    }
}

#[test]
fn leadership_is_handed_over_to_the_longest_log() {
    let mut group = World::idle(4);
    group.network.cut(1, 2);
    group.write(1, 1);
    group.pass(ms(10));
    group.inject(Fault::Transfer, 1);
    group.pass(BEFORE_TIMERS);
    assert_eq!(group.leader(), Some(3));
}

#[test]
fn a_peer_cannot_make_a_leader_hand_over() {
    let mut group = World::idle(4);
    group.step(1, vec![received(MessageType::MsgTransferLeader, 2, 1, 0)]);
    group.pass(ms(100));
    assert_eq!(group.leader(), Some(1));
}

#[test]
fn a_leader_survives_a_hang_that_is_shorter_than_a_raised_timeout() {
    let timing = Timing::derive([("election", ms(1800))]).expect("it exists");
    let mut group = World::idle_with(3, |plan| plan.timing = timing);
    let term = group.term();
    group.process(1).paused = true;
    group.pass(ms(1500));
    let pid = group.process(1).pid;
    group.process(1).turn_at = None;
    group.undo(Undo::Pause { node: 1, pid });
    group.pass(ms(3000));
    assert_eq!((group.leader(), group.term()), (Some(1), term));
}
