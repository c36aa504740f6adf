//! Injects faults at random times, and undoes them. The plan of a run selects the kinds.

use std::time::Duration;

use tinysns_member::{Event, NodeId};

use crate::agenda::{Happening, Undo};
use crate::host::Quota;
use crate::network::Latency;
use crate::plan::Fault;
use crate::world::World;

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

impl World {
    /// Injects a fault, and schedules the next one.
    pub(crate) fn fault(&mut self) {
        if !self.faults_active {
            return;
        }
        let next = self.now + self.rng.about(self.plan.fault_every) + ms(1);
        self.agenda.at(next, Happening::Fault);
        let fault = *self.rng.pick(&self.plan.faults);
        let running = self.running();
        if running.is_empty() {
            return;
        }
        // faults of the leader have the most effects
        let leader = self.leader().filter(|_| self.rng.chance(0.4));
        let node = leader.unwrap_or_else(|| *self.rng.pick(&running));
        self.inject(fault, node);
    }

    /// Injects this fault at a running member, or around it.
    pub fn inject(&mut self, fault: Fault, node: NodeId) {
        self.trace.line(self.now, || format!("fault: {fault:?}, n{node}"));
        let lasts = self.rng.about(self.plan.fault_lasts) + ms(1);
        let after = self.now + lasts;
        let host = self.hosts.get_mut(&node).expect("the host exists");
        let process = host.process.as_mut().expect("the member runs");
        match fault {
            Fault::Kill => self.kill(node, Some(lasts)),
            Fault::KillWithinTurn => process.dies_after = Some(self.rng.below(12)),
            Fault::PowerCut => self.cut_power(node, Some(lasts + ms(20))),
            Fault::Outage => self.kill(node, Some(lasts + ms(1000))),
            Fault::Blackout => self.blackout(lasts),
            Fault::Pause => {
                (process.paused, process.turn_at) = (true, None);
                let pid = process.pid;
                self.agenda.at(after, Happening::Undo(Undo::Pause { node, pid }));
            }
            Fault::CutOneWay | Fault::CutPair | Fault::Partition => self.cut(fault, node, lasts),
            Fault::Reset => {
                let ends = self.network.ends_of(node);
                if !ends.is_empty() {
                    let (conn, end) = *self.rng.pick(&ends);
                    self.end_link(conn, end);
                }
            }
            Fault::Suspect => {
                let leader = process.view.leader;
                let until = self.now + self.rng.span(self.plan.timing.suspect, self.plan.timing.election);
                for voter in self.running() {
                    if voter == node || self.rng.chance(0.6) {
                        self.network.hold_up(leader, voter, until);
                    }
                }
            }
            Fault::Late => {
                if self.rng.chance(0.5) {
                    host.quota = Some(Quota { runs: ms(6), period: self.rng.span(ms(40), ms(120)) });
                } else {
                    self.network.set_loss(node, 0.1);
                }
                self.agenda.at(after + ms(1500), Happening::Undo(Undo::Late(node)));
            }
            Fault::Latency => {
                self.network.latency = Latency { least: ms(5), jitter: *self.rng.pick(&[ms(10), ms(60)]) };
                self.agenda.at(after, Happening::Undo(Undo::Latency));
            }
            Fault::SlowDisk => {
                host.slow_fsync = Some(*self.rng.pick(&[ms(20), ms(100), ms(400)]));
                self.agenda.at(after, Happening::Undo(Undo::SlowDisk(node)));
            }
            Fault::SlowDisks => {
                for (node, host) in &mut self.hosts {
                    host.slow_fsync = Some(ms(400));
                    self.agenda.at(after, Happening::Undo(Undo::SlowDisk(*node)));
                }
            }
            Fault::Stall => host.stall = Some(self.rng.span(ms(600), ms(4000))),
            Fault::Scarce => {
                host.scarce = true;
                let health = host.disk_health();
                self.notify(node, Event::Disk(health));
                self.agenda.at(after, Happening::Undo(Undo::Scarce(node)));
            }
            Fault::Transfer => self.notify(node, Event::Transfer),
            Fault::Flap => self.flap(node),
            Fault::SlowApplier => {
                host.slow_apply = Some(*self.rng.pick(&[ms(50), ms(300), ms(1500)]));
                self.agenda.at(after, Happening::Undo(Undo::SlowApplier(node)));
            }
            Fault::Replace => self.begin_replacement(node),
            Fault::Change => self.change_at_random(),
        }
    }

