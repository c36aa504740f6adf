//! The content of log entries: numbered writes of clients, and changes of membership.

use bytes::Bytes;
use prost::Message as _;
use protobuf::Message as _;
use raft::eraftpb::{ConfChangeSingle, ConfChangeV2, Entry, EntryType};
use tinysns_wire as wire;

/// A write, as its client names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Command {
    pub session: u64,
    /// Counts the writes of the session from 1.
    pub number: u64,
}

impl Command {
    pub fn encode(self, padding: usize) -> Bytes {
        let mut bytes = [self.session.to_le_bytes(), self.number.to_le_bytes()].concat();
        bytes.resize(16 + padding, 0x5a);
        bytes.into()
    }

    fn decode(bytes: &[u8]) -> Command {
        let number = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"));
        Command { session: number(0), number: number(8) }
    }
}

/// The commands in the data of an entry; none if raft made the entry itself.
pub fn commands(data: &Bytes) -> Vec<Command> {
    let entry = wire::Entry::decode(data.clone()).expect("an entry holds what was proposed");
    entry.items.iter().map(|item| Command::decode(&item.command)).collect()
}

/// The change of membership in an entry.
pub fn change(entry: &Entry) -> Option<ConfChangeSingle> {
    let changes = entry.get_entry_type() != EntryType::EntryNormal;
    let parsed = changes.then(|| ConfChangeV2::parse_from_bytes(&entry.data).expect("a member proposed it"));
    parsed.and_then(|mut change| change.mut_changes().pop())
}

/// The part of an entry that the state machine receives.
pub fn visible(entry: &Entry) -> Bytes {
    match entry.get_entry_type() {
        EntryType::EntryNormal => entry.data.clone(),
        _ => Bytes::new(),
    }
}

/// The size of an entry, as raft counts it.
pub fn bytes_of(entry: &Entry) -> usize {
    entry.compute_size() as usize
}

/// A checksum (FNV-1a) that continues `start`.
pub fn digest(start: u64, bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .fold(start ^ 0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3))
}

/// A checksum of an entry's type and data.
pub fn digest_of(entry: &Entry) -> u64 {
    digest(entry.get_entry_type() as u64, &entry.data)
}
