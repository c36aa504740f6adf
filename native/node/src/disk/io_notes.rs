//! Records how long system calls of the log thread take. Other threads use this to find a stalled disk.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use crate::clock;

/// The thread that makes a call records when it begins and ends. If another thread measured it, the result would
/// include the time in which that one waited for a processor.
///
/// Each value is read for itself, so no order between them is needed (`Relaxed`).
#[derive(Default)]
pub struct IoNotes {
    /// When the current call began, in nanoseconds of the monotonic clock; 0 if there is none.
    began: AtomicU64,
    /// Time spent in all calls since the start.
    spent: AtomicU64,
    fsyncs: AtomicU64,
    /// See `usual`.
    usual: AtomicU64,
    /// How long the last write took.
    last_write: AtomicU64,
}

/// A faster write reduces `usual` to this many tenths.
const USUAL_DECAY_TENTHS: u64 = 9;

impl IoNotes {
    /// Makes a system call, and records when it begins and ends.
    pub fn call<T>(&self, call: impl FnOnce() -> T) -> T {
        let began = nanoseconds(clock::monotonic());
        self.began.store(began.max(1), Relaxed);
        let result = call();
        self.began.store(0, Relaxed);
        self.spent.fetch_add(nanoseconds(clock::monotonic()).saturating_sub(began), Relaxed);
        result
    }

    /// Like `call`, and counts the fsync.
    pub fn fsync<T>(&self, call: impl FnOnce() -> T) -> T {
        self.fsyncs.fetch_add(1, Relaxed);
        self.call(call)
    }

    /// When the current call began, if there is one.
    pub fn in_flight_since(&self) -> Option<Duration> {
        let began = self.began.load(Relaxed);
        (began > 0).then(|| Duration::from_nanos(began))
    }

    /// Time spent in calls since the start.
    pub fn spent(&self) -> Duration {
        Duration::from_nanos(self.spent.load(Relaxed))
    }

    pub fn fsyncs(&self) -> u64 {
        self.fsyncs.load(Relaxed)
    }

    /// How long slow writes to the log have taken recently. Faster ones reduce it slowly.
    pub fn usual(&self) -> Duration {
        Duration::from_nanos(self.usual.load(Relaxed))
    }

    /// Called by the log thread: a write has spent this time in its calls.
    pub fn note_write(&self, took: Duration) {
        // A single slow write does not count. It may have been a stall, and would delay the detection of the next one.
        let lately = nanoseconds(took).min(self.last_write.swap(nanoseconds(took), Relaxed));
        let usual = self.usual.load(Relaxed);
        self.usual.store(lately.max(usual / 10 * USUAL_DECAY_TENTHS), Relaxed);
    }
}

fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).expect("centuries after the start of the machine")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_in_flight_until_it_returns() {
        let notes = IoNotes::default();
        assert_eq!(notes.in_flight_since(), None);
        let before = clock::monotonic();
        notes.fsync(|| assert!(notes.in_flight_since() >= Some(before)));
        assert_eq!((notes.in_flight_since(), notes.fsyncs()), (None, 1));
    }

    #[test]
    fn slow_writes_are_forgotten_slowly_and_a_single_one_says_nothing() {
        let notes = IoNotes::default();
        let usual_behind = |took| {
            notes.note_write(Duration::from_millis(took));
            notes.usual().as_millis()
        };
        assert_eq!([1, 20_000, 1, 1].map(usual_behind), [0, 1, 1, 1]);
        assert_eq!([100, 100, 1, 1].map(usual_behind), [1, 100, 90, 81]);
    }
}
