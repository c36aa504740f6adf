//! Makes the kernel close the sockets of a killed master at once.
//!
//! The kernel frees the memory of a killed process before it closes its sockets. For a master that takes 5 to 20 ms, in
//! which peers and clients wait for a dead process. But memory is freed only when its last user has ended. So a second
//! process, the memory holder, shares the memory of the master and does nothing. It ends shortly after the master.
//!
//! Only speed depends on it. If it is killed, the sockets of its master close as late as those of any other process.

use std::ffi::c_void;
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd, RawFd};
use std::ptr;

use rustix::event::{poll, PollFd, PollFlags, Timespec};
use rustix::io::retry_on_intr;
use rustix::process::{getpid, pidfd_open, PidfdFlags};

use crate::threads::Signals;

const STACK_BYTES: usize = 64 << 10;
/// Freeing the memory takes processor time, which the failover needs first.
const LINGER: Timespec = Timespec { tv_sec: 0, tv_nsec: 40_000_000 };

/// Starts the memory holder of this process. Call it once.
pub fn start_memory_holder() -> io::Result<()> {
    close_range(u32::MAX, u32::MAX)?; // closes nothing, but fails before Linux 5.9
    let master = pidfd_open(getpid(), PidfdFlags::empty())?;
    let stack = vec![0u128; STACK_BYTES / size_of::<u128>()].leak();
    let argument = ptr::without_provenance_mut(master.as_raw_fd() as usize);
    let _signals = Signals::block(); // the holder must not run the master's handlers in the shared memory

    // SAFETY: the stack is aligned, is never freed, and has no other user. `hold` touches no other memory.
    match unsafe { libc::clone(hold, stack.as_mut_ptr_range().end.cast(), libc::CLONE_VM, argument) } {
        -1 => Err(io::Error::last_os_error()),
        _ => Ok(()),
    }
}

/// The memory holder. It shares the thread-local variables of its creator, so it must not allocate or set `errno`.
/// rustix makes its system calls without libc.
extern "C" fn hold(master: *mut c_void) -> libc::c_int {
    // This process has a copy of each descriptor. It must not keep the master's lock or sockets open.
    let master = master.addr() as u32;
    if master > 0 {
        let _ = close_range(0, master - 1);
    }
    let _ = close_range(master + 1, u32::MAX);
    // SAFETY: this descriptor stays open until the process ends.
    let master = unsafe { BorrowedFd::borrow_raw(master as RawFd) };
    let _ = rustix::thread::set_name(c"tinysns-memory");
    let _ = retry_on_intr(|| poll(&mut [PollFd::new(&master, PollFlags::IN)], None));
    let _ = rustix::thread::nanosleep(&LINGER);
    0
}

fn close_range(first: u32, last: u32) -> io::Result<()> {
    // SAFETY: the system call receives numbers only, and the callers use none of these descriptors afterwards.
    match unsafe { libc::syscall(libc::SYS_close_range, first, last, 0) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}
