//! The log as raft reads it: as it will be once everything that was handed out is durable.
//!
//! Writes do not pass through here. They are `Action::Write`s, which the driver executes.
//! `RawNode::advance_append_async` requires that their entries can be read at once, so `cache` holds all entries that
//! are not durable. It also holds the newest durable ones, for followers that are slightly behind.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::fmt;

use raft::eraftpb::{ConfState, Entry, HardState, Snapshot, SnapshotMetadata};
use raft::{Error, GetEntriesContext, RaftState, Result, Storage, StorageError};

use crate::rollback::DiskPosition;

/// The records in the log on disk when the member is opened.
#[derive(Clone, Debug, Default)]
pub struct Records {
    /// Term, vote and commit index.
    pub hard: HardState,
    /// The compaction point: a position that the durable state has reached, with the members there.
    pub point: SnapshotMetadata,
    /// Index and term of the entry before the first one that is kept.
    pub base: SnapshotMetadata,
    /// Index of the last entry.
    pub last: u64,
}

/// Reads durable entries. `Member::step` calls it for entries that the member does not keep in memory: for a follower
/// that is far behind, and after a start.
pub trait Archive {
    /// Entries from `low` to before `high`, at least one, and then as many as `max_bytes` allow.
    fn entries(&self, low: u64, high: u64, max_bytes: usize) -> std::result::Result<Vec<Entry>, Unusable>;
}

/// The log or the state cannot be used, and the member must not vote. The string is a sentence for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unusable(pub String);

impl fmt::Display for Unusable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Unusable {}

/// The approximate memory that an entry takes besides its data.
const ENTRY_BYTES: usize = 64;
/// Far more than a group has members.
const MAX_KNOWN_TERMS: usize = 64;

pub(crate) struct Store {
    archive: Box<dyn Archive + Send>,
    hard: HardState,
    /// The newest durable compaction point.
    point: SnapshotMetadata,
    /// The position of the newest applied change of membership, with the members there.
    changed: SnapshotMetadata,
    /// Index and term of the entry before the first one that can be read.
    base: SnapshotMetadata,
    last: u64,
    /// Entries up to this index are durable, and may leave the cache.
    durable: u64,
    cache: VecDeque<Entry>,
    cache_bytes: usize,
    most_cache_bytes: usize,
    /// The bytes that raft may still read for appends (backlog.rs). None: a read was refused.
    allowance: Cell<Option<usize>>,
    /// The terms of some entries on disk, by index. raft needs one for each append, even for a refused one.
    known_terms: RefCell<BTreeMap<u64, u64>>,
}

impl Store {
    /// `most_cache_bytes`: how many bytes of durable entries are kept in memory.
    pub fn new(records: Records, archive: Box<dyn Archive + Send>, most_cache_bytes: usize) -> Store {
        let Records { mut hard, point, base, last } = records;
        hard.commit = hard.commit.max(point.index);
        hard.term = hard.term.max(point.term);
        Store {
            archive,
            hard,
            changed: point.clone(),
            point,
            base,
            last,
            durable: last,
            cache: VecDeque::new(),
            cache_bytes: 0,
            most_cache_bytes,
            allowance: Cell::new(None),
            known_terms: RefCell::default(),
        }
    }

    /// Lets raft begin reads for appends, until it has read so many bytes.
    pub fn allow(&self, bytes: usize) {
        self.allowance.set(Some(bytes));
    }

    /// Returns the rest of the allowance, or None if a read was refused.
    pub fn end_allowance(&self) -> Option<usize> {
        self.allowance.take()
    }

    pub fn hard(&self) -> &HardState {
        &self.hard
    }

    /// Where the log on disk ends. Call it before the first write.
    pub fn disk_position(&self) -> DiskPosition {
        DiskPosition { term: self.hard.term, index: self.last }
    }

    pub fn set_hard(&mut self, hard: HardState) {
        self.hard = hard;
    }

    pub fn point(&self) -> &SnapshotMetadata {
        &self.point
    }

    pub fn base(&self) -> &SnapshotMetadata {
        &self.base
    }

    /// Makes entries readable at once. Returns whether they replace others.
    pub fn append(&mut self, entries: &[Entry]) -> bool {
        let (Some(first), Some(last)) = (entries.first(), entries.last()) else {
            return false;
        };
        assert!(first.index > self.base.index && first.index <= self.last + 1, "gap in the log");
        let replaces = first.index <= self.last;
        if replaces {
            self.known_terms.get_mut().clear();
        }
        while self.cache.back().is_some_and(|entry| entry.index >= first.index) {
            let entry = self.cache.pop_back().expect("not empty");
            self.cache_bytes -= entry.data.len() + ENTRY_BYTES;
        }
        // the disk has the replaced entries until the new ones are durable
        self.durable = self.durable.min(first.index - 1);
        self.last = last.index;
        self.cache_bytes += entries.iter().map(|entry| entry.data.len() + ENTRY_BYTES).sum::<usize>();
        self.cache.extend(entries.iter().cloned());
        replaces
    }

    /// Whether more than `most_bytes` of entries are not durable. Durable ones take no more than `most_cache_bytes`.
    pub fn waits_for_more_than(&self, most_bytes: usize) -> bool {
        self.cache_bytes > self.most_cache_bytes + most_bytes
    }

    /// Entries up to `index` are durable. The oldest of them may leave the cache.
    pub fn set_durable(&mut self, index: u64) {
        self.durable = self.durable.max(index.min(self.last));
        while self.cache_bytes > self.most_cache_bytes
            && self.cache.front().is_some_and(|entry| entry.index <= self.durable)
        {
            self.drop_front();
        }
    }

