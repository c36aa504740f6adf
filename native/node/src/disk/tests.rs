//! Creates, opens and damages logs. A log refuses every call that would lose data by mistake.

use std::io::Read;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{mpsc, Arc};
use std::time::Duration;

use mio::{Poll, Token, Waker};
use raft::eraftpb::{ConfState, HardState, SnapshotMetadata};
use raft_engine::env::{FileSystem, Handle, Permission};
use rustix::fs::{fadvise, Advice};
use tinysns_member::{Archive, Compaction, DiskPosition, Proof, Proofs, Unusable, Write};

use super::file_system::NotedFiles;
use super::log::Log;
use super::log_thread::{Job, LogThread};
use super::space::{Space, SpaceNote};
use crate::inbox::Inbox;
use crate::settings::StartError;
use crate::tests::{entries, log_in, Folder};

/// Creates a log with entries 2 to `last`, each in a write of its own, and closes it. Returns its only file.
fn written(folder: &Folder, last: u64) -> PathBuf {
    let log = log_in(folder);
    log.found(&[1, 2, 3]).expect("it is new");
    for index in 2..=last {
        let hard = HardState { term: 1, commit: index - 1, ..HardState::default() };
        let write = Write { hard: Some(hard), entries: entries(index..=index, 120), ..Write::default() };
        log.write(&[write]).expect("there is room");
    }
    let files = std::fs::read_dir(folder.path().join("log")).expect("it is there");
    let is_log = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "raftlog");
    files.map(|file| file.expect("it can be listed").path()).find(is_log).expect("there is one")
}

/// Where the data in a file ends.
fn end_of(file: &PathBuf) -> usize {
    std::fs::read(file).expect("it is there").iter().rposition(|byte| *byte != 0).expect("not all is zero") + 1
}

fn change(file: &PathBuf, change: impl FnOnce(&mut Vec<u8>)) {
    let mut content = std::fs::read(file).expect("it is there");
    change(&mut content);
    std::fs::write(file, content).expect("it can be written");
}

fn unusable(error: StartError) -> String {
    match error {
        StartError::Unusable(sentence) => sentence,
        other => panic!("{other:?}"),
    }
}

#[test]
fn founding_survives_a_restart_and_is_done_once() {
    let folder = Folder::new();
    log_in(&folder).found(&[1, 2, 3]).expect("it is new");
    let log = log_in(&folder);
    let records = log.records().expect("it was founded");
    assert_eq!((records.last, records.base.index, records.hard.term, records.hard.commit), (1, 1, 1, 1));
    assert_eq!(records.point.get_conf_state().voters, [1, 2, 3]);
    assert_eq!(log.found(&[1, 2, 3]), Ok(())); // repeated after an interruption
    let sentence = unusable(log.found(&[1, 2]).expect_err("others"));
    assert!(sentence.contains("in use already: voters [1, 2, 3]"), "{sentence}");
}

#[test]
fn a_group_can_begin_behind_a_state() {
    let folder = Folder::new();
    let log = log_in(&folder);
    log.found_behind(&[1, 2, 3], &[4], 90).expect("it is new");
    let records = log.records().expect("it was founded");
    assert_eq!((records.last, records.base.index, records.hard.term, records.hard.commit), (90, 90, 1, 90));
    assert_eq!(log.found_behind(&[1, 2, 3], &[4], 90), Ok(()));
    assert!(log.found(&[1, 2, 3]).is_err());
    log.write(&[Write { entries: entries(91..=92, 120), ..Write::default() }]).expect("there is room");
    assert_eq!(log.records().expect("it is whole").last, 92);
}

#[test]
fn a_log_that_was_used_is_never_founded_again() {
    let folder = Folder::new();
    written(&folder, 2);
    let sentence = unusable(log_in(&folder).found(&[1, 2, 3]).expect_err("it has an entry"));
    assert!(sentence.contains("a member is created only once"), "{sentence}");
    let folder = Folder::new();
    let log = log_in(&folder);
    log.found(&[1, 2, 3]).expect("it is new");
    let voted = HardState { term: 2, vote: 3, commit: 1, ..HardState::default() };
    log.write(&[Write { hard: Some(voted), ..Write::default() }]).expect("there is room");
    assert!(log.found(&[1, 2, 3]).is_err());
}

#[test]
fn what_was_heard_of_peers_outlives_a_restart_and_a_new_log() {
    let folder = Folder::new();
    let log = log_in(&folder);
    log.found(&[1, 2, 3]).expect("it is new");
    assert_eq!(log.heard(), [].into());
    log.remember(&[(2, 7), (3, 1 << 31)].into()).expect("there is room");
    let start = SnapshotMetadata { index: 90, term: 2, ..SnapshotMetadata::default() };
    log.write(&[Write { restore: Some(start), ..Write::default() }]).expect("there is room");
    log.purge().expect("it can be done");
    drop(log);
    assert_eq!(log_in(&folder).heard(), [(2, 7), (3, 1 << 31)].into());
}

