//! The state machine of a host. It applies committed entries with a delay, answers clients, and is copied to other
//! members.

use std::time::Duration;

use tinysns_member::{Event, NodeId, Ticket};

use crate::agenda::{Happening, Pid};
use crate::check::READS;
use crate::host::Todo;
use crate::state::State;
use crate::world::World;

impl World {
    /// Schedules the applier if it has work.
    pub(crate) fn apply_soon(&mut self, node: NodeId) {
        let host = self.hosts.get_mut(&node).expect("the host exists");
        let delay = host.rng.about(host.slow_apply.unwrap_or(self.plan.apply));
        let Some(process) = host.process.as_mut().filter(|process| !process.applying) else { return };
        if !process.todo.is_empty() {
            process.applying = true;
            let pid = process.pid;
            self.agenda.at(self.now + delay, Happening::Apply { node, pid });
        }
        let lag = if process.applying && host.slow_apply.is_some() { delay } else { Duration::ZERO };
        if std::mem::replace(&mut process.state_lag, lag) != lag {
            self.notify(node, Event::StateLag(lag));
        }
    }

    /// The applier takes all of its work, or sometimes a part of it.
    pub(crate) fn apply(&mut self, node: NodeId, pid: Pid) {
        let checkpoint = self.plan.checkpoint;
        let Some(host) = self.hosts.get_mut(&node) else { return };
        let (part, number, checkpoint) = (host.rng.chance(0.2), host.rng.number(), host.rng.chance(checkpoint));
        let Some(process) = host.process.as_mut().filter(|process| process.pid == pid) else { return };
        process.applying = false;
        let waiting = process.todo.len();
        let count = if part { 1 + number as usize % waiting.max(1) } else { waiting };
        for todo in process.todo.drain(..count.min(waiting)) {
            match todo {
                Todo::Entry(entry, own) => {
                    if entry.index > process.state.position {
                        process.state.apply(&entry); // else it came with a copied state
                    }
                    for (client, command) in own {
                        self.checker.acknowledged(node, command);
                        self.clients[client].acknowledged(command.number, self.now);
                    }
                }
                Todo::Answer(reads) => {
                    let position = process.state.position;
                    reads.iter().for_each(|read| self.checker.answered(node, read.min_position, position));
                }
            }
        }
        self.checker.state(node, &process.state);
        if checkpoint {
            host.checkpoint = process.state.clone();
        }
        self.apply_soon(node);
    }

    /// A quorum has confirmed that these reads may be answered once `index` is applied.
    pub(crate) fn read_confirmed(&mut self, node: NodeId, tickets: &[Ticket], index: u64) {
        let process = self.process(node);
        let reads = tickets.iter().map(|ticket| process.reads.remove(ticket).expect("a read returns once"));
        let reads: Vec<_> = reads.collect();
        let handed_out = process.next_commit - 1;
        assert!(
            index <= handed_out,
            "A read is confirmed after all entries that it must see.\n  n{node} confirms {index}, after {handed_out}"
        );
        for read in &reads {
            assert!(
                index >= read.min_position,
                "{READS}\n  n{node} confirms {index}; {} was known before",
                read.min_position
            );
        }
        process.todo.push_back(Todo::Answer(reads));
        self.apply_soon(node);
    }

    /// The state machine requests a compaction of the log.
    pub(crate) fn compact(&mut self, node: NodeId, pid: Pid) {
        let Some(host) = self.hosts.get_mut(&node).filter(|host| host.pids == pid) else { return };
        let (delay, keep) =
            (host.rng.about(self.plan.compact_every), host.rng.between(self.plan.keep / 2, self.plan.keep));
        let index = host.checkpoint.position;
        if index > 0 {
            self.notify(node, Event::Compact { index, keep, is_tight: false });
        }
        self.agenda.at(self.now + delay + Duration::from_millis(1), Happening::Compact { node, pid });
    }

    /// Begins to copy a snapshot from another member that is new enough. The snapshot has the state of this moment.
    pub(crate) fn fetch(&mut self, node: NodeId, pid: Pid) {
        let now = self.now;
        let Some(index) = self.alive(node, pid).and_then(|process| process.fetching) else { return };
        let fits = |other: &NodeId| {
            let process = self.hosts[other].process.as_ref();
            let new = process.is_some_and(|process| process.state.position >= index && process.fetching.is_none());
            new && *other != node && self.network.open(*other, node) && self.network.open(node, *other)
        };
        let sources: Vec<NodeId> = self.hosts.keys().copied().filter(fits).collect();
        if sources.is_empty() {
            let again = self.rng.about(Duration::from_millis(30));
            return self.agenda.at(now + again, Happening::Fetch { node, pid });
        }
        let source = *self.rng.pick(&sources);
        let state = self.process(source).state.clone();
        self.trace.line(now, || format!("n{node} copies the state of n{source} at {}", state.position));
        let takes = self.plan.copy_state / 2 + self.rng.about(self.plan.copy_state / 2);
        let source = (source, self.process(source).pid);
        self.agenda.at(now + takes, Happening::Fetched { node, pid, source, state });
    }

    /// The copy of a snapshot is complete, unless its source is lost. Sometimes it fails for another reason.
    pub(crate) fn fetched(&mut self, node: NodeId, pid: Pid, (source, source_pid): (NodeId, Pid), state: State) {
        if self.alive(node, pid).is_none() {
            return;
        }
        let reached = self.alive(source, source_pid).is_some() && self.network.open(source, node);
        if !reached || self.faults_active && self.rng.chance(0.2) {
            return self.fetch(node, pid);
        }
        let index = state.position;
        self.trace.line(self.now, || format!("n{node} has a state at {index}"));
        let host = self.hosts.get_mut(&node).expect("the host exists");
        (host.checkpoint, host.installed) = (state.clone(), index);
        let process = self.process(node);
        (process.fetching, process.next_commit) = (None, process.next_commit.max(index + 1));
        process.state = state;
        self.notify(node, Event::Installed { index });
    }
}
