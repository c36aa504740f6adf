//! The time in which the thread of a driver could run, for `Now::awake`.

use std::time::Duration;

/// The monotonic clock without the time in which this thread could not run: the process was stopped, or the machine was
/// busy. The silence of a peer counts only while this thread could receive something.
pub struct AwakeTime {
    turn_at: Duration,
    planned: Duration,
    lost: Duration,
}

impl AwakeTime {
    pub fn starting(now: Duration) -> AwakeTime {
        AwakeTime { turn_at: now, planned: now, lost: Duration::ZERO }
    }

    /// The thread sleeps until this moment at the latest.
    pub fn sleep_until(&mut self, deadline: Duration) {
        self.planned = deadline;
    }

    /// A turn begins. The time since the planned end of the sleep does not count. If the previous turn was interrupted,
    /// that shows here as well.
    pub fn turn(&mut self, now: Duration) {
        self.lost += now.saturating_sub(self.planned.max(self.turn_at));
        self.turn_at = now;
    }

    /// The time at the beginning of the current turn.
    pub fn now(&self) -> Duration {
        self.turn_at - self.lost
    }

    /// When the monotonic clock will reach this awake time, if the thread can run until then.
    pub fn on_the_clock(&self, awake: Duration) -> Duration {
        awake + self.lost
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    #[test]
    fn sleep_counts_as_far_as_it_was_planned() {
        let mut awake = AwakeTime::starting(ms(1000));
        awake.sleep_until(ms(1100));
        awake.turn(ms(1050)); // woken by an event
        assert_eq!(awake.now(), ms(1050));
        awake.sleep_until(ms(1200));
        awake.turn(ms(6200)); // stopped for five seconds
        assert_eq!(awake.now(), ms(1200));
        assert_eq!(awake.on_the_clock(ms(1300)), ms(6300));
    }

    #[test]
    fn a_turn_that_was_interrupted_counts_no_more_than_its_plan() {
        let mut awake = AwakeTime::starting(ms(1000));
        awake.sleep_until(ms(1100)); // planned at the end of a turn that began at 1000 and ended at 9000
        awake.turn(ms(9000));
        assert_eq!(awake.now(), ms(1100));
    }
}