#[test]
fn opening_never_founds() {
    let folder = Folder::new();
    for _ in 0..2 {
        let error = log_in(&folder).records().expect_err("nobody founded it");
        assert!(error.0.contains("never created, or was lost"), "{error}");
    }
}

#[test]
fn impossible_voters_are_refused() {
    let folder = Folder::new();
    for voters in [[0, 1], [1, 1]] {
        assert!(matches!(log_in(&folder).found(&voters), Err(StartError::Invalid(_))));
    }
}

#[test]
fn a_member_that_joins_later_waits_at_the_beginning() {
    let folder = Folder::new();
    log_in(&folder).found(&[]).expect("it is new");
    let records = log_in(&folder).records().expect("it was founded");
    assert_eq!((records.last, records.base.index, records.hard), (0, 0, HardState::default()));
}

#[test]
fn a_log_that_is_open_is_not_opened() {
    let folder = Folder::new();
    let log = log_in(&folder);
    assert!(matches!(Log::open(&folder.path().join("log"), 16, 64), Err(StartError::InUse(_))));
    log.close();
    drop(log_in(&folder));
    assert!(log.records().is_err());
}

#[test]
fn what_was_written_can_be_read() {
    let folder = Folder::new();
    written(&folder, 100);
    let log = log_in(&folder);
    assert_eq!(log.records().expect("it is whole").last, 100);
    assert_eq!(log.entries(2, 101, usize::MAX), Ok(entries(2..=100, 120)));
    assert_eq!(log.entries(40, 90, 1).expect("at least one").len(), 1);
    let some = log.entries(40, 90, 1000).expect("they are there");
    assert_eq!(some, entries(40..=39 + some.len() as u64, 120));
    assert!((2..9).contains(&some.len()));
    assert!(log.entries(101, 102, 1).is_err());
}

#[test]
fn a_conflicting_suffix_is_replaced() {
    let folder = Folder::new();
    written(&folder, 10);
    let log = log_in(&folder);
    let mut newer = entries(6..=7, 5);
    newer.iter_mut().for_each(|entry| entry.term = 2);
    // the second write replaces the first, in the same append
    let writes = [entries(11..=12, 5), newer.clone()].map(|entries| Write { entries, ..Write::default() });
    let hard = HardState { term: 2, commit: 5, ..HardState::default() };
    log.write(&[Write { hard: Some(hard), ..Write::default() }]).expect("there is room");
    log.write(&writes).expect("there is room");
    drop(log);
    let log = log_in(&folder);
    assert_eq!(log.records().expect("it is whole").last, 7);
    assert_eq!(log.entries(6, 8, usize::MAX), Ok(newer));
}

fn position(index: u64) -> SnapshotMetadata {
    let mut position = SnapshotMetadata { index, term: 1, ..SnapshotMetadata::default() };
    position.set_conf_state(ConfState { voters: vec![1, 2, 3], ..ConfState::default() });
    position
}

#[test]
fn compaction_and_another_state_move_the_beginning() {
    let folder = Folder::new();
    written(&folder, 50);
    let log = log_in(&folder);
    let compact = Compaction { point: position(40), base: position(35) };
    log.write(&[Write { compact: Some(compact), ..Write::default() }]).expect("there is room");
    let records = log.records().expect("it is whole");
    assert_eq!((records.base.index, records.point.index, records.last), (35, 40, 50));
    assert!(log.entries(35, 36, 1).is_err());
    let hard = HardState { term: 1, commit: 100, ..HardState::default() };
    let restore = Write { restore: Some(position(100)), hard: Some(hard), ..Write::default() };
    log.write(&[restore, Write { entries: entries(101..=103, 9), ..Write::default() }]).expect("there is room");
    drop(log);
    let log = log_in(&folder);
    let records = log.records().expect("it is whole");
    assert_eq!((records.base.index, records.point.index, records.last), (100, 100, 103));
    assert_eq!(log.entries(101, 104, usize::MAX), Ok(entries(101..=103, 9)));
}

#[test]
fn a_torn_tail_opens_without_its_last_entry() {
    let folder = Folder::new();
    let file = written(&folder, 100);
    let end = end_of(&file);
    change(&file, |content| content.truncate(end - 5));
    let log = log_in(&folder);
    assert_eq!(log.records().expect("the rest is whole").last, 99);
    assert_eq!(log.entries(2, 100, usize::MAX), Ok(entries(2..=99, 120)));
}

