//! Invariants that hold at every step. The checks look at the frames, writes and entries that a member hands out, and
//! at the model disks. None relies on what a member reports about itself. A broken invariant panics with its sentence.

mod committed;
mod costs;
mod members;
mod sent;

use std::collections::BTreeMap;

use tinysns_member::{NodeId, Write};

use crate::agenda::Pid;
use crate::disk::{Disk, Log};
use crate::entry::{digest_of, Command};
use crate::state::State;

pub use costs::{ONE_COPY, SHORT_TURNS};
pub use members::Members;

pub const DURABLE_FIRST: &str = "Votes and acknowledgements are durable before they are sent.";
pub const ON_A_QUORUM: &str = "An entry is committed when a quorum has it on disk.";
pub const READS: &str = "A read sees every write that was acknowledged, and all that any read saw, before it began.";

/// A committed entry, as the first member handed it out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Fixed {
    term: u64,
    data: u64,
}

/// The facts about the whole group that the checks compare.
#[derive(Default)]
pub struct Checker {
    /// Including those of removed members.
    disks: BTreeMap<NodeId, Disk>,
    /// The durable term and vote of each member.
    votes: BTreeMap<NodeId, (u64, u64)>,
    leaders: BTreeMap<u64, (NodeId, Pid)>,
    /// By (index, term): a checksum of the entry, and the term of the one before it.
    entries: BTreeMap<(u64, u64), (u64, u64)>,
    committed: BTreeMap<u64, Fixed>,
    /// A checksum of the state after each committed entry.
    states: Vec<u64>,
    state: State,
    /// The members from an index on.
    memberships: Vec<(u64, Members)>,
    /// The index at which each command was executed.
    done: BTreeMap<Command, u64>,
    /// The last position that any client has seen.
    revealed: u64,
    /// By the follower: the last snapshot that it was sent, until it has caught up or may need another one.
    copies: BTreeMap<NodeId, costs::Snapshot>,
    /// Switches off the checks that find a planted bug at once. The others must find its consequences.
    pub only_consequences: bool,
}

impl Checker {
    pub fn new(members: Members) -> Checker {
        // the log begins at index 1, which stands for the empty state
        let state = State { position: 1, ..State::default() };
        let states = vec![state.digest; 2];
        Checker { memberships: vec![(1, members)], state, states, ..Checker::default() }
    }

    pub fn add_disk(&mut self, node: NodeId, disk: Disk) {
        self.disks.insert(node, disk);
    }

    /// A member reports that it leads in this term, to its driver or to others.
    pub fn leads(&mut self, node: NodeId, pid: Pid, term: u64) {
        let leader = *self.leaders.entry(term).or_insert((node, pid));
        assert_eq!(leader, (node, pid), "A term has at most one leader.\n  Term {term}, (node, pid)");
    }

    /// A member hands out a write. `before`: the log with all earlier writes.
    pub fn write(&mut self, node: NodeId, write: &Write, before: &Log) {
        let Some(first) = write.entries.first() else { return };
        let mut previous = write.restore.as_ref().map(|start| start.term).or_else(|| before.term(first.index - 1));
        for entry in &write.entries {
            let (index, term) = (entry.index, entry.term);
            let Some(term_before) = previous.replace(term) else { break };
            let written = (digest_of(entry), term_before);
            let known = *self.entries.entry((index, term)).or_insert(written);
            assert_eq!(
                known, written,
                "Two logs with an entry of the same index and term are equal up to it.\n  n{node}, entry {index}"
            );
        }
        for entry in &write.entries {
            let Some(fixed) = self.committed.get(&entry.index) else { break };
            let replaces = entry.term != fixed.term && before.term(entry.index) == Some(fixed.term);
            assert!(!replaces, "A committed entry never changes.\n  n{node} replaces entry {}", entry.index);
        }
    }

    /// A write becomes durable.
    pub fn durable(&mut self, node: NodeId, write: &Write) {
        let Some(hard) = &write.hard else { return };
        let (term, vote) = self.votes.insert(node, (hard.term, hard.vote)).unwrap_or_default();
        let forward = hard.term > term || hard.term == term && (vote == 0 || hard.vote == vote);
        assert!(
            forward || self.only_consequences,
            "A durable term or vote never goes back.\n  n{node}: {hard:?} after term {term} vote {vote}"
        );
    }

    /// The last position that any client has seen.
    pub fn revealed(&self) -> u64 {
        self.revealed
    }

    /// A member acknowledges a write to its client.
    pub fn acknowledged(&mut self, node: NodeId, command: Command) {
        let index = self.done.get(&command);
        let index = index.unwrap_or_else(|| panic!("An acknowledged write is committed.\n  n{node}, {command:?}"));
        self.revealed = self.revealed.max(*index);
    }

    /// A member answers a read from its state at `position`. `min_position`: see `Read`.
    pub fn answered(&mut self, node: NodeId, min_position: u64, position: u64) {
        assert!(
            position >= min_position,
            "{READS}\n  n{node} answers from {position}; {min_position} was known before"
        );
        self.revealed = self.revealed.max(position);
    }

    pub fn last_committed(&self) -> u64 {
        self.state.position
    }

    /// Whether this member has led a term that is not the newest one with a leader.
    pub fn was_deposed(&self, node: NodeId) -> bool {
        self.leaders.values().rev().skip(1).any(|(leader, _)| *leader == node)
    }

    /// The number of terms that had a leader.
    pub fn terms_led(&self) -> u64 {
        self.leaders.len() as u64
    }

    /// The number of writes of this session that were executed.
    pub fn executed(&self, session: u64) -> u64 {
        self.state.last(session)
    }
}
