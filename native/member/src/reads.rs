//! Linearizable reads (raft thesis, 6.4, read index): one round to a quorum serves all reads that wait for it.
//!
//! A read may be answered from a state that has reached the commit index of the leader. A quorum must have confirmed
//! that index *after* the read arrived. No clock and no lease is involved.
//!
//! raft-rs drops a request silently until a new leader has committed an entry of its own term, and a lost link loses
//! it. So a member repeats it soon after a change of leader, and then at intervals that double.

use std::time::Duration;

use crate::event::{NodeId, Ticket};
use crate::timing::Timing;

pub(crate) struct Reads {
    /// All contexts of this process begin with this. A context is never used twice: a leader may hold the one of an
    /// earlier incarnation, and would answer with the commit index of that time.
    prefix: Vec<u8>,
    round: u64,
    /// Reads for the next round.
    waiting: Vec<Ticket>,
    /// Requested reads, each with its first round, in ascending order.
    requested: Vec<(u64, Ticket)>,
    repeat_at: Duration,
    interval: Duration,
    /// Confirmed reads, with the index that must be handed out before them.
    confirmed: Vec<(u64, Vec<Ticket>)>,
}

impl Reads {
    pub fn new(me: NodeId, incarnation: u64) -> Reads {
        Reads {
            prefix: [me, incarnation].iter().flat_map(|number| number.to_le_bytes()).collect(),
            round: 0,
            waiting: Vec::new(),
            requested: Vec::new(),
            repeat_at: Duration::ZERO,
            interval: Duration::ZERO,
            confirmed: Vec::new(),
        }
    }

    pub fn add(&mut self, ticket: Ticket) {
        self.waiting.push(ticket);
    }

    /// The leader, or the link to it, is new: requests may be lost.
    pub fn request_soon(&mut self) {
        (self.repeat_at, self.interval) = (Duration::ZERO, Duration::ZERO);
    }

    /// The context of the next request, if it is time for one.
    pub fn due(&mut self, now: Duration, timing: &Timing) -> Option<Vec<u8>> {
        if self.requested.is_empty() {
            if self.waiting.is_empty() {
                return None;
            }
            self.interval = Duration::ZERO;
        } else if now < self.repeat_at {
            return None;
        }
        self.round += 1;
        self.requested.extend(self.waiting.drain(..).map(|ticket| (self.round, ticket)));
        self.interval = (2 * self.interval).clamp(timing.ask_again, timing.ask_again_most);
        self.repeat_at = now + self.interval;
        Some([&self.prefix[..], &self.round.to_le_bytes()].concat())
    }

    /// When to repeat the request, if one is on its way.
    pub fn deadline(&self) -> Option<Duration> {
        (!self.requested.is_empty()).then_some(self.repeat_at)
    }

    /// The leader had committed `index` when it received this context. That confirms all reads that were first
    /// requested in this round or before. If only the newest round counted, no response would be in time where messages
    /// take longer than `ask_again_most`.
    pub fn confirm(&mut self, context: &[u8], index: u64) {
        let Some((prefix, round)) = context.split_last_chunk() else { return };
        if prefix != self.prefix {
            return;
        }
        let round = u64::from_le_bytes(*round);
        let count = self.requested.partition_point(|(first, _)| *first <= round);
        if count > 0 {
            self.confirmed.push((index, self.requested.drain(..count).map(|(_, ticket)| ticket).collect()));
        }
    }

    /// The confirmed reads that may follow the entries up to `handed_out`.
    pub fn ready(&mut self, handed_out: u64) -> Vec<(u64, Vec<Ticket>)> {
        let (ready, later) =
            std::mem::take(&mut self.confirmed).into_iter().partition(|(index, _)| *index <= handed_out);
        self.confirmed = later;
        ready
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(5);

    #[test]
    fn one_round_serves_all_that_wait_and_none_that_come_later() {
        let (mut reads, timing) = (Reads::new(1, 1), Timing::default());
        reads.add(1);
        reads.add(2);
        let context = reads.due(NOW, &timing).expect("two wait");
        reads.add(3);
        assert_eq!(reads.due(NOW, &timing), None, "a round is under way");
        reads.confirm(&context, 10);
        assert_eq!(reads.ready(9), []);
        assert_eq!(reads.ready(10), [(10, vec![1, 2])]);
        assert!(reads.due(NOW, &timing).is_some(), "the third read needs a round of its own");
    }

    #[test]
    fn a_response_to_an_older_round_does_not_confirm_later_reads() {
        let (mut reads, timing) = (Reads::new(1, 1), Timing::default());
        reads.add(1);
        let old = reads.due(NOW, &timing).expect("one waits");
        reads.add(2);
        let new = reads.due(NOW + timing.ask_again, &timing).expect("no answer came");
        reads.confirm(&old, 10);
        assert_eq!(reads.ready(99), [(10, vec![1])]);
        reads.confirm(&old, 10);
        assert_eq!(reads.ready(99), []);
        reads.confirm(&new, 11);
        assert_eq!(reads.ready(99), [(11, vec![2])]);
    }

    #[test]
    fn contexts_of_two_incarnations_differ() {
        let context = |incarnation| {
            let mut reads = Reads::new(1, incarnation);
            reads.add(1);
            reads.due(NOW, &Timing::default())
        };
        assert_ne!(context(1), context(2));
    }

    #[test]
    fn intervals_double_up_to_a_limit_and_are_short_again_after_a_change() {
        let (mut reads, timing) = (Reads::new(1, 1), Timing::default());
        reads.add(1);
        let mut now = NOW;
        let mut waits = Vec::new();
        for _ in 0..7 {
            reads.due(now, &timing).expect("it is time");
            let next = reads.deadline().expect("a request is on its way");
            waits.push((next - now).as_millis());
            now = next;
        }
        assert_eq!(waits, [5, 10, 20, 40, 80, 100, 100]);
        reads.request_soon();
        reads.due(now, &timing).expect("at once");
        assert_eq!(reads.deadline(), Some(now + timing.ask_again));
    }
}
