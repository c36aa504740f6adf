//! The interface of a member: it receives `Event`s and returns `Action`s.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use raft::eraftpb::{Entry, HardState, Message, SnapshotMetadata};

use crate::changes::Objection;
use crate::rollback::{DiskPosition, Proofs};

/// Identifies a member, from 1. An id is never used for another member.
pub type NodeId = u64;

/// Identifies a proposal or read of this member. Tickets only grow, also across restarts: the driver puts the
/// incarnation into the upper half.
pub type Ticket = u64;

/// The clocks, as the driver reads them before each step.
#[derive(Clone, Copy, Debug, Default, PartialEq, PartialOrd)]
pub struct Now {
    /// A monotonic clock. Only differences have a meaning.
    pub monotonic: Duration,
    /// The monotonic clock without the time in which the driver could not run (`AwakeTime`).
    pub awake: Duration,
    /// The wall clock, in Unix nanoseconds. The leader stamps it on entries, for display only.
    pub unix_ns: u64,
    /// How long Python takes to react when it is woken, on average. Long on a busy machine.
    pub owner_late: Duration,
}

/// A command on its way into the log.
#[derive(Clone, Debug, PartialEq)]
pub struct Item {
    /// The member that received it from a client.
    pub origin: NodeId,
    pub ticket: Ticket,
    /// Only the state machine can decode it.
    pub command: Bytes,
}

impl Item {
    /// The approximate overhead of an item in memory and on a link.
    pub const BYTES: usize = 24;

    /// The size of the item: its command, and the overhead.
    pub fn bytes(&self) -> usize {
        self.command.len() + Item::BYTES
    }
}

/// A message between members. A link delivers frames in order. If it breaks, the frames on their way are lost.
#[derive(Clone, Debug, PartialEq)]
pub enum Frame {
    Raft(Message),
    /// Proposals for the leader of this term, or for a candidate that may become it. The receiver drops them in any
    /// other term. Otherwise, a later proposal could overtake a lost one.
    Forward {
        term: u64,
        items: Vec<Item>,
    },
    /// The sender has lost its leader, and its log ends here (succession.rs). To that leader: see complaints.rs.
    LogEnd(LogEnd),
    /// The leader asks for the lag of the receiver (lag_queries.rs).
    LagQuery(LagQuery),
    /// The answer to the lag query with this `sent_at`.
    Lag {
        sent_at: Duration,
        lag: Lag,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LagQuery {
    /// On the leader's monotonic clock.
    pub sent_at: Duration,
    pub aside: Aside,
}

/// The members that have stepped aside (lag.rs), and where their entries waited.
pub type Aside = BTreeMap<NodeId, Stage>;

/// How long committed entries wait on their way into the state of a member, and where.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Lag {
    pub time: Duration,
    pub stage: Stage,
}

/// A part of that way. It only explains a lag to people. The numbers are those of tinysns.v1.LinkStage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// The network, or a process that does not run.
    Line = 0,
    /// The write to the member's log.
    Log = 1,
    /// The state machine.
    State = 2,
}

/// A lost leader and its term, and the last entry in the log of a survivor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogEnd {
    pub lost_leader: NodeId,
    pub lost_term: u64,
    pub last_term: u64,
    pub last_index: u64,
}

/// The health of this member's disk, as the driver reports it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Disk {
    #[default]
    Good,
    /// Nearly full. The member follows, but must not lead.
    Scarce,
    /// A log write has hung for `Timing::disk_stall`. The member must not lead, and keeps no leader in office.
    Stalled,
}

/// A change of membership. Members change one at a time (ARCHITECTURE.md, rule 15).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    Voter(NodeId),
    Learner(NodeId),
    Remove(NodeId),
}

impl Change {
    pub fn node(self) -> NodeId {
        let (Change::Voter(node) | Change::Learner(node) | Change::Remove(node)) = self;
        node
    }
}

/// An input of a member.
#[derive(Clone, Debug)]
pub enum Event {
    /// A new link to this peer is up. Frames on an older one may be lost. `start`: the position of the peer's disk when
    /// the peer started. Release 0.1.0 does not send it.
    LinkUp { peer: NodeId, incarnation: u64, start: Option<DiskPosition> },
    /// The link to this peer has ended, or the peer is silent. The peer may still run (ARCHITECTURE.md, rule 11).
    LinkLost { peer: NodeId },
    /// Bytes have arrived from this peer, perhaps only an empty frame or a part of a large one. `Frame` implies this.
    Pulse { from: NodeId },
    /// A frame has arrived from this peer.
    Frame { from: NodeId, frame: Frame },
    /// A client writes. Once the command is committed, its ticket returns in `Committed::own`. The driver proposes no
    /// more than `Member::room` allows.
    Propose { ticket: Ticket, command: Bytes },
    /// A client reads. The ticket returns in `Action::Read`, after all entries that the read must see.
    Read { ticket: Ticket },
    /// All writes up to this `Write::order` are durable. `took`: how long the last batch of them was in its system
    /// calls.
    Written { order: u64, took: Duration },
    /// The state that `Action::FetchState` requested is durable, at this index or later.
    Installed { index: u64 },
    /// The state machine is durable up to `index`. The log may drop the entries up to there, except the last `keep`.
    /// `is_tight`: the disk has no room for the entries that must follow a snapshot (copies.rs).
    Compact { index: u64, keep: u64, is_tight: bool },
    /// True: only clients that write or read here wait for commits, so this member may learn of others late.
    Lazy(bool),
    /// Hand leadership to the best other member, if this one leads.
    Transfer,
    /// The health of the disk has changed.
    Disk(Disk),
    /// The state machine has left entries waiting for so long, without working. It holds until the next such event.
    StateLag(Duration),
    /// True: the state machine is wrong, so this member wants to be aside (lag.rs), however fast it is.
    StayAside(bool),
    /// Propose this change of membership, if this member leads and it is safe. `Action::Decided` follows.
    Change(Change),
}

