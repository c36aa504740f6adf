//! The log on disk: a raft-engine folder with the entries of one raft group, and three records.
//!
//! | record | holds |
//! |---|---|
//! | `hard` | term, vote and commit index (raft's HardState) |
//! | `point` | the compaction point: a position that the durable state machine has reached, with the members there |
//! | `base` | index and term of the entry just before the first one that is kept |
//!
//! Records and entries change in one atomic batch. Their names and the group id must stay, so that logs of
//! release 0.1.0 open.
//!
//! peers.rs keeps two more records, about the other members.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, RwLock};

use raft::eraftpb::{ConfState, Entry, HardState, SnapshotMetadata};
use raft_engine::internals::LogQueue;
use raft_engine::{Command, Config, Engine, Error, LogBatch, MessageExt, ReadableSize, RecoveryMode};
use rustix::fs::{fadvise, Advice};
use tinysns_member::{Archive, NodeId, Proofs, Records, Unusable, Write};

use super::file_system::NotedFiles;
use super::io_notes::IoNotes;
use super::log_files;
use crate::settings::StartError;

/// The only raft group.
const GROUP: u64 = 1;

/// Makes raft-engine return from a write only once it is durable.
const SYNC: bool = true;

const HARD: &[u8] = b"hard";
const POINT: &[u8] = b"point";
const BASE: &[u8] = b"base";

/// A process that cannot read an entry leaves this file in the log's folder, and ends. The next start then reads all
/// entries, to report which one is damaged.
const UNREADABLE: &str = "unreadable";

/// A process whose leader lacks an applied entry leaves this file, with a sentence for people, and ends. No process
/// starts from this log again.
const DIVERGED: &str = "diverged";

/// Gives raft-engine the index of an entry.
struct Indexed;

impl MessageExt for Indexed {
    type Entry = Entry;

    fn index(entry: &Entry) -> u64 {
        entry.index
    }
}

/// An open log. One thread writes and purges it, and any thread reads it.
pub struct Log {
    path: PathBuf,
    /// None once it is closed.
    engine: RwLock<Option<Engine<NotedFiles>>>,
    pub notes: Arc<IoNotes>,
    /// The last result of `measure`.
    bytes: AtomicU64,
    /// Proofs that join the next batch (peers.rs).
    pub(super) new_proofs: Mutex<Option<Proofs>>,
}

impl Log {
    /// Opens the log, or creates an empty one. Cuts off the torn end that a crash leaves in the newest file. If the log
    /// has lost more than that, later checks notice it (ARCHITECTURE.md, rules 6 and 14).
    pub fn open(path: &Path, file_mb: u64, keep_mb: u64) -> Result<Log, StartError> {
        let dir = path.to_str().ok_or_else(|| StartError::Invalid("the log's path is not UTF-8".into()))?.to_owned();
        let files = Arc::new(NotedFiles::default());
        let config = Config {
            dir,
            recovery_mode: RecoveryMode::TolerateTailCorruption,
            target_file_size: ReadableSize::mb(file_mb),
            purge_threshold: ReadableSize::mb(keep_mb),
            enable_log_recycle: false, // a kill leaves a gap after the files that wait for reuse (log_files.rs)
            recovery_threads: 2,
            ..Config::default()
        };
        if path.join(UNREADABLE).exists() {
            drop_cached_copies(path)?; // first, because the engine writes its newest files again from what it reads
        }
        let engine = Engine::open_with_file_system(config, files.clone()).map_err(|error| not_opened(path, error))?;
        Ok(Log {
            path: path.to_owned(),
            engine: RwLock::new(Some(engine)),
            notes: files.notes.clone(),
            bytes: AtomicU64::new(0),
            new_proofs: Mutex::default(),
        })
    }

    /// Creates the log of a new group. With voters, it begins as if a state had been applied up to `index` in term 1.
    /// All members have the same state: an empty one at index 1, or a restored backup. Without voters, the log is
    /// empty, and the member waits until a leader adds it.
    ///
    /// Can be repeated after an interruption: does nothing if the log was created in the same way and never used.
    pub fn found_behind(&self, voters: &[NodeId], learners: &[NodeId], index: u64) -> Result<(), StartError> {
        let mut distinct = [voters, learners].concat();
        distinct.sort_unstable();
        distinct.dedup();
        if distinct.contains(&0) || distinct.len() != voters.len() + learners.len() {
            return Err(StartError::Invalid("members must be distinct numbers from 1 on".into()));
        }
        let (start, hard) = beginning(voters, learners, index);
        if self.is_founded() {
            let found = self.records()?;
            let unused = found.hard == hard && found.base == start && found.point == start && found.last == start.index;
            return if unused { Ok(()) } else { Err(founded_already(&found).into()) };
        }
        let write = Write { hard: Some(hard), restore: Some(start), ..Write::default() };
        self.write(&[write]).map_err(|error| self.unusable("it cannot be written", error))
    }

