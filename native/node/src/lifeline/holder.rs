//! The thread that holds the liveness connections from the peers.
//!
//! It has a descriptor table of its own. Descriptors that other threads open later do not exist in it, or their numbers
//! mean something else. So the event loop passes connections over a socket pair (SCM_RIGHTS), which opens new
//! descriptors in this table.

use std::collections::HashMap;
use std::io::{self, ErrorKind, IoSlice, IoSliceMut, Read};
use std::mem::MaybeUninit;
use std::net::TcpStream;
use std::os::fd::{AsFd, AsRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;

use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use rustix::net::{
    recvmsg, sendmsg, RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags,
};
use tinysns_member::NodeId;

/// The event loop's end of the socket pair. When it is dropped, the thread ends.
pub struct HandOver(UnixStream);

impl HandOver {
    /// Passes a liveness connection to the thread. The caller then closes its own descriptor.
    pub fn give(&self, peer: NodeId, stream: &impl AsFd) -> io::Result<()> {
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut rights = SendAncillaryBuffer::new(&mut space);
        let descriptors = [stream.as_fd()];
        assert!(rights.push(SendAncillaryMessage::ScmRights(&descriptors)), "there is space for one");
        // the kernel delivers these bytes with their descriptor, and never joins them with the next ones
        sendmsg(&self.0, &[IoSlice::new(&peer.to_le_bytes())], &mut rights, SendFlags::NOSIGNAL)?;
        Ok(())
    }
}

/// The parts that the thread uses.
pub struct Holder {
    poll: Poll,
    incoming: UnixStream,
}

/// Creates both ends. `Holder::run` is the thread.
pub fn pair() -> io::Result<(HandOver, Holder)> {
    let (ours, incoming) = UnixStream::pair()?;
    ours.set_nonblocking(true)?;
    incoming.set_nonblocking(true)?;
    let poll = Poll::new()?;
    poll.registry().register(&mut SourceFd(&incoming.as_raw_fd()), INCOMING, Interest::READABLE)?;
    Ok((HandOver(ours), Holder { poll, incoming }))
}

const INCOMING: Token = Token(usize::MAX);

impl Holder {
    /// Runs until the other end is dropped. `own_table` receives whether the kernel has created a table for this
    /// thread. Without one, liveness connections close only with all other sockets, which does no harm.
    pub fn run(mut self, own_table: impl FnOnce(io::Result<()>)) {
        own_table(self.leave_table());
        let mut held: HashMap<NodeId, TcpStream> = HashMap::new();
        let mut events = Events::with_capacity(16);
        loop {
            match self.poll.poll(&mut events, None) {
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                other => other.expect("epoll works on what was registered"),
            }
            for event in &events {
                if event.token() != INCOMING {
                    let peer = event.token().0 as NodeId;
                    if held.get_mut(&peer).is_some_and(has_ended) {
                        held.remove(&peer);
                    }
                    continue;
                }
                loop {
                    match self.receive() {
                        Ok(Some((peer, stream))) => self.hold(&mut held, peer, stream),
                        Ok(None) => return,
                        Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                        Err(error) if error.kind() == ErrorKind::Interrupted => {}
                        Err(_) => return,
                    }
                }
            }
        }
    }

    /// A newer connection of a peer replaces the older one.
    fn hold(&self, held: &mut HashMap<NodeId, TcpStream>, peer: NodeId, stream: TcpStream) {
        let Ok(token) = usize::try_from(peer) else { return };
        held.remove(&peer); // closes it, and so removes it from epoll, before its token is used again
        let watched =
            self.poll.registry().register(&mut SourceFd(&stream.as_raw_fd()), Token(token), Interest::READABLE);
        if watched.is_ok() && stream.set_nonblocking(true).is_ok() {
            held.insert(peer, stream);
        }
    }

    /// The next connection. None: the other end was dropped.
    fn receive(&self) -> io::Result<Option<(NodeId, TcpStream)>> {
        let mut peer = [0; size_of::<NodeId>()];
        let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(1))];
        let mut rights = RecvAncillaryBuffer::new(&mut space);
        let received =
            recvmsg(&self.incoming, &mut [IoSliceMut::new(&mut peer)], &mut rights, RecvFlags::CMSG_CLOEXEC)?;
        let descriptor = rights.drain().find_map(|message| match message {
            RecvAncillaryMessage::ScmRights(mut descriptors) => descriptors.next(),
            _ => None,
        });
        Ok(descriptor
            .filter(|_| received.bytes == peer.len())
            .map(|descriptor: OwnedFd| (NodeId::from_le_bytes(peer), TcpStream::from(descriptor))))
    }

    /// Gives the calling thread a descriptor table of its own, with only descriptors 0 to 2 and those of `self`.
    fn leave_table(&self) -> io::Result<()> {
        let mut keep = [self.poll.as_raw_fd(), self.incoming.as_raw_fd()];
        keep.sort_unstable();
        let mut from: RawFd = 3;
        for descriptor in keep {
            if from < descriptor {
                close_own(from, descriptor - 1)?;
            }
            from = descriptor + 1;
        }
        close_own(from, RawFd::MAX)
    }
}

/// Gives the calling thread a descriptor table of its own, and closes these descriptors in it. Other
/// threads keep theirs.
fn close_own(first: RawFd, last: RawFd) -> io::Result<()> {
    let (first, last) = (first.unsigned_abs(), last.unsigned_abs());
    // SAFETY: the system call receives numbers only. It closes copies that belong to no object of this thread.
    match unsafe { libc::syscall(libc::SYS_close_range, first, last, libc::CLOSE_RANGE_UNSHARE) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

/// A liveness connection carries no data. If a read does not have to wait, the connection has ended.
fn has_ended(stream: &mut TcpStream) -> bool {
    let read = stream.read(&mut [0; 64]);
    match read {
        Ok(_end_or_noise) => true,
        Err(error) => error.kind() != ErrorKind::WouldBlock && error.kind() != ErrorKind::Interrupted,
    }
}
