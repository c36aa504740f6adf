//! The events that Python has not taken yet.

use std::collections::VecDeque;

use super::output::Output;

/// Further events for people are dropped, and only counted.
const UNTAKEN_NOTES: usize = 256;

/// A queue with a limit. A new view, health, list of members aside or contact replaces the older one, and surplus
/// events for people are dropped.
#[derive(Default)]
pub struct News {
    untaken: VecDeque<Output>,
    notes: usize,
    lost_notes: usize,
}

impl News {
    pub fn is_empty(&self) -> bool {
        self.untaken.is_empty()
    }

    pub fn push(&mut self, mut output: Output) {
        if output.is_news_for_people() {
            if self.notes >= UNTAKEN_NOTES {
                self.lost_notes += 1;
                return;
            }
            self.notes += 1;
        }
        if let Some(older) = self.untaken.iter().position(|older| replaces(&output, older)) {
            let older = self.untaken.remove(older);
            if let (Output::Health(newer), Some(Output::Health(older))) = (&mut output, older) {
                newer.stalled = newer.stalled.max(older.stalled); // a stalled disk can keep Python from polling
            }
        }
        self.untaken.push_back(output);
    }

    pub fn take(&mut self) -> Vec<Output> {
        let News { untaken, lost_notes, .. } = std::mem::take(self);
        let mut taken = Vec::from(untaken);
        if lost_notes > 0 {
            let text = format!("{lost_notes} more log lines were dropped: Python did not read them");
            taken.push(Output::Note { text, warning: true });
        }
        taken
    }
}

fn replaces(newer: &Output, older: &Output) -> bool {
    match (newer, older) {
        (Output::View(_), Output::View(_)) | (Output::Health(_), Output::Health(_)) => true,
        (Output::Aside(_), Output::Aside(_)) => true,
        (Output::Contact { peer, .. }, Output::Contact { peer: other, .. }) => peer == other,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tinysns_member::View;

    use super::super::output::{Contact, DiskState, Health};
    use super::*;

    fn taken(outputs: impl IntoIterator<Item = Output>) -> Vec<Output> {
        let mut news = News::default();
        outputs.into_iter().for_each(|output| news.push(output));
        let taken = news.take();
        assert!(news.is_empty() && news.take().is_empty());
        taken
    }

    #[test]
    fn of_views_and_contacts_the_newest_counts() {
        let view = |term| Output::View(View { term, ..View::default() });
        let contact = |peer, state| Output::Contact { peer, state, incarnation: 1 };
        let outputs = [view(1), contact(2, Contact::Up), contact(3, Contact::Up), contact(2, Contact::Ended), view(2)];
        assert_eq!(taken(outputs), [contact(3, Contact::Up), contact(2, Contact::Ended), view(2)]);
    }

    #[test]
    fn a_stall_is_told_when_it_is_over_too() {
        let health = |disk, stalled| Output::Health(Health { disk, stalled });
        let second = Duration::from_secs(1);
        let outputs = [health(DiskState::Stalled, second), health(DiskState::Good, Duration::ZERO)];
        assert_eq!(taken(outputs), [health(DiskState::Good, second)]);
    }

    #[test]
    fn notes_that_nobody_takes_are_counted() {
        let note = |text: &str, warning| Output::Note { text: text.into(), warning };
        let taken = taken((0..UNTAKEN_NOTES + 5).map(|_| note("n", false)));
        assert_eq!(taken.len(), UNTAKEN_NOTES + 1);
        assert_eq!(taken.last(), Some(&note("5 more log lines were dropped: Python did not read them", true)));
    }
}
