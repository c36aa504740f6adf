//! Watches the health of the data disk: whether it stalls, and how full it is.

use std::sync::Arc;
use std::time::Duration;

use super::io_notes::IoNotes;
use super::space::SpaceNote;
use super::stall::StallWatch;
use crate::outbox::{DiskState, Health};

/// The event loop owns it. `awake` times are those of `AwakeTime`, and all others those of the monotonic clock.
pub struct DiskWatch {
    notes: Arc<IoNotes>,
    space: Arc<SpaceNote>,
    reserve_bytes: u64,
    stall: StallWatch,
    /// Orders of the last write that was handed over, and of the last that has returned.
    handed_over: u64,
    returned: u64,
    state: DiskState,
}

impl DiskWatch {
    /// `stall`: `Timing::disk_stall`.
    pub fn new(notes: Arc<IoNotes>, space: Arc<SpaceNote>, reserve_bytes: u64, stall: Duration) -> DiskWatch {
        let stall = StallWatch::new(stall);
        DiskWatch { notes, space, reserve_bytes, stall, handed_over: 0, returned: 0, state: DiskState::Good }
    }

    pub fn handed_over(&mut self, order: u64, awake: Duration) {
        self.handed_over = order;
        self.stall.handed_over(awake);
    }

    pub fn returned(&mut self, order: u64, awake: Duration) {
        self.returned = order;
        self.stall.returned(awake, order == self.handed_over);
    }

    /// Returns the health of the disk if it has changed.
    pub fn look(&mut self, now: Duration, awake: Duration) -> Option<Health> {
        let (in_flight_since, usual) = (self.notes.in_flight_since(), self.notes.usual());
        let state = if self.stall.is_stalled(now, awake, in_flight_since, usual) {
            DiskState::Stalled
        } else {
            self.space.get().disk_state(self.reserve_bytes)
        };
        if state == std::mem::replace(&mut self.state, state) {
            return None;
        }
        let stalled_since = in_flight_since.filter(|_| state == DiskState::Stalled);
        Some(Health { disk: state, stalled: stalled_since.map_or(Duration::ZERO, |since| now.saturating_sub(since)) })
    }

    /// When to call `look` again, in awake time, unless a write returns before.
    pub fn deadline(&self) -> Option<Duration> {
        self.stall.deadline(self.notes.usual())
    }
}

impl DiskState {
    /// The health as the member sees it. Python handles a full disk: it ends the process.
    pub fn for_member(self) -> tinysns_member::Disk {
        match self {
            DiskState::Good => tinysns_member::Disk::Good,
            DiskState::Scarce | DiskState::Full => tinysns_member::Disk::Scarce,
            DiskState::Stalled => tinysns_member::Disk::Stalled,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::space::Space;
    use super::*;

    #[test]
    fn it_tells_only_what_has_changed() {
        let space = |free_bytes| Space { free_bytes, free_inodes: None };
        let note = Arc::new(SpaceNote::new(space(1 << 30)));
        let second = Duration::from_secs(1);
        let mut watch = DiskWatch::new(Arc::new(IoNotes::default()), note.clone(), 100 << 20, second);
        assert_eq!(watch.look(second, second), None);
        note.set(space(50 << 20));
        let scarce = Health { disk: DiskState::Scarce, stalled: Duration::ZERO };
        assert_eq!(watch.look(second, second), Some(scarce));
        assert_eq!(watch.look(second, second), None);
        note.set(space(1));
        assert_eq!(watch.look(second, second).map(|health| health.disk), Some(DiskState::Full));
        note.set(space(1 << 30));
        assert_eq!(watch.look(second, second).map(|health| health.disk), Some(DiskState::Good));
    }
}
