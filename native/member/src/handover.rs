//! Hands leadership to another voter: on request (`Event::Transfer`), or because the disk of the leader is bad.
//!
//! # Terms
//!
//! - A *bad* disk is nearly full (`Disk::Scarce`), or a write to it does not return (`Disk::Stalled`).
//! - An *offer* is raft's transfer of leadership to one voter. It needs no disk at the leader.
//! - An *isolated* member has closed all links and accepts none, so that it looks dead to the others.
//!
//! # Invariant
//!
//! A member with a stalled disk does not stay leader (ARCHITECTURE.md, rule 12). Raft alone would keep it, because
//! heartbeats need no disk. But its clients would wait: raft hands out only entries that are durable on this member.
//!
//! # Steps
//!
//! 1. `on_disk_changed`: the driver reports a bad disk. The member does not campaign (`may_campaign` in failover.rs).
//! 2. `hand_over_if_due`: as leader, it makes an offer to one voter after the other, until one of them leads.
//! 3. `isolate_if_due`: with a stalled disk, it isolates itself, leader or not. With a nearly full disk, it follows.
//! 4. `on_disk_changed`: once the write returns, it accepts links again.

use std::collections::BTreeSet;
use std::time::Duration;

use raft::StateRole;

use crate::event::{Action, Disk, NodeId};
use crate::member::Member;

pub(crate) struct Handover {
    disk: Disk,
    next_offer_at: Duration,
    /// The voters that got an offer and did not take it.
    offered_to: BTreeSet<NodeId>,
    isolate_at: Option<Duration>,
    is_isolated: bool,
}

impl Handover {
    pub fn new() -> Handover {
        Handover {
            disk: Disk::Good,
            next_offer_at: Duration::ZERO,
            offered_to: BTreeSet::new(),
            isolate_at: None,
            is_isolated: false,
        }
    }

    pub fn disk(&self) -> Disk {
        self.disk
    }

    /// When to close all links, if the disk is stalled.
    pub fn isolate_at(&self) -> Option<Duration> {
        self.isolate_at
    }

    pub fn is_isolated(&self) -> bool {
        self.is_isolated
    }

    /// The next offer may go to any voter.
    pub fn clear_offers(&mut self) {
        self.offered_to.clear();
    }
}

impl Member {
    /// Steps 1 and 4.
    pub(crate) fn on_disk_changed(&mut self, disk: Disk) {
        let old = std::mem::replace(&mut self.handover.disk, disk);
        if disk == old {
            return;
        }
        self.handover.next_offer_at = self.now.monotonic;
        if disk == Disk::Stalled {
            // leaves time to send the offer
            self.handover.isolate_at = Some(self.now.monotonic + self.timing.isolate);
        } else {
            self.handover.isolate_at = None;
            if std::mem::take(&mut self.handover.is_isolated) {
                self.out.push(Action::Isolate(false));
            }
        }
    }

    /// Step 2.
    pub(crate) fn hand_over_if_due(&mut self) {
        let now = self.now.monotonic;
        if self.handover.disk != Disk::Good && self.view.leads() && now >= self.handover.next_offer_at {
            // raft ends an offer after an election timeout, and accepts no proposals until then
            let pause = if self.offer_leadership() { self.timing.election } else { self.timing.transfer_again };
            self.handover.next_offer_at = now + pause;
        }
    }

    /// Step 3.
    pub(crate) fn isolate_if_due(&mut self) {
        if self.handover.isolate_at.is_some_and(|at| self.now.monotonic >= at) {
            self.handover.isolate_at = None;
            self.handover.is_isolated = true;
            self.out.push(Action::Isolate(true));
        }
    }

    /// Makes an offer to a linked voter that has had none. A voter with a bad disk ignores it.
    ///
    /// It chooses the voter with the most committed entries, and among equals the first in the succession. Later
    /// entries do not count: they are on their way to all voters, and chance decides which one acknowledges first.
    ///
    /// Returns whether it made an offer. If all voters have had one, it makes none, and the next call begins again.
    pub(crate) fn offer_leadership(&mut self) -> bool {
        // `view` may be out of date within a turn, and a follower would forward the request to the new leader
        if self.raft.raft.state != StateRole::Leader {
            return false;
        }
        let members = self.raft.raft.prs();
        let others = members.iter().filter(|(peer, _)| {
            let is_other_voter = **peer != self.me && members.conf().voters().contains(**peer);
            is_other_voter && self.links.contains_key(peer) && !self.handover.offered_to.contains(peer)
        });
        let committed = self.raft.raft.raft_log.committed;
        let best = others
            .min_by_key(|(peer, progress)| (committed.saturating_sub(progress.matched), self.failover.rank(**peer)));
        let Some(peer) = best.map(|(peer, _)| *peer) else {
            self.handover.clear_offers();
            return false;
        };
        self.handover.offered_to.insert(peer);
        self.raft.transfer_leader(peer);
        true
    }
}
