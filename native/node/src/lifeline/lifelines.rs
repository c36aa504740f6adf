//! Opens a liveness connection to each peer with a link, and notices when it closes.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::time::Duration;

use mio::net::TcpStream;
use mio::{Interest, Registry, Token};
use tinysns_member::NodeId;
use tinysns_wire::link_hello::Purpose;

use crate::link::connection::{Connection, Reading, Stage};
use crate::link::frame::{self, Received, HELLO_BYTES};
use crate::link::greeting::{Identity, Peer};
use crate::link::links::TOKEN_STEP;
use crate::link::tls::Tls;

/// Times are those of `AwakeTime`.
pub struct Lifelines {
    registry: Registry,
    redial: Duration,
    tls: Option<Tls>,
    lines: HashMap<usize, Line>,
    dial_at: BTreeMap<NodeId, Duration>,
    next_token: usize,
}

struct Line {
    connection: Connection,
    peer: NodeId,
    /// The process at the other end, once its hello was accepted.
    named: Option<Peer>,
}

impl Lifelines {
    pub fn new(registry: Registry, redial: Duration, tls: Option<Tls>) -> Lifelines {
        Lifelines { registry, redial, tls, lines: HashMap::new(), dial_at: BTreeMap::new(), next_token: 1 }
    }

    /// Whether this token belongs to a liveness connection, or did.
    pub fn owns(token: usize) -> bool {
        token % TOKEN_STEP == 1
    }

    /// Dials linked peers that have no liveness connection, and closes those of peers without a link.
    pub fn clock(&mut self, linked: &[(Peer, SocketAddr)], awake: Duration) {
        self.lines.retain(|_, line| linked.iter().any(|(peer, _)| peer.node == line.peer));
        self.dial_at.retain(|node, _| linked.iter().any(|(peer, _)| peer.node == *node));
        for (peer, address) in linked {
            let due = self.dial_at.get(&peer.node).is_none_or(|at| awake >= *at);
            if due && !self.lines.values().any(|line| line.peer == peer.node) {
                self.dial_at.insert(peer.node, awake + self.redial);
                self.dial(peer.node, *address, awake);
            }
        }
    }

    /// When to call `clock` again at the latest, in awake time.
    pub fn deadline(&self) -> Option<Duration> {
        let missing = |(node, _): &(&NodeId, &Duration)| !self.lines.values().any(|line| line.peer == **node);
        self.dial_at.iter().filter(missing).map(|(_, at)| *at).min()
    }

    fn dial(&mut self, peer: NodeId, address: SocketAddr, awake: Duration) {
        let session = self.tls.as_ref().map(|tls| tls.dial(peer));
        if matches!(session, Some(None)) {
            return;
        }
        let Ok(mut stream) = TcpStream::connect(address) else { return };
        let token = self.next_token;
        let interest = Interest::READABLE | Interest::WRITABLE;
        if self.registry.register(&mut stream, Token(token), interest).is_ok() {
            self.next_token += TOKEN_STEP;
            let stage = Stage::Dialing { to: peer, deadline: Duration::MAX }; // the other side closes it after a timeout
            let connection = Connection::new(stream, stage, session.flatten(), awake);
            self.lines.insert(token, Line { connection, peer, named: None });
        }
    }

    /// Handles an event of epoll. Some: the connection has closed, because this process has ended.
    pub fn ready(&mut self, token: usize, identity: &Identity, awake: Duration) -> Option<Peer> {
        let line = self.lines.get_mut(&token)?;
        if line.goes_on(identity, awake) {
            return None;
        }
        self.lines.remove(&token).and_then(|line| line.named)
    }
}

impl Line {
    /// False: it has closed, or the peer sent something other than a valid hello.
    fn goes_on(&mut self, identity: &Identity, awake: Duration) -> bool {
        if let Stage::Dialing { to, deadline } = self.connection.stage {
            match self.connection.is_connected() {
                Ok(true) => {
                    self.connection.stage = Stage::Unknown { dialed: Some(to), deadline };
                    frame::encode_hello(&identity.hello(Purpose::Lifeline), self.connection.output());
                }
                Ok(false) => return true,
                Err(_) => return false,
            }
        }
        let reading = self.connection.read(&mut [0; HELLO_BYTES], true, awake);
        // a hello counts even if the connection closed right after it
        self.take_hello(identity) && matches!(reading, Ok(Reading::Drained)) && self.connection.flush(awake).is_ok()
    }

    /// Accepts one hello and nothing else. False: something else has arrived.
    fn take_hello(&mut self, identity: &Identity) -> bool {
        loop {
            let hello = match self.connection.input.next(HELLO_BYTES).map(|body| body.map(frame::decode)) {
                Ok(None) => return true,
                Ok(Some(Ok(Received::Hello(hello)))) if self.named.is_none() => hello,
                _ => return false,
            };
            self.named = identity.check(&hello, Some(self.peer)).ok().map(|(peer, _)| peer);
            if self.named.is_none() {
                return false;
            }
        }
    }
}
