//! The connections of a member: accepts and greets peers, receives frames, and closes connections. upkeep.rs dials
//! peers and keeps links alive.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::time::Duration;

use mio::net::{TcpListener, TcpStream};
use mio::{Interest, Registry, Token};
use tinysns_member::{Event, Frame, NodeId, Timing};
use tinysns_wire::link_hello::Purpose;
use tinysns_wire::LinkHello;

use super::connection::{Connection, Reading, Stage};
use super::frame::{self, Garbled, Received};
use super::greeting::{Identity, Peer, Refusal};
use super::tls::Tls;
use crate::outbox::{Contact, Made, Output};
use crate::turn::Turn;

/// The most connections without an accepted hello. Further ones are closed at once.
const MAX_UNKNOWN: usize = 64;
/// The size of the buffer that all connections share for reads.
const SCRATCH_BYTES: usize = 64 << 10;

pub struct Links {
    pub(super) identity: Identity,
    pub(super) timing: Timing,
    /// The addresses of the peers in the settings.
    pub(super) addresses: BTreeMap<NodeId, SocketAddr>,
    /// The addresses in the hellos of the peers, which may have joined or moved since the settings were written.
    announced: BTreeMap<NodeId, SocketAddr>,
    /// Peers for which `announced` comes before `addresses`. Each failure to connect changes the order.
    moved: BTreeSet<NodeId>,
    /// Peers to which this member needs no link (`Member::spared_peers`).
    pub(super) spared: Vec<NodeId>,
    /// Peers that get frames more often (`Member::watchers`).
    pub(super) watchers: Vec<NodeId>,
    registry: Registry,
    listener: TcpListener,
    tls: Option<Tls>,
    pub(super) connections: HashMap<usize, Connection>,
    pub(super) linked: BTreeMap<NodeId, usize>,
    /// When to dial again, in awake time, for each peer that this side dials.
    pub(super) dial_at: BTreeMap<NodeId, Duration>,
    /// The timeouts that were logged for each peer since its last link. A host that is down causes each line once.
    pub(super) logged_timeouts: BTreeSet<(NodeId, &'static str)>,
    next_token: usize,
    /// The data of this member is an older copy, so it has no links.
    pub(super) isolated: bool,
    scratch: Vec<u8>,
}

impl Links {
    /// `addresses`: those of all peers. `listener`: already registered.
    pub fn new(
        identity: Identity,
        timing: Timing,
        addresses: BTreeMap<NodeId, SocketAddr>,
        registry: Registry,
        listener: TcpListener,
        tls: Option<Tls>,
    ) -> Links {
        let mut links = Links {
            dial_at: BTreeMap::new(),
            identity,
            timing,
            addresses,
            announced: BTreeMap::new(),
            moved: BTreeSet::new(),
            spared: Vec::new(),
            watchers: Vec::new(),
            registry,
            listener,
            tls,
            connections: HashMap::new(),
            linked: BTreeMap::new(),
            logged_timeouts: BTreeSet::new(),
            next_token: 0,
            isolated: false,
            scratch: vec![0; SCRATCH_BYTES],
        };
        links.choose_whom_to_dial();
        links
    }

    /// `Member::members` has changed. It includes members that joined after the settings were written.
    pub fn admit(&mut self, (voters, learners): (Vec<NodeId>, Vec<NodeId>)) {
        self.identity.admitted = [voters, learners].concat();
        self.choose_whom_to_dial();
    }

    pub fn set_watchers(&mut self, watchers: impl IntoIterator<Item = NodeId>) {
        self.watchers.clear();
        self.watchers.extend(watchers);
    }

    /// Reports `Action::Suspect` to Python, unless the link has ended.
    pub fn report_silence(&self, peer: NodeId, is_silent: bool, turn: &mut Turn) {
        if let Some(peer) = self.linked.get(&peer).and_then(|token| self.connections[token].peer()) {
            turn.made.push(contact(peer, if is_silent { Contact::Silent } else { Contact::Up }));
        }
    }

    /// Sets the peers to which this member needs no link. The side that dials closes such a link.
    pub fn spare(&mut self, peers: Vec<NodeId>) {
        if peers != self.spared {
            self.spared = peers;
            self.choose_whom_to_dial();
        }
    }

