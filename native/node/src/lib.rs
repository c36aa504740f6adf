//! Runs one consensus member (../member) in threads of its own, which do all IO for it.
//!
//! A *node* is a member with these threads. Python calls it through ../raftnode. Start reading at node.rs.
//!
//! ```text
//!   Python  -- inbox -->  event loop  -- jobs -->  log thread        writes the log, and waits for the disk
//!   Python  <- outbox --  (member)    <- inbox --  log thread
//!                           |
//!                         links to the peers
//! ```
//!
//! - The *event loop* (event_loop.rs) passes events to the member, and executes its actions.
//! - The *log thread* (disk/) is the only one that waits for an fsync.
//! - The *inbox* (inbox.rs) queues proposals, reads and finished writes for the event loop.
//! - The *outbox* (outbox/) queues committed entries and events for Python.
//! - A *link* (link/) is the TCP connection to another member, which is a *peer*.
//!
//! No thread waits for Python. Timeouts count only the time in which the waiting thread could run. So a busy machine
//! does not look like a silent peer or a stalled disk.
//!
//! # Why Rust, and why threads
//!
//! Python can pause, for example for garbage collection or a long list. Such a pause must not depose a leader.
//! Rejected:
//!
//! - consensus in Python's event loop: a post takes 10 ms of processor time
//! - an async runtime in Rust: one epoll loop is enough, and tokio triples the build time

mod clock;
mod disk;
mod event_loop;
mod inbox;
mod journal;
mod link;
mod node;
mod outbox;
mod published;
mod settings;
mod state_lag;
mod threads;
mod turn;
mod wake;

pub use disk::space::Space;
pub use inbox::Overloaded;
pub use link::frame::COMMAND_BYTES;
pub use link::tls::Credentials;
pub use node::{found, read_log, Counters, LogEntry, Node};
pub use outbox::{Batch, Contact, DiskState, Health, Loss, Output};
pub use settings::{Settings, StartError};
pub use tinysns_member::{Change, Limits, NodeId, Objection, Role, Stage, Status, Ticket, Timing, View};

#[cfg(test)]
mod tests;
