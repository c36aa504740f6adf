//! Collects log lines for people during a turn, and limits how often one repeats.

use std::collections::HashMap;
use std::time::Duration;

use tinysns_member::Timing;

use crate::outbox::{Made, Output};

/// Times are those of the monotonic clock.
#[derive(Default)]
pub struct Journal {
    notes: Vec<Made>,
    kinds: HashMap<&'static str, Kind>,
}

struct Kind {
    told: Duration,
    untold: usize,
}

impl Journal {
    pub fn note(&mut self, text: String) {
        self.notes.push(Made::Output(Output::Note { text, warning: false }));
    }

    pub fn warn(&mut self, text: String) {
        self.notes.push(Made::Output(Output::Note { text, warning: true }));
    }

    /// For warnings that a peer can cause at any rate. Logs one of each kind per `Timing::TOLD_AGAIN`, and how
    /// many it left out.
    pub fn warn_rarely(&mut self, now: Duration, kind: &'static str, text: impl FnOnce() -> String) {
        let text = match self.kinds.get_mut(kind) {
            Some(known) if now < known.told + Timing::TOLD_AGAIN => {
                known.untold += 1;
                return;
            }
            Some(known) if known.untold > 0 => format!("{} (and {} times before)", text(), known.untold),
            _ => text(),
        };
        self.kinds.insert(kind, Kind { told: now, untold: 0 });
        self.warn(text);
    }

    /// Returns the lines since the last call.
    pub fn take(&mut self) -> Vec<Made> {
        std::mem::take(&mut self.notes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_repeats_is_told_once_in_a_while() {
        let mut journal = Journal::default();
        for second in 0..12 {
            journal.warn_rarely(Duration::from_secs(second), "stranger", || format!("at {second}"));
        }
        journal.warn_rarely(Duration::from_secs(3), "other", || "another".into());
        let note = |text: &str| Made::Output(Output::Note { text: text.into(), warning: true });
        assert_eq!(journal.take(), [note("at 0"), note("at 10 (and 9 times before)"), note("another")]);
        assert_eq!(journal.take(), []);
    }
}
