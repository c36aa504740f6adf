//! Decides when to wake Python.

use std::time::Duration;

use crate::outbox::{Contact, Made, Output};

/// Times are those of the monotonic clock.
#[derive(Default)]
pub struct WakePolicy {
    /// How long committed entries may wait, if no client of this node waits for them.
    lazy: Duration,
    /// When to wake Python for the outputs that wait.
    at: Option<Duration>,
}

impl WakePolicy {
    /// A shorter time also holds for outputs that already wait.
    pub fn set_lazy(&mut self, lazy: Duration, now: Duration) {
        self.lazy = lazy;
        self.at = self.at.map(|at| at.min(now + lazy));
    }

    /// Returns whether to wake Python now.
    pub fn decide(&mut self, made: &[Made], now: Duration) -> bool {
        let urgent = made.iter().any(is_urgent);
        if !urgent && !made.is_empty() {
            self.at.get_or_insert(now + self.lazy);
        }
        let wake = urgent || self.at.is_some_and(|at| now >= at);
        if wake {
            self.at = None;
        }
        wake
    }

    pub fn deadline(&self) -> Option<Duration> {
        self.at
    }
}

/// Whether it must reach Python at once. The loss of a peer or leader can wait, so that an election has the processors.
fn is_urgent(made: &Made) -> bool {
    match made {
        Made::Commit(entry) => !entry.own.is_empty(),
        Made::Output(Output::Contact { state, .. }) => *state == Contact::Up,
        Made::Output(Output::View(view)) => view.leader != 0,
        Made::Output(output) => !output.is_news_for_people(),
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tinysns_member::{Committed, View};

    use super::*;

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    fn commit(own: &[u64]) -> Made {
        Made::Commit(Committed { index: 1, term: 1, data: Bytes::new(), own: own.to_vec() })
    }

    #[test]
    fn without_patience_everything_wakes() {
        let mut policy = WakePolicy::default();
        assert!(policy.decide(&[commit(&[])], ms(5)));
        assert!(!policy.decide(&[], ms(6)));
        assert_eq!(policy.deadline(), None);
    }

    #[test]
    fn what_nobody_waits_for_waits() {
        let mut policy = WakePolicy::default();
        policy.set_lazy(ms(20), ms(0));
        assert!(!policy.decide(&[commit(&[])], ms(5)));
        assert!(!policy.decide(&[commit(&[])], ms(15)));
        assert_eq!(policy.deadline(), Some(ms(25)));
        assert!(policy.decide(&[], ms(25)));
        assert_eq!(policy.deadline(), None);
    }

    #[test]
    fn what_somebody_waits_for_pulls_the_rest_forward() {
        for urgent in [commit(&[7]), Made::Output(Output::View(View { leader: 1, ..View::default() }))] {
            let mut policy = WakePolicy::default();
            policy.set_lazy(ms(20), ms(0));
            assert!(!policy.decide(&[commit(&[])], ms(5)));
            assert!(policy.decide(&[urgent], ms(6)));
            assert_eq!(policy.deadline(), None);
        }
    }

    #[test]
    fn the_loss_of_the_leader_waits() {
        let mut policy = WakePolicy::default();
        policy.set_lazy(ms(20), ms(0));
        let lost = [Output::Contact { peer: 1, state: Contact::Ended, incarnation: 1 }, Output::View(View::default())];
        assert!(!policy.decide(&lost.map(Made::Output), ms(5)));
        assert!(policy.decide(&[], ms(25)));
    }

    #[test]
    fn who_becomes_curious_need_not_wait_for_the_old_deadline() {
        let mut policy = WakePolicy::default();
        policy.set_lazy(ms(20), ms(0));
        policy.decide(&[commit(&[])], ms(5));
        policy.set_lazy(ms(0), ms(6));
        assert!(policy.decide(&[], ms(6)));
    }
}
