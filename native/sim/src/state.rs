//! A model of the state machine: sessions, and the last write that each of them executed
//! (src/tinysns/domain/writes.py).

use std::collections::BTreeMap;

use tinysns_member::Committed;

use crate::entry::{commands, digest, Command};

/// The state at one position of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct State {
    /// The last index that was applied.
    pub position: u64,
    /// A checksum of all executed commands, in order.
    pub digest: u64,
    /// The number of the last write that each session executed.
    pub sessions: BTreeMap<u64, u64>,
}

impl State {
    /// Applies the next entry. Returns the commands that were executed; repeated ones are not.
    pub fn apply(&mut self, entry: &Committed) -> Vec<Command> {
        assert_eq!(entry.index, self.position + 1, "Entries are applied in log order.");
        self.position = entry.index;
        let mut executed = commands(&entry.data);
        executed.retain(|command| {
            let last = self.sessions.entry(command.session).or_default();
            let next = *last + 1;
            assert!(
                command.number <= next,
                "No write of a session overtakes an earlier one.\n  Entry {} has {command:?}, and {next} is next",
                entry.index
            );
            if command.number < next {
                return false;
            }
            *last = next;
            self.digest = digest(self.digest, &command.session.to_le_bytes());
            self.digest = digest(self.digest, &next.to_le_bytes());
            true
        });
        executed
    }

    /// The number of the last write that this session executed; 0 if there is none.
    pub fn last(&self, session: u64) -> u64 {
        self.sessions.get(&session).copied().unwrap_or(0)
    }
}
