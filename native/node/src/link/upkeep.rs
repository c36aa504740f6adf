//! Dials peers, keeps quiet links alive, and closes silent ones.
//!
//! The member with the greater id dials, so that each pair has one link. A member that starts also connects to the
//! peers that dial it (`knock`). They take its hello as a reason to dial at once.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};
use tinysns_member::NodeId;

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
            Stage::Greeted(_) => !connection.unread && awake >= connection.heard + self.timing.silence,
            Stage::Dialing { deadline, .. } | Stage::Unknown { deadline, .. } => awake >= deadline,
        };
        let ended: Vec<_> = self.connections.iter().filter(|(_, c)| over(c)).map(|(token, _)| *token).collect();
        for token in ended {
            if let Some(Peer { node, .. }) = self.connections[&token].peer() {
                let silence = self.timing.silence;
                let text = || format!("no message from member #{node} for {silence:?}: reconnecting");
                turn.journal.warn_rarely(turn.now, "silence", text);
            }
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

    /// At the start: asks the peers that dial this member to do it now.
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

    /// When a link needs a pulse, the links that need one soon get it as well. So a quiet member wakes once
    /// for all of them.
    fn pulse(&mut self, awake: Duration) {
        let pulse = self.timing.pulse;
        let mut links = self.connections.values().filter(|connection| connection.peer().is_some());
        if links.any(|link| awake >= link.spoke + pulse) {
            for link in self.connections.values_mut().filter(|connection| connection.peer().is_some()) {
                if awake >= link.spoke + pulse / 2 {
                    frame::encode_pulse(link.output());
                }
            }
        }
    }

    /// When to call `clock` again at the latest, in awake time.
    pub fn deadline(&self) -> Option<Duration> {
        let of_connection = |connection: &Connection| match connection.stage {
            Stage::Greeted(_) => (connection.heard + self.timing.silence).min(connection.spoke + self.timing.pulse),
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
