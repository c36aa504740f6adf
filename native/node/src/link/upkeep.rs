//! Dials peers, keeps quiet links alive, and closes silent ones.
//!
//! The member with the greater id dials, so that each pair has one link. A member that starts also connects to the
//! peers that dial it (`knock`). They take its hello as a reason to dial at once.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};
use tinysns_member::{NodeId, Timing};

use super::connection::{Connection, Stage};
use super::frame;
use super::greeting::Peer;
use super::links::Links;
use crate::turn::Turn;

impl Links {
    /// Called after a turn has read all sockets: closes silent and late connections, dials missing peers, and keeps
    /// quiet links alive.
    pub fn clock(&mut self, turn: &mut Turn) {
        let awake = turn.awake;
        let over = |connection: &Connection| match connection.stage {
            Stage::Greeted(_) => !connection.unread && awake >= connection.received_at + self.timing.silence,
            Stage::Dialing { deadline, .. } | Stage::Unknown { deadline, .. } => awake >= deadline,
        };
        let ended: Vec<_> = self.connections.iter().filter(|(_, c)| over(c)).map(|(token, _)| *token).collect();
        for token in ended {
            self.log_timeout(token, turn);
            if let Stage::Dialing { to, .. } = self.connections[&token].stage {
                self.not_reached(to);
            }
            self.close(token, turn);
        }
        let dialed = self.spared.iter().filter(|peer| **peer < self.identity.node);
        let needless: Vec<_> = dialed.filter_map(|peer| self.linked.get(peer).copied()).collect();
        needless.into_iter().for_each(|token| self.close(token, turn));
        if !self.isolated {
            self.dial(turn);
        }
        self.pulse(awake);
    }

    fn log_timeout(&mut self, token: usize, turn: &mut Turn) {
        let connection = &self.connections[&token];
        let Timing { silence, connect, handshake, .. } = self.timing;
        let (peer, step, timeout) = match connection.stage {
            Stage::Greeted(Peer { node, .. }) => {
                let text = || format!("no message from member #{node} for {silence:?}: reconnecting");
                return turn.journal.warn_rarely(turn.now, "silence", text);
            }
            Stage::Unknown { dialed: None, .. } => {
                let text = || format!("no link with {}: no handshake within {handshake:?}", connection.address());
                return turn.journal.warn_rarely(turn.now, "handshake", text);
            }
            Stage::Unknown { dialed: Some(to), .. } => (to, "handshake", handshake),
            Stage::Dialing { to, .. } => (to, "TCP connection", connect),
        };
        if let Some(address) = self.address(peer).filter(|_| self.logged_timeouts.insert((peer, step))) {
            turn.journal.warn(format!(
                "no link with member #{peer} at {address}: no {step} within {timeout:?}; check that host and network"
            ));
        }
    }

    fn dial(&mut self, turn: &mut Turn) {
        let due: Vec<_> = self.dial_at.iter().filter(|(_, at)| turn.awake >= **at).map(|(peer, _)| *peer).collect();
        for peer in due {
            let busy = self.linked.contains_key(&peer) || self.connections.values().any(|c| c.dialed() == Some(peer));
            if !busy {
                self.dial_at.insert(peer, turn.awake + self.timing.redial);
                self.connect(peer, turn);
            }
        }
    }

    /// At the start: asks the peers that dial this member to do it at once.
    pub fn knock(&mut self, turn: &mut Turn) {
        let greater = self.addresses.range(self.identity.node + 1..).map(|(peer, _)| *peer);
        let needed: Vec<_> = greater.filter(|peer| !self.spared.contains(peer)).collect();
        needed.into_iter().for_each(|peer| self.connect(peer, turn));
    }

    fn connect(&mut self, to: NodeId, turn: &mut Turn) {
        let Some(address) = self.address(to) else { return };
        match TcpStream::connect(address) {
            Ok(stream) => self.add(stream, Stage::Dialing { to, deadline: turn.awake + self.timing.connect }, turn),
            Err(_) => self.not_reached(to),
        }
    }

    /// A *pulse* is an empty frame that keeps a quiet link alive. When a link needs one, the links that need one soon
    /// get it as well. So a quiet member wakes once for all of them.
    fn pulse(&mut self, awake: Duration) {
        let intervals = || {
            let link =
                |(peer, token): (&NodeId, &usize)| (*token, self.connections[token].sent_at, self.pulse_for(*peer));
            self.linked.iter().map(link)
        };
        if intervals().any(|(_, sent_at, pulse)| awake >= sent_at + pulse) {
            let soon: Vec<_> = intervals().filter(|(_, sent_at, pulse)| awake >= *sent_at + *pulse / 2).collect();
            for (token, _, _) in soon {
                frame::encode_pulse(self.connections.get_mut(&token).expect("it is linked").output());
            }
        }
    }

    /// The longest time between two frames to this peer.
    fn pulse_for(&self, peer: NodeId) -> Duration {
        if self.watchers.contains(&peer) {
            self.timing.watched_pulse()
        } else {
            self.timing.pulse
        }
    }

    /// When to call `clock` again at the latest, in awake time.
    pub fn deadline(&self) -> Option<Duration> {
        let of_connection = |connection: &Connection| match connection.stage {
            Stage::Greeted(peer) => {
                (connection.received_at + self.timing.silence).min(connection.sent_at + self.pulse_for(peer.node))
            }
            Stage::Dialing { deadline, .. } | Stage::Unknown { deadline, .. } => deadline,
        };
        let missing = |(peer, at): (&NodeId, &Duration)| {
            let busy = self.linked.contains_key(peer) || self.connections.values().any(|c| c.dialed() == Some(*peer));
            (!self.isolated && !busy).then_some(*at)
        };
        self.connections.values().map(of_connection).chain(self.dial_at.iter().filter_map(missing)).min()
    }
}

/// Opens the port for incoming links.
pub fn listen(address: SocketAddr, registry: &Registry, token: Token) -> io::Result<TcpListener> {
    let mut listener = TcpListener::bind(address)?;
    registry.register(&mut listener, token, Interest::READABLE)?;
    Ok(listener)
}
