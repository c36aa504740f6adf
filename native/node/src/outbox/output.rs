//! The events and entries that a node returns to Python.
//!
//! Each turn of the event loop publishes a list of `Made`. The outbox sorts it into two queues:
//!
//! | the event loop adds | Python calls | Python receives            |
//! |---------------------|--------------|----------------------------|
//! | `Made::Output`      | `poll`       | every waiting `Output`     |
//! | `Made::Commit`      | `committed`  | the next entries, `Batch`  |
//!
//! Each queue keeps its order. There is no order between the two, so an event names the log index that it needs.

use std::time::Duration;

use bytes::Bytes;
use tinysns_member::{Aside, Committed, NodeId, Objection, Ticket, View};

/// One result of a turn of the event loop. The variant chooses its queue in the outbox.
#[derive(Clone, Debug, PartialEq)]
pub enum Made {
    /// An event, which Python takes with `poll`.
    Output(Output),
    /// A committed entry, which Python takes as part of a `Batch`.
    Commit(Committed),
}

/// An event for Python. Each variant says when it comes, and what Python must do. raftnode.pyi has their classes.
#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    // States. A newer one replaces one that Python has not taken (news.rs), so Python can miss a short state.
    /// The role of this member, its leader or its term has changed. Report the new view to the routers.
    View(View),
    /// The health of the data disk has changed. `DiskState` says what each state allows.
    Health(Health),
    /// The members that stay behind the quorum have changed. If this one is among them, refuse clients.
    Aside(Aside),
    /// The link to this incarnation of a peer has changed. Each peer has a state of its own.
    Contact { peer: NodeId, state: Contact, incarnation: u64 },

    // Answers and demands. The outbox drops none of them.
    /// The leader has confirmed the reads with these tickets. Answer them once the state has applied `index`.
    Reads { tickets: Vec<Ticket>, index: u64 },
    /// The answer to the oldest unanswered call of `change`, which changes the members. Pass it to that caller.
    /// `None`: the change is proposed, or in effect already. An `Objection` says why it was not proposed.
    Decided(Option<Objection>),
    /// This member is too far behind for the leader's log. Fetch a snapshot at `index` or later, and call `installed`.
    StateWanted { index: u64 },
    /// The data of this member is older than `peer` knows it from `incarnation`. All links are closed for good.
    /// End the process, and do not start it with this data again.
    RolledBack { peer: NodeId, incarnation: u64 },

    // News for people. They may be dropped (`is_news_for_people`), so only logs and diagnoses may use them.
    /// A new leader is known, or the same one in a new term. `loss` is `None` unless this member had lost its leader.
    Elected { at: UnixNs, view: View, loss: Option<Loss> },
    /// This member leads, and the first entry of its term is committed.
    FirstCommit { at: UnixNs, term: u64 },
    /// A log line. Replace `#2` in the text with the name of member 2.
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
    /// The previous leader.
    pub leader: NodeId,
    /// The term of the previous leader.
    pub term: u64,
    /// How this member noticed the loss, as words for a log line.
    pub why: &'static str,
    /// The time since it noticed the loss.
    pub ago: Duration,
    /// The time since it requested votes. Zero: it did not.
    pub asked_ago: Duration,
}

/// Consecutive committed entries. Apply them in order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Batch {
    /// The log index and the data of each entry, except the entries that raft made itself.
    pub entries: Vec<(u64, Bytes)>,
    /// The index that the state has after this batch. It also counts the entries that raft made itself.
    pub index: u64,
}

/// The health of the data disk. The numbers are those of raftnode.Disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiskState {
    /// The disk has room, and its writes return in time.
    #[default]
    Good = 0,
    /// Less than the reserve, or too few inodes, are free. The member follows, but must not lead.
    Scarce = 1,
    /// The disk has almost no room. Write nothing.
    Full = 2,
    /// A write to the log has been in its system call for too long.
    Stalled = 3,
}

/// The state of the data disk, and a stall that may be over when Python polls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Health {
    pub disk: DiskState,
    /// How long a write had taken when the disk was found to stall. Zero: it did not stall.
    pub stalled: Duration,
}

/// The state of the link to a peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contact {
    /// The link is open.
    Up,
    /// The link is open, but the peer was silent as leader (member/src/suspicion.rs).
    Silent,
    /// The link is closed.
    Ended,
}
