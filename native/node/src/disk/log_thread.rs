//! The thread that writes the log, so that no other thread waits for an fsync.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::sync::Arc;

use tinysns_member::{NodeId, Timing, Write};

use super::fail_stop;
use super::log::Log;
use super::space::{Space, SpaceNote};
use crate::clock;
use crate::inbox::Inbox;
use crate::outbox::DiskState;

/// A job for the log thread.
pub enum Job {
    Write(Box<Write>),
    /// Store the newest `life` of each peer.
    Remember(BTreeMap<NodeId, u64>),
    /// A compaction is durable: remove files that have no other entries.
    Purge,
}

/// The approximate limit for the bytes of entries in one append. Further writes wait for the next one.
const APPEND_BYTES: usize = 16 << 20;

pub struct LogThread {
    pub log: Arc<Log>,
    pub path: PathBuf,
    pub reserve_bytes: u64,
    pub jobs: Receiver<Job>,
    pub inbox: Arc<Inbox>,
    pub space: Arc<SpaceNote>,
}

impl LogThread {
    /// Runs until the other end of `jobs` is dropped and all jobs are done.
    pub fn run(self) {
        let mut measured = clock::monotonic();
        let mut state = self.space.get().disk_state(self.reserve_bytes);
        loop {
            match self.jobs.recv_timeout(Timing::SPACE_IDLE) {
                Ok(Job::Purge) => self.purge(),
                Ok(Job::Remember(heard)) => self.remember(&heard),
                Ok(Job::Write(first)) => {
                    if self.write(*first) {
                        self.purge();
                    }
                    if clock::monotonic() < measured + Timing::SPACE_BUSY {
                        continue;
                    }
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
            measured = clock::monotonic();
            self.measure(&mut state);
        }
    }

    /// Executes all waiting writes with one append and one fsync. Returns whether a purge must follow.
    fn write(&self, first: Write) -> bool {
        let mut bytes = data_bytes(&first);
        let mut writes = vec![first];
        let mut purge = false;
        while bytes < APPEND_BYTES && !purge {
            match self.jobs.try_recv() {
                Ok(Job::Write(write)) => {
                    bytes += data_bytes(&write);
                    writes.push(*write);
                }
                Ok(Job::Remember(heard)) => self.remember(&heard), // before the writes ahead of it, which does no harm
                Ok(Job::Purge) => purge = true,
                Err(_) => break,
            }
        }
        let before = self.log.notes.spent();
        self.must_be_written(self.log.write(&writes));
        let took = self.log.notes.spent() - before;
        self.log.notes.note_write(took);
        self.inbox.written(writes.last().expect("there is the first").order, took);
        purge
    }

    fn remember(&self, heard: &BTreeMap<NodeId, u64>) {
        self.must_be_written(self.log.remember(heard));
    }

    fn must_be_written(&self, result: raft_engine::Result<()>) {
        if let Err(error) = result {
            fail_stop(&format!("the log in {} cannot be written ({error})", self.path.display()));
        }
    }

    fn purge(&self) {
        if let Err(error) = self.log.purge() {
            fail_stop(&format!("the log in {} cannot be compacted ({error})", self.path.display()));
        }
        self.log.measure(); // the former size would start another compaction
    }

    /// Wakes the event loop only if the health of the disk has changed.
    fn measure(&self, state: &mut DiskState) {
        self.log.measure();
        let Ok(space) = Space::of(&self.path) else { return }; // keeps the last result
        self.space.set(space);
        let measured = space.disk_state(self.reserve_bytes);
        if measured != std::mem::replace(state, measured) {
            self.inbox.wake();
        }
    }
}

fn data_bytes(write: &Write) -> usize {
    write.entries.iter().map(|entry| entry.data.len()).sum()
}
