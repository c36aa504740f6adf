//! Reports the health of the data disk: how full it is, and whether a write hangs.
//!
//! member/src/lag.rs finds a slow disk by comparison with the quorum. A write that hangs is reported here as well,
//! because it can stop the quorum itself, which leaves nothing to compare with.

use std::sync::Arc;
use std::time::Duration;

use super::io_notes::IoNotes;
use super::space::SpaceNote;
use crate::outbox::{DiskState, Health};

/// Only a call that takes this many times longer than usual hangs. A disk that is always slow still works.
const TIMES_USUAL: u32 = 4;

/// The event loop owns it.
pub struct DiskWatch {
    notes: Arc<IoNotes>,
    space: Arc<SpaceNote>,
    reserve_bytes: u64,
    /// `Timing::disk_stall`.
    stall: Duration,
    /// When the current system call of the log thread began, and the awake time of the first look at it.
    call: Option<(Duration, Duration)>,
    state: DiskState,
}

impl DiskWatch {
    pub fn new(notes: Arc<IoNotes>, space: Arc<SpaceNote>, reserve_bytes: u64, stall: Duration) -> DiskWatch {
        DiskWatch { notes, space, reserve_bytes, stall, call: None, state: DiskState::Good }
    }

    /// Returns the health of the disk if it has changed. Only `AwakeTime` counts: after a pause of the whole process, a
    /// call may have returned without a record of it.
    pub fn look(&mut self, awake: Duration) -> Option<Health> {
        let began = self.notes.in_flight_since();
        if began != self.call.map(|(began, _)| began) {
            self.call = began.map(|began| (began, awake));
        }
        let limit = self.stall.max(self.notes.usual() * TIMES_USUAL);
        let health = match self.call.map(|(_, seen_at)| awake - seen_at) {
            Some(stalled) if stalled >= limit => Health { disk: DiskState::Stalled, stalled },
            _ => Health { disk: self.space.get().disk_state(self.reserve_bytes), stalled: Duration::ZERO },
        };
        (health.disk != std::mem::replace(&mut self.state, health.disk)).then_some(health)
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
    fn a_call_stalls_after_the_limit_in_awake_time_and_later_on_a_disk_that_is_always_slow() {
        let ms = Duration::from_millis;
        for (usual, limit) in [(1, 1000), (400, 1600)] {
            let notes = Arc::new(IoNotes::default());
            (0..2).for_each(|_| notes.note_write(ms(usual)));
            let space = Arc::new(SpaceNote::new(Space { free_bytes: 1 << 30, free_inodes: None }));
            let mut watch = DiskWatch::new(notes.clone(), space, 0, ms(1000));
            let mut disk_at = |awake| watch.look(ms(awake)).map(|health| health.disk);
            assert_eq!([0, 5000].map(&mut disk_at), [None, None], "a log thread that does not run makes no call");
            let during = notes.call(|| [5000, 4999 + limit, 5000 + limit].map(&mut disk_at));
            assert_eq!(during, [None, None, Some(DiskState::Stalled)]);
            assert_eq!(notes.call(|| disk_at(9000)), Some(DiskState::Good), "each call begins a new wait");
        }
    }

    #[test]
    fn it_tells_only_what_has_changed() {
        let space = |free_bytes| Space { free_bytes, free_inodes: None };
        let note = Arc::new(SpaceNote::new(space(1 << 30)));
        let second = Duration::from_secs(1);
        let mut watch = DiskWatch::new(Arc::new(IoNotes::default()), note.clone(), 100 << 20, second);
        assert_eq!(watch.look(second), None);
        note.set(space(50 << 20));
        let scarce = Health { disk: DiskState::Scarce, stalled: Duration::ZERO };
        assert_eq!(watch.look(second), Some(scarce));
        assert_eq!(watch.look(second), None);
        note.set(space(1));
        assert_eq!(watch.look(second).map(|health| health.disk), Some(DiskState::Full));
        note.set(space(1 << 30));
        assert_eq!(watch.look(second).map(|health| health.disk), Some(DiskState::Good));
    }
}