/// A page is lost. raft-engine takes all that follows for a torn end. The member notices if its state had more
/// (ARCHITECTURE.md, rule 6).
#[test]
fn a_log_that_lost_its_end_tells_where_it_ends_now() {
    let folder = Folder::new();
    let file = written(&folder, 500);
    let end = end_of(&file);
    change(&file, |content| content[end / 2..end / 2 + 4096].fill(0));
    let last = log_in(&folder).records().expect("what is left is whole").last;
    assert!((200..300).contains(&last), "{last}");
}

/// Flips a bit in the data of this entry, which `entries` has made.
fn flip_a_bit_of_entry(index: u8, file: &PathBuf) {
    change(file, |content| {
        let at = content.windows(100).position(|window| window == [index; 100]).expect("the entry is there");
        content[at] ^= 0x40;
    });
}

#[test]
fn a_flipped_bit_in_an_entry_is_found_when_it_is_read_and_explained_by_each_start_from_then_on() {
    let folder = Folder::new();
    let file = written(&folder, 100);
    let whole = std::fs::read(&file).expect("it is there");
    flip_a_bit_of_entry(50, &file);
    let start = || {
        let log = log_in(&folder);
        log.check_entries(&log.records().expect("they are whole")).map(|()| log)
    };
    let log = start().expect("no start reads all entries");
    assert_eq!(log.entries(2, 50, usize::MAX).map(|found| found.len()), Ok(48));
    let Unusable(found) = log.entries(45, 55, usize::MAX).expect_err("one is damaged");
    assert!(found.starts_with("the log is damaged: entries from 45 on cannot be read (Corruption: "), "{found}");
    drop(log);
    for _ in 0..2 {
        let explained = unusable(start().map(drop).expect_err("the last one has found it"));
        assert!(explained.starts_with("the log is damaged: entry 50 cannot be read (Corruption: "), "{explained}");
    }
    std::fs::write(&file, whole).expect("there is room");
    start().map(drop).expect("it can be read again");
    flip_a_bit_of_entry(50, &file);
    start().map(drop).expect("no start reads all entries");
}

/// The bytes that this thread has read from disks, and not from the kernel's cache.
fn read_from_disk() -> u64 {
    let figures = std::fs::read_to_string("/proc/thread-self/io").unwrap_or_default();
    figures.lines().find_map(|line| line.strip_prefix("read_bytes: ")?.parse().ok()).unwrap_or(0)
}

/// The start writes the newest file again. From the cache, it would write a damaged copy over the good one.
#[test]
fn after_an_unreadable_entry_the_newest_file_is_read_from_the_disk_before_it_is_written_again() {
    let folder = Folder::new();
    let file = written(&folder, 100);
    let opened = std::fs::File::open(&file).expect("it is there");
    opened.sync_all().expect("it can be synced");
    fadvise(&opened, 0, None, Advice::DontNeed).expect("it is a file");
    let before = read_from_disk();
    let bytes = end_of(&file) as u64; // this puts it into the cache
    if read_from_disk() < before + bytes {
        return eprintln!("skipped: this file system has no disk, or does not count reads");
    }
    std::fs::write(folder.path().join("log/unreadable"), "").expect("there is room");
    let before = read_from_disk();
    log_in(&folder);
    assert!(read_from_disk() >= before + bytes);
}

#[test]
fn proofs_take_no_fsync_of_their_own_and_survive_a_restart_and_a_snapshot() {
    let proofs = |index| Proofs::from([(2, Proof { position: DiskPosition { term: 3, index }, incarnation: 4 })]);
    let folder = Folder::new();
    let log = log_in(&folder);
    log.found(&[1, 2, 3]).expect("it is new");
    assert_eq!(log.proofs(), Proofs::new());
    let (heard, before) = ([(2, 7)].into(), log.notes.fsyncs());
    log.remember(&heard).expect("there is room");
    log.note_proofs(proofs(5));
    log.write(&[Write { entries: entries(2..=2, 9), ..Write::default() }]).expect("there is room");
    assert_eq!((log.proofs(), log.notes.fsyncs() - before), (proofs(5), 2));
    log.note_proofs(proofs(6));
    log.remember(&heard).expect("there is room");
    assert_eq!(log.notes.fsyncs() - before, 2);
    drop(log);
    let restore = Write { hard: Some(HardState::default()), restore: Some(position(100)), ..Write::default() };
    log_in(&folder).write(&[restore]).expect("there is room");
    let log = log_in(&folder);
    assert_eq!((log.proofs(), log.heard()), (proofs(6), heard));
}

#[test]
fn what_the_system_refuses_is_no_damage() {
    let folder = Folder::new();
    let path = folder.path().join("log");
    let refused = |errno| Some(StartError::NoAccess { path: path.clone(), errno });
    std::fs::write(&path, "").expect("there is room");
    assert_eq!(Log::open(&path, 16, 64).err(), refused(libc::ENOTDIR));
    std::fs::remove_file(&path).expect("it is there");
    std::fs::create_dir_all(path.join("LOCK")).expect("there is room");
    assert_eq!(Log::open(&path, 16, 64).err(), refused(libc::EISDIR));
}

