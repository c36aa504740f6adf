//! Holds a whole run: hosts, network and clients in virtual time. `happen` executes the next event; the other modules
//! implement their part of `World`. A broken invariant panics, wherever it is noticed.

use std::collections::BTreeMap;
use std::time::Duration;

use tinysns_member::{Event, NodeId, View};

use crate::agenda::{Agenda, Happening, Pid};
use crate::check::{Checker, Members};
use crate::clients::Client;
use crate::host::{Host, Process};
use crate::links::LINK_WATCH;
use crate::network::Network;
use crate::operator::Replacement;
use crate::plan::Plan;
use crate::planted::Bug;
use crate::rng::Rng;
use crate::trace::Trace;

pub struct World {
    /// Virtual time since the start.
    pub now: Duration,
    pub plan: Plan,
    pub hosts: BTreeMap<NodeId, Host>,
    /// The configured members, in the order of succession.
    pub order: Vec<NodeId>,
    /// A node id that was never used.
    pub next_node: NodeId,
    pub network: Network,
    pub agenda: Agenda,
    pub checker: Checker,
    pub clients: Vec<Client>,
    /// Clients begin new operations.
    pub clients_active: bool,
    /// New faults are injected.
    pub faults_active: bool,
    /// The hosts that do not start (minority.rs).
    pub kept_down: Vec<NodeId>,
    pub replacement: Option<Replacement>,
    pub trace: Trace,
    pub bug: Option<Bug>,
    /// The generator for all parts that have none of their own.
    pub rng: Rng,
    /// Counts the raft messages from and to the nodes that a test has put here.
    pub messages: BTreeMap<NodeId, u64>,
    /// The number of events that were executed.
    pub happened: u64,
    /// How long it took after the end of all faults until all members knew a leader.
    pub led_after: Duration,
}

impl World {
    /// A new group, whose members are about to start.
    pub fn new(plan: Plan, mut rng: Rng, trace: Trace) -> World {
        let (voters, hosts) = (plan.members as NodeId, (plan.members + plan.readers) as NodeId);
        let members = Members { voters: (1..=voters).collect(), learners: (voters + 1..=hosts).collect() };
        let order = members.all();
        let hosts = order.iter().map(|node| (*node, Host::new(*node, &members, &plan, &mut rng)));
        let hosts: BTreeMap<NodeId, Host> = hosts.collect();
        let mut checker = Checker::new(members);
        hosts.values().for_each(|host| checker.add_disk(host.node, host.disk.clone()));
        let mut world = World {
            now: Duration::ZERO,
            network: Network::new(plan.latency, plan.bytes_per_second, rng.fork()),
            agenda: Agenda::default(),
            clients: (0..plan.clients).map(|client| Client::new(client, &mut rng)).collect(),
            next_node: order.len() as NodeId + 1,
            plan,
            hosts,
            order,
            checker,
            clients_active: true,
            faults_active: true,
            kept_down: Vec::new(),
            replacement: None,
            trace,
            bug: None,
            rng,
            messages: BTreeMap::new(),
            happened: 0,
            led_after: Duration::ZERO,
        };
        world.begin();
        world
    }

    fn begin(&mut self) {
        for node in self.order.clone() {
            let at = self.rng.span(Duration::ZERO, Duration::from_millis(50));
            self.agenda.at(at, Happening::Start { node });
        }
        for client in 0..self.clients.len() {
            self.agenda.at(Duration::from_millis(100), Happening::Client(client));
        }
        self.agenda.at(LINK_WATCH, Happening::LinkWatch);
        if !self.plan.faults.is_empty() {
            let at = Duration::from_millis(100) + self.rng.about(self.plan.fault_every);
            self.agenda.at(at, Happening::Fault);
        }
    }

    /// Executes the next event.
    pub fn happen(&mut self) {
        let (at, happening) = self.agenda.pop().expect("LinkWatch always follows");
        assert!(at >= self.now, "time never goes back");
        self.now = at;
        self.happened += 1;
        match happening {
            Happening::Turn { node, pid } => self.turn(node, pid),
            Happening::Arrive { conn, end } => self.arrive(conn, end),
            Happening::Established { conn, end } => self.established(conn, end),
            Happening::Ended { conn, end } => self.end_link(conn, end),
            Happening::LinkWatch => self.watch_links(),
            Happening::LogDone { node, pid, batch } => self.log_done(node, pid, batch),
            Happening::Apply { node, pid } => self.apply(node, pid),
            Happening::Compact { node, pid } => self.compact(node, pid),
            Happening::Fetch { node, pid } => self.fetch(node, pid),
            Happening::Fetched { node, pid, source, state } => self.fetched(node, pid, source, state),
            Happening::Client(client) => self.client(client),
            Happening::Fault => self.fault(),
            Happening::Transfer => self.leader().into_iter().for_each(|leader| self.notify(leader, Event::Transfer)),
            Happening::Undo(undo) => self.undo(undo),
            Happening::Start { node } => self.start(node),
            Happening::Operator => self.operate(),
        }
    }

    /// Executes all events up to this moment.
    pub fn run_until(&mut self, moment: Duration) {
        while self.agenda.next_at().is_some_and(|at| at <= moment) {
            self.happen();
        }
        self.now = moment;
    }

