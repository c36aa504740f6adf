//! Finds out whether the disk stalls, from the times that the log thread records (io_notes.rs).

use std::time::Duration;

/// Watches the writes that the event loop has handed to the log thread. `awake` times are those of `AwakeTime`, others
/// are those of the monotonic clock.
pub struct StallWatch {
    /// `Timing::disk_stall`.
    limit: Duration,
    /// Since when, in awake time, writes wait without progress. None: no write waits.
    waiting: Option<Duration>,
    stalled: bool,
}

/// Only calls that take this many times longer than usual are stalled. A disk that is always slow does not stall.
const TIMES_USUAL: u32 = 4;

impl StallWatch {
    pub fn new(limit: Duration) -> StallWatch {
        StallWatch { limit, waiting: None, stalled: false }
    }

    /// A write was handed to the log thread.
    pub fn handed_over(&mut self, awake: Duration) {
        self.waiting.get_or_insert(awake);
    }

    /// Some writes have returned, or `all`.
    pub fn returned(&mut self, awake: Duration, all: bool) {
        self.waiting = if all { None } else { Some(awake) };
    }

    /// Returns whether the disk stalls. `in_flight_since` and `usual` are from the log thread.
    ///
    /// Two conditions must hold. The current system call takes too long: if only the log thread cannot run, there is no
    /// such call. And this event loop was awake all that time: after a pause of the whole process, the call may have
    /// returned without a record of it.
    pub fn is_stalled(
        &mut self,
        now: Duration,
        awake: Duration,
        in_flight_since: Option<Duration>,
        usual: Duration,
    ) -> bool {
        let limit = self.limit(usual);
        let in_flight = in_flight_since.map_or(Duration::ZERO, |began| now.saturating_sub(began));
        let waited_enough = self.waiting.is_some_and(|since| awake.saturating_sub(since) >= limit);
        self.stalled = waited_enough && in_flight >= limit;
        if waited_enough && !self.stalled {
            // The log thread did not run, or has made many calls. Only the current call counts.
            self.waiting = Some(awake.saturating_sub(in_flight));
        }
        self.stalled
    }

    /// When to call `is_stalled` again, in awake time, unless a write returns before.
    pub fn deadline(&self, usual: Duration) -> Option<Duration> {
        let limit = self.limit(usual);
        self.waiting.filter(|_| !self.stalled).map(|since| since + limit)
    }

    fn limit(&self, usual: Duration) -> Duration {
        self.limit.max(usual * TIMES_USUAL)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    /// A write that was handed over at 5000 on both clocks. Its system call began at the same time.
    fn waiting() -> StallWatch {
        let mut watch = StallWatch::new(ms(1000));
        watch.handed_over(ms(5000));
        watch
    }

    #[test]
    fn a_call_that_does_not_return_stalls_after_the_limit() {
        let mut watch = waiting();
        assert!(!watch.is_stalled(ms(5999), ms(5999), Some(ms(5000)), ms(1)));
        assert_eq!(watch.deadline(ms(1)), Some(ms(6000)));
        assert!(watch.is_stalled(ms(6000), ms(6000), Some(ms(5000)), ms(1)));
        watch.returned(ms(7000), true);
        assert!(!watch.is_stalled(ms(7000), ms(7000), None, ms(1)));
        assert_eq!(watch.deadline(ms(1)), None);
    }

    #[test]
    fn a_log_thread_that_is_not_run_is_no_stalled_disk() {
        assert!(!waiting().is_stalled(ms(9000), ms(9000), None, ms(1)));
        assert!(!waiting().is_stalled(ms(9000), ms(9000), Some(ms(8900)), ms(1)));
    }

    #[test]
    fn the_next_look_is_never_in_the_past() {
        for (in_flight_since, next) in [(None, 7500), (Some(ms(6400)), 7400)] {
            let mut watch = waiting();
            assert!(!watch.is_stalled(ms(6500), ms(6500), in_flight_since, ms(1)));
            assert_eq!(watch.deadline(ms(1)), Some(ms(next)));
        }
    }

    #[test]
    fn a_stop_of_the_whole_process_is_no_stalled_disk() {
        assert!(!waiting().is_stalled(ms(9000), ms(5020), Some(ms(5000)), ms(1)));
    }

    #[test]
    fn a_disk_that_is_always_slow_does_not_stall() {
        let mut watch = waiting();
        assert!(!watch.is_stalled(ms(6500), ms(6500), Some(ms(5000)), ms(400)));
        assert_eq!(watch.deadline(ms(400)), Some(ms(6600)));
        assert!(watch.is_stalled(ms(6600), ms(6600), Some(ms(5000)), ms(400)));
    }

    #[test]
    fn each_return_begins_a_new_wait() {
        let mut watch = waiting();
        watch.returned(ms(5900), false);
        assert!(!watch.is_stalled(ms(6100), ms(6100), Some(ms(5901)), ms(1)));
        assert_eq!(watch.deadline(ms(1)), Some(ms(6900)));
    }
}
