//! Measures how long committed entries wait for a Python that does nothing, such as one whose database hangs.
//!
//! Time in which Python computes, or waits for a processor, is no lag. Its clients cause that work, and would take it
//! to the next master. Times are those of `AwakeTime`: if the whole process was suspended, Python does not hang.

use std::fs;
use std::time::Duration;

/// The least time between two looks at the threads. Entries that wait for less cost no look.
const INTERVAL: Duration = Duration::from_millis(50);

pub struct StateLag {
    /// After so long without progress, a busy Python lags as well.
    stuck: Duration,
    wait: Option<Wait>,
}

/// The state stands at `applied`, although later entries wait.
struct Wait {
    applied: u64,
    since: Duration,
    looked_at: Duration,
    lag: Duration,
}

impl StateLag {
    pub fn new(stuck: Duration) -> StateLag {
        StateLag { stuck, wait: None }
    }

    /// Returns the lag if it has changed.
    pub fn look(&mut self, applied: u64, handed_out: u64, awake: Duration, is_busy: fn() -> bool) -> Option<Duration> {
        let before = self.lag();
        match &mut self.wait {
            Some(wait) if wait.applied == applied => {
                if awake >= wait.looked_at + INTERVAL {
                    if awake >= wait.since + self.stuck || !is_busy() {
                        wait.lag += awake - wait.looked_at;
                    }
                    wait.looked_at = awake;
                }
            }
            _ => {
                let wait = Wait { applied, since: awake, looked_at: awake, lag: Duration::ZERO };
                self.wait = (applied < handed_out).then_some(wait);
            }
        }
        Some(self.lag()).filter(|lag| *lag != before)
    }

    fn lag(&self) -> Duration {
        self.wait.as_ref().map_or(Duration::ZERO, |wait| wait.lag)
    }
}

/// Whether a thread of this process runs or waits for a processor, apart from those of the native member.
pub fn python_is_busy() -> bool {
    let Ok(threads) = fs::read_dir("/proc/self/task") else { return true };
    let is_busy = |stat: String| {
        let (name, fields) = stat.rsplit_once(") ").unwrap_or_default();
        fields.starts_with('R') && !name.ends_with("(tinysns-loop") && !name.ends_with("(tinysns-log")
    };
    threads.flatten().filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok()).any(is_busy)
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    #[test]
    fn an_idle_state_lags_while_entries_wait_and_until_it_applies_one() {
        let mut lag = StateLag::new(ms(30_000));
        let looks = [(5, 5, 0), (5, 5, 900), (5, 9, 1000), (5, 9, 1020), (5, 9, 1300), (6, 9, 1400)];
        let lags = looks.map(|(applied, handed_out, at)| lag.look(applied, handed_out, ms(at), || false));
        assert_eq!(lags, [None, None, None, None, Some(ms(300)), Some(ms(0))]);
    }

    #[test]
    fn a_busy_state_lags_only_once_it_is_stuck() {
        let mut lag = StateLag::new(ms(5000));
        assert_eq!([0, 4900, 5000].map(|at| lag.look(5, 9, ms(at), || true)), [None, None, Some(ms(100))]);
    }

    #[test]
    fn a_thread_that_computes_is_busy() {
        assert!(python_is_busy());
    }
}
