//! The log on disk, the thread that writes it, and the health of its disk.

pub mod file_system;
pub mod io_notes;
pub mod log;
mod log_files;
pub mod log_thread;
mod peers;
pub mod space;
pub mod watch;

#[cfg(test)]
mod tests;

/// Ends the process at once, with a sentence for people, because the log cannot be written or read. Writes that were
/// not durable were not acknowledged. The next process writes the newest files again before it trusts them
/// (`NotedFiles::open`).
pub fn fail_stop(sentence: &str) -> ! {
    eprintln!("tinysns: {sentence}; this process ends itself, so that it acknowledges no lost write");
    std::process::abort();
}
