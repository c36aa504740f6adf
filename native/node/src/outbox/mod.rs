//! Passes events and committed entries to Python, and wakes it through an eventfd. It signals once, until Python polls.
//!
//! The outbox is bounded. Beyond `UNTAKEN_BYTES` it keeps only the indexes of committed entries. It reads the entries
//! from the log when Python takes them.

mod entries;
mod news;
mod output;

use std::os::fd::{AsRawFd, OwnedFd, RawFd};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use raft::eraftpb::{Entry, EntryType};
use rustix::event::{eventfd, EventfdFlags};
use tinysns_member::Archive;

use self::entries::{Entries, Next};
use self::news::News;
pub use self::output::{Batch, Contact, DiskState, Health, Loss, Made, Output};
use crate::clock;
use crate::disk::fail_stop;
use crate::disk::log::Log;

/// Bytes of entries that are kept in memory for Python.
const UNTAKEN_BYTES: usize = 32 << 20;
/// A longer delay counts as this one in `owner_late`. A single pause of Python must not look like a busy machine.
const MAX_LATE: Duration = Duration::from_millis(3);

pub struct Outbox {
    untaken: Mutex<Untaken>,
    /// Held while entries are taken, so that they stay in order.
    taking: Mutex<()>,
    eventfd: OwnedFd,
    log: Arc<Log>,
    applied: AtomicU64,
    wakes: AtomicU64,
    /// See `owner_late`.
    late_ns: AtomicU64,
}

struct Untaken {
    news: News,
    entries: Entries,
    /// When Python was woken, if it has not polled since.
    signalled: Option<Duration>,
}

impl Outbox {
    pub fn new(log: Arc<Log>) -> std::io::Result<Outbox> {
        Outbox::with_limit(log, UNTAKEN_BYTES)
    }

    fn with_limit(log: Arc<Log>, most_bytes: usize) -> std::io::Result<Outbox> {
        let untaken = Untaken { news: News::default(), entries: Entries::new(most_bytes), signalled: None };
        Ok(Outbox {
            untaken: Mutex::new(untaken),
            taking: Mutex::default(),
            eventfd: eventfd(0, EventfdFlags::CLOEXEC | EventfdFlags::NONBLOCK)?,
            log,
            applied: AtomicU64::new(0),
            wakes: AtomicU64::new(0),
            late_ns: AtomicU64::new(0),
        })
    }

    pub fn fileno(&self) -> RawFd {
        self.eventfd.as_raw_fd()
    }

    /// The index that Python has applied.
    pub fn applied(&self) -> u64 {
        self.applied.load(Relaxed)
    }

    pub fn set_applied(&self, index: u64) {
        self.applied.fetch_max(index, Relaxed);
    }

    /// How often Python was woken.
    pub fn wakes(&self) -> u64 {
        self.wakes.load(Relaxed)
    }

    /// How long Python takes to poll when it is woken, on average over about the last 16 times.
    pub fn owner_late(&self) -> Duration {
        Duration::from_nanos(self.late_ns.load(Relaxed))
    }

