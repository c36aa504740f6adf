//! Measures the free space of the data disk.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use crate::outbox::DiskState;

/// With less free space, the disk counts as full, and nothing is written. raft-engine grows its files in steps of
/// 2 MiB, and SQLite grows its write-ahead log. A write that fails half-way ends the process.
const FLOOR_BYTES: u64 = 12 << 20;
/// Limits for free inodes: nearly full, and full. The log and SQLite create a few files at a time.
const RESERVE_INODES: u64 = 256;
const FLOOR_INODES: u64 = 32;

/// The free space of the file system that has the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    pub free_bytes: u64,
    /// None: the file system creates inodes as needed.
    pub free_inodes: Option<u64>,
}

impl Space {
    pub fn of(path: &Path) -> io::Result<Space> {
        let found = rustix::fs::statvfs(path)?;
        Ok(Space {
            free_bytes: found.f_bavail.saturating_mul(found.f_frsize),
            free_inodes: (found.f_files > 0).then_some(found.f_favail),
        })
    }

    /// Returns `Good`, `Scarce` or `Full`.
    pub fn disk_state(self, reserve_bytes: u64) -> DiskState {
        let inodes = self.free_inodes.unwrap_or(u64::MAX);
        if self.free_bytes < FLOOR_BYTES || inodes < FLOOR_INODES {
            DiskState::Full
        } else if self.free_bytes < reserve_bytes || inodes < RESERVE_INODES {
            DiskState::Scarce
        } else {
            DiskState::Good
        }
    }
}

/// The newest measurement. The log thread writes it, and other threads read it.
pub struct SpaceNote {
    free_bytes: AtomicU64,
    free_inodes: AtomicU64, // u64::MAX: not limited
}

impl SpaceNote {
    pub fn new(space: Space) -> SpaceNote {
        let note = SpaceNote { free_bytes: AtomicU64::new(0), free_inodes: AtomicU64::new(0) };
        note.set(space);
        note
    }

    pub fn set(&self, space: Space) {
        self.free_bytes.store(space.free_bytes, Relaxed);
        self.free_inodes.store(space.free_inodes.unwrap_or(u64::MAX), Relaxed);
    }

    pub fn get(&self) -> Space {
        let inodes = self.free_inodes.load(Relaxed);
        let free_inodes = (inodes != u64::MAX).then_some(inodes);
        Space { free_bytes: self.free_bytes.load(Relaxed), free_inodes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_worse_of_bytes_and_inodes_counts() {
        let disk_state = |free_bytes, free_inodes| Space { free_bytes, free_inodes }.disk_state(100 << 20);
        assert_eq!(disk_state(100 << 20, Some(256)), DiskState::Good);
        assert_eq!(disk_state(100 << 20, None), DiskState::Good);
        assert_eq!(disk_state((100 << 20) - 1, None), DiskState::Scarce);
        assert_eq!(disk_state(1 << 40, Some(255)), DiskState::Scarce);
        assert_eq!(disk_state(FLOOR_BYTES - 1, Some(255)), DiskState::Full);
        assert_eq!(disk_state(1 << 40, Some(31)), DiskState::Full);
    }

    #[test]
    fn this_folder_is_on_a_file_system() {
        assert!(Space::of(Path::new(".")).expect("it can be asked").free_bytes > 0);
    }
}
