//! The rules of one member of a consensus group. Events go in, actions come out. There is no clock, socket, file,
//! thread or random number, so that a simulator can run every order of events and replay each. The simulator also runs
//! the tests of the rules (../sim/tests/rules).
//!
//! ```text
//!   links, clock, log thread, Python          the driver calls member.step(now, events) once in each turn
//!       |  Event
//!       v
//!   member.rs, links.rs                       takes events in
//!     suspicion.rs, awake.rs                  a leader that is silent
//!     complaints.rs                           a leader that alone is late
//!     failover.rs, succession.rs              a lost leader: which member campaigns, and when
//!     handover.rs                             a leader that hands over
//!     lag.rs, lag_queries.rs                  members that stay behind the quorum
//!     proposals.rs, reads.rs                  writes and reads of this member's clients
//!     backlog.rs                              followers that are behind
//!     snapshots.rs, copies.rs                 compaction, snapshots
//!     changes.rs, memberships.rs, readers.rs  changes of members, and members without a vote
//!     rollback.rs, history.rs                 disks that have lost data
//!   turn.rs                                   exchanges all of it with raft-rs, in the order that safety needs
//!     store.rs, log_writes.rs                 the log as raft reads it, and what waits until a write is durable
//!       |  Action
//!       v
//!   log thread, links, Python
//! ```
//!
//! The *driver* is the code that does the IO: ../node in the product, and ../sim in tests. A *turn* is one call of
//! `Member::step`. The *state* is the database to which Python applies committed entries.
//!
//! The consensus algorithm is TiKV's raft-rs. This crate decides which member campaigns, and when. It also repeats lost
//! proposals and reads, and sets slow members aside.
//!
//! # Why raft-rs
//!
//! A subtle mistake in consensus loses acknowledged data. raft-rs and its log, raft-engine, have been in production for
//! years. Rejected:
//!
//! - etcd beside the masters: one more process on each host, and a slower failover after a kill
//! - Python libraries: those tested do not fsync, or lose agreement when a process is killed
//! - an implementation of our own

mod awake;
mod backlog;
mod changes;
mod complaints;
mod copies;
mod event;
mod failover;
mod handover;
mod history;
mod lag;
mod lag_queries;
mod limits;
mod links;
mod log_writes;
mod member;
mod memberships;
mod proposals;
mod readers;
mod reads;
mod rollback;
mod snapshots;
mod store;
mod succession;
mod suspicion;
mod timing;
mod turn;

pub use awake::AwakeTime;
pub use changes::Objection;
pub use event::{
    Action, Aside, Change, Committed, Compaction, Disk, Event, Frame, Item, Lag, LagQuery, LogEnd, NodeId, Now, Role,
    Stage, Status, Ticket, View, Write,
};
pub use history::LACKS_AN_APPLIED_ENTRY;
pub use limits::Limits;
pub use member::{Member, Opening};
pub use rollback::{DiskPosition, Proof, Proofs};
pub use snapshots::state_index;
pub use store::{Archive, Records, Unusable};
pub use timing::Timing;
