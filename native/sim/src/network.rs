//! A model of the links: one TCP connection for each pair of members, which carries frames in order in each direction.
//! A frame waits until those before it have left at the bandwidth of the link.
//!
//! Frames on a cut network are not lost. They stay queued (TCP sends them again) until the network is restored, or
//! until an end has received nothing for `Timing::silence` and closes the connection. A closed end receives nothing
//! more, so no old frame arrives after the `LinkUp` of a newer connection.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use tinysns_member::{Frame, Item, NodeId};

use crate::agenda::{Agenda, Happening, Pid};
use crate::rng::Rng;

/// A larger frame arrives in parts, each of which ends a silence.
const PART_BYTES: usize = 64 << 10;

/// TCP repeats a lost packet once the next pulse shows the gap. For a share of them, it needs its timeout (measured).
const QUICK_REPEAT: Duration = Duration::from_millis(22);
const SLOW_REPEAT: Duration = Duration::from_millis(205);
const SLOW_REPEAT_SHARE: f64 = 0.1;

/// Names a connection; never used again.
pub type ConnId = u64;
/// 0: the end that dialed. 1: the end that accepted.
pub type End = usize;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Side {
    Connecting,
    Up,
    Closed,
}

/// One direction of a connection.
#[derive(Default)]
struct Pipe {
    /// None: a pulse, or a part of the next frame.
    frames: VecDeque<Option<Frame>>,
    /// When the sender has added the last frame.
    sent_at: Duration,
    /// When the last frame has left the sender, and when it arrives.
    last_departure: Duration,
    last_arrival: Duration,
    /// Frames that would have arrived if the network were not cut.
    held_up: usize,
}

struct Conn {
    nodes: [NodeId; 2],
    pids: [Pid; 2],
    sides: [Side; 2],
    /// By the end that sends.
    pipes: [Pipe; 2],
    last_received: [Duration; 2],
}

/// How long messages take: `least`, and a random time around `jitter` more.
#[derive(Clone, Copy, Debug)]
pub struct Latency {
    pub least: Duration,
    pub jitter: Duration,
}

/// One end of a connection: its process, and the member at the other end.
#[derive(Clone, Copy, Debug)]
pub struct Attached {
    pub me: NodeId,
    pub pid: Pid,
    pub peer: NodeId,
}

pub struct Network {
    conns: BTreeMap<ConnId, Conn>,
    links: BTreeMap<(NodeId, NodeId), ConnId>,
    cut: BTreeSet<(NodeId, NodeId)>,
    /// The share of the packets from and to a host that are lost.
    losses: BTreeMap<NodeId, f64>,
    last_conn: ConnId,
    rng: Rng,
    pub latency: Latency,
    bytes_per_second: u64,
}

impl Network {
    pub fn new(latency: Latency, bytes_per_second: u64, rng: Rng) -> Network {
        let (conns, links, cut) = (BTreeMap::new(), BTreeMap::new(), BTreeSet::new());
        Network { conns, links, cut, losses: BTreeMap::new(), last_conn: 0, rng, latency, bytes_per_second }
    }

    fn delay(&mut self) -> Duration {
        self.latency.least + self.rng.about(self.latency.jitter)
    }

    pub fn set_loss(&mut self, node: NodeId, share: f64) {
        self.losses.insert(node, share);
    }

    /// How much later the next frame of this connection arrives because of a lost packet.
    fn delay_of_loss(&mut self, id: ConnId) -> Duration {
        let share: f64 = self.conns[&id].nodes.iter().filter_map(|node| self.losses.get(node)).sum();
        if share == 0.0 || !self.rng.chance(share) {
            Duration::ZERO
        } else if self.rng.chance(SLOW_REPEAT_SHARE) {
            SLOW_REPEAT
        } else {
            QUICK_REPEAT
        }
    }

    /// Whether the network carries messages in this direction.
    pub fn open(&self, from: NodeId, to: NodeId) -> bool {
        !self.cut.contains(&(from, to))
    }

    /// Cuts one direction.
    pub fn cut(&mut self, from: NodeId, to: NodeId) {
        self.cut.insert((from, to));
    }

    /// Restores one direction. Held up frames arrive once TCP tries again.
    pub fn restore(&mut self, from: NodeId, to: NodeId, now: Duration, agenda: &mut Agenda) {
        if !self.cut.remove(&(from, to)) {
            return;
        }
        for (id, conn) in &mut self.conns {
            let sender = (0..2).find(|end| conn.nodes[*end] == from && conn.nodes[1 - *end] == to);
            let Some(sender) = sender.filter(|sender| conn.pipes[*sender].held_up > 0) else { continue };
            let at = now + self.rng.span(Duration::from_millis(1), Duration::from_millis(200));
            let pipe = &mut conn.pipes[sender];
            pipe.last_arrival = pipe.last_arrival.max(at);
            for _ in 0..std::mem::take(&mut pipe.held_up) {
                agenda.at(pipe.last_arrival, Happening::Arrive { conn: *id, end: 1 - sender });
            }
        }
    }

