//! Keeps readers, the learners of Raft, from costing the leader a message for each write or read.
//!
//! raft-rs sends every append and every heartbeat to all members. No commit waits for a reader, so the leader keeps the
//! reader's window of appends closed, and opens it to *feed* the reader:
//!
//! - After a commit, one append carries the new entries and the commit index. Feeds are `Timing::feed_per_reader` apart
//!   for each reader, so their share of the leader's time does not grow with posts or readers.
//! - A reader whose own client waits for a write or read is fed at once.
//! - One feed reads at most one append from the disk, for all readers that are far behind together.
//! - A reader holds its acknowledgement back until it sends another message, or until half of its window is used.
//!
//! Only the time of messages changes, so none of this affects safety.
//!
//! Rejected: standbys that replicate to the readers, which would be a second protocol.

use std::time::Duration;

use raft::eraftpb::{Message, MessageType};
use raft::{ProgressState, StateRole};

use crate::event::{Action, Frame, NodeId};
use crate::links::Link;
use crate::member::{Member, MAX_INFLIGHT_APPENDS};

#[derive(Default)]
pub(crate) struct Feeds {
    next_at: Duration,
    /// Readers take turns at being the first, which may read from the disk.
    count: usize,
}

impl Member {
    /// The peers to which this member needs no link: readers have none to each other. Without a leader, a reader links
    /// to all, because it may have missed that another reader was promoted and leads.
    pub fn spared_peers(&self) -> Vec<NodeId> {
        let learners = &self.memberships.latest().learners;
        let searches = self.view.leader == 0 && self.now.monotonic >= self.leader_seen_at + self.timing.election;
        if searches || !learners.contains(&self.me) {
            return Vec::new();
        }
        learners.iter().copied().filter(|peer| ![self.me, self.view.leader].contains(peer)).collect()
    }

    /// raft-rs has no timeout for a member that cannot campaign. A reader or a removed member would keep a silent
    /// leader, and its clients would wait for ever.
    pub(crate) fn drop_silent_leader(&mut self) {
        let raft = &mut self.raft.raft;
        if !raft.promotable() && raft.election_elapsed >= raft.election_timeout() {
            raft.leader_id = 0;
        }
    }

    /// Whether this peer gets entries in feeds. A reader is exempt during its own promotion or removal, to learn of it.
    pub(crate) fn is_fed(&self, peer: NodeId) -> bool {
        self.memberships.latest().learners.contains(&peer)
            && !(peer == self.changing && self.raft.raft.has_pending_conf())
    }

    /// When the next feed is due, if a reader lacks a committed entry or the commit index.
    pub(crate) fn feed_at(&self) -> Option<Duration> {
        let (learners, committed) = (&self.memberships.latest().learners, self.raft.raft.raft_log.committed);
        let lacks =
            |reader: &NodeId| self.fed_up_to(*reader).is_some_and(|(link, sent)| sent.min(link.announced) < committed);
        (self.raft.raft.state == StateRole::Leader && learners.iter().any(lacks)).then_some(self.feeds.next_at)
    }

    /// The link of a reader, and the last index that was sent on it. None while raft-rs probes or sends a snapshot.
    fn fed_up_to(&self, reader: NodeId) -> Option<(&Link, u64)> {
        let progress =
            self.raft.raft.prs().get(reader).filter(|progress| progress.state == ProgressState::Replicate)?;
        Some((self.links.get(&reader).filter(|_| self.is_fed(reader))?, progress.next_idx - 1))
    }

    /// As leader: notes what a reader needs, before raft-rs gets its message.
    pub(crate) fn note_needs(&mut self, message: &Message) {
        if self.raft.raft.state != StateRole::Leader || !self.is_fed(message.from) {
            return;
        }
        let raft = &self.raft.raft;
        let (Some(link), Some(progress)) = (self.links.get_mut(&message.from), raft.prs().get(message.from)) else {
            return;
        };
        match message.get_msg_type() {
            MessageType::MsgReadIndex => link.awaited = link.awaited.max(raft.raft_log.committed),
            // A reader drops appends while its disk is behind. The next feed finds that out.
            MessageType::MsgHeartbeatResponse => link.announced = link.announced.min(progress.matched),
            _ => {}
        }
    }

