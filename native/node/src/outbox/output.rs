//! The events and entries that a node returns to Python.

use std::time::Duration;

use bytes::Bytes;
use tinysns_member::{Aside, Committed, NodeId, Objection, Ticket, View};

/// An event for Python. raftnode.pyi documents them all.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    View(View),
    Reads { tickets: Vec<Ticket>, index: u64 },
    StateWanted { index: u64 },
    Decided(Option<Objection>),
    Health(Health),
    Aside(Aside),
    Contact { peer: NodeId, state: Contact, incarnation: u64 },
    RolledBack { peer: NodeId, incarnation: u64 },
    Elected { at: UnixNs, view: View, loss: Option<Loss> },
    FirstCommit { at: UnixNs, term: u64 },
    Note { text: String, warning: bool },
}

impl Output {
    /// Whether this is for people only. Such events do not wake Python, and may be dropped.
    pub fn is_news_for_people(&self) -> bool {
        matches!(self, Output::Elected { .. } | Output::FirstCommit { .. } | Output::Note { .. })
    }
}

/// Nanoseconds since 1970.
pub type UnixNs = u64;

/// How this member lost the previous leader. Durations end when it learned of the new one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    pub leader: NodeId,
    pub term: u64,
    pub why: &'static str,
    pub ago: Duration,
    /// The time since it requested votes. Zero: it did not.
    pub asked_ago: Duration,
}

/// Consecutive committed entries with their indexes, except those that raft made itself. `index`: the last one,
/// those included.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Batch {
    pub entries: Vec<(u64, Bytes)>,
    pub index: u64,
}

/// The health of the data disk. The numbers are those of raftnode.Disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiskState {
    #[default]
    Good = 0,
    Scarce = 1,
    Full = 2,
    Stalled = 3,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Health {
    pub disk: DiskState,
    /// How long a write had taken when the disk was found to stall. Zero: it did not stall.
    pub stalled: Duration,
}

/// A result of a turn of the event loop, for Python.
#[derive(Clone, Debug, PartialEq)]
pub enum Made {
    Output(Output),
    Commit(Committed),
}

/// The state of the link to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contact {
    Up,
    /// The link is open, but the peer was silent as leader (member/src/suspicion.rs).
    Silent,
    Ended,
}