    /// Chooses the peers that this side dials. Leaves out removed members, because another member may answer at
    /// their address.
    pub(super) fn choose_whom_to_dial(&mut self) {
        let Identity { node, admitted, .. } = &self.identity;
        let needed = |peer: &NodeId| admitted.contains(peer) && !self.spared.contains(peer);
        let dials = |peer: &NodeId| peer < node && (needed(peer) || !admitted.contains(node));
        self.dial_at.retain(|peer, _| dials(peer));
        for peer in self.addresses.keys().chain(self.announced.keys()).filter(|peer| dials(peer)) {
            self.dial_at.entry(*peer).or_insert(Duration::ZERO);
        }
    }

    /// The address in the settings, or the one in the peer's hello if that address does not answer.
    pub(super) fn address(&self, peer: NodeId) -> Option<SocketAddr> {
        let (set, announced) = (self.addresses.get(&peer), self.announced.get(&peer));
        let (first, second) = if self.moved.contains(&peer) { (announced, set) } else { (set, announced) };
        first.or(second).copied()
    }

    /// A connection has failed. The next attempt uses the peer's other address, if it has one.
    pub(super) fn not_reached(&mut self, peer: NodeId) {
        if !self.moved.remove(&peer) {
            self.moved.insert(peer);
        }
    }

    /// The newest `life` of each peer that ever had a link.
    pub fn heard(&self) -> &BTreeMap<NodeId, u64> {
        &self.identity.heard
    }

    /// Adds a frame to the output of the peer's link. Without a link it is lost.
    pub fn send(&mut self, to: NodeId, frame: &Frame) {
        if let Some(connection) = self.linked.get(&to).and_then(|token| self.connections.get_mut(token)) {
            frame::encode(frame, connection.output());
        }
    }

    // -- incoming ----------------------------------------------------------------------------------------------------

    pub fn accept(&mut self, turn: &mut Turn) {
        while let Ok((stream, _)) = self.listener.accept() {
            let unknown = self.connections.len() - self.linked.len();
            if !self.isolated && unknown < MAX_UNKNOWN {
                let deadline = turn.awake + self.timing.handshake;
                self.add(stream, Stage::Unknown { dialed: None, deadline }, turn);
            }
        }
    }

    pub(super) fn add(&mut self, mut stream: TcpStream, stage: Stage, turn: &Turn) {
        let _ = stream.set_nodelay(true); // links are only slower without it
        let session = self.tls.as_ref().map(|tls| match stage {
            Stage::Dialing { to, .. } => tls.dial(to),
            _ => tls.accept(),
        });
        if matches!(session, Some(None)) {
            return; // never connects without TLS if the settings demand it
        }
        let token = self.next_token;
        let interest = Interest::READABLE | Interest::WRITABLE;
        if self.registry.register(&mut stream, Token(token), interest).is_ok() {
            self.next_token += 1;
            self.connections.insert(token, Connection::new(stream, stage, session.flatten(), turn.awake));
        }
    }

    /// Handles an event of epoll. `closed`: the stream ends after the bytes that can be read.
    pub fn ready(&mut self, token: usize, closed: bool, turn: &mut Turn) {
        let Some(connection) = self.connections.get_mut(&token) else { return };
        if let Stage::Dialing { to, .. } = connection.stage {
            match connection.is_connected() {
                Ok(true) => {
                    let deadline = turn.awake + self.timing.handshake;
                    connection.stage = Stage::Unknown { dialed: Some(to), deadline };
                    frame::encode_hello(&self.identity.hello_to(to), connection.output());
                }
                Ok(false) => return,
                Err(_) => {
                    self.not_reached(to);
                    return self.close(token, turn); // dialed again later
                }
            }
        }
        self.read(token, closed, turn);
    }

    /// Reads the bytes that the last turn has left.
    pub fn read_on(&mut self, turn: &mut Turn) {
        let unread: Vec<_> = self.connections.iter().filter(|(_, c)| c.unread).map(|(token, _)| *token).collect();
        unread.into_iter().for_each(|token| self.read(token, false, turn));
    }

    fn read(&mut self, token: usize, closed: bool, turn: &mut Turn) {
        let Some(connection) = self.connections.get_mut(&token) else { return };
        let silent_since = connection.received_at;
        let reading = connection.read(&mut self.scratch, closed, turn.awake);
        if let Some(peer) = connection.peer().filter(|_| connection.received_at > silent_since) {
            turn.events.push(Event::Pulse { from: peer.node });
        }
        // frames that arrived before the end count
        while let Some(connection) = self.connections.get_mut(&token) {
            let most_bytes = connection.most_bytes();
            let received = match connection.input.next(most_bytes) {
                Ok(None) => break,
                Ok(Some(body)) => frame::decode(body),
                Err(garbled) => Err(garbled),
            };
            if let Err(Garbled(what)) = received.and_then(|received| self.receive(token, received, turn)) {
                return self.drop_garbled(token, what, turn);
            }
        }
        match reading {
            Ok(Reading::Drained | Reading::More) => {}
            Err(error) if error.kind() == ErrorKind::InvalidData => self.drop_insecure(token, &error, turn),
            _ => self.ended(token, turn),
        }
    }