    /// Creates the log of a group with an empty state.
    #[cfg(test)]
    pub fn found(&self, voters: &[NodeId]) -> Result<(), StartError> {
        self.found_behind(voters, &[], 1)
    }

    fn is_founded(&self) -> bool {
        self.with(|engine| Ok(engine.get(GROUP, BASE).is_some())).unwrap_or(false)
    }

    /// Reads the records, and checks that they fit the entries. Never creates a log: a member that lost its disk must
    /// not vote again (ARCHITECTURE.md, rules 7 and 13).
    pub fn records(&self) -> Result<Records, Unusable> {
        if !self.is_founded() {
            return Err(Unusable("this log was never created, or was lost".into()));
        }
        let hard: HardState = self.record(HARD)?;
        let (point, base): (SnapshotMetadata, SnapshotMetadata) = (self.record(POINT)?, self.record(BASE)?);
        let ends = |engine: &Engine<_>| Ok((engine.first_index(GROUP), engine.last_index(GROUP)));
        let (first, last) = self.with(ends).map_err(|error| damaged(error.to_string()))?;
        let (first, last) = (first.unwrap_or(base.index + 1), last.unwrap_or(base.index));
        if first != base.index + 1 || point.index < base.index || last < point.index.max(hard.commit) {
            return Err(damaged(format!(
                "entries {first} to {last} do not fit base {}, compaction point {} and commit {}",
                base.index, point.index, hard.commit
            )));
        }
        Ok(Records { hard, point, base, last })
    }

    /// Reads all entries if an earlier process could not read one.
    pub fn check_entries(&self, records: &Records) -> Result<(), StartError> {
        let mark = self.path.join(UNREADABLE);
        if !mark.exists() {
            return Ok(());
        }
        for index in records.base.index + 1..=records.last {
            self.fetch(index, index + 1, 0)
                .map_err(|error| self.unusable(&format!("entry {index} cannot be read"), error))?;
        }
        fs::remove_file(mark).map_err(|error| no_access(&self.path, &error))
    }

    /// Call this after all checks: in a damaged log, the abandoned files can hold data.
    pub fn delete_abandoned_files(&self) -> Result<(), StartError> {
        let first = |queue| self.with(|engine| Ok(engine.file_span(queue).0)).unwrap_or(0);
        log_files::delete_abandoned(&self.path, first(LogQueue::Append), first(LogQueue::Rewrite))
            .map_err(|error| no_access(&self.path, &error))
    }

    /// Refuses this log from the next start on, for this reason.
    pub fn mark_diverged(&self, sentence: &str) {
        let write = |mut mark: File| mark.write_all(sentence.as_bytes()).and_then(|()| mark.sync_all());
        let _ = File::create(self.path.join(DIVERGED)).and_then(write); // without it, the next process stops again
    }

    /// Refuses a log that `mark_diverged` has marked.
    pub fn check_not_diverged(&self) -> Result<(), StartError> {
        match fs::read_to_string(self.path.join(DIVERGED)) {
            Ok(sentence) if !sentence.is_empty() => Err(Unusable(sentence).into()),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(no_access(&self.path, &error)),
            _ => Ok(()),
        }
    }

    /// Returns about `max_bytes` of entries from `low` on, for display. None: they cannot be read, for example because
    /// a write has just removed them. That does not count as damage.
    pub fn peek(&self, low: u64, max_bytes: usize) -> Option<Vec<Entry>> {
        match self.with(|engine| Ok(engine.last_index(GROUP))).ok()? {
            Some(last) if last >= low => self.fetch(low, last + 1, max_bytes).ok(),
            _ => Some(Vec::new()),
        }
    }

    fn fetch(&self, low: u64, high: u64, max_bytes: usize) -> raft_engine::Result<Vec<Entry>> {
        let fetch = |engine: &Engine<_>| {
            let mut found = Vec::new();
            engine.fetch_entries_to::<Indexed>(GROUP, low, high, Some(max_bytes), &mut found).map(|_| found)
        };
        // tries twice: a purge may have moved the entries to another file after their place was looked up
        let found = self.with(fetch).or_else(|_| self.with(fetch))?;
        if found.is_empty() && low < high {
            return Err(Error::EntryNotFound);
        }
        Ok(found)
    }

    /// Creates the file `UNREADABLE`, because the process is about to end. The next start reports the damage.
    fn leave_mark(&self, error: &Error) {
        let _ = fs::write(self.path.join(UNREADABLE), format!("{error}\n")); // may fail with the disk
    }

    /// An error of the operating system is no damage: the data may be intact.
    fn unusable(&self, what: &str, error: Error) -> StartError {
        match error {
            Error::Io(error) => no_access(&self.path, &error),
            error => damaged(format!("{what} ({error})")).into(),
        }
    }

    fn record<M: protobuf::Message>(&self, name: &[u8]) -> Result<M, Unusable> {
        let label = String::from_utf8_lossy(name);
        match self.with(|engine| engine.get_message(GROUP, name)) {
            Ok(Some(record)) => Ok(record),
            Ok(None) => Err(damaged(format!("the record '{label}' is missing"))),
            Err(error) => Err(damaged(format!("the record '{label}': {error}"))),
        }
    }