    /// Whether to leave out this heartbeat. Each round of reads has one, and only voters count for it.
    pub(crate) fn spares_heartbeat(&mut self, heartbeat: &Message) -> bool {
        let is_fed = self.is_fed(heartbeat.to);
        let Some(link) = self.links.get_mut(&heartbeat.to).filter(|_| is_fed) else { return false };
        let spares = !heartbeat.context.is_empty() && self.now.monotonic < link.heartbeat_at + self.timing.heartbeat;
        if !spares {
            link.heartbeat_at = self.now.monotonic;
        }
        spares
    }

    /// As reader: whether this acknowledgement may wait. The first one of a link or term ends a probe, and must not.
    pub(crate) fn may_hold_back(&self, message: &Message) -> bool {
        let accepts = message.get_msg_type() == MessageType::MsgAppendResponse && !message.reject;
        let follows = || self.acknowledged.get(&message.to).is_some_and(|(term, _)| *term == message.term);
        accepts && !self.raft.raft.promotable() && follows()
    }

    pub(crate) fn hold_back(&mut self, acknowledgement: Message) {
        let to = acknowledgement.to;
        let link = self.links.get_mut(&to).expect("messages are sent over links");
        let count = link.held.take().map_or(1, |(_, count)| count + 1);
        link.held = Some((acknowledgement, count));
        if count >= MAX_INFLIGHT_APPENDS / 2 {
            self.send_held(to);
        }
    }

    pub(crate) fn send_held(&mut self, to: NodeId) {
        if let Some((acknowledgement, _)) = self.links.get_mut(&to).and_then(|link| link.held.take()) {
            self.out.push(Action::Send { to, frame: Frame::Raft(acknowledgement) });
        }
    }

    /// As leader: closes the windows of readers, and opens those of all others.
    pub(crate) fn set_windows(&mut self) {
        if self.raft.raft.state != StateRole::Leader {
            return;
        }
        let members = self.memberships.latest();
        for peer in members.voters.iter().chain(&members.learners) {
            let window = if self.is_fed(*peer) { 0 } else { MAX_INFLIGHT_APPENDS };
            self.raft.raft.adjust_max_inflight_msgs(*peer, window);
        }
    }

    /// As leader: sends the appends that are due.
    pub(crate) fn feed_readers(&mut self, allowance: &mut usize) {
        let readers = self.memberships.latest().learners.len();
        if self.raft.raft.state != StateRole::Leader || readers == 0 {
            return;
        }
        let (now, committed) = (self.now.monotonic, self.raft.raft.raft_log.committed);
        let due = now >= self.feeds.next_at && self.feed_at().is_some();
        if due {
            let pause = self.timing.feed_per_reader * u32::try_from(readers).expect("a group has few members");
            self.feeds = Feeds { next_at: now + pause, count: self.feeds.count + 1 };
        }
        let mut may_read_disk = due;
        for place in 0..readers {
            let reader = self.memberships.latest().learners[(self.feeds.count + place) % readers];
            let Some((link, sent)) = self.fed_up_to(reader) else { continue };
            let waits = sent < link.awaited || link.announced < link.awaited && link.awaited <= committed;
            let wanted = waits || due && sent.min(link.announced) < committed;
            if wanted && sent + 1 >= self.raft.store().cached_from() {
                self.feed(reader, MAX_INFLIGHT_APPENDS, allowance);
            } else if wanted && may_read_disk {
                may_read_disk = !self.feed(reader, 1, allowance);
            }
        }
    }

    /// Sends up to so many appends. Returns false if the reader has not acknowledged enough of the earlier ones.
    fn feed(&mut self, reader: NodeId, appends: usize, allowance: &mut usize) -> bool {
        self.raft.raft.adjust_max_inflight_msgs(reader, MAX_INFLIGHT_APPENDS);
        let has_room = self.raft.raft.prs().get(reader).is_some_and(|progress| !progress.is_paused());
        let complete = self.send_appends(reader, appends, allowance); // does nothing once the window is full
        self.raft.raft.adjust_max_inflight_msgs(reader, 0);
        if !complete {
            (self.backlog_waits, self.feeds.next_at) = (true, self.now.monotonic);
        } else if let Some(link) = self.links.get_mut(&reader).filter(|_| has_room) {
            link.announced = self.raft.raft.raft_log.committed;
        }
        has_room
    }
}