    fn receive(&mut self, token: usize, received: Received, turn: &mut Turn) -> Result<(), Garbled> {
        match (self.connections[&token].peer(), received) {
            (None, Received::Hello(hello)) => self.greet(token, &hello, turn),
            (None, _) => return Err(Garbled("a frame before its hello")),
            (Some(_), Received::Hello(_)) => return Err(Garbled("a second hello")),
            (Some(_), Received::Pulse) => {}
            (Some(peer), Received::Frame(frame)) => turn.events.push(Event::Frame { from: peer.node, frame }),
        }
        Ok(())
    }

    fn greet(&mut self, token: usize, hello: &LinkHello, turn: &mut Turn) {
        let dialed = self.connections[&token].dialed();
        let known = match self.identity.check(hello, dialed) {
            // no name is known for its certificate, which may well be valid
            Err(refusal @ (Refusal::OtherCluster(_) | Refusal::Stranger(_))) => Err(refusal),
            // the certificate first: a hello can report that the data here is an older copy, and this member then stops
            checked => self.check_certificate(token, hello.node).and(checked),
        };
        let (peer, purpose) = match known {
            Ok(known) => known,
            Err(refusal) => {
                let from = self.connections[&token].address();
                turn.journal.warn_rarely(turn.now, refusal.kind(), || format!("refused a link with {from}: {refusal}"));
                return self.refuse(token, &refusal, turn);
            }
        };
        self.learn_address(peer.node, &hello.listen, turn);
        self.remember(peer.node, hello.life, turn);
        match (purpose, dialed) {
            (Purpose::Link, None) if peer.node < self.identity.node => {
                self.close(token, turn);
                self.knocked(peer, turn);
            }
            (Purpose::Link, dialed) if dialed.is_none() == (peer.node > self.identity.node) => {
                self.link(token, peer, turn);
            }
            _ => self.close(token, turn), // a purpose of older releases, or an answer without a request
        }
    }

    fn refuse(&mut self, token: usize, refusal: &Refusal, turn: &mut Turn) {
        match refusal {
            // the peer must learn why; if this side dialed, the peer has its hello already
            Refusal::Older { node, .. } => {
                let connection = self.connections.get_mut(&token).expect("it has just sent a frame");
                if connection.dialed().is_none() {
                    frame::encode_hello(&self.identity.hello_to(*node), connection.output());
                    let _ = connection.flush(turn.awake); // a new socket has room for a hello
                }
            }
            Refusal::RolledBack { by, incarnation } => {
                turn.made.push(Made::Output(Output::RolledBack { peer: *by, incarnation: *incarnation }));
                self.isolate(turn);
            }
            _ => {}
        }
        self.close(token, turn);
    }

    fn remember(&mut self, peer: NodeId, life: u64, turn: &mut Turn) {
        if life != 0 && self.identity.heard.insert(peer, life) != Some(life) {
            turn.heard = Some(self.identity.heard.clone());
        }
    }

    fn learn_address(&mut self, peer: NodeId, listen: &str, turn: &mut Turn) {
        let Ok(address) = listen.parse() else { return };
        let news = self.announced.insert(peer, address) != Some(address);
        if news && self.addresses.get(&peer).is_some_and(|set| *set != address) {
            turn.journal.note(format!("member #{peer} reports that it listens on {address}"));
        }
    }

    /// With TLS, a peer must have the certificate of the member that its hello names.
    fn check_certificate(&self, token: usize, node: NodeId) -> Result<(), Refusal> {
        match (&self.tls, &self.connections[&token].tls) {
            (Some(tls), Some(session)) if !tls.is_of(session, node) => Err(Refusal::Uncertified(node)),
            _ => Ok(()),
        }
    }

    fn link(&mut self, token: usize, peer: Peer, turn: &mut Turn) {
        if let Some(older) = self.linked.get(&peer.node) {
            self.close(*older, turn); // the older link is broken, or there would be no new one
        }
        let connection = self.connections.get_mut(&token).expect("it has just sent a frame");
        if connection.dialed().is_none() {
            frame::encode_hello(&self.identity.hello_to(peer.node), connection.output());
        }
        connection.stage = Stage::Greeted(peer);
        self.linked.insert(peer.node, token);
        self.logged_timeouts.retain(|(node, _)| *node != peer.node);
        turn.events.push(Event::LinkUp { peer: peer.node, incarnation: peer.incarnation, start: peer.start });
        turn.made.push(contact(peer, Contact::Up));
    }

