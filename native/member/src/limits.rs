//! Limits of what a member holds. Each command counts with its overhead, `Item::BYTES`.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The data of a log entry. A post takes at least 3 bytes, so 16 bits can number the posts of an entry
    /// (tinysns/domain/positions.py).
    pub entry_bytes: usize,
    /// Rounds of writes that a leader has on their way at once. More are slower (measured).
    pub rounds: usize,
    /// A leader encodes a round in one turn, for each voter. Larger ones would make it look silent.
    pub round_bytes: usize,
    /// The entries of one append. A larger entry is an append of its own.
    pub append_bytes: usize,
    /// Own proposals that are not committed. The member refuses any more, and those have no effect.
    pub pending_bytes: usize,
    /// Own proposals on their way to the leader. They fill both rounds. More would only lengthen the leader's turns.
    pub forward_bytes: usize,
    /// One Forward frame.
    pub frame_bytes: usize,
    /// Durable entries that are kept in memory, for followers that are slightly behind.
    pub cache_bytes: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            entry_bytes: 128 << 10,
            rounds: 2,
            round_bytes: 1 << 20,
            append_bytes: 1 << 20,
            pending_bytes: 64 << 20,
            forward_bytes: 2 << 20,
            frame_bytes: 256 << 10,
            cache_bytes: 16 << 20,
        }
    }
}