    /// Executes writes, oldest first, as one append and one fsync.
    pub fn write(&self, writes: &[Write]) -> raft_engine::Result<()> {
        let mut batch = LogBatch::default();
        for write in writes {
            add(&mut batch, write)?;
        }
        self.add_new_proofs(&mut batch)?;
        self.with(|engine| engine.write(&mut batch, SYNC)).map(drop)
    }

    /// Removes files that have only compacted entries.
    pub fn purge(&self) -> raft_engine::Result<()> {
        let purged = self.with(Engine::purge_expired_files); // can move entries, and fails if it cannot read them
        purged.map(drop).inspect_err(|error| self.leave_mark(error))
    }

    /// Updates `bytes`, or keeps it if the folder cannot be read. Only the thread that purges may call this.
    pub fn measure(&self) {
        if let Ok(bytes) = log_files::total_bytes(&self.path) {
            self.bytes.store(bytes, Relaxed);
        }
    }

    /// The size of the files on the disk, at the last `measure`.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// Closes the files, so that they can be opened again. Later calls fail.
    pub fn close(&self) {
        *self.engine.write().expect("no thread panics with it") = None;
    }

    pub(super) fn with<T>(
        &self,
        ask: impl FnOnce(&Engine<NotedFiles>) -> raft_engine::Result<T>,
    ) -> raft_engine::Result<T> {
        match &*self.engine.read().expect("no thread panics with it") {
            Some(engine) => ask(engine),
            None => Err(Error::Other("it is closed".into())),
        }
    }
}

impl Archive for Log {
    fn entries(&self, low: u64, high: u64, max_bytes: usize) -> Result<Vec<Entry>, Unusable> {
        self.fetch(low, high, max_bytes).map_err(|error| {
            self.leave_mark(&error);
            Unusable(self.unusable(&format!("entries from {low} on cannot be read"), error).to_string())
        })
    }
}

/// Makes the next reads come from the disk. The copy in the kernel's cache may be the damaged one.
fn drop_cached_copies(folder: &Path) -> Result<(), StartError> {
    for file in fs::read_dir(folder).map_err(|error| no_access(folder, &error))?.flatten() {
        let _ = File::open(file.path()).map(|file| fadvise(file, 0, None, Advice::DontNeed));
    }
    Ok(())
}

/// The compaction point and the hard state of a new group.
fn beginning(voters: &[NodeId], learners: &[NodeId], index: u64) -> (SnapshotMetadata, HardState) {
    let (mut start, mut hard) = (SnapshotMetadata::default(), HardState::default());
    if !voters.is_empty() {
        (start.index, start.term, hard.term, hard.commit) = (index, 1, 1, index);
        start.set_conf_state(ConfState {
            voters: voters.to_vec(),
            learners: learners.to_vec(),
            ..ConfState::default()
        });
    }
    (start, hard)
}

/// The order within a write: first it replaces the log, then it shortens it, then it appends.
fn add(batch: &mut LogBatch, write: &Write) -> raft_engine::Result<()> {
    if let Some(start) = &write.restore {
        batch.add_command(GROUP, Command::Clean);
        batch.put_message(GROUP, BASE.to_vec(), start)?;
        batch.put_message(GROUP, POINT.to_vec(), start)?;
    }
    if let Some(compact) = &write.compact {
        batch.put_message(GROUP, POINT.to_vec(), &compact.point)?;
        batch.put_message(GROUP, BASE.to_vec(), &compact.base)?;
        batch.add_command(GROUP, Command::Compact { index: compact.base.index + 1 });
    }
    batch.add_entries::<Indexed>(GROUP, &write.entries)?;
    if let Some(hard) = &write.hard {
        batch.put_message(GROUP, HARD.to_vec(), hard)?;
    }
    Ok(())
}

fn damaged(what: String) -> Unusable {
    Unusable(format!("the log is damaged: {what}"))
}

fn no_access(path: &Path, error: &io::Error) -> StartError {
    StartError::NoAccess { path: path.to_owned(), errno: error.raw_os_error().unwrap_or(libc::EIO) }
}

fn founded_already(found: &Records) -> Unusable {
    let members = found.point.get_conf_state();
    Unusable(format!(
        "this log is in use already: voters {:?}, learners {:?}, term {}, entries up to {}; a member is created only once",
        members.voters, members.learners, found.hard.term, found.last
    ))
}

fn not_opened(path: &Path, error: Error) -> StartError {
    match error {
        // raft-engine has no error type for this
        Error::Other(error) if error.to_string().contains("Failed to lock file") => StartError::InUse(format!(
            "the log in {} is in use: another process, or another node of this one, has it",
            path.display()
        )),
        Error::Other(_) => no_access(path, &io::Error::from_raw_os_error(libc::ENOTDIR)), // the path is no folder
        Error::Io(error) => no_access(path, &error),
        error => damaged(error.to_string()).into(),
    }
}
