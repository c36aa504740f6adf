//! The clocks of the threads.

use std::time::{Duration, SystemTime};

use rustix::time::{clock_gettime, ClockId};
use tinysns_member::Now;

/// The monotonic clock. All threads share it, and only differences have a meaning.
pub fn monotonic() -> Duration {
    let time = clock_gettime(ClockId::Monotonic);
    let seconds = u64::try_from(time.tv_sec).expect("it counts from the start of the machine");
    let nanoseconds = u32::try_from(time.tv_nsec).expect("less than a second");
    Duration::new(seconds, nanoseconds)
}

/// The clocks for `Member::step`, of a thread that could always run.
pub fn now(owner_late: Duration) -> Now {
    let unix = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let monotonic = monotonic();
    Now { monotonic, awake: monotonic, unix_ns: u64::try_from(unix.as_nanos()).unwrap_or(u64::MAX), owner_late }
}