    fn untaken(&self) -> MutexGuard<'_, Untaken> {
        self.untaken.lock().expect("no thread panics with it: nothing in here does")
    }

    /// Called by the event loop before a snapshot replaces the log: drops the committed entries that Python
    /// has not taken.
    pub fn discard_committed(&self) {
        self.untaken().entries.discard();
    }

    /// Called by the event loop: adds the results of a turn, and wakes Python if `wake`.
    pub fn publish(&self, made: impl IntoIterator<Item = Made>, wake: bool) {
        let mut untaken = self.untaken();
        for made in made {
            match made {
                Made::Output(output) => untaken.news.push(output),
                Made::Commit(entry) => untaken.entries.push(entry),
            }
        }
        if wake && !(untaken.news.is_empty() && untaken.entries.is_empty()) {
            self.signal(&mut untaken);
        }
    }

    fn signal(&self, untaken: &mut Untaken) {
        if untaken.signalled.is_none() {
            untaken.signalled = Some(clock::monotonic());
            self.wakes.fetch_add(1, Relaxed);
            rustix::io::write(&self.eventfd, &1u64.to_ne_bytes()).expect("an eventfd can be written");
        }
    }

    /// Called by Python: returns all events. Clears the signal before it looks, so that later events signal again.
    pub fn poll(&self) -> Vec<Output> {
        let _ = rustix::io::read(&self.eventfd, &mut [0u8; 8]); // fails if there was no signal
        let mut untaken = self.untaken();
        if let Some(since) = untaken.signalled.take() {
            let (late, average) = (clock::monotonic() - since, self.owner_late());
            let late = late.min(MAX_LATE);
            self.late_ns.store((average - average / 16 + late / 16).as_nanos() as u64, Relaxed);
        }
        untaken.news.take()
    }

    /// Called by Python: returns the next entries, about `most_bytes` but at least one. Signals again if more are left.
    pub fn committed(&self, most_bytes: usize) -> Option<Batch> {
        let _one_at_a_time = self.taking.lock().expect("no thread panics with it: nothing in here does");
        let mut untaken = self.untaken();
        let (next, void) = (untaken.entries.take(most_bytes)?, untaken.entries.void);
        drop(untaken);
        let batch = match next {
            Next::Ready(batch) => batch,
            Next::Read { low, high } => self.read(low, high, most_bytes, void)?,
        };
        let mut untaken = self.untaken();
        if !untaken.entries.is_empty() {
            self.signal(&mut untaken);
        }
        Some(batch)
    }

    /// Reads entries from the log. Does not hold the lock during the read, because the event loop must not wait for the
    /// disk.
    fn read(&self, low: u64, high: u64, most_bytes: usize, void: u64) -> Option<Batch> {
        let found = self.log.entries(low, high + 1, most_bytes);
        let mut untaken = self.untaken();
        if untaken.entries.void != void {
            return None; // a snapshot has replaced the log
        }
        let found = found.unwrap_or_else(|unusable| fail_stop(&unusable.0));
        let index = found.last().expect("at least one is found").index;
        untaken.entries.have_read(index);
        let ours = |entry: &Entry| entry.get_entry_type() == EntryType::EntryNormal && !entry.data.is_empty();
        let entries = found.into_iter().filter(ours).map(|entry| (entry.index, entry.data)).collect();
        Some(Batch { entries, index })
    }

    /// Called before the log is closed, after the event loop has ended. Drops the entries that would have to
    /// be read from it.
    pub fn close(&self) {
        let _not_while_reading = self.taking.lock().expect("no thread panics with it: nothing in here does");
        self.untaken().entries.discard_unread();
    }
}

#[cfg(test)]
mod tests {
    use tinysns_member::{Committed, Write};

    use super::*;
    use crate::tests::{entries, log_in, Folder};

    const ENTRY: usize = 10_000;

    fn commit(index: u64) -> Made {
        Made::Commit(Committed { index, term: 1, data: vec![index as u8; ENTRY].into(), own: vec![] })
    }

    #[test]
    fn what_is_too_much_for_the_memory_comes_from_the_log() {
        let folder = Folder::new();
        let log = log_in(&folder);
        log.found(&[1]).expect("it is new");
        log.write(&[Write { entries: entries(2..=60, ENTRY), ..Write::default() }]).expect("there is room");
        let outbox = Outbox::with_limit(log, 32 * ENTRY).expect("there is eventfd");
        outbox.publish((2..=60).map(commit), true);
        let (mut next, mut batches) = (2, 0);
        while let Some(Batch { entries, index }) = outbox.committed(4 * ENTRY) {
            batches += 1;
            for (at, data) in entries {
                assert_eq!((at, data), (next, vec![next as u8; ENTRY].into()));
                next += 1;
            }
            assert_eq!(index, next - 1);
        }
        assert_eq!(next, 61);
        assert!((13..30).contains(&batches), "{batches}");
        assert!(outbox.poll().is_empty());
        outbox.publish([], true);
        assert_eq!(outbox.untaken().signalled, None);
    }

    #[test]
    fn it_signals_once_until_it_was_asked_and_again_for_what_is_left() {
        let folder = Folder::new();
        let outbox = Outbox::new(log_in(&folder)).expect("there is eventfd");
        let readable = || rustix::io::read(&outbox.eventfd, &mut [0u8; 8]).is_ok();
        outbox.publish([commit(1)], false);
        assert!(!readable());
        outbox.publish([commit(2)], true);
        assert!(readable());
        outbox.publish([commit(3)], true);
        assert!(!readable());
        assert!(outbox.poll().is_empty());
        assert_eq!(outbox.committed(1).map(|batch| batch.index), Some(1));
        assert!(readable());
        assert!(outbox.poll().is_empty());
        assert_eq!(outbox.committed(usize::MAX).map(|batch| batch.index), Some(3));
        assert_eq!((outbox.committed(1), readable(), outbox.wakes()), (None, false, 2));
    }
}
