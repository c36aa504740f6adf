//! Writes that were handed to the log, and the tasks that wait until they are durable (ARCHITECTURE.md, rule 2).
//!
//! raft-rs numbers each `Ready` that it hands out, and must be notified once it is durable. Most of them are a write.
//! One that has only a new commit index needs no write of its own: the index joins the next write.

use std::collections::VecDeque;

use raft::eraftpb::{HardState, Message, MessageType, SnapshotMetadata};

use crate::event::Write;

/// Far more than a group has members.
const MAX_EARLY_VOTES: usize = 64;
/// With so many tasks, the disk hangs. The member drops raft's messages until a write returns: each would add a task.
const MAX_TASKS: usize = 50_000;

/// A task that waits until a write is durable.
pub(crate) enum OnceDurable {
    /// raft-rs is notified, and the messages are sent. `last`: the index of its last entry, or 0.
    Ready {
        number: u64,
        last: u64,
        term: u64,
        restored: Option<SnapshotMetadata>,
        messages: Vec<Message>,
    },
    Compacted {
        point: SnapshotMetadata,
    },
    /// The change of membership at this index counts.
    MembershipChanged {
        index: u64,
    },
    /// A candidate sends its requests for votes: the log that they name is durable.
    RequestVotes {
        requests: Vec<Message>,
    },
}

pub(crate) struct LogWrites {
    /// Each with the order of the write that it waits for.
    queue: VecDeque<(u64, OnceDurable)>,
    /// The order of the last write that was handed out, and of the last durable one.
    handed_out: u64,
    durable: u64,
    /// A commit index that joins the next write.
    commit: Option<HardState>,
    durable_term: u64,
    /// The order of the write with this member's own vote as candidate. The candidate requests other votes during that
    /// write, but counts them only once it is durable: a crash cannot undo a vote that elected a leader.
    own_vote: u64,
    early_votes: Vec<Message>,
}

impl LogWrites {
    pub fn new(hard: &HardState) -> LogWrites {
        LogWrites {
            queue: VecDeque::new(),
            handed_out: 0,
            durable: 0,
            commit: None,
            durable_term: hard.term,
            own_vote: 0,
            early_votes: Vec::new(),
        }
    }

    pub fn all_durable(&self) -> bool {
        self.durable == self.handed_out
    }

    pub fn is_full(&self) -> bool {
        self.queue.len() >= MAX_TASKS
    }

    pub fn is_term_durable(&self, term: u64) -> bool {
        self.durable_term >= term
    }

    /// Whether there is a commit index that no write has.
    pub fn has_commit(&self) -> bool {
        self.commit.is_some()
    }

    /// Numbers a write that is about to be handed out.
    pub fn write(&mut self, write: &mut Write, then: OnceDurable) {
        self.handed_out += 1;
        write.order = self.handed_out;
        if let Some(commit) = self.commit.take() {
            write.hard.get_or_insert(commit);
        }
        self.queue.push_back((self.handed_out, then));
    }

    /// This task needs no write of its own. It waits only for the writes before it.
    pub fn without_write(&mut self, commit: Option<HardState>, then: OnceDurable) {
        if commit.is_some() {
            self.commit = commit;
        }
        self.queue.push_back((self.handed_out, then));
    }

    /// The next write removes entries from the log, so all tasks in the queue wait for it as well. A later leader may
    /// send a removed entry again, with the same index and term. That entry was durable once, but its removal may
    /// still be under way.
    pub fn wait_for_next(&mut self) {
        for (order, _) in &mut self.queue {
            *order = self.handed_out + 1;
        }
    }

    /// A snapshot replaces the log, so rejections that still wait describe a log that is gone. After a lost link, the
    /// leader would take one for the answer to its probe, and send another snapshot.
    pub fn drop_rejections(&mut self) {
        for (_, then) in &mut self.queue {
            if let OnceDurable::Ready { messages, .. } = then {
                messages
                    .retain(|message| !(message.get_msg_type() == MessageType::MsgAppendResponse && message.reject));
            }
        }
    }

    /// This member's own vote is in the last write.
    pub fn own_vote_handed_out(&mut self) {
        self.own_vote = self.handed_out;
    }

    pub fn is_own_vote_durable(&self) -> bool {
        self.durable >= self.own_vote
    }

    /// Keeps a vote that arrives before this member's own one is durable.
    pub fn keep_vote(&mut self, vote: Message) {
        if self.early_votes.len() < MAX_EARLY_VOTES {
            self.early_votes.push(vote);
        }
    }

    pub fn take_early_votes(&mut self) -> Vec<Message> {
        std::mem::take(&mut self.early_votes)
    }

    /// Writes up to this order are durable.
    pub fn durable_up_to(&mut self, order: u64) {
        assert!(order >= self.durable && order <= self.handed_out, "write {order} of {}", self.handed_out);
        self.durable = order;
    }

    /// The number of the last `Ready` that is durable with all before it. raft-rs is notified only of this one: an
    /// older one may end with an entry that a later one removed (`wait_for_next`).
    pub fn last_durable_ready(&self) -> Option<u64> {
        let durable = self.queue.iter().take_while(|(order, _)| *order <= self.durable);
        let numbers = durable.filter_map(|(_, then)| match then {
            OnceDurable::Ready { number, .. } => Some(*number),
            _ => None,
        });
        numbers.last()
    }

    /// The next task whose write is durable.
    pub fn next(&mut self) -> Option<OnceDurable> {
        self.queue.front().filter(|(order, _)| *order <= self.durable)?;
        let (_, then) = self.queue.pop_front()?;
        if let OnceDurable::Ready { term, .. } = &then {
            self.durable_term = *term;
        }
        Some(then)
    }

    /// Raft lets these messages wait until `write` is durable. Some need not, because a crash cannot make them wrong:
    ///
    /// - A request for a read index.
    /// - The response to a heartbeat of a durable term. It does not depend on the log, and on a slow disk the follower
    ///   would otherwise look dead.
    /// - A candidate's request for votes, once the log that it names is durable.
    ///
    /// Returns the messages that go at once, those that wait for the writes before this one, and those that wait for
    /// this one.
    pub fn need_not_wait(&self, write: &Write, messages: Vec<Message>) -> (Vec<Message>, Vec<Message>, Vec<Message>) {
        let log_is_handed_out = write.entries.is_empty() && write.restore.is_none();
        let (mut now, mut requests, mut waiting) = (Vec::new(), Vec::new(), Vec::new());
        for message in messages {
            let goes = match message.get_msg_type() {
                MessageType::MsgReadIndex => &mut now,
                MessageType::MsgHeartbeatResponse if message.term == self.durable_term => &mut now,
                MessageType::MsgRequestVote if log_is_handed_out && self.all_durable() => &mut now,
                MessageType::MsgRequestVote if log_is_handed_out => &mut requests,
                _ => &mut waiting,
            };
            goes.push(message);
        }
        (now, requests, waiting)
    }
}
