//! The driver of a member (../node in the product): its event loop and its log thread.

use std::time::Duration;

use raft::eraftpb::MessageType;
use tinysns_member::{Action, Committed, Event, Frame, NodeId, Write, LACKS_AN_APPLIED_ENTRY};

use crate::agenda::{Happening, Pid};
use crate::host::Todo;
use crate::network::frame_bytes;
use crate::planted::Bug;
use crate::trace;
use crate::world::World;

/// A member that requests more turns in a row than this, without an event or an action, spins.
const MAX_IDLE_TURNS: u32 = 50;

impl World {
    /// The event loop of a process runs once. It takes the events of its inbox, or sometimes only the first ones.
    pub(crate) fn turn(&mut self, node: NodeId, pid: Pid) {
        let now = self.now;
        let Some(host) = self.hosts.get_mut(&node) else { return };
        let (all, number) = (host.rng.chance(0.95), host.rng.number());
        let Some(process) = self.alive(node, pid) else { return };
        if process.turn_at != Some(now) || process.paused {
            return; // the turn was moved
        }
        let waiting = process.inbox.len();
        let count = if all { waiting } else { number as usize % (waiting + 1) };
        let events = process.inbox.drain(..count).collect();
        self.step(node, events);
    }

    /// One turn of a member with these events. Executes its actions.
    pub fn step(&mut self, node: NodeId, events: Vec<Event>) {
        let now = self.now;
        events.iter().for_each(|event| self.trace.line(now, || trace::event(node, event)));
        let host = self.hosts.get_mut(&node).expect("the host exists");
        let mut local = host.clock.now(now, &self.plan);
        let process = host.process.as_mut().expect("the member runs");
        process.awake.turn(local.monotonic);
        local.awake = process.awake.now();
        let idle = events.is_empty();
        let received: usize = events.iter().map(received_bytes).sum();
        self.checker.takes_in(node, &events);
        let events = Bug::on_events(self.bug, events);
        let mut actions = process.member.step(local, events);
        self.checker.turn(node, &actions, &process.handed_out, &self.plan.limits);
        let bytes = received + actions.iter().map(sent_bytes).sum::<usize>();
        let takes = self.plan.turn_per_mib.mul_f64(bytes as f64 / f64::from(1 << 20));
        process.busy_until = process.busy_until.max(now + takes);
        let idle = idle && actions.is_empty() && now - process.last_turn < Duration::from_millis(1);
        process.idle_turns = if idle { process.idle_turns + 1 } else { 0 };
        assert!(
            process.idle_turns <= MAX_IDLE_TURNS,
            "A member does not spin.\n  n{node} wants a turn at once, always"
        );
        (process.turn_at, process.last_turn, process.room_taken) = (None, now, 0);
        let dies_after = process.dies_after.filter(|_| !actions.is_empty());
        if let Some(count) = dies_after {
            actions.truncate(count as usize % (actions.len() + 1));
        }
        actions.into_iter().for_each(|action| self.execute(node, action));
        if self.hosts[&node].process.is_none() {
            return; // it has diverged
        }
        if dies_after.is_some() {
            let down = self.rng.about(self.plan.fault_lasts);
            return self.kill(node, Some(down));
        }
        let pulse_at = self.pulse(node);
        self.schedule_turn(node, pulse_at);
    }

    fn schedule_turn(&mut self, node: NodeId, pulse_at: Option<Duration>) {
        let now = self.now;
        let host = self.hosts.get_mut(&node).expect("the host exists");
        let late = if host.rng.chance(0.95) {
            Duration::from_micros(host.rng.below(300))
        } else {
            host.rng.about(Duration::from_millis(3))
        };
        let process = host.process.as_mut().expect("the member runs");
        let planned = host.clock.when(process.member.deadline()).min(pulse_at.unwrap_or(Duration::MAX));
        process.awake.sleep_until(host.clock.now(planned, &self.plan).monotonic);
        let deadline = planned.max(now + Duration::from_micros(5)) + late;
        let at = if process.inbox.is_empty() { deadline } else { now + Duration::from_micros(20) };
        let pid = process.pid;
        self.wake(node, pid, at);
    }

    fn execute(&mut self, node: NodeId, action: Action) {
        self.trace.line(self.now, || trace::action(node, &action));
        match action {
            Action::Write(write) => self.hand_to_log(node, write),
            Action::Send { to, frame } => self.send(node, to, frame),
            Action::Commit(entry) => self.committed(node, entry),
            Action::Read { tickets, index } => self.read_confirmed(node, &tickets, index),
            Action::View(view) => {
                let process = self.process(node);
                process.view = view;
                let pid = process.pid;
                if view.leads() {
                    self.checker.leads(node, pid, view.term);
                }
            }
            Action::Decided(objection) => self.process(node).objection = objection,
            Action::FetchState { index } => {
                let process = self.process(node);
                process.fetching = Some(index);
                let pid = process.pid;
                self.checker.begins_copy(node, pid, index);
                self.fetch(node, pid);
            }
            Action::Refuse { peer } => {
                // the peer receives the reason, marks its data and ends; only an operator starts it again
                let lost_data = self.hosts.get(&peer).is_some_and(|host| host.lost_data);
                assert!(lost_data, "A member that lost no data is never refused.\n  n{node} refuses n{peer}");
                self.kill(peer, None);
            }
            Action::Remember { proofs, write_follows } => {
                self.process(node).log_thread.new_proofs = Some(proofs);
                if !write_follows {
                    self.begin_write(node);
                }
            }
            Action::Diverged { leader, index } => {
                let lost_data = self.hosts.values().any(|host| host.lost_data);
                assert!(lost_data, "No member stops unless a disk lost data.\n  n{node}, entry {index} of n{leader}");
                self.kill(node, None);
            }
            Action::DropLink { peer, why: LACKS_AN_APPLIED_ENTRY } if self.may_lack_entries(peer) => {
                if let Some((conn, end)) = self.network.link(node, peer) {
                    self.end_link(conn, end);
                }
            }
            Action::DropLink { peer, why } => {
                panic!("A message of a correct member is never refused.\n  n{node} drops the link of n{peer}: {why}")
            }
            Action::Aside(aside) => self.process(node).aside = aside,
            _ => {} // for people, and to free disk space
        }
    }

