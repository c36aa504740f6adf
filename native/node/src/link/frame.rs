//! Frames on a connection: a length (4 bytes, little endian) and a `LinkFrame` (proto/tinysns/wire/v1/link.proto).

use std::time::Duration;

use prost::encoding::{encode_key, encode_varint, WireType};
use prost::Message as _;
use protobuf::Message as _;
use raft::eraftpb::Message;
use tinysns_member::{Frame, Item, Lag, LagQuery, LogEnd, Stage};
use tinysns_wire::{self as wire, link_frame};

/// The size limit of a frame. Raft messages have at most 1 MiB of entries, or one larger entry. Forward
/// frames are smaller.
pub const FRAME_BYTES: usize = 4 << 20;
/// The size limit of a command. An entry with a larger one might not fit into a frame, and the leader could not
/// send it to any member.
pub const COMMAND_BYTES: usize = 1 << 20;
/// The size limit of a hello, which is all that an unknown peer may send.
pub const HELLO_BYTES: usize = 1 << 10;

const LENGTH_BYTES: usize = 4;
/// The field number of `LinkFrame::raft`.
const RAFT_TAG: u32 = 2;

/// A decoded frame.
#[derive(Debug, PartialEq)]
pub enum Received {
    Hello(wire::LinkHello),
    Frame(Frame),
    /// An empty frame of a peer that is alive.
    Pulse,
}

