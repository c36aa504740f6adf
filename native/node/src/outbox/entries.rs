//! Committed entries that Python has not taken yet.

use bytes::Bytes;
use tinysns_member::Committed;

use super::output::Batch;

/// Consecutive entries. Beyond a limit only their indexes are kept, because the log has them on disk.
pub struct Entries {
    in_memory: Option<Batch>,
    /// The size of the entries in memory, and its limit.
    bytes: usize,
    most_bytes: usize,
    /// The entries after those, which are only on disk: the first and the last index.
    on_disk: Option<(u64, u64)>,
    /// Counts how often `discard` was called.
    pub void: u64,
}

/// The next entries for Python.
#[derive(Debug, PartialEq)]
pub enum Next {
    Ready(Batch),
    /// These entries, both included, have to be read from the log. They stay here until `have_read`.
    Read {
        low: u64,
        high: u64,
    },
}

impl Entries {
    pub fn new(most_bytes: usize) -> Entries {
        Entries { in_memory: None, bytes: 0, most_bytes, on_disk: None, void: 0 }
    }

    pub fn is_empty(&self) -> bool {
        self.in_memory.is_none() && self.on_disk.is_none()
    }

    /// Entries that raft made itself have no data. They only move the index.
    pub fn push(&mut self, Committed { index, data, .. }: Committed) {
        let bytes = entry_bytes(&data);
        if let Some((_, high)) = &mut self.on_disk {
            *high = index;
        } else if self.bytes + bytes > self.most_bytes {
            self.on_disk = Some((index, index));
        } else {
            self.bytes += bytes;
            let batch = self.in_memory.get_or_insert_default();
            batch.entries.extend((!data.is_empty()).then_some((index, data)));
            batch.index = index;
        }
    }

    /// A snapshot replaces the log.
    pub fn discard(&mut self) {
        (self.in_memory, self.bytes, self.on_disk) = (None, 0, None);
        self.void += 1;
    }

    /// Takes about `most_bytes`, and at least one entry if there is any.
    pub fn take(&mut self, most_bytes: usize) -> Option<Next> {
        let Some(mut batch) = self.in_memory.take() else {
            return self.on_disk.map(|(low, high)| Next::Read { low, high });
        };
        let (mut count, mut bytes) = (0, 0);
        while count < batch.entries.len() && (count == 0 || bytes < most_bytes) {
            bytes += entry_bytes(&batch.entries[count].1);
            count += 1;
        }
        self.bytes -= bytes;
        if count < batch.entries.len() {
            let rest = Batch { entries: batch.entries.split_off(count), index: batch.index };
            self.in_memory = Some(rest);
            batch.index = batch.entries[count - 1].0;
        }
        Some(Next::Ready(batch))
    }

    /// The entries up to `index` were read from the log.
    pub fn have_read(&mut self, index: u64) {
        let (_, high) = self.on_disk.expect("they stay until they were read");
        self.on_disk = (index < high).then_some((index + 1, high));
    }

    /// Drops the entries that are only on disk.
    pub fn discard_unread(&mut self) {
        self.on_disk = None;
    }
}

/// The approximate size of an entry in memory.
fn entry_bytes(data: &Bytes) -> usize {
    if data.is_empty() {
        0
    } else {
        data.len() + 32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(index: u64, size: usize) -> Committed {
        Committed { index, term: 1, data: vec![index as u8; size].into(), own: vec![] }
    }

    fn entries(most_bytes: usize, committed: impl IntoIterator<Item = Committed>) -> Entries {
        let mut entries = Entries::new(most_bytes);
        committed.into_iter().for_each(|entry| entries.push(entry));
        entries
    }

    fn batch(sizes: &[(u64, usize)], index: u64) -> Option<Next> {
        let entries = sizes.iter().map(|(index, size)| (*index, vec![*index as u8; *size].into())).collect();
        Some(Next::Ready(Batch { entries, index }))
    }

    #[test]
    fn consecutive_entries_come_together_and_those_of_raft_move_the_index_only() {
        let mut entries = entries(1000, [entry(1, 10), entry(2, 0), entry(3, 10), entry(4, 0)]);
        assert_eq!(entries.take(1000), batch(&[(1, 10), (3, 10)], 4));
        assert_eq!(entries.take(1000), None);
        entries.push(entry(5, 0));
        assert_eq!(entries.take(1000), batch(&[], 5));
    }

    #[test]
    fn a_long_list_is_cut_but_never_to_nothing() {
        let mut entries = entries(1000, [entry(1, 68), entry(2, 68), entry(3, 68), entry(4, 0)]);
        assert_eq!(entries.take(150), batch(&[(1, 68), (2, 68)], 2));
        assert_eq!(entries.take(0), batch(&[(3, 68)], 4));
        assert!(entries.is_empty());
    }

    #[test]
    fn beyond_the_limit_only_the_range_is_kept() {
        let mut entries = entries(200, (1..=9).map(|index| entry(index, 68)));
        assert_eq!(entries.take(1000), batch(&[(1, 68), (2, 68)], 2));
        assert_eq!(entries.take(1000), Some(Next::Read { low: 3, high: 9 }));
        entries.have_read(5);
        entries.push(entry(10, 1)); // after those on disk, although there is room in memory
        assert_eq!(entries.take(1000), Some(Next::Read { low: 6, high: 10 }));
        entries.have_read(10);
        entries.push(entry(11, 1));
        assert_eq!(entries.take(1000), batch(&[(11, 1)], 11));
        assert_eq!(entries.bytes, 0);
    }

    #[test]
    fn what_came_before_another_state_is_void() {
        let mut entries = entries(150, [entry(1, 68), entry(2, 68)]);
        entries.discard();
        assert_eq!((entries.void, entries.bytes, entries.take(1000)), (1, 0, None));
        entries.push(entry(50, 10));
        assert_eq!(entries.take(1000), batch(&[(50, 10)], 50));
    }
}