    /// Whether this member may have led without a committed entry: it was deposed, or a disk has lost data.
    fn may_lack_entries(&self, node: NodeId) -> bool {
        self.checker.was_deposed(node) || self.hosts.values().any(|host| host.lost_data)
    }

    fn send(&mut self, from: NodeId, to: NodeId, frame: Frame) {
        let process_of = |node: &NodeId| self.hosts.get(node).and_then(|host| host.process.as_ref());
        let sender = process_of(&from).expect("the member runs");
        let (pid, leaves_at) = (sender.pid, sender.busy_until.max(self.now));
        let mut leaders_log = None;
        if let Frame::Raft(message) = &frame {
            if message.get_msg_type() == MessageType::MsgAppendResponse {
                let leads = |view: tinysns_member::View| view.leads() && view.term == message.term;
                leaders_log = process_of(&to).filter(|leader| leads(leader.view)).map(|leader| &leader.handed_out);
            }
            if message.has_snapshot() {
                self.checker.snapshot_sent(message, process_of(&to), self.now);
            }
            for node in [from, to] {
                self.messages.entry(node).and_modify(|count| *count += 1);
            }
            self.checker.sent(from, pid, message, leaders_log);
        }
        for frame in Bug::on_send(self, from, to, frame) {
            self.network.send(from, to, frame, leaves_at, &mut self.agenda);
        }
    }

    fn committed(&mut self, node: NodeId, entry: Committed) {
        let next = self.process(node).next_commit;
        self.checker.commit(node, next, &entry);
        let process = self.process(node);
        process.next_commit += 1;
        let own = entry.own.iter().map(|ticket| process.proposed.remove(ticket).expect("a proposal returns once"));
        let own = own.collect();
        process.todo.push_back(Todo::Entry(entry, own));
        self.apply_soon(node);
    }

    // -- the log thread ----------------------------------------------------------------------------------------------

    fn hand_to_log(&mut self, node: NodeId, write: Write) {
        let process = self.hosts.get_mut(&node).and_then(|host| host.process.as_mut()).expect("the member runs");
        process.writes += 1;
        assert_eq!(write.order, process.writes, "Writes are numbered from 1.");
        self.checker.write(node, &write, &process.handed_out);
        process.handed_out.execute(&write);
        process.log_thread.queue.push_back(write);
        self.begin_write(node);
    }

    /// The log thread takes all writes that wait, unless it is busy.
    fn begin_write(&mut self, node: NodeId) {
        let now = self.now;
        let process = self.process(node);
        let (pid, log_thread) = (process.pid, &mut process.log_thread);
        if !log_thread.batch.is_empty() {
            return;
        }
        log_thread.cached_proofs = log_thread.new_proofs.take().or(log_thread.cached_proofs.take());
        if log_thread.queue.is_empty() {
            return;
        }
        log_thread.batch = log_thread.queue.drain(..).collect();
        (log_thread.since, log_thread.batches) = (now, log_thread.batches + 1);
        let (batch, order) = (log_thread.batches, log_thread.batch.last().expect("not empty").order);
        let takes = self.hosts.get_mut(&node).expect("the host exists").fsync(&self.plan);
        self.agenda.at(now + takes, Happening::LogDone { node, pid, batch });
        if self.bug == Some(Bug::AckBeforeFsync) {
            self.notify(node, Event::Written { order, took: Duration::from_micros(300) });
        }
    }

    pub(crate) fn log_done(&mut self, node: NodeId, pid: Pid, batch: u64) {
        let now = self.now;
        let Some(log_thread) = self.alive(node, pid).map(|process| &mut process.log_thread) else { return };
        if log_thread.batches != batch || log_thread.batch.is_empty() {
            return; // the end of all faults has completed this batch already
        }
        let took = now - log_thread.since;
        let writes = std::mem::take(&mut log_thread.batch);
        if let Some(proofs) = log_thread.cached_proofs.take() {
            self.hosts[&node].disk.log().proofs = proofs;
        }
        writes.iter().for_each(|write| self.make_durable(node, write));
        if self.bug != Some(Bug::AckBeforeFsync) {
            self.notify(node, Event::Written { order: writes.last().expect("not empty").order, took });
        }
        self.begin_write(node);
    }

    pub(crate) fn make_durable(&mut self, node: NodeId, write: &Write) {
        self.trace.line(self.now, || format!("n{node} write {} is durable", write.order));
        self.checker.durable(node, write);
        self.hosts[&node].disk.log().execute(write);
    }
}

fn received_bytes(event: &Event) -> usize {
    match event {
        Event::Frame { frame, .. } => frame_bytes(frame),
        _ => 0,
    }
}

fn sent_bytes(action: &Action) -> usize {
    match action {
        Action::Send { frame, .. } => frame_bytes(frame),
        _ => 0,
    }
}