    fn blackout(&mut self, lasts: Duration) {
        let mut nodes = self.running();
        self.rng.shuffle(&mut nodes);
        let count = self.rng.between(nodes.len() as u64 / 2, nodes.len() as u64) as usize;
        for node in nodes.into_iter().take(count) {
            let down = lasts + self.rng.span(ms(1), ms(300));
            self.cut_power(node, Some(down));
        }
    }

    fn cut(&mut self, fault: Fault, node: NodeId, lasts: Duration) {
        let mut others: Vec<NodeId> = self.hosts.keys().copied().filter(|other| *other != node).collect();
        if others.is_empty() {
            return;
        }
        self.rng.shuffle(&mut others);
        let cut: Vec<(NodeId, NodeId)> = match fault {
            Fault::CutOneWay if self.rng.chance(0.5) => vec![(node, others[0])],
            Fault::CutOneWay => vec![(others[0], node)],
            Fault::CutPair => vec![(node, others[0]), (others[0], node)],
            _ => {
                let with = self.rng.below(2.min(others.len() as u64)) as usize;
                let (group, rest) = others.split_at(with);
                let group = group.iter().chain([&node]);
                group
                    .flat_map(|inside| rest.iter().flat_map(|outside| [(*inside, *outside), (*outside, *inside)]))
                    .collect()
            }
        };
        cut.iter().for_each(|(from, to)| self.network.cut(*from, *to));
        self.agenda.at(self.now + lasts, Happening::Undo(Undo::Cut(cut)));
    }

    /// A follower that receives nothing from the leader still sends to it, and may act on a leadership that has ended.
    fn flap(&mut self, node: NodeId) {
        if self.rng.chance(0.7) {
            let follower = *self.rng.pick(&self.running());
            if follower != node {
                self.network.cut(node, follower);
                let after = self.now + self.rng.span(ms(10), ms(300));
                self.agenda.at(after, Happening::Undo(Undo::Cut(vec![(node, follower)])));
            }
        }
        let mut at = self.now;
        for _ in 0..self.rng.between(2, 6) {
            at += self.rng.span(ms(2), ms(30));
            self.agenda.at(at, Happening::Transfer);
        }
    }

    pub fn undo(&mut self, undo: Undo) {
        let now = self.now;
        self.trace.line(now, || format!("fault undone: {undo:?}"));
        match undo {
            Undo::Cut(cut) => {
                cut.into_iter().for_each(|(from, to)| self.network.restore(from, to, now, &mut self.agenda));
            }
            Undo::Pause { node, pid } => {
                if let Some(process) = self.alive(node, pid) {
                    process.paused = false;
                    self.wake(node, pid, now + Duration::from_micros(50));
                }
            }
            Undo::SlowDisk(node) => drop(self.hosts.get_mut(&node).map(|host| host.slow_fsync = None)),
            Undo::SlowApplier(node) => drop(self.hosts.get_mut(&node).map(|host| host.slow_apply = None)),
            Undo::Scarce(node) => {
                let Some(host) = self.hosts.get_mut(&node) else { return };
                host.scarce = false;
                let health = host.disk_health();
                self.notify(node, Event::Disk(health));
            }
            Undo::Late(node) => {
                self.hosts.entry(node).and_modify(|host| host.quota = None);
                self.network.set_loss(node, 0.0);
            }
            Undo::Latency => self.network.latency = self.plan.latency,
        }
    }

    /// Undoes all faults, starts dead members, and injects no new faults.
    pub(crate) fn undo_all(&mut self) {
        self.faults_active = false;
        let now = self.now;
        self.undo(Undo::Cut(self.network.cuts()));
        self.undo(Undo::Latency);
        let nodes: Vec<NodeId> = self.hosts.keys().copied().collect();
        for node in nodes {
            self.undo(Undo::Late(node));
            self.undo(Undo::SlowDisk(node));
            self.undo(Undo::SlowApplier(node));
            if self.hosts[&node].scarce {
                self.undo(Undo::Scarce(node));
            }
            let host = self.hosts.get_mut(&node).expect("the host exists");
            host.stall = None;
            let Some(process) = &mut host.process else {
                self.agenda.at(now + self.rng.span(ms(1), ms(20)), Happening::Start { node });
                continue;
            };
            (process.dies_after, process.applying) = (None, false);
            let (pid, batch) = (process.pid, process.log_thread.batches);
            self.undo(Undo::Pause { node, pid });
            self.apply_soon(node);
            self.agenda.at(now + ms(1), Happening::LogDone { node, pid, batch });
            // a stalled write returns
        }
    }
}
