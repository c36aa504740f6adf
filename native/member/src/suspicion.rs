//! Notices a leader that hangs or is cut off, long before raft's timeout.
//!
//! The leader sends each voter a frame four times in `Timing::suspect`. A voter *suspects* a leader that stays silent
//! for its timeout, and treats it like one whose link has ended. The link stays open, and its next byte ends the
//! suspicion. One false suspicion deposes no leader: a quorum must agree (succession.rs).
//!
//! The timeout is at least three times the longest recent silence after which a leader continued. So it grows on a busy
//! machine or a lossy network, usually before a suspicion is false. That matters, because a needless
//! election moves clients. complaints.rs replaces a leader that alone is late. All times are `Now::awake`.
//!
//! Rejected:
//!
//! - a short Raft timeout: it also decides when a leader steps down, and every heartbeat needs a response
//! - a detector that estimates a distribution, such as phi accrual: rare long stalls fit none
//! - real-time priority: it does not help against a paused virtual machine

use std::time::Duration;

use crate::event::{Action, NodeId};
use crate::member::Member;
use crate::timing::Timing;

/// The timeout is so many times the longest recent silence.
const MARGIN: u32 = 3;
/// The effect of a silence on the timeout halves in this time.
const HALF_LIFE: Duration = Duration::from_secs(60);

pub(crate) struct Suspicion {
    min_timeout: Duration,
    max_timeout: Duration,
    /// The leader that this voter follows, and the time from which it may be suspected.
    watched: Option<(NodeId, Duration)>,
    /// The longest recent silence of any leader, and when it ended.
    longest: (Duration, Duration),
}

impl Suspicion {
    pub fn new(timing: &Timing) -> Suspicion {
        let longest = (Duration::ZERO, Duration::ZERO);
        Suspicion { min_timeout: timing.suspect, max_timeout: timing.election, watched: None, longest }
    }

    /// A new leader is only measured at first. It may have other settings, or run a release that sends less often.
    fn watch(&mut self, leader: Option<NodeId>, now: Duration) {
        if leader != self.watched() {
            self.watched = leader.map(|leader| (leader, now + self.max_timeout));
        }
    }

    fn watched(&self) -> Option<NodeId> {
        self.watched.map(|(leader, _)| leader)
    }

    /// A leader has continued after this silence. One that outlasts raft's timeout was a fault, and does not count.
    fn note_silence(&mut self, silence: Duration, now: Duration) {
        if silence < self.max_timeout && silence > self.longest_silence(now) {
            self.longest = (silence, now);
        }
    }

    /// When to suspect the watched leader, whose last bytes arrived at `received_at`.
    fn due_at(&self, received_at: Duration) -> Option<Duration> {
        let timeout = (self.longest_silence(received_at) * MARGIN).clamp(self.min_timeout, self.max_timeout);
        self.watched.map(|(_, from)| from.max(received_at + timeout))
    }

    /// When to wake up for the watched leader. A planned sleep counts as awake time even if the whole machine was
    /// suspended, so none covers more than half of a timeout.
    fn deadline(&self, received_at: Duration, now: Duration) -> Option<Duration> {
        self.due_at(received_at).map(|due_at| due_at.min(now + self.min_timeout / 2))
    }

    fn longest_silence(&self, now: Duration) -> Duration {
        let (silence, ended_at) = self.longest;
        silence.mul_f64(0.5f64.powf(now.saturating_sub(ended_at).as_secs_f64() / HALF_LIFE.as_secs_f64()))
    }
}

impl Member {
    /// The peers that measure the silences of this member. The driver sends each a frame in `Timing::watched_pulse`.
    pub fn watchers(&self) -> impl Iterator<Item = NodeId> + '_ {
        let is_watched = self.view.leads() || self.complaints.compares(self.now.monotonic);
        self.memberships
            .latest()
            .voters
            .iter()
            .copied()
            .filter(move |voter| is_watched && ![self.me, self.view.leader].contains(voter))
    }

    /// Call this after each turn. Only voters watch their leader.
    pub(crate) fn watch_leader(&mut self) {
        let watches = ![0, self.me].contains(&self.view.leader) && self.raft.raft.promotable();
        self.suspicion.watch(watches.then_some(self.view.leader), self.now.awake);
    }

    /// Bytes of this peer have arrived, and end its silence.
    pub(crate) fn on_bytes(&mut self, peer: NodeId) {
        let Some(link) = self.links.get_mut(&peer) else { return };
        let since = std::mem::replace(&mut link.bytes_at, self.now);
        let was_suspected = std::mem::take(&mut link.is_suspected);
        if was_suspected {
            self.out.push(Action::Suspect { peer, is_silent: false });
        }
        if was_suspected || self.suspicion.watched() == Some(peer) {
            self.suspicion.note_silence(self.now.awake - since.awake, self.now.awake);
        }
        self.count_missed_pulses(peer, since);
    }

    /// Call this after the events of a turn, because a leader whose bytes are among them is not silent.
    pub(crate) fn suspect_if_due(&mut self) {
        let Some(peer) = self.suspicion.watched() else { return };
        let Some(link) = self.links.get_mut(&peer).filter(|link| !link.is_suspected) else { return };
        if self.suspicion.due_at(link.bytes_at.awake).is_some_and(|at| self.now.awake >= at) {
            link.is_suspected = true;
            self.out.push(Action::Suspect { peer, is_silent: true });
            self.on_leader_lost(peer, "it was silent");
        }
    }

    /// When to call `suspect_if_due`, on `Now::monotonic`.
    pub(crate) fn suspect_at(&self) -> Option<Duration> {
        let link = self.links.get(&self.suspicion.watched()?).filter(|link| !link.is_suspected)?;
        let deadline = self.suspicion.deadline(link.bytes_at.awake, self.now.awake)?;
        Some(self.now.monotonic + deadline.saturating_sub(self.now.awake))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: Duration = Duration::from_secs(1000);

    const fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    fn watching() -> Suspicion {
        let mut suspicion = Suspicion::new(&Timing::default());
        suspicion.watch(Some(1), Duration::ZERO);
        suspicion
    }

    fn timeout_at(suspicion: &Suspicion, now: Duration) -> Duration {
        suspicion.due_at(now).expect("it watches a leader") - now
    }

    #[test]
    fn a_new_leader_is_not_suspected_before_rafts_timeout() {
        let mut suspicion = watching();
        suspicion.watch(Some(1), START);
        assert_eq!(timeout_at(&suspicion, START), ms(80), "the same leader");
        suspicion.watch(Some(2), START);
        assert_eq!(timeout_at(&suspicion, START), ms(400));
        suspicion.watch(None, START);
        assert_eq!(suspicion.due_at(START), None);
    }

    #[test]
    fn the_timeout_grows_with_each_longer_silence_up_to_rafts_timeout() {
        let mut suspicion = watching();
        for (silence, timeout) in [(21, 80), (50, 150), (30, 150), (160, 400)] {
            suspicion.note_silence(ms(silence), START);
            assert_eq!(timeout_at(&suspicion, START), ms(timeout));
        }
    }

    #[test]
    fn the_timeout_shrinks_over_minutes() {
        let mut suspicion = watching();
        suspicion.note_silence(ms(100), START);
        let timeouts = [1, 2].map(|halvings| timeout_at(&suspicion, START + HALF_LIFE * halvings));
        assert_eq!(timeouts, [ms(150), ms(80)]);
    }

    #[test]
    fn a_real_hang_does_not_delay_the_next_failover() {
        let mut suspicion = watching();
        suspicion.note_silence(ms(900), START);
        assert_eq!(timeout_at(&suspicion, START), ms(80));
    }
}