#[test]
fn a_file_that_could_not_be_read_is_not_cut() {
    let folder = Folder::new();
    let files = NotedFiles::default();
    let unreadable = Arc::new(files.open(folder.path(), Permission::ReadOnly).expect("it is there")); // it is a folder
    assert!(files.new_reader(unreadable.clone()).expect("it is open").read(&mut [0]).is_err());
    assert_eq!(unreadable.truncate(0).expect_err("it was not read").raw_os_error(), Some(libc::EISDIR));
}

/// raft-engine moves the last entries of an old file to another one, so that it can remove the file.
#[test]
fn entries_can_be_read_while_they_are_moved_to_another_file() {
    const ROUNDS: u64 = 10;
    let folder = Folder::new();
    let log = Log::open(&folder.path().join("log"), 1, 1).expect("it can be opened");
    log.found(&[1, 2, 3]).expect("it is new");
    log.write(&[Write { entries: entries(2..=9, 100), ..Write::default() }]).expect("there is room");
    let noise = |number: u64| (number.wrapping_mul(0x9e37_79b9_7f4a_7c15), number.wrapping_mul(0xbf58_476d_1ce4_e5b9));
    let much = |from: u64| (from..from + 20_000).map(noise).collect();
    let (written, read) = (AtomicU64::new(0), AtomicU64::new(0));
    std::thread::scope(|scope| {
        let reading = scope.spawn(|| loop {
            let round = written.load(Relaxed);
            read.store(round, Relaxed);
            if round > ROUNDS {
                break;
            }
            let (first, last) = (10 * round.max(1), 10 * round + 9);
            assert_eq!(log.entries(first, last + 1, usize::MAX), Ok(entries(first..=last, 100)));
        });
        for round in 1..=ROUNDS {
            for first in [10 * round, 10 * round + 5] {
                let entries = entries(first..=first + 4, 100);
                log.write(&[Write { entries, ..Write::default() }]).expect("there is room");
            }
            written.store(round, Relaxed);
            while read.load(Relaxed) < round && !reading.is_finished() {}
            let before = position(10 * round - 1);
            let compact = Some(Compaction { point: before.clone(), base: before });
            log.write(&[Write { compact, ..Write::default() }]).expect("there is room");
            for from in 0..8 {
                log.remember(&much(from)).expect("there is room");
                log.purge().expect("it can be done");
            }
        }
        written.store(ROUNDS + 1, Relaxed);
    });
}

#[test]
fn a_missing_record_is_damage() {
    let folder = Folder::new();
    let log = log_in(&folder);
    log.found(&[1]).expect("it is new");
    let hard = HardState { term: 1, commit: 7, ..HardState::default() };
    log.write(&[Write { hard: Some(hard), ..Write::default() }]).expect("there is room");
    let error = log.records().expect_err("it has committed what it does not hold");
    assert!(error.0.contains("do not fit base 1, compaction point 1 and commit 7"), "{error}");
}

#[test]
fn what_waits_is_written_by_one_fsync_and_told_once() {
    let folder = Folder::new();
    let log = log_in(&folder);
    log.found(&[1]).expect("it is new");
    let mut poll = Poll::new().expect("there is epoll");
    let waker = Waker::new(poll.registry(), Token(0)).expect("there is eventfd");
    let inbox = Arc::new(Inbox::new(waker, 0, 0));
    let space = Arc::new(SpaceNote::new(Space::of(folder.path()).expect("it can be asked")));
    let (jobs, queue) = mpsc::channel();
    for order in 1..=20 {
        let entries = entries(order + 1..=order + 1, 100);
        let write = Write { order, entries, ..Write::default() };
        jobs.send(Job::Write(Box::new(write))).expect("it has not begun");
    }
    jobs.send(Job::Purge).expect("it has not begun");
    drop(jobs);
    log.notes.note_write(Duration::from_secs(1)); // a single slow write does not count
    let before = log.notes.fsyncs();
    let (log_again, path, in_thread) = (log.clone(), folder.path().to_owned(), inbox.clone());
    LogThread { log: log_again, path, reserve_bytes: 0, jobs: queue, inbox: in_thread, space }.run();
    assert_eq!(log.notes.fsyncs() - before, 1);
    assert!(log.notes.usual() > Duration::ZERO);
    poll.poll(&mut mio::Events::with_capacity(1), None).expect("it was woken");
    let mail = inbox.take().expect("it was woken");
    assert_eq!(mail.written.map(|(order, _)| order), Some(20));
    assert_eq!(log.records().expect("it is whole").last, 21);
}
