//! One TCP connection, with or without TLS. No call waits.

use std::io::{self, ErrorKind, Read, Write};
use std::time::Duration;

use mio::net::TcpStream;
use tinysns_member::NodeId;

use super::frame::{FrameBuffer, FRAME_BYTES, HELLO_BYTES};
use super::greeting::Peer;
use super::tls::Session;

/// A connection with more unsent bytes is closed. Over a new one, the peer gets only new frames.
const UNSENT_BYTES: usize = 64 << 20;
/// The most bytes that one connection delivers in a turn, so that the others are read soon.
const READ_BYTES: usize = 4 << 20;

/// The stages of a connection. Times are those of `AwakeTime`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stage {
    /// The kernel is still connecting to this peer.
    Dialing { to: NodeId, deadline: Duration },
    /// Waits for the hello. `dialed`: the peer that must send it, if this side dialed.
    Unknown { dialed: Option<NodeId>, deadline: Duration },
    /// The hello was accepted: this is a link.
    Greeted(Peer),
}

/// The result of a read.
#[derive(Debug, PartialEq, Eq)]
pub enum Reading {
    /// All available bytes were read.
    Drained,
    /// More bytes are available, for the next turn.
    More,
    /// The peer has closed the connection.
    Ended,
}

pub struct Connection {
    pub stream: TcpStream,
    pub stage: Stage,
    pub input: FrameBuffer,
    /// None: the connection is not encrypted.
    pub tls: Option<Session>,
    output: Vec<u8>,
    /// With TLS: the encrypted output.
    sealed: Vec<u8>,
    /// How many bytes of the output were sent.
    sent: usize,
    /// When bytes were last received, and last sent.
    pub received_at: Duration,
    pub sent_at: Duration,
    /// Bytes are left to read, and epoll will not report them again.
    pub unread: bool,
}

impl Connection {
    pub fn new(stream: TcpStream, stage: Stage, tls: Option<Session>, awake: Duration) -> Connection {
        Connection {
            stream,
            stage,
            input: FrameBuffer::default(),
            tls,
            output: Vec::new(),
            sealed: Vec::new(),
            sent: 0,
            received_at: awake,
            sent_at: awake,
            unread: false,
        }
    }

    /// The peer, once its hello was accepted.
    pub fn peer(&self) -> Option<Peer> {
        match self.stage {
            Stage::Greeted(peer) => Some(peer),
            _ => None,
        }
    }

    /// The peer that this side dials or has dialed. None for incoming connections, and once this is a link.
    pub fn dialed(&self) -> Option<NodeId> {
        match self.stage {
            Stage::Dialing { to, .. } => Some(to),
            Stage::Unknown { dialed, .. } => dialed,
            Stage::Greeted(_) => None,
        }
    }

    /// The address of the other end, for people.
    pub fn address(&self) -> String {
        self.stream.peer_addr().map_or("?".into(), |address| address.to_string())
    }

    /// The limit for the size of the next frame.
    pub fn most_bytes(&self) -> usize {
        match self.stage {
            Stage::Greeted(_) => FRAME_BYTES,
            _ => HELLO_BYTES,
        }
    }

    /// Whether the connection is established. Err: it has failed.
    pub fn is_connected(&mut self) -> io::Result<bool> {
        if let Some(error) = self.stream.take_error()? {
            return Err(error);
        }
        match self.stream.peer_addr() {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == ErrorKind::NotConnected => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Reads the available bytes, through a buffer that all connections share. `closed`: the kernel has reported the
    /// end of the stream. The end comes after the bytes, so a short read is not the last one.
    pub fn read(&mut self, scratch: &mut [u8], closed: bool, awake: Duration) -> io::Result<Reading> {
        self.unread = false;
        let mut total = 0;
        loop {
            match self.stream.read(scratch) {
                Ok(0) => return Ok(Reading::Ended),
                Ok(count) => {
                    self.received_at = awake;
                    match &mut self.tls {
                        Some(session) => session.open(&scratch[..count], &mut self.input)?,
                        None => self.input.push(&scratch[..count]),
                    }
                    total += count;
                    if count < scratch.len() && !closed {
                        return Ok(Reading::Drained);
                    }
                    if total >= READ_BYTES {
                        self.unread = true;
                        return Ok(Reading::More);
                    }
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(Reading::Drained),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// The buffer to append frames to; `flush` sends it.
    pub fn output(&mut self) -> &mut Vec<u8> {
        &mut self.output
    }

    /// Sends as much as the socket takes. Err: the connection is broken.
    pub fn flush(&mut self, awake: Duration) -> io::Result<()> {
        if matches!(self.stage, Stage::Dialing { .. }) {
            return Ok(());
        }
        if let Some(session) = &mut self.tls {
            session.seal(&mut self.output, &mut self.sealed)?;
        }
        let out = if self.tls.is_some() { &mut self.sealed } else { &mut self.output };
        if out.is_empty() {
            return Ok(());
        }
        self.sent_at = awake;
        while self.sent < out.len() {
            match self.stream.write(&out[self.sent..]) {
                Ok(count) => self.sent += count,
                Err(error) if error.kind() == ErrorKind::WouldBlock => return keep_unsent(out, &mut self.sent),
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        out.clear();
        out.shrink_to(READ_BYTES);
        self.sent = 0;
        Ok(())
    }
}

fn keep_unsent(out: &mut Vec<u8>, sent: &mut usize) -> io::Result<()> {
    if *sent > out.len() / 2 {
        out.drain(..*sent);
        *sent = 0;
    }
    if out.len() - *sent > UNSENT_BYTES {
        return Err(io::Error::other("it reads too slowly"));
    }
    Ok(())
}