    /// The directions that are cut.
    pub fn cuts(&self) -> Vec<(NodeId, NodeId)> {
        self.cut.iter().copied().collect()
    }

    /// Sends a frame over the current link. Without one it is lost.
    pub fn send(&mut self, from: NodeId, to: NodeId, frame: Frame, now: Duration, agenda: &mut Agenda) {
        let Some(link) = self.link(from, to) else { return };
        let bytes = frame_bytes(&frame);
        for _ in 0..bytes / PART_BYTES {
            self.transmit(link, None, PART_BYTES, now, agenda);
        }
        self.transmit(link, Some(frame), bytes % PART_BYTES, now, agenda);
    }

    /// Sends an empty frame.
    pub fn pulse(&mut self, from: NodeId, to: NodeId, now: Duration, agenda: &mut Agenda) {
        if let Some(link) = self.link(from, to) {
            self.transmit(link, None, 0, now, agenda);
        }
    }

    /// When the last frame was sent over this link.
    pub fn sent_at(&self, from: NodeId, to: NodeId) -> Option<Duration> {
        self.link(from, to).map(|(id, end)| self.conns[&id].pipes[end].sent_at)
    }

    /// The next frames of this link arrive no sooner than this, as after a lost packet.
    pub fn hold_up(&mut self, from: NodeId, to: NodeId, until: Duration) {
        if let Some((id, end)) = self.link(from, to) {
            let pipe = &mut self.conns.get_mut(&id).expect("a link is a connection").pipes[end];
            pipe.last_arrival = pipe.last_arrival.max(until);
        }
    }

    fn transmit(
        &mut self,
        (id, end): (ConnId, End),
        frame: Option<Frame>,
        bytes: usize,
        now: Duration,
        agenda: &mut Agenda,
    ) {
        let delay = self.delay() + self.delay_of_loss(id);
        let pipe = &mut self.conns.get_mut(&id).expect("a link is a connection").pipes[end];
        let takes = Duration::from_nanos(bytes as u64 * 1_000_000_000 / self.bytes_per_second);
        pipe.sent_at = now;
        pipe.last_departure = pipe.last_departure.max(now) + takes;
        pipe.last_arrival = pipe.last_arrival.max(pipe.last_departure + delay);
        pipe.frames.push_back(frame);
        agenda.at(pipe.last_arrival, Happening::Arrive { conn: id, end: 1 - end });
    }

    /// The frames that one member has sent and the other has not received.
    pub fn in_flight(&self, from: NodeId, to: NodeId) -> impl Iterator<Item = &Frame> {
        self.link(from, to).into_iter().flat_map(|(id, end)| &self.conns[&id].pipes[end].frames).flatten()
    }

    /// The next frame for this end, unless the network is cut or the end is closed.
    pub fn arrive(&mut self, id: ConnId, end: End) -> Option<(Attached, Option<Frame>)> {
        let conn = self.conns.get_mut(&id)?;
        if !self.cut.is_empty() && self.cut.contains(&(conn.nodes[1 - end], conn.nodes[end])) {
            conn.pipes[1 - end].held_up += 1;
            return None;
        }
        let frame = conn.pipes[1 - end].frames.pop_front()?;
        (conn.sides[end] == Side::Up).then(|| (attached(conn, end), frame))
    }

    /// Begins a connection. It is established at the accepting end first, whose hello arrives last.
    pub fn dial(&mut self, dialler: (NodeId, Pid), dialed: (NodeId, Pid), now: Duration, agenda: &mut Agenda) {
        self.last_conn += 1;
        let id = self.last_conn;
        let (there, back) = (self.delay(), self.delay());
        let conn = Conn {
            nodes: [dialler.0, dialed.0],
            pids: [dialler.1, dialed.1],
            sides: [Side::Connecting; 2],
            pipes: [Pipe::default(), Pipe { last_arrival: now + there + back, ..Pipe::default() }],
            last_received: [now; 2],
        };
        self.conns.insert(id, conn);
        agenda.at(now + there, Happening::Established { conn: id, end: 1 });
        agenda.at(now + there + back, Happening::Established { conn: id, end: 0 });
    }

    /// The process that an end belongs to.
    pub fn process_at(&self, id: ConnId, end: End) -> Option<(NodeId, Pid)> {
        self.conns.get(&id).map(|conn| (conn.nodes[end], conn.pids[end]))
    }

