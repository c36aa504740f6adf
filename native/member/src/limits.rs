//! Limits of what a member holds, and what happens at each. A command counts with its overhead, `Item::BYTES`.
//!
//! A *round* is the entries that a leader proposes at once. They share one write on each disk.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The data of a log entry. Further commands begin the next entry, and a larger command gets an entry of its own.
    /// A post takes at least 3 bytes, so 16 bits can number the posts of an entry (tinysns/domain/positions.py).
    pub entry_bytes: usize,
    /// Rounds that a leader has on their way at once. The next one waits for a commit. More are slower (measured).
    pub rounds: usize,
    /// A round with so many proposals waits for no more. They share its cost already, and their writers may be all
    /// that there are.
    pub enough_proposals: usize,
    /// The commands of one round. Further ones wait for the next round. A leader encodes a round in one turn, for each
    /// voter, so larger rounds would make it look silent.
    pub round_bytes: usize,
    /// The entries of one append. Further ones go into the next append, and a larger entry gets an append of its own.
    pub append_bytes: usize,
    /// Own proposals that are not committed. The member refuses further ones at once, and those have no effect: the
    /// client gets `RESOURCE_EXHAUSTED`.
    ///
    /// It also limits the entries that wait for the disk. Beyond it, a leader begins no round. A follower drops
    /// appends, and the leader sends them again.
    pub pending_bytes: usize,
    /// Own proposals on their way to the leader. Further ones wait until some are committed. This much fills both
    /// rounds, and more would only lengthen the leader's turns.
    pub forward_bytes: usize,
    /// One Forward frame. Further proposals go into the next frame, and a larger proposal gets a frame of its own.
    pub frame_bytes: usize,
    /// Durable entries that are kept in memory, for followers that are slightly behind. The oldest ones are dropped,
    /// and the leader reads them from the disk for followers that are further behind.
    pub cache_bytes: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            entry_bytes: 128 << 10,
            rounds: 2,
            enough_proposals: 16,
            round_bytes: 1 << 20,
            append_bytes: 1 << 20,
            pending_bytes: 64 << 20,
            forward_bytes: 2 << 20,
            frame_bytes: 256 << 10,
            cache_bytes: 16 << 20,
        }
    }
}
