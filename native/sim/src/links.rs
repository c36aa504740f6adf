//! The links of the members: the driver notifies its member of them, ends silent ones and dials missing ones.

use std::time::Duration;

use tinysns_member::{Event, NodeId};

use crate::agenda::{Happening, Pid};
use crate::network::{ConnId, End, Network};
use crate::world::World;

/// Time between two looks at the links.
pub(crate) const LINK_WATCH: Duration = Duration::from_millis(50);

impl World {
    /// The next frame of a connection arrives at this end.
    pub(crate) fn arrive(&mut self, conn: ConnId, end: End) {
        let Some((here, frame)) = self.network.arrive(conn, end) else { return };
        if self.alive(here.me, here.pid).is_some() {
            let from = here.peer;
            self.notify(here.me, frame.map_or(Event::Pulse { from }, |frame| Event::Frame { from, frame }));
        }
    }

    /// Ends a turn: sends the pulses to `Member::watchers`, together if one is due. Returns when the next one is due.
    pub(crate) fn pulse(&mut self, node: NodeId) -> Option<Duration> {
        let interval = self.plan.timing.watched_pulse();
        let process = self.hosts[&node].process.as_ref().expect("the member runs");
        let due_at = |network: &Network| {
            let sent_at = process.member.watchers().filter_map(|peer| network.sent_at(node, peer));
            sent_at.min().map(|at| at + interval)
        };
        if due_at(&self.network)? <= self.now {
            for peer in process.member.watchers() {
                self.network.pulse(node, peer, process.busy_until, &mut self.agenda);
            }
        }
        due_at(&self.network)
    }

    /// The handshake of a connection is complete at this end, unless its process has ended.
    pub(crate) fn established(&mut self, conn: ConnId, end: End) {
        let now = self.now;
        let process = self.network.process_at(conn, end).and_then(|(node, pid)| self.alive(node, pid));
        let accepts = process.is_some();
        let up = if accepts { self.network.establish(conn, end, now) } else { None };
        let Some((here, older)) = up else {
            self.network.end(conn, end);
            self.network.notify_other_end(conn, end, Duration::from_micros(100), now, &mut self.agenda);
            return;
        };
        if let Some((older, older_end)) = older {
            self.network.notify_other_end(older, older_end, Duration::from_micros(300), now, &mut self.agenda);
            // a driver may report the end of the older link, or only the new one
            if self.rng.chance(0.5) {
                self.notify(here.me, Event::LinkLost { peer: here.peer });
            }
        }
        self.trace.line(now, || format!("link n{} - n{} is up at n{}", here.me, here.peer, here.me));
        // without the start of its disk, as from release 0.1.0, if the peer has ended since its hello
        let peer = self.hosts.get(&here.peer);
        let start = peer.and_then(|host| Some(host.process.as_ref()?.member.start()));
        let incarnation = peer.map_or(0, |host| host.incarnation);
        self.notify(here.me, Event::LinkUp { peer: here.peer, incarnation, start });
    }

    /// Closes one end of a connection. The network notifies the other end if it can.
    pub fn end_link(&mut self, conn: ConnId, end: End) {
        let now = self.now;
        if let Some(here) = self.network.end(conn, end) {
            self.trace.line(now, || format!("link n{} - n{} has ended at n{}", here.me, here.peer, here.me));
            if self.alive(here.me, here.pid).is_some() {
                self.notify(here.me, Event::LinkLost { peer: here.peer });
            }
        }
        let delay = self.rng.span(Duration::from_micros(50), Duration::from_millis(2));
        self.network.notify_other_end(conn, end, delay, now, &mut self.agenda);
    }

    /// Ends silent and needless links, and dials missing ones.
    pub(crate) fn watch_links(&mut self) {
        let now = self.now;
        let active = |node: NodeId, pid: Pid| {
            let process = self.hosts.get(&node).and_then(|host| host.process.as_ref());
            process.is_some_and(|process| process.pid == pid && !process.paused)
        };
        for (conn, end) in self.network.silent(self.plan.timing.silence, now, active) {
            self.end_link(conn, end);
        }
        let spared = self.processes().filter(|(_, process)| !process.paused);
        let spared =
            spared.flat_map(|(node, process)| process.member.spared_peers().into_iter().map(move |peer| (node, peer)));
        let spared: Vec<(NodeId, NodeId)> = spared.filter(|(dialler, dialled)| dialler > dialled).collect();
        for (dialler, dialled) in &spared {
            if let Some((conn, end)) = self.network.link(*dialler, *dialled) {
                self.end_link(conn, end);
            }
        }
        let ready = self.processes().filter(|(_, process)| !process.paused);
        let ready: Vec<(NodeId, Pid)> = ready.map(|(node, process)| (node, process.pid)).collect();
        for (place, dialled) in ready.iter().enumerate() {
            for dialler in &ready[place + 1..] {
                let open = self.network.open(dialler.0, dialled.0) && self.network.open(dialled.0, dialler.0);
                let needed = !spared.contains(&(dialler.0, dialled.0));
                if open && needed && self.network.must_dial(dialler.0, dialled.0) && self.rng.chance(0.6) {
                    self.network.dial(*dialler, *dialled, now, &mut self.agenda);
                }
            }
        }
        self.agenda.at(now + LINK_WATCH, Happening::LinkWatch);
    }
}
