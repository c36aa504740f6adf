//! Liveness connections, called lifelines in the code. They carry no data. They close as soon as the process at the
//! other end is killed.
//!
//! After a SIGKILL, the kernel first frees the memory of the process, and then closes its sockets. That takes 9 to
//! 20 ms, or longer on a busy machine. A thread with a descriptor table of its own need not wait for that: its sockets
//! close when the thread ends, 0.2 to 0.5 ms after the SIGKILL. Such a thread (`holder`) holds one connection from each
//! peer. The event loops of the peers wait until it closes (`lifelines`).
//!
//! ```text
//!   member A, event loop                               member B
//!   lifelines: connect, send hello (LIFELINE)  ---->   event loop: checks it, answers, passes the connection on
//!   wait until the connection closes           <-- X   holder thread: holds it; SIGKILL closes it before all others
//! ```

pub mod holder;
pub mod lifelines;

#[cfg(test)]
mod tests;
