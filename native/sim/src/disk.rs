//! A model of the log on disk. It holds what is durable. host.rs decides what remains of the writes that were under way
//! when a process or the power failed.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};

use raft::eraftpb::{ConfState, Entry, HardState, SnapshotMetadata};
use tinysns_member::{Archive, Proofs, Records, Unusable, Write};

use crate::check::Members;
use crate::entry::bytes_of;

/// The log of one member: its records and entries.
#[derive(Clone, Debug, Default)]
pub struct Log {
    /// Term, vote and commit index.
    pub hard: HardState,
    /// The compaction point.
    pub point: SnapshotMetadata,
    /// The position before the first entry.
    pub base: SnapshotMetadata,
    pub proofs: Proofs,
    entries: VecDeque<Entry>,
}

impl Log {
    /// The log of a new group begins at index 1 of term 1, which stands for the empty state. Without voters: the empty
    /// log of a member that joins later.
    pub fn created(members: &Members) -> Log {
        let Members { voters, learners } = members.clone();
        let mut log = Log::default();
        if !voters.is_empty() {
            (log.hard.term, log.hard.commit) = (1, 1);
            (log.base.index, log.base.term) = (1, 1);
            log.base.set_conf_state(ConfState { voters, learners, ..ConfState::default() });
            log.point = log.base.clone();
        }
        log
    }

    /// The index of the last entry.
    pub fn last(&self) -> u64 {
        self.base.index + self.entries.len() as u64
    }

    pub fn records(&self) -> Records {
        let (hard, point, base) = (self.hard.clone(), self.point.clone(), self.base.clone());
        Records { hard, point, base, last: self.last() }
    }

    pub fn entry(&self, index: u64) -> Option<&Entry> {
        self.entries.get(index.checked_sub(self.base.index + 1)? as usize)
    }

    /// The term at this index, which is also known for the position before the first entry.
    pub fn term(&self, index: u64) -> Option<u64> {
        if index == self.base.index {
            return Some(self.base.term);
        }
        self.entry(index).map(|entry| entry.term)
    }

    /// Whether this log holds that entry, or begins after it.
    pub fn holds(&self, index: u64, term: u64) -> bool {
        index < self.base.index || self.term(index) == Some(term)
    }

    /// Executes all of a write.
    pub fn execute(&mut self, write: &Write) {
        if let Some(start) = &write.restore {
            (self.base, self.point) = (start.clone(), start.clone());
            self.entries.clear();
        }
        if let Some(hard) = &write.hard {
            self.hard = hard.clone();
        }
        if let Some(first) = write.entries.first() {
            assert!(first.index > self.base.index, "A write fits the log.\n  {} is compacted", first.index);
            self.entries.truncate((first.index - self.base.index - 1) as usize);
        }
        for entry in &write.entries {
            assert_eq!(entry.index, self.last() + 1, "A write fits the log.");
            self.entries.push_back(entry.clone());
        }
        if let Some(compaction) = &write.compact {
            let base = &compaction.base;
            assert_eq!(self.term(base.index), Some(base.term), "A compaction ends at an entry of the log.");
            self.entries.drain(..(base.index - self.base.index) as usize);
            (self.base, self.point) = (base.clone(), compaction.point.clone());
        }
    }

    /// Removes the last entries although they were durable.
    pub fn lose_tail(&mut self, entries: usize) {
        self.entries.truncate(self.entries.len().saturating_sub(entries));
        self.hard.commit = self.hard.commit.min(self.last());
    }
}

/// A log that the member reads while the world writes it.
#[derive(Clone, Debug, Default)]
pub struct Disk(Arc<Mutex<Log>>);

impl Disk {
    pub fn new(log: Log) -> Disk {
        Disk(Arc::new(Mutex::new(log)))
    }

    pub fn log(&self) -> MutexGuard<'_, Log> {
        self.0.lock().expect("one thread runs a world")
    }
}

impl Archive for Disk {
    fn entries(&self, low: u64, high: u64, max_bytes: usize) -> Result<Vec<Entry>, Unusable> {
        let log = self.log();
        let (mut found, mut size) = (Vec::new(), 0);
        for index in low..high {
            let missing = || Unusable(format!("entry {index} is read, but is not on disk"));
            let entry = log.entry(index).ok_or_else(missing)?;
            size += bytes_of(entry);
            if size > max_bytes && !found.is_empty() {
                break;
            }
            found.push(entry.clone());
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(writes: &[(u64, u64, u64)]) -> Log {
        let mut log = Log::created(&Members { voters: vec![1, 2, 3], learners: vec![] });
        for (first, term, count) in writes {
            let entry = |index| Entry { index, term: *term, ..Entry::default() };
            log.execute(&Write { entries: (*first..first + count).map(entry).collect(), ..Write::default() });
        }
        log
    }

    #[test]
    fn the_first_entry_of_a_write_replaces_all_after_it() {
        let log = log(&[(2, 2, 5), (4, 3, 1)]);
        assert_eq!((log.last(), log.term(3), log.term(4)), (4, Some(2), Some(3)));
    }

    #[test]
    #[should_panic(expected = "A write fits the log.")]
    fn a_write_leaves_no_gap() {
        log(&[(2, 2, 1), (4, 2, 1)]);
    }

    #[test]
    fn a_read_returns_at_least_one_entry_and_fails_beyond_the_end() {
        let disk = Disk::new(log(&[(2, 2, 2)]));
        assert_eq!(disk.entries(2, 4, 0).expect("both are on disk").len(), 1);
        assert!(disk.entries(3, 5, 1 << 20).is_err());
    }
}