    /// A peer that this side dials has just started. Dials it at once.
    fn knocked(&mut self, peer: Peer, turn: &mut Turn) {
        if let Some(token) = self.linked.get(&peer.node) {
            if self.connections[token].peer() == Some(peer) {
                return; // this process has a link already
            }
            self.close(*token, turn);
        }
        if !self.spared.contains(&peer.node) {
            self.dial_at.insert(peer.node, turn.awake);
        }
    }

    // -- ends --------------------------------------------------------------------------------------------------------

    fn drop_garbled(&mut self, token: usize, what: &str, turn: &mut Turn) {
        let Some(connection) = self.connections.get(&token) else { return };
        match connection.peer() {
            Some(peer) => self.drop_link(peer.node, what, turn),
            None => {
                turn.journal.warn_rarely(turn.now, "garbled", || format!("ended a connection that sent {what}"));
                self.close(token, turn);
            }
        }
    }

    /// The TLS session has failed. The other side receives the reason as an alert.
    fn drop_insecure(&mut self, token: usize, why: &io::Error, turn: &mut Turn) {
        let Some(connection) = self.connections.get_mut(&token) else { return };
        let _ = connection.flush(turn.awake); // the connection is closed in any case
        let from = connection.address();
        turn.journal.warn_rarely(turn.now, "tls", || format!("no link with {from}: {why}"));
        self.close(token, turn);
    }

    /// Closes the link of a peer that sent something invalid. It is dialed again after a pause.
    pub fn drop_link(&mut self, peer: NodeId, why: &str, turn: &mut Turn) {
        turn.journal.warn_rarely(turn.now, "garbled", || format!("ended the link with member #{peer}: {why}"));
        if let Some(token) = self.linked.get(&peer) {
            self.close(*token, turn);
        }
        if let Some(at) = self.dial_at.get_mut(&peer) {
            *at = turn.awake + Timing::REDIAL_AFTER_INVALID;
        }
    }

    /// This peer has lost data. The next hello reports that to the peer, which then stops.
    pub fn refuse_peer(&mut self, peer: NodeId, turn: &mut Turn) {
        let Some(token) = self.linked.get(&peer).copied() else { return };
        if let Some(known) = self.connections[&token].peer() {
            self.identity.refuse(known);
            turn.heard = Some(self.identity.heard.clone());
        }
        turn.journal.warn(format!("member #{peer} has less on its disk than it had confirmed: it must be replaced"));
        self.close(token, turn);
    }

    /// The other side has closed this connection. If its process has ended, dialing it would only delay the election.
    /// So the next attempt waits, unless a new process of the peer connects (`knock`).
    fn ended(&mut self, token: usize, turn: &mut Turn) {
        if let Some(peer) = self.connections.get(&token).and_then(Connection::peer) {
            self.dial_at.entry(peer.node).and_modify(|at| *at = turn.awake + self.timing.succession);
        }
        self.close(token, turn);
    }

    pub(super) fn close(&mut self, token: usize, turn: &mut Turn) {
        let Some(mut connection) = self.connections.remove(&token) else { return };
        let _ = self.registry.deregister(&mut connection.stream); // the connection is dropped in any case
        let Some(peer) = connection.peer() else { return };
        self.linked.remove(&peer.node);
        turn.events.push(Event::LinkLost { peer: peer.node });
        turn.made.push(contact(peer, Contact::Ended));
    }

    /// Closes all links for good.
    pub(super) fn isolate(&mut self, turn: &mut Turn) {
        self.isolated = true;
        let all: Vec<_> = self.connections.keys().copied().collect();
        all.into_iter().for_each(|token| self.close(token, turn));
    }

    /// Sends the output of all connections.
    pub fn flush(&mut self, turn: &mut Turn) {
        let broken =
            |(token, connection): (&usize, &mut Connection)| connection.flush(turn.awake).is_err().then_some(*token);
        let broken: Vec<_> = self.connections.iter_mut().filter_map(broken).collect();
        broken.into_iter().for_each(|token| self.close(token, turn));
    }

    /// Whether the last turn has left bytes to read.
    pub fn has_unread(&self) -> bool {
        self.connections.values().any(|connection| connection.unread)
    }
}

fn contact(peer: Peer, state: Contact) -> Made {
    Made::Output(Output::Contact { peer: peer.node, state, incarnation: peer.incarnation })
}
