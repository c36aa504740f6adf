//! Starts the threads of a node. They receive no signals, and a panic in one of them ends the process.

use std::io;
use std::mem::MaybeUninit;
use std::thread::{self, Builder, JoinHandle};

/// Starts a thread whose panic ends the process, because nothing may continue after a broken invariant. In Python, the
/// panic hook of ../../raftnode does that earlier.
pub fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> io::Result<JoinHandle<()>> {
    Builder::new().name(name.into()).spawn(|| {
        let _guard = AbortOnPanic;
        run();
    })
}

struct AbortOnPanic;

impl Drop for AbortOnPanic {
    fn drop(&mut self) {
        if thread::panicking() {
            std::process::abort();
        }
    }
}

/// Threads that are started while this value exists receive no signals. Python's main thread must receive them all.
pub struct Signals(libc::sigset_t);

impl Signals {
    pub fn block() -> Signals {
        let (mut all, mut before) = (MaybeUninit::uninit(), MaybeUninit::uninit());
        // SAFETY: both sets are written before they are read, and a set that was filled is a valid argument.
        unsafe {
            libc::sigfillset(all.as_mut_ptr());
            let failed = libc::pthread_sigmask(libc::SIG_SETMASK, all.as_ptr(), before.as_mut_ptr());
            assert_eq!(failed, 0, "the arguments are valid");
            Signals(before.assume_init())
        }
    }
}

impl Drop for Signals {
    fn drop(&mut self) {
        // SAFETY: the set is the one that this thread had before.
        unsafe { libc::pthread_sigmask(libc::SIG_SETMASK, &self.0, std::ptr::null_mut()) };
    }
}
