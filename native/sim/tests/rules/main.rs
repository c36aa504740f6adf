//! The rules of a member, as short scripts: do this, expect that. The simulator checks its invariants (../src/check) at
//! the same time. `../seeds.rs` runs random faults. Its planted bugs show that the checks find broken rules.
//!
//! A script begins with a group from ../src/script.rs, in which all time is virtual:
//!
//! - `World::idle(4)` has the voters 1 to 4 and no clients. Member 1 leads. `World::serving` has busy clients.
//! - `group.write(3, 10)` lets a new client write ten times through member 3, and returns its session.
//! - `group.checker.executed(session)` counts the writes of that session that were executed.
//! - `group.pass(time)` runs the group. `group.until(time, condition)` fails unless the condition holds in that time.
//!
//! | rule of ARCHITECTURE.md | is tested by |
//! |---|---|
//! | 2, durable before sent | `check/sent.rs`; bugs `AckBeforeFsync`, `VoteForgotten`; `elections` (own votes) |
//! | 3, log order | `check/committed.rs`; bugs `CommitBeforeQuorum`, `Overtaking` |
//! | 4 and 5, snapshots | `snapshots`, `copies`; bugs `LogDroppedEarly`, `SilentWhileCopying` |
//! | 6 and 14, lost data | `lost_data`, `old_copy.rs`; bugs `LostTail`, `PageCacheTrusted`, `ProofsForgotten` |
//! | 10, reads | `check/mod.rs`; bugs `ReadWithoutQuorum`, `StaleLeaderReads` |
//! | 11, elections | `elections` |
//! | 12, slow members | `lag`, `late_leaders`, `disks` |
//! | 15, membership | `members`, `check/members.rs`; bug `ChangesForgotten` |

mod backlogs;
mod copies;
mod disks;
mod elections;
mod lag;
mod late_leaders;
mod lost_data;
mod members;
mod proposals;
mod readers;
mod snapshots;

use std::time::Duration;

use raft::eraftpb::{Message, MessageType};
use tinysns_member::{Event, Frame, NodeId};

const fn ms(milliseconds: u64) -> Duration {
    Duration::from_millis(milliseconds)
}

/// A member receives this message.
fn received(kind: MessageType, from: NodeId, to: NodeId, term: u64) -> Event {
    let mut message = Message { from, to, term, ..Message::default() };
    message.set_msg_type(kind);
    Event::Frame { from, frame: Frame::Raft(message) }
}
