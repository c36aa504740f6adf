//! A deterministic simulator for the consensus member (../member), in the manner of FoundationDB and TigerBeetle. It
//! runs several members in one thread and in virtual time, with model disks, a model network, drifting clocks and
//! seeded combinations of faults. Invariants are checked at every step (check/). Once the faults end, the group must
//! recover (settle.rs). A seed replays a run exactly: all random numbers derive from it.
//!
//! Tests of single rules move the same simulator step by step (script.rs, ../tests/rules).
//!
//! ```text
//!   agenda.rs     the event queue (virtual time)              rng.rs     random numbers
//!   world.rs      hosts, starts and deaths of processes       plan.rs    the kind of run that a seed selects (swarm)
//!     driver.rs   a member's turn, its log thread             faults.rs, operator.rs   faults, replaced members
//!     links.rs    its links, over network.rs                  check/, settle.rs        invariants, recovery
//!     applier.rs  its state machine (state.rs)                planted.rs               bugs that must be found
//!     clients.rs  clients that write and read                 trace.rs                 the log of a replayed run
//!     disk.rs     its log                                     old_copy.rs              a disk put back from a copy
//!                                                           minority.rs              voters that stay down
//! ```

pub mod agenda;
pub mod applier;
pub mod check;
pub mod clients;
pub mod disk;
pub mod driver;
pub mod entry;
pub mod faults;
pub mod host;
pub mod links;
pub mod minority;
pub mod network;
pub mod old_copy;
pub mod operator;
pub mod plan;
pub mod planted;
pub mod rng;
pub mod run;
pub mod script;
pub mod settle;
pub mod state;
pub mod trace;
pub mod world;