/// A write to the log. The driver executes writes in order, each completely or not at all. The member keeps votes and
/// acknowledgements back until `Event::Written`, so a driver cannot send them too early.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Write {
    /// Counts the writes of this incarnation, from 1.
    pub order: u64,
    pub hard: Option<HardState>,
    /// Consecutive. They replace all entries of the log from the first index on.
    pub entries: Vec<Entry>,
    /// A snapshot from the leader. It replaces the whole log, before `hard` and `entries` are written.
    pub restore: Option<SnapshotMetadata>,
    pub compact: Option<Compaction>,
}

/// The state machine is durable up to `point`. The entries up to `base`, included, are removed.
#[derive(Clone, Debug, PartialEq)]
pub struct Compaction {
    pub point: SnapshotMetadata,
    pub base: SnapshotMetadata,
}

/// A committed entry. It is durable on this member as well.
#[derive(Clone, Debug, PartialEq)]
pub struct Committed {
    pub index: u64,
    pub term: u64,
    /// A serialised tinysns.v1.Entry. Empty if raft made the entry itself.
    pub data: Bytes,
    /// The tickets of this member's own proposals in it. Each ticket returns once.
    pub own: Vec<Ticket>,
}

/// The leader, as far as this member knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct View {
    pub role: Role,
    /// 0 if none is known.
    pub leader: NodeId,
    pub term: u64,
}

impl View {
    pub fn leads(&self) -> bool {
        self.role == Role::Leader
    }
}

/// The numbers are those of tinysns.v1.Role.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    #[default]
    Follower = 0,
    PreCandidate = 1,
    Candidate = 2,
    Leader = 3,
}

/// A new leader is known, or the same one in a new term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Elected {
    pub view: View,
    /// How this member lost the previous leader, if it did.
    pub loss: Option<Loss>,
}

/// How this member lost contact with its leader. Times are those of `Now::monotonic`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Loss {
    pub leader: NodeId,
    pub term: u64,
    /// The reason, for the log line.
    pub why: &'static str,
    pub at: Duration,
    /// When this member last requested votes after that.
    pub asked_at: Option<Duration>,
}

/// A task for the driver, which executes actions in order.
#[derive(Clone, Debug)]
pub enum Action {
    /// Write this to the log, then report `Event::Written`.
    Write(Write),
    /// Send this to a peer at once. Without a link it is lost.
    Send { to: NodeId, frame: Frame },
    /// The next entry for the state machine.
    Commit(Committed),
    /// Answer these reads once the state machine has applied `index`. All entries up to there were handed out before.
    Read { tickets: Vec<Ticket>, index: u64 },
    /// The answer to an `Event::Change`. None: the change is proposed, or in effect already.
    Decided(Option<Objection>),
    /// The role, the leader or the term has changed.
    View(View),
    /// True: this leader is silent, although its link is open (suspicion.rs). False: it has continued.
    Suspect { peer: NodeId, is_silent: bool },
    /// The logs of the others begin after the end of this one. Copy a snapshot from another member, at `index` or
    /// later, make it durable, and report `Event::Installed`. Until then, the member neither votes nor follows.
    FetchState { index: u64 },
    /// A compaction is durable: remove old log files.
    Compacted,
    /// This peer has lost data that it had confirmed (rollback.rs). Refuse its links, and send it the reason.
    Refuse { peer: NodeId },
    /// Store these proofs (rollback.rs) with the next write of the log, for `Opening::proofs`. Unless `write_follows`,
    /// write them alone, without an fsync.
    Remember { proofs: Proofs, write_follows: bool },
    /// The log of this leader contradicts that of this member at this index (history.rs). End the process,
    /// and never start it with this data again. The member returns no other action from here on.
    Diverged { leader: NodeId, index: u64 },
    /// This peer sent a message that must not be accepted. Close the link.
    DropLink { peer: NodeId, why: &'static str },
    /// These members are aside from here on. If this one is among them, refuse clients.
    Aside(Aside),
    /// For people and tests.
    Note(Elected),
}

/// The progress of a member, for people and tests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Status {
    pub view: View,
    pub first: u64,
    pub last: u64,
    pub commit: u64,
    /// The last index that `Action::Commit` handed out, or that the state had applied at the start.
    pub handed_out: u64,
    /// Own proposals that are not committed, and their bytes.
    pub pending: u64,
    pub pending_bytes: u64,
    /// Proposals since the start: received while this member led, and while it did not.
    pub local: u64,
    pub forwarded: u64,
    /// A snapshot is being copied from another member.
    pub fetching: bool,
    /// The lowest id above those of all present and former members.
    pub next_node: NodeId,
}