    /// The process of this host, which must run.
    pub fn process(&mut self, node: NodeId) -> &mut Process {
        let process = self.hosts.get_mut(&node).and_then(|host| host.process.as_mut());
        process.unwrap_or_else(|| panic!("n{node} does not run"))
    }

    /// This process, unless it has ended.
    pub fn alive(&mut self, node: NodeId, pid: Pid) -> Option<&mut Process> {
        self.hosts.get_mut(&node)?.process.as_mut().filter(|process| process.pid == pid)
    }

    pub fn processes(&self) -> impl Iterator<Item = (NodeId, &Process)> {
        self.hosts.iter().filter_map(|(node, host)| Some((*node, host.process.as_ref()?)))
    }

    pub fn running(&self) -> Vec<NodeId> {
        self.processes().map(|(node, _)| node).collect()
    }

    /// The running hosts that are members, by the committed entries.
    pub fn running_members(&self) -> Vec<NodeId> {
        self.processes().map(|(node, _)| node).filter(|node| self.checker.members().has(*node)).collect()
    }

    /// The role of a member, and the leader that it knows.
    pub fn view(&self, node: NodeId) -> View {
        self.hosts[&node].process.as_ref().map_or(View::default(), |process| process.view)
    }

    /// The running member that leads in the highest term.
    pub fn leader(&self) -> Option<NodeId> {
        let leaders = self.processes().filter(|(_, process)| process.view.leads());
        leaders.max_by_key(|(_, process)| process.view.term).map(|(node, _)| node)
    }

    /// Puts an event into the inbox of a process, if one runs.
    pub fn notify(&mut self, node: NodeId, event: Event) {
        let Some(host) = self.hosts.get_mut(&node) else { return };
        let at = self.now + Duration::from_micros(1 + host.rng.below(60));
        let Some(process) = &mut host.process else { return };
        process.inbox.push_back(event);
        let pid = process.pid;
        self.wake(node, pid, at);
    }

    /// Runs the event loop of a process at this moment or after its current turn, unless it runs sooner.
    pub fn wake(&mut self, node: NodeId, pid: Pid, at: Duration) {
        let Some(process) = self.alive(node, pid) else { return };
        let at = at.max(process.busy_until);
        let at = self.hosts[&node].runs_at(at);
        let process = self.process(node);
        if !process.paused && process.turn_at.is_none_or(|turn_at| at < turn_at) {
            process.turn_at = Some(at);
            self.agenda.at(at, Happening::Turn { node, pid });
        }
    }

    // -- start and death of processes --------------------------------------------------------------------------------

    fn start(&mut self, node: NodeId) {
        if self.kept_down.contains(&node) {
            return;
        }
        let (now, order) = (self.now, self.order.clone());
        let Some(host) = self.hosts.get_mut(&node).filter(|host| host.process.is_none()) else { return };
        Bug::before_start(self.bug, host);
        if let Err(why) = host.start(order, now, &self.plan) {
            panic!("A member that lost no data can be started.\n  n{node}: {why}");
        }
        let (pid, health) = (host.pids, host.disk_health());
        let compact_in = host.rng.about(self.plan.compact_every);
        let records = host.disk.log().records();
        self.trace.line(now, || {
            let (hard, last) = (&records.hard, records.last);
            format!(
                "n{node} starts, pid {pid}: term {} vote {} commit {} last {last}",
                hard.term, hard.vote, hard.commit
            )
        });
        self.agenda.at(now + compact_in, Happening::Compact { node, pid });
        if health != Default::default() {
            self.notify(node, Event::Disk(health));
        }
        self.wake(node, pid, now + Duration::from_micros(100));
    }

    /// Kills the process of a host, and perhaps starts the next one after this time.
    pub fn kill(&mut self, node: NodeId, restart_in: Option<Duration>) {
        self.stop(node, false, restart_in);
    }

    /// Cuts the power of a host. Its state falls back to its checkpoint, and its connections stay open at the other
    /// ends.
    pub fn cut_power(&mut self, node: NodeId, restart_in: Option<Duration>) {
        self.stop(node, true, restart_in);
    }

    fn stop(&mut self, node: NodeId, power: bool, restart_in: Option<Duration>) {
        let now = self.now;
        let Some(host) = self.hosts.get_mut(&node) else { return };
        let Some(survived) = host.crash(power) else { return };
        self.trace.line(now, || {
            let how = if power { "loses power" } else { "is killed" };
            format!("n{node} {how}; {} writes under way become durable", survived.len())
        });
        let before = host.disk.log().clone();
        survived.iter().for_each(|write| self.make_durable(node, write));
        Bug::after_crash(self.bug, self.hosts.get_mut(&node).expect("it was there"), power, before);
        for (conn, end) in self.network.ends_of(node) {
            self.network.end(conn, end);
            let (soon, late) = if self.plan.quick_closes { (200, 500) } else { (9_000, 20_000) };
            let delay = Duration::from_micros(self.rng.between(soon, late));
            if !power {
                self.network.notify_other_end(conn, end, delay, now, &mut self.agenda);
            }
        }
        if let Some(restart_in) = restart_in {
            self.agenda.at(now + restart_in, Happening::Start { node });
        }
    }
}