    /// Hides entries up to `base` from raft. Call it before the write that removes them, which runs on another thread.
    pub fn truncate(&mut self, base: &SnapshotMetadata) {
        self.base = base.clone();
        while self.cache.front().is_some_and(|entry| entry.index <= self.base.index) {
            self.drop_front();
        }
    }

    /// This compaction point is durable.
    pub fn set_point(&mut self, point: SnapshotMetadata) {
        if point.index > self.point.index {
            self.point = point;
        }
    }

    /// The membership changed at this position.
    pub fn set_changed(&mut self, changed: SnapshotMetadata) {
        self.changed = changed;
    }

    /// A snapshot from the leader replaces the log.
    pub fn restore(&mut self, start: &SnapshotMetadata) {
        self.changed = start.clone();
        self.known_terms.get_mut().clear();
        self.cache.clear();
        self.cache_bytes = 0;
        self.base = start.clone();
        (self.last, self.durable) = (start.index, start.index);
    }

    fn drop_front(&mut self) {
        if let Some(entry) = self.cache.pop_front() {
            self.cache_bytes -= entry.data.len() + ENTRY_BYTES;
        }
    }

    fn check(&self, index: u64) -> Result<()> {
        match index {
            index if index <= self.base.index => Err(Error::Store(StorageError::Compacted)),
            index if index > self.last => Err(Error::Store(StorageError::Unavailable)),
            _ => Ok(()),
        }
    }

    /// Index of the first entry in the cache; older ones are on disk.
    pub fn cached_from(&self) -> u64 {
        self.cache.front().map_or(self.last + 1, |entry| entry.index)
    }

    fn read_disk(&self, low: u64, high: u64, max_bytes: usize) -> Result<Vec<Entry>> {
        let found = self.archive.entries(low, high, max_bytes).map_err(unreadable)?;
        let mut terms = self.known_terms.borrow_mut();
        if terms.len() >= MAX_KNOWN_TERMS {
            terms.clear();
        }
        terms.extend(found.last().map(|entry| (entry.index, entry.term)));
        Ok(found)
    }

    /// Entries `low..high`, at least one and then as many as `max_size` bytes allow.
    fn read(&self, low: u64, high: u64, max_size: u64) -> Result<Vec<Entry>> {
        let mut found: Vec<Entry> = Vec::new();
        let cached_from = self.cached_from();
        if low < cached_from {
            let (end, max) = (high.min(cached_from), usize::try_from(max_size).unwrap_or(usize::MAX));
            found = self.read_disk(low, end, max)?;
        }
        let mut size: u64 = found.iter().map(entry_bytes).sum();
        let next = low + found.len() as u64;
        if next < cached_from {
            return Ok(found); // the size limit was reached on disk
        }
        for entry in self.cache.range((next - cached_from) as usize..(high - cached_from) as usize) {
            size = size.saturating_add(entry_bytes(entry));
            if size > max_size && !found.is_empty() {
                break;
            }
            found.push(entry.clone());
        }
        Ok(found)
    }
}

fn unreadable(error: Unusable) -> Error {
    Error::Store(StorageError::Other(error.into()))
}

impl Storage for Store {
    fn initial_state(&self) -> Result<RaftState> {
        let members: ConfState = self.point.get_conf_state().clone();
        Ok(RaftState::new(self.hard.clone(), members))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> Result<Vec<Entry>> {
        let max_size = max_size.into().unwrap_or(u64::MAX);
        self.check(low)?;
        self.check(high - 1)?;
        if !context.can_async() {
            return self.read(low, high, max_size); // not for an append
        }
        let allowance = self.allowance.take().filter(|bytes| *bytes > 0);
        let allowance = allowance.ok_or(Error::Store(StorageError::LogTemporarilyUnavailable))?;
        let found = self.read(low, high, max_size)?;
        self.allow(allowance.saturating_sub(found.iter().map(entry_bytes).sum::<u64>() as usize));
        Ok(found)
    }

    fn term(&self, index: u64) -> Result<u64> {
        if index == self.base.index {
            return Ok(self.base.term);
        }
        self.check(index)?;
        let cached_from = self.cached_from();
        if index >= cached_from {
            return Ok(self.cache[(index - cached_from) as usize].term);
        }
        if let Some(term) = self.known_terms.borrow().get(&index) {
            return Ok(*term);
        }
        let found = self.read_disk(index, index + 1, 0)?;
        found.first().map(|entry| entry.term).ok_or(Error::Store(StorageError::Unavailable))
    }

    fn first_index(&self) -> Result<u64> {
        Ok(self.base.index + 1)
    }

    fn last_index(&self) -> Result<u64> {
        Ok(self.last)
    }

    /// The position at which the log of the follower `to` has to begin, and the members there. The driver copies the
    /// snapshot itself, from any member that has applied that position. A follower that joined after the compaction
    /// point begins where it joined.
    ///
    /// Temporarily unavailable, so that raft asks again, while a truncation is not durable, or if `to` is not a member
    /// there. A follower refuses a snapshot that does not name it.
    fn snapshot(&self, at_least: u64, to: u64) -> Result<Snapshot> {
        let fits = |start: &&SnapshotMetadata| {
            let members = start.get_conf_state();
            let is_member = members.voters.contains(&to) || members.learners.contains(&to);
            is_member && start.index >= at_least.max(self.base.index)
        };
        match [&self.point, &self.changed].into_iter().find(fits) {
            Some(start) => {
                let mut snapshot = Snapshot::default();
                snapshot.set_metadata(start.clone());
                Ok(snapshot)
            }
            None => Err(Error::Store(StorageError::SnapshotTemporarilyUnavailable)),
        }
    }
}

fn entry_bytes(entry: &Entry) -> u64 {
    u64::from(protobuf::Message::compute_size(entry))
}