    /// Completes the handshake at this end, if that is still possible. Closes the end of the older link here, and
    /// also returns that.
    pub fn establish(&mut self, id: ConnId, end: End, now: Duration) -> Option<(Attached, Option<(ConnId, End)>)> {
        let conn = self.conns.get(&id)?;
        let (me, peer) = (conn.nodes[end], conn.nodes[1 - end]);
        let first = end == 1;
        let possible = self.open(me, peer) && self.open(peer, me) && (first || conn.sides[1] == Side::Up);
        let conn = self.conns.get_mut(&id).expect("it exists");
        if !possible || conn.sides[end] != Side::Connecting {
            conn.sides[end] = Side::Closed;
            return None;
        }
        (conn.sides[end], conn.last_received[end]) = (Side::Up, now);
        let here = attached(conn, end);
        let older = self.links.insert((me, peer), id).and_then(|older| {
            let conn = self.conns.get_mut(&older)?;
            let end = end_of(conn, me);
            conn.sides[end] = Side::Closed;
            Some((older, end))
        });
        Some((here, older))
    }

    /// Closes this end. Returns it if it was up.
    pub fn end(&mut self, id: ConnId, end: End) -> Option<Attached> {
        let conn = self.conns.get_mut(&id)?;
        let was = std::mem::replace(&mut conn.sides[end], Side::Closed);
        if was != Side::Up {
            return None;
        }
        let here = attached(conn, end);
        if self.links.get(&(here.me, here.peer)) == Some(&id) {
            self.links.remove(&(here.me, here.peer));
        }
        Some(here)
    }

    /// After this end was closed: notifies the other one, unless it is closed or the network is cut.
    pub fn notify_other_end(&mut self, id: ConnId, end: End, delay: Duration, now: Duration, agenda: &mut Agenda) {
        let Some(conn) = self.conns.get(&id) else { return };
        if conn.sides[1 - end] != Side::Closed && self.open(conn.nodes[end], conn.nodes[1 - end]) {
            agenda.at(now + delay, Happening::Ended { conn: id, end: 1 - end });
        }
    }

    /// The open ends of connections at this member.
    pub fn ends_of(&self, node: NodeId) -> Vec<(ConnId, End)> {
        let end = |conn: &Conn| (0..2).find(|end| conn.nodes[*end] == node && conn.sides[*end] != Side::Closed);
        self.conns.iter().filter_map(|(id, conn)| Some((*id, end(conn)?))).collect()
    }

    /// The connection that is this member's link to that one, and its end here.
    pub fn link(&self, me: NodeId, peer: NodeId) -> Option<(ConnId, End)> {
        let id = self.links.get(&(me, peer))?;
        Some((*id, end_of(&self.conns[id], me)))
    }

    /// The ends that have received nothing for `silence`. Only the pulses to watchers are simulated one by one: an
    /// open end receives them while the process at the other one is `active`.
    pub fn silent(
        &mut self,
        silence: Duration,
        now: Duration,
        active: impl Fn(NodeId, Pid) -> bool,
    ) -> Vec<(ConnId, End)> {
        self.conns.retain(|_, conn| conn.sides != [Side::Closed; 2]);
        let mut silent = Vec::new();
        for (id, conn) in &mut self.conns {
            for end in 0..2 {
                let other = 1 - end;
                let open = !self.cut.contains(&(conn.nodes[other], conn.nodes[end]));
                if open && conn.sides[other] == Side::Up && active(conn.nodes[other], conn.pids[other]) {
                    conn.last_received[end] = now;
                } else if conn.sides[end] != Side::Closed && now - conn.last_received[end] > silence {
                    silent.push((*id, end));
                }
            }
        }
        silent
    }

    /// Whether this pair has neither a link nor a handshake under way.
    pub fn must_dial(&self, dialler: NodeId, dialed: NodeId) -> bool {
        let under_way = |conn: &Conn| conn.nodes == [dialler, dialed] && conn.sides[0] == Side::Connecting;
        !self.links.contains_key(&(dialler, dialed)) && !self.conns.values().any(under_way)
    }
}

/// About the size of a frame on a link.
pub fn frame_bytes(frame: &Frame) -> usize {
    const HEADER_BYTES: usize = 20;
    let content = match frame {
        Frame::Raft(message) => message.entries.iter().map(|entry| entry.data.len() + HEADER_BYTES).sum(),
        Frame::Forward { items, .. } => items.iter().map(Item::bytes).sum(),
        Frame::LogEnd(_) | Frame::LagQuery(_) | Frame::Lag { .. } => 0,
    };
    HEADER_BYTES + content
}

fn end_of(conn: &Conn, node: NodeId) -> End {
    usize::from(conn.nodes[1] == node)
}

fn attached(conn: &Conn, end: End) -> Attached {
    Attached { me: conn.nodes[end], pid: conn.pids[end], peer: conn.nodes[1 - end] }
}
