//! Moves a group step by step, for tests of single rules: do this, expect that. Every step checks all invariants.

use std::time::Duration;

use tinysns_member::{Event, NodeId, Status};

use crate::host::Host;
use crate::plan::Plan;
use crate::rng::Rng;
use crate::trace::Trace;
use crate::world::World;

impl World {
    /// A group that serves its clients.
    pub fn serving(members: usize, seed: u64) -> World {
        World::settled(Plan::without_faults(members), seed)
    }

    /// A group without clients and compactions. Member 1 leads.
    pub fn idle(members: usize) -> World {
        World::idle_with(members, |_| {})
    }

    pub fn idle_with(members: usize, change: impl FnOnce(&mut Plan)) -> World {
        let compact_every = Duration::from_secs(1_000_000);
        let mut plan = Plan { clients: 0, compact_every, checkpoint: 1.0, ..Plan::without_faults(members) };
        change(&mut plan);
        let mut world = World::settled(plan, 1);
        world.clients_active = false; // the clients that `write` creates do nothing else
        assert_eq!(world.leader(), Some(1), "the first of the list has the shortest timeout");
        world
    }

    /// A new group after its first two seconds.
    pub fn settled(plan: Plan, seed: u64) -> World {
        let mut world = World::new(plan, Rng::new(seed), Trace::new(false));
        world.pass(Duration::from_secs(2));
        assert_eq!(world.no_leader_why(), None, "seed {seed}");
        world
    }

    pub fn pass(&mut self, time: Duration) {
        self.run_until(self.now + time);
    }

    /// Runs until the condition is true, and returns how long that took.
    #[track_caller]
    pub fn until(&mut self, bound: Duration, condition: impl Fn(&World) -> bool) -> Duration {
        let began = self.now;
        while !condition(self) {
            assert!(self.now - began < bound, "not true after {bound:?}; {:?}", self.no_leader_why());
            self.happen();
        }
        self.now - began
    }

    #[track_caller]
    pub fn until_another_leads(&mut self, old: NodeId, bound: Duration) -> Duration {
        self.until(bound, |world| world.leader().is_some_and(|leader| leader != old))
    }

    /// Lets time pass, in which the same member leads in the same term and serves.
    #[track_caller]
    pub fn keeps_its_leader(&mut self, time: Duration) {
        let (led, served, end) = ((self.leader(), self.term()), self.checker.last_committed(), self.now + time);
        while self.now < end {
            self.pass(Duration::from_millis(5));
            assert_eq!((self.leader(), self.term()), led);
        }
        assert!(self.checker.last_committed() > served + 10, "it serves");
    }

    #[track_caller]
    pub fn led_by(&self) -> NodeId {
        self.leader().expect("a leader")
    }

    /// The highest term of any member.
    pub fn term(&self) -> u64 {
        self.processes().map(|(_, process)| process.view.term).max().unwrap_or(0)
    }

    pub fn status(&self, node: NodeId) -> Status {
        self.hosts[&node].process.as_ref().expect("the member runs").member.status()
    }

    pub fn host(&mut self, node: NodeId) -> &mut Host {
        self.hosts.get_mut(&node).expect("the host exists")
    }

    /// The other members.
    pub fn peers_of(&self, node: NodeId) -> Vec<NodeId> {
        self.order.iter().copied().filter(|peer| *peer != node).collect()
    }

    /// Cuts a member off from all others, until it has no links.
    pub fn cut_off(&mut self, node: NodeId) {
        for peer in self.peers_of(node) {
            self.network.cut(node, peer);
            self.network.cut(peer, node);
        }
        self.until(self.plan.timing.silence * 2, |world| world.network.ends_of(node).is_empty());
    }

    /// Restores the network in all directions.
    pub fn reconnect(&mut self) {
        self.undo(crate::agenda::Undo::Cut(self.network.cuts()));
    }

    /// Closes a connection at this member. Frames on their way to it are lost.
    pub fn close_link(&mut self, node: NodeId, peer: NodeId) {
        let (conn, end) = self.network.link(node, peer).expect("they are linked");
        self.end_link(conn, end);
    }

    /// Compacts the logs of these members up to the states that they have applied.
    pub fn compact_now(&mut self, nodes: &[NodeId], keep: u64) {
        for node in nodes {
            let index = self.hosts[node].checkpoint.position;
            self.notify(*node, Event::Compact { index, keep, is_tight: false });
        }
        self.pass(Duration::from_millis(20));
    }
}
