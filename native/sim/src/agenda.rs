//! The event queue over virtual time.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::time::Duration;

use tinysns_member::NodeId;

use crate::network::{ConnId, End};
use crate::state::State;

/// Names a process of a host; each start gets the next one.
pub type Pid = u64;

/// Something that happens at a moment of virtual time. It has no effect if its process has ended.
#[derive(Clone, Debug, PartialEq)]
pub enum Happening {
    /// The event loop of this process runs once.
    Turn { node: NodeId, pid: Pid },
    /// The next frame of a connection arrives at this end.
    Arrive { conn: ConnId, end: End },
    /// The handshake of a connection is complete at this end.
    Established { conn: ConnId, end: End },
    /// This end of a connection is notified that the other end closed it.
    Ended { conn: ConnId, end: End },
    /// Silent links end, missing ones are dialed.
    LinkWatch,
    /// The log thread has returned from its system calls.
    LogDone { node: NodeId, pid: Pid, batch: u64 },
    /// The applier runs.
    Apply { node: NodeId, pid: Pid },
    /// The state machine requests a compaction.
    Compact { node: NodeId, pid: Pid },
    /// A member begins to copy a snapshot from another one.
    Fetch { node: NodeId, pid: Pid },
    /// The copy is complete, unless this process of its source is lost.
    Fetched { node: NodeId, pid: Pid, source: (NodeId, Pid), state: State },
    /// A client has time for its next operation.
    Client(usize),
    /// The next fault.
    Fault,
    /// The leader is asked to hand over leadership.
    Transfer,
    /// The end of a fault.
    Undo(Undo),
    /// A host starts a process, unless one runs.
    Start { node: NodeId },
    /// The operator looks at the replacement of a member.
    Operator,
}

/// How a fault ends.
#[derive(Clone, Debug, PartialEq)]
pub enum Undo {
    /// The network carries messages again from the first to the second of each pair.
    Cut(Vec<(NodeId, NodeId)>),
    Pause {
        node: NodeId,
        pid: Pid,
    },
    SlowDisk(NodeId),
    Scarce(NodeId),
    SlowApplier(NodeId),
    Latency,
    Late(NodeId),
}

/// Ordered by time, then by the order of insertion.
struct Entry(Reverse<(Duration, u64)>, Happening);

impl PartialEq for Entry {
    fn eq(&self, other: &Entry) -> bool {
        self.0 == other.0
    }
}
impl Eq for Entry {}
impl PartialOrd for Entry {
    fn partial_cmp(&self, other: &Entry) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}
impl Ord for Entry {
    fn cmp(&self, other: &Entry) -> std::cmp::Ordering {
        self.0.cmp(&other.0)
    }
}

#[derive(Default)]
pub struct Agenda {
    queue: BinaryHeap<Entry>,
    inserted: u64,
}

impl Agenda {
    pub fn at(&mut self, moment: Duration, happening: Happening) {
        self.inserted += 1;
        self.queue.push(Entry(Reverse((moment, self.inserted)), happening));
    }

    pub fn pop(&mut self) -> Option<(Duration, Happening)> {
        self.queue.pop().map(|Entry(Reverse((moment, _)), happening)| (moment, happening))
    }

    pub fn next_at(&self) -> Option<Duration> {
        self.queue.peek().map(|Entry(Reverse((moment, _)), _)| *moment)
    }
}