/// A frame that no correct member sends. It ends the connection. The string describes the frame.
#[derive(Debug, PartialEq, Eq)]
pub struct Garbled(pub &'static str);

/// Appends a frame of a link.
pub fn encode(frame: &Frame, out: &mut Vec<u8>) {
    match frame {
        Frame::Raft(message) => framed(out, |out| {
            encode_key(RAFT_TAG, WireType::LengthDelimited, out);
            encode_varint(u64::from(message.compute_size()), out);
            message.write_to_vec(out).expect("a message has all it needs, and a vector takes it");
        }),
        Frame::Forward { term, items } => {
            let item = |item: &Item| wire::Item {
                origin: item.origin,
                ticket: item.ticket,
                command: item.command.clone(), // copies a reference only
            };
            let items = items.iter().map(item).collect();
            encode_wire(link_frame::Frame::Forward(wire::LinkForward { term: *term, items }), out);
        }
        Frame::LogEnd(LogEnd { lost_leader, lost_term, last_term, last_index }) => {
            let (lost_leader, lost_term) = (*lost_leader, *lost_term);
            let (last_term, last_index) = (*last_term, *last_index);
            let end = wire::LinkLogEnd { lost_leader, lost_term, last_term, last_index };
            encode_wire(link_frame::Frame::LogEnd(end), out);
        }
        Frame::LagQuery(LagQuery { sent_at, aside }) => {
            let aside =
                aside.iter().map(|(node, stage)| wire::LinkAside { node: *node, stage: *stage as i32 }).collect();
            let query = wire::LinkProbe { sent_at_us: microseconds(*sent_at), aside, ..Default::default() };
            encode_wire(link_frame::Frame::Pulse(wire::LinkPulse { probe: Some(query), ..Default::default() }), out);
        }
        Frame::Lag { sent_at, lag: Lag { time, stage } } => {
            let lag =
                wire::LinkLag { sent_at_us: microseconds(*sent_at), lag_us: microseconds(*time), stage: *stage as i32 };
            encode_wire(link_frame::Frame::Pulse(wire::LinkPulse { lag: Some(lag), ..Default::default() }), out);
        }
    }
}

pub fn encode_hello(hello: &wire::LinkHello, out: &mut Vec<u8>) {
    encode_wire(link_frame::Frame::Hello(hello.clone()), out);
}

pub fn encode_pulse(out: &mut Vec<u8>) {
    encode_wire(link_frame::Frame::Pulse(wire::LinkPulse::default()), out);
}

fn encode_wire(frame: link_frame::Frame, out: &mut Vec<u8>) {
    framed(out, |out| wire::LinkFrame { frame: Some(frame) }.encode_raw(out));
}

fn framed(out: &mut Vec<u8>, body: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend_from_slice(&[0; LENGTH_BYTES]);
    body(out);
    let length = u32::try_from(out.len() - start - LENGTH_BYTES).expect("the member bounds its frames");
    out[start..start + LENGTH_BYTES].copy_from_slice(&length.to_le_bytes());
}

/// Decodes the body of a frame. Copies the content, because a slice would keep the whole receive buffer in memory.
pub fn decode(body: &[u8]) -> Result<Received, Garbled> {
    let frame = wire::LinkFrame::decode(body).map_err(|_| Garbled("a frame that cannot be read"))?;
    match frame.frame.ok_or(Garbled("an empty frame"))? {
        link_frame::Frame::Hello(hello) => Ok(Received::Hello(hello)),
        link_frame::Frame::Raft(bytes) => match Message::parse_from_bytes(&bytes) {
            Ok(message) => Ok(Received::Frame(Frame::Raft(message))),
            Err(_) => Err(Garbled("a raft message that cannot be read")),
        },
        link_frame::Frame::Forward(wire::LinkForward { term, items }) => {
            if items.iter().any(|item| item.command.len() > COMMAND_BYTES) {
                return Err(Garbled("a command that is too long"));
            }
            let item = |wire::Item { origin, ticket, command }| Item { origin, ticket, command };
            Ok(Received::Frame(Frame::Forward { term, items: items.into_iter().map(item).collect() }))
        }
        link_frame::Frame::LogEnd(wire::LinkLogEnd { lost_leader, lost_term, last_term, last_index }) => {
            Ok(Received::Frame(Frame::LogEnd(LogEnd { lost_leader, lost_term, last_term, last_index })))
        }
        link_frame::Frame::Pulse(wire::LinkPulse { probe: Some(query), .. }) => {
            let sent_at = Duration::from_micros(query.sent_at_us);
            let aside = query.aside.iter().map(|member| (member.node, stage(member.stage()))).collect();
            Ok(Received::Frame(Frame::LagQuery(LagQuery { sent_at, aside })))
        }
        link_frame::Frame::Pulse(wire::LinkPulse { lag: Some(answer), .. }) => {
            let lag = Lag { time: Duration::from_micros(answer.lag_us), stage: stage(answer.stage()) };
            Ok(Received::Frame(Frame::Lag { sent_at: Duration::from_micros(answer.sent_at_us), lag }))
        }
        link_frame::Frame::Pulse(_) => Ok(Received::Pulse),
    }
}

fn stage(stage: wire::LinkStage) -> Stage {
    match stage {
        wire::LinkStage::Line => Stage::Line,
        wire::LinkStage::Log => Stage::Log,
        wire::LinkStage::State => Stage::State,
    }
}

fn microseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// Splits received bytes into frames.
#[derive(Default)]
pub struct FrameBuffer {
    buffer: Vec<u8>,
    start: usize,
}

impl FrameBuffer {
    pub fn push(&mut self, bytes: &[u8]) {
        if self.start == self.buffer.len() {
            self.buffer.clear();
            self.start = 0;
        } else if self.start > self.buffer.len() / 2 {
            self.buffer.drain(..self.start);
            self.start = 0;
        }
        self.buffer.extend_from_slice(bytes);
    }

    /// The body of the next complete frame. Err: it has more than `most_bytes`.
    pub fn next(&mut self, most_bytes: usize) -> Result<Option<&[u8]>, Garbled> {
        let waiting = &self.buffer[self.start..];
        let Some((length, rest)) = waiting.split_first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
        let length = u32::from_le_bytes(*length) as usize;
        if length > most_bytes {
            return Err(Garbled("a frame that is too long"));
        }
        if rest.len() < length {
            return Ok(None);
        }
        let body = self.start + LENGTH_BYTES;
        self.start = body + length;
        Ok(Some(&self.buffer[body..body + length]))
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use raft::eraftpb::{Entry, MessageType};

    use super::*;

    fn append() -> Message {
        let mut message = Message { to: 2, from: 1, term: 7, index: 40, commit: 39, ..Message::default() };
        message.set_msg_type(MessageType::MsgAppend);
        let entry = |index| Entry { term: 7, index, data: vec![index as u8; 300].into(), ..Entry::default() };
        message.set_entries((41..44).map(entry).collect::<Vec<_>>().into());
        message
    }

    fn frames() -> Vec<Frame> {
        let item = |ticket| Item { origin: 3, ticket, command: Bytes::from_static(b"command") };
        vec![
            Frame::Raft(append()),
            Frame::Forward { term: 7, items: vec![item(1), item(2)] },
            Frame::LogEnd(LogEnd { lost_leader: 1, lost_term: 7, last_term: 7, last_index: 43 }),
            Frame::Raft(Message::default()),
            Frame::LagQuery(LagQuery {
                sent_at: Duration::from_micros(9),
                aside: [(2, Stage::Line), (4, Stage::Log)].into(),
            }),
            Frame::Lag {
                sent_at: Duration::from_micros(9),
                lag: Lag { time: Duration::from_secs(2), stage: Stage::State },
            },
        ]
    }

    fn read_all(input: &mut FrameBuffer) -> Vec<Received> {
        let mut received = vec![];
        while let Some(body) = input.next(FRAME_BYTES).expect("no frame is too long") {
            received.push(decode(body).expect("it can be read"));
        }
        received
    }

    #[test]
    fn frames_survive_being_cut_anywhere() {
        let mut bytes = vec![];
        frames().iter().for_each(|frame| encode(frame, &mut bytes));
        encode_pulse(&mut bytes);
        let mut expected: Vec<_> = frames().into_iter().map(Received::Frame).collect();
        expected.push(Received::Pulse);
        for cut in 0..=bytes.len() {
            let mut input = FrameBuffer::default();
            input.push(&bytes[..cut]);
            let mut received = read_all(&mut input);
            input.push(&bytes[cut..]);
            received.extend(read_all(&mut input));
            assert_eq!(received, expected, "cut at {cut}");
        }
        let mut input = FrameBuffer::default();
        let mut received = vec![];
        for byte in bytes.chunks(1) {
            input.push(byte);
            received.extend(read_all(&mut input));
        }
        assert_eq!(received, expected);
    }

    #[test]
    fn what_is_too_long_is_refused_before_it_is_there() {
        let mut input = FrameBuffer::default();
        input.push(&(HELLO_BYTES as u32 + 1).to_le_bytes());
        assert_eq!(input.next(HELLO_BYTES), Err(Garbled("a frame that is too long")));
        assert_eq!(input.next(FRAME_BYTES), Ok(None));
    }

    #[test]
    fn every_flipped_bit_is_a_frame_or_an_error() {
        for frame in frames() {
            let mut bytes = vec![];
            encode(&frame, &mut bytes);
            let body = &mut bytes[LENGTH_BYTES..];
            for bit in 0..body.len() * 8 {
                body[bit / 8] ^= 1 << (bit % 8);
                let _ = decode(body); // neither panics nor overflows the stack
                body[bit / 8] ^= 1 << (bit % 8);
            }
            for end in 0..body.len() {
                let _ = decode(&body[..end]);
            }
        }
    }

    /// Other versions of the protobuf crate skip groups by recursion. There, a frame full of them would
    /// overflow the stack.
    #[test]
    fn opened_groups_are_an_error_wherever_they_are() {
        let groups = [0xf3, 0x01].repeat(1 << 19); // field 30, a group begins
        let within = |field| [&[field, 0x80, 0x80, 0x40], &groups[..]].concat();
        let (entry, snapshot) = (within(0x3a), within(0x4a));
        for message in [groups.clone(), entry, snapshot] {
            let frame = wire::LinkFrame { frame: Some(link_frame::Frame::Raft(message.into())) };
            assert_eq!(decode(&frame.encode_to_vec()), Err(Garbled("a raft message that cannot be read")));
        }
    }

    #[test]
    fn a_command_that_no_member_takes_is_refused() {
        let forward = |bytes| {
            let item = Item { origin: 3, ticket: 1, command: vec![0; bytes].into() };
            let mut frame = vec![];
            encode(&Frame::Forward { term: 7, items: vec![item] }, &mut frame);
            decode(&frame[LENGTH_BYTES..]).map(drop)
        };
        assert_eq!(forward(COMMAND_BYTES), Ok(()));
        assert_eq!(forward(COMMAND_BYTES + 1), Err(Garbled("a command that is too long")));
    }

    #[test]
    fn an_empty_frame_is_none() {
        assert_eq!(decode(&[]), Err(Garbled("an empty frame")));
    }
}
