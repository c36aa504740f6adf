//! Stops a member whose leader lacks an entry that this member has applied.
//!
//! Raft rules that out, unless a disk has lost data: an old copy can help to elect such a leader while the members that
//! would refuse it are away (rollback.rs). raft-rs does not notice it. It compares no entries below its commit index,
//! and after a start, that index may be less than the applied one. It would replace the entry in the log, the state
//! would keep it, and the members would differ for good.
//!
//! Index and term alone do not show every difference. A copy that has lost a vote lets the others use that term a
//! second time. So a leader that probes for the end of a follower's log also sends a fingerprint of the entry that it
//! names. That fails only if both histories have the empty first entry of one term at this index.
//!
//! # A member never stops unless a disk has lost data
//!
//! 1. This log has only committed entries up to raft's commit index. The same holds up to the last entry that the state
//!    has applied from this log: an entry is durable before it is applied, and this module keeps it from being
//!    replaced.
//! 2. A state that was copied from another member proves nothing about this log. After a crash, the log may still have
//!    entries that were never committed (ARCHITECTURE.md, rule 5). So such a state counts only once it has applied
//!    more.
//! 3. The member stops if the leader has committed another entry at such an index. Raft never commits two. It also
//!    stops if two entries of one index and term differ. A term has one leader, which creates one entry for each index.
//! 4. An entry that the leader has not committed proves nothing. The leader may be deposed, and a crash may have undone
//!    the newer term here (Raft paper, figure 8). The member then only closes the link, which is always safe.

use raft::eraftpb::{Message, MessageType};
use raft::{GetEntriesContext, ProgressState};

use crate::event::Action;
use crate::member::Member;

/// The reason in `Action::DropLink` if the leader has not committed the entry that differs.
pub const LACKS_AN_APPLIED_ENTRY: &str =
    "it leads without an entry that this master has applied; if it repeats, see old copies in docs/recovery.md";

/// A fingerprint has this many bytes from each end of an entry. They include its time stamp and its first ticket.
const FINGERPRINT_END_BYTES: usize = 32;

impl Member {
    /// Adds the fingerprint to an append that probes. Each new link and each new leader begins with those. raft does
    /// not use `context` in appends, so older releases ignore it.
    pub(crate) fn add_fingerprint(&self, append: &mut Message) {
        if self.raft.raft.prs().get(append.to).is_some_and(|progress| progress.state == ProgressState::Probe) {
            append.context = self.fingerprint(append.index, append.log_term).unwrap_or_default().into();
        }
    }

    /// None if this log has no such entry. All releases must compute it in the same way.
    fn fingerprint(&self, index: u64, term: u64) -> Option<Vec<u8>> {
        let log = &self.raft.raft.raft_log;
        if index < log.first_index() || index > log.last_index() {
            return None;
        }
        let entries = log.slice(index, index + 1, None, GetEntriesContext::empty(false)).ok()?;
        let data = &entries.first().filter(|entry| entry.term == term)?.data;
        let end = data.len().min(FINGERPRINT_END_BYTES);
        Some([&(data.len() as u64).to_le_bytes()[..], &data[..end], &data[data.len() - end..]].concat())
    }

    /// Err: the message contradicts a committed entry of this log, and must not reach raft.
    pub(crate) fn check_history(&mut self, message: &Message) -> Result<(), &'static str> {
        let leaders_commit = match message.get_msg_type() {
            _ if message.term < self.raft.raft.term => return Ok(()), // raft ignores it
            MessageType::MsgAppend => message.commit,
            MessageType::MsgSnapshot => message.get_snapshot().get_metadata().index,
            _ => return Ok(()),
        };
        let committed = self.raft.raft.raft_log.committed.max(self.applied_from_log);
        let in_same_term = self.differs_in_same_term(message);
        if in_same_term.is_none() && self.differs_up_to(committed, message).is_none() {
            return Ok(());
        }
        if let Some(index) = in_same_term.or_else(|| self.differs_up_to(committed.min(leaders_commit), message)) {
            self.diverged.get_or_insert(Action::Diverged { leader: message.from, index });
        }
        Err(LACKS_AN_APPLIED_ENTRY)
    }

    /// The index of the entry whose fingerprint the message has, if this log has other data in that term.
    fn differs_in_same_term(&self, message: &Message) -> Option<u64> {
        if message.context.is_empty() {
            return None;
        }
        let own = self.fingerprint(message.index, message.log_term)?;
        (own[..] != message.context[..]).then_some(message.index)
    }

    /// The last index up to `most` that the message names, if this log has another term there. One comparison is
    /// enough: two logs with an equal entry are equal up to it.
    fn differs_up_to(&self, most: u64, message: &Message) -> Option<u64> {
        let start = message.get_snapshot().get_metadata();
        let first = if message.has_snapshot() { (start.index, start.term) } else { (message.index, message.log_term) };
        let named = [first].into_iter().chain(message.entries.iter().map(|entry| (entry.index, entry.term)));
        let (index, term) = named.take_while(|(index, _)| *index <= most).last()?;
        let log = &self.raft.raft.raft_log;
        let base = log.first_index() - 1;
        let own = log.term(index.max(base)).ok()?;
        // a compacted entry had the term of the base, or an earlier one
        (if index < base { term > own } else { term != own }).then_some(index)
    }
}
