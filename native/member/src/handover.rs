//! Hands leadership to another voter: on request (`Event::Transfer`), or because the leader is unfit.
//!
//! A member is *unfit* if its disk is nearly full or stalled, or if it is aside (lag.rs). Raft alone would keep
//! such a leader, because heartbeats need no disk. An *offer* is raft's transfer of leadership to one voter. It needs
//! no disk at the leader. An unfit leader makes an offer to one voter after the other, until one of them leads.

use std::collections::BTreeSet;
use std::time::Duration;

use raft::StateRole;

use crate::event::{Disk, NodeId};
use crate::member::Member;

pub(crate) struct Handover {
    disk: Disk,
    next_offer_at: Duration,
    /// The voters that got an offer and did not take it.
    offered_to: BTreeSet<NodeId>,
}

impl Handover {
    pub fn new() -> Handover {
        Handover { disk: Disk::Good, next_offer_at: Duration::ZERO, offered_to: BTreeSet::new() }
    }

    pub fn disk(&self) -> Disk {
        self.disk
    }

    /// Ends the pause between two offers, because the fitness of a member has changed.
    pub fn offer_from(&mut self, now: Duration) {
        self.next_offer_at = now;
    }

    /// The next offer may go to any voter.
    pub fn clear_offers(&mut self) {
        self.offered_to.clear();
    }
}

impl Member {
    pub(crate) fn on_disk_changed(&mut self, disk: Disk) {
        if std::mem::replace(&mut self.handover.disk, disk) != disk {
            self.handover.offer_from(self.now.monotonic);
        }
    }

    pub(crate) fn hand_over_if_due(&mut self) {
        let now = self.now.monotonic;
        let is_unfit = self.handover.disk != Disk::Good || self.lag_queries.aside.contains_key(&self.me);
        if is_unfit && self.view.leads() && now >= self.handover.next_offer_at {
            // raft ends an offer after an election timeout, and accepts no proposals until then
            let pause = if self.offer_leadership() { self.timing.election } else { self.timing.transfer_again };
            self.handover.next_offer_at = now + pause;
        }
    }

    /// Makes an offer to a linked voter that has had none. A voter with a bad disk ignores it.
    ///
    /// It chooses the voter with the most committed entries, and among equals the first in the succession. Later
    /// entries do not count: they are on their way to all voters, and chance decides which one acknowledges first.
    /// Voters that are aside come last. A leader that is only aside itself skips them, or they would offer in circles.
    ///
    /// Returns whether it made an offer. If all voters have had one, it makes none, and the next call begins again.
    pub(crate) fn offer_leadership(&mut self) -> bool {
        // `view` may be out of date within a turn, and a follower would forward the request to the new leader
        if self.raft.raft.state != StateRole::Leader {
            return false;
        }
        let members = self.raft.raft.prs();
        let aside = &self.lag_queries.aside;
        let skips_aside = aside.contains_key(&self.me) && self.handover.disk == Disk::Good;
        let others = members.iter().filter(|(peer, _)| {
            let is_other_voter = **peer != self.me && members.conf().voters().contains(**peer);
            is_other_voter
                && !(skips_aside && aside.contains_key(peer))
                && self.links.contains_key(peer)
                && !self.handover.offered_to.contains(peer)
        });
        let committed = self.raft.raft.raft_log.committed;
        let best = others.min_by_key(|(peer, progress)| {
            (aside.contains_key(peer), committed.saturating_sub(progress.matched), self.failover.rank(**peer))
        });
        let Some(peer) = best.map(|(peer, _)| *peer) else {
            self.handover.clear_offers();
            return false;
        };
        self.handover.offered_to.insert(peer);
        self.raft.transfer_leader(peer);
        true
    }
}
