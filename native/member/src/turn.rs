//! Exchanges a turn's messages, writes and entries with raft-rs, in an order that must hold (ARCHITECTURE.md,
//! rules 1 to 3):
//!
//! 1. Notice a change of leader, so that the commands that wait for a new one are in its first write.
//! 2. Propose what is queued.
//! 3. For each `Ready`: send the messages that need not wait for the disk, then hand out its write and the
//!    committed entries.
//! 4. Once the write is durable (`Event::Written`): send the messages that had to wait, such as votes and
//!    acknowledgements.

use std::time::Duration;

use bytes::Bytes;
use raft::eraftpb::{Entry, EntryType, Message, MessageType, SnapshotMetadata};
use raft::StateRole;

use crate::backlog::Allowances;
use crate::event::{Action, Committed, Disk, Frame, Role, View, Write};
use crate::log_writes::OnceDurable;
use crate::member::Member;
use crate::proposals::{pieces, tickets_of};
use crate::snapshots::Fetching;

/// The `priority` in an acknowledgement of a follower where no client waits. raft uses this field only in elections.
pub(crate) const LAZY: i64 = -1;

impl Member {
    pub(crate) fn turn(&mut self) {
        self.backlog_waits = false;
        if self.fetching.is_some() {
            return;
        }
        let mut allowances = Allowances::of_a_turn(&self.limits);
        loop {
            self.notice_view();
            self.set_windows();
            self.send_backlogs(&mut allowances.appends);
            self.send_pending();
            self.propose();
            self.announce();
            self.feed_readers(&mut allowances.feeds);
            self.request_reads();
            if !self.raft.has_ready() {
                break;
            }
            self.take_ready();
            if self.fetching.is_some() {
                return;
            }
            self.complete_writes();
        }
        self.hand_out_reads();
    }

    fn notice_view(&mut self) {
        let raft = &self.raft.raft;
        let mut view = View { role: role(raft.state), leader: raft.leader_id, term: raft.term };
        if view.leads() && !self.log_writes.is_term_durable(view.term) {
            (view.role, view.leader) = (Role::Candidate, 0); // a sole voter, whose vote a crash can undo
        }
        if view == self.view {
            return;
        }
        let old = std::mem::replace(&mut self.view, view);
        assert!(view.term >= old.term, "a term never goes back");
        let elected = view.leads() && old.role == Role::Candidate && old.term == view.term;
        if !elected {
            self.queue.clear(); // a candidate that wins keeps the commands of its voters
        }
        if view.leads() != old.leads() {
            self.hand_over_copies();
        }
        self.gather_until = None;
        self.links.values_mut().for_each(|link| (link.announced, link.awaited) = (0, 0));
        if old.leader != 0 {
            self.leader_seen_at = self.now.monotonic;
        }
        if view.role == Role::Candidate {
            self.failover.on_became_candidate();
        }
        if view.leader != 0 && (view.leader, view.term) != (old.leader, old.term) {
            self.reads.request_soon();
            self.on_leader_known();
        }
        self.out.push(Action::View(view));
    }

    // -- proposals ---------------------------------------------------------------------------------------------------

    /// Sends own proposals to the leader, or to the candidate that has this member's vote.
    fn send_pending(&mut self) {
        let (term, most_bytes) = (self.view.term, self.limits.forward_bytes);
        if self.pending.has_repeated() && self.raft.raft.commit_to_current_term() {
            self.pending.on_caught_up();
        }
        if self.view.leads() {
            return self.queue.extend(self.pending.next((self.me, term), most_bytes));
        }
        let to = if self.view.leader == 0 { self.raft.raft.vote } else { self.view.leader };
        if self.links.get(&to).is_some_and(|link| to == self.view.leader || link.takes_commands_as_candidate(term)) {
            for items in pieces(self.pending.next((to, term), most_bytes), self.limits.frame_bytes) {
                self.out.push(Action::Send { to, frame: Frame::Forward { term, items } });
            }
        }
    }

    fn propose(&mut self) {
        if !self.view.leads() || !self.has_to_propose() || !self.may_begin_round() {
            return;
        }
        let (entries, items) = self.queue.pack(&self.limits, self.now.unix_ns);
        let entries: Vec<Entry> = entries.into_iter().map(|data| Entry { data, ..Entry::default() }).collect();
        let mut message = Message { from: self.me, ..Message::default() };
        message.set_msg_type(MessageType::MsgPropose);
        message.set_entries(entries.into());
        // if raft refuses it, because too much is uncommitted, it stays queued for a later turn
        if self.raft.step(message).is_ok() {
            let (log, learners) = (&self.raft.raft.raft_log, &self.memberships.latest().learners);
            for (peer, link) in &mut self.links {
                if !learners.contains(peer) {
                    link.announced = log.committed; // the appends carry the commit index
                } else if self.queue.origins(items).any(|origin| origin == *peer) {
                    link.awaited = log.last_index();
                }
            }
            self.queue.proposed(items, log.last_index());
        }
    }

    /// Whether proposals are queued, and only their round has to begin.
    pub(crate) fn has_to_propose(&self) -> bool {
        let transferring = self.raft.raft.lead_transferee.is_some(); // raft accepts no proposals during a transfer
        !self.queue.is_empty() && !transferring && !self.disk_is_behind()
    }

    /// A lone write never waits. While rounds are on their way, or follow each other closely on a busy machine, the
    /// next one waits a little so that it grows, unless it is large enough.
    fn may_begin_round(&mut self) -> bool {
        let now = self.now.monotonic;
        self.queue.committed(self.raft.raft.raft_log.committed); // by a quorum, perhaps without this member's disk
        if self.queue.rounds() >= self.limits.rounds {
            self.gather_until = None; // the end of a round is an event
            return false;
        }
        let gather = if self.queue.rounds() == 0 { Duration::ZERO } else { self.timing.gather };
        let earliest = self.last_round + self.timing.gather_when_late(self.now.owner_late);
        let is_small = self.queue.len() < self.limits.enough_proposals;
        if is_small && now < *self.gather_until.get_or_insert(earliest.max(now + gather)) {
            return false;
        }
        (self.gather_until, self.last_round) = (None, now);
        true
    }

    /// As leader: sends a new commit index at once to the voters where clients wait, unless the last append carried
    /// it. The others get it with the next append or heartbeat, which saves them a turn. raft-rs would send it to all.
    fn announce(&mut self) {
        if !self.view.leads() {
            return;
        }
        let (raft, voters) = (&mut self.raft.raft, &self.memberships.latest().voters);
        for (peer, link) in &mut self.links {
            if !link.lazy
                && link.announced < raft.raft_log.committed
                && voters.contains(peer)
                && raft.prs().get(*peer).is_some()
            {
                link.announced = raft.raft_log.committed;
                raft.send_append(*peer);
            }
        }
    }

    // -- reads -------------------------------------------------------------------------------------------------------

    /// raft-rs drops a request if the leader has not committed an entry of its own term.
    pub(crate) fn can_request_reads(&self) -> bool {
        if self.view.leads() {
            self.raft.raft.commit_to_current_term()
        } else {
            self.links.contains_key(&self.view.leader)
        }
    }

    fn request_reads(&mut self) {
        if self.can_request_reads() {
            if let Some(context) = self.reads.due(self.now.monotonic, &self.timing) {
                self.raft.read_index(context);
            }
        }
    }

    fn hand_out_reads(&mut self) {
        for (index, tickets) in self.reads.ready(self.handed_out()) {
            self.out.push(Action::Read { tickets, index });
        }
    }

    // -- ready -------------------------------------------------------------------------------------------------------

    fn take_ready(&mut self) {
        let mut ready = self.raft.ready();
        let must_write = ready.must_sync();
        let mut write = Write { hard: ready.hs().cloned(), entries: ready.take_entries(), ..Write::default() };
        if !ready.snapshot().is_empty() {
            let start = ready.snapshot().get_metadata().clone();
            self.restore(&start);
            write.hard.get_or_insert_with(|| self.raft.store().hard().clone()); // a restore replaces the whole log
            write.restore = Some(start);
        }
        let store = self.raft.mut_store();
        if store.append(&write.entries) || write.restore.is_some() {
            self.log_writes.wait_for_next();
        }
        if let Some(hard) = &write.hard {
            if hard.term > store.hard().term && hard.vote != self.me {
                self.failover.on_other_candidate(self.now.monotonic);
            }
            store.set_hard(hard.clone());
        }
        let mut early = ready.take_messages();
        for read in ready.take_read_states() {
            self.reads.confirm(&read.request_ctx, read.index);
        }
        let (now, requests, mut waiting) = self.log_writes.need_not_wait(&write, ready.take_persisted_messages());
        early.extend(now);
        if self.raft.raft.state == StateRole::Leader && !self.log_writes.is_term_durable(self.raft.raft.term) {
            // A sole voter leads before its vote is durable. After a crash it could lead the same term with another
            // log.
            waiting.splice(..0, early.drain(..));
        }
        for message in early {
            self.send(message);
        }
        if !requests.is_empty() {
            self.log_writes.without_write(None, OnceDurable::RequestVotes { requests });
        }
        let then = OnceDurable::Ready {
            number: ready.number(),
            last: write.entries.last().map_or(0, |entry| entry.index),
            term: self.raft.store().hard().term,
            restored: write.restore.clone(),
            messages: waiting,
        };
        let committed = ready.take_committed_entries();
        self.raft.advance_append_async(ready); // from now on raft reads these entries from the store
        let restores = write.restore.is_some();
        self.hand_out_write(must_write, write, then);
        if restores {
            self.log_writes.drop_rejections();
        }
        self.hand_out_committed(committed);
    }

    fn hand_out_write(&mut self, must_write: bool, mut write: Write, then: OnceDurable) {
        if !must_write {
            return self.log_writes.without_write(write.hard, then);
        }
        let votes = write.hard.is_some() && self.raft.raft.state == StateRole::Candidate;
        self.log_writes.write(&mut write, then);
        if votes {
            self.log_writes.own_vote_handed_out();
        }
        match write.restore.as_ref().map(|start| start.index) {
            Some(index) if index > self.state_index => {
                self.out.push(Action::FetchState { index });
                self.fetching = Some(Fetching { index, write });
            }
            _ => self.out.push(Action::Write(write)),
        }
    }

    /// Executes the tasks whose writes are durable, in order.
    pub(crate) fn complete_writes(&mut self) {
        if let Some(number) = self.log_writes.last_durable_ready() {
            self.raft.on_persist_ready(number);
        }
        while let Some(then) = self.log_writes.next() {
            match then {
                OnceDurable::Compacted { point } => self.compaction_durable(point),
                OnceDurable::MembershipChanged { index } => self.memberships.durable_up_to(index),
                OnceDurable::RequestVotes { requests } => requests.into_iter().for_each(|request| self.send(request)),
                OnceDurable::Ready { last, restored, messages, .. } => {
                    if let Some(start) = restored {
                        self.restore_durable(start);
                    }
                    if last > 0 && self.raft.raft.raft_log.persisted >= last {
                        self.raft.mut_store().set_durable(last);
                    }
                    messages.into_iter().for_each(|message| self.send(message));
                }
            }
        }
        if self.is_own_vote_durable() {
            for vote in self.log_writes.take_early_votes() {
                let _ = self.pass_to_raft(vote); // raft checks its term
            }
        }
    }

    pub(crate) fn send(&mut self, mut message: Message) {
        match message.get_msg_type() {
            MessageType::MsgRequestVote => self.failover.on_votes_requested(&message),
            MessageType::MsgAppend => self.add_fingerprint(&mut message),
            MessageType::MsgHeartbeat if self.spares_heartbeat(&message) => return,
            // raft does not use this field: followers learn from it which entries are durable here (rollback.rs)
            MessageType::MsgHeartbeat => {
                message.index = self.raft.raft.raft_log.persisted;
                self.add_kept_index(&mut message);
            }
            // a leader that can commit nothing must lose its quorum, so that the outage shows
            MessageType::MsgHeartbeatResponse if self.handover.disk() == Disk::Stalled => return,
            MessageType::MsgSnapshot => self.begin_copy(&message),
            MessageType::MsgAppendResponse if self.lazy && self.pending.len() == 0 => message.priority = LAZY,
            _ => {}
        }
        let may_wait = self.may_hold_back(&message);
        if !self.links.contains_key(&message.to) || self.is_echo(&message) {
            return;
        }
        if may_wait {
            return self.hold_back(message);
        }
        self.send_held(message.to);
        self.out.push(Action::Send { to: message.to, frame: Frame::Raft(message) });
    }

    /// Whether this link has carried the same acknowledgement before. It responds to an append without entries.
    fn is_echo(&mut self, message: &Message) -> bool {
        if message.get_msg_type() != MessageType::MsgAppendResponse {
            return false;
        }
        if message.reject {
            self.acknowledged.remove(&message.to); // the leader probes, and needs the next response
            return false;
        }
        let acknowledged = (message.term, message.index);
        self.acknowledged.insert(message.to, acknowledged) == Some(acknowledged)
    }

    // -- committed entries -------------------------------------------------------------------------------------------

    fn hand_out_committed(&mut self, entries: Vec<Entry>) {
        let Some(last) = entries.last().map(|entry| entry.index) else { return };
        let mut changed_at = None;
        for entry in entries {
            assert!(entry.index == self.raft_applied + 1, "entry {} after {}", entry.index, self.raft_applied);
            self.raft_applied = entry.index;
            if entry.get_entry_type() != EntryType::EntryNormal {
                self.memberships.apply(&mut self.raft, &entry);
                self.order_voters();
                self.send_held(self.view.leader); // commits may wait for this member from here on
                let (index, term) = (entry.index, entry.term);
                let mut changed = SnapshotMetadata { index, term, ..SnapshotMetadata::default() };
                changed.set_conf_state(self.memberships.at(index));
                self.raft.mut_store().set_changed(changed);
                changed_at = Some(index);
            }
            if entry.index > self.state_index {
                self.hand_out(entry);
            }
        }
        // raft needs this only to know that the membership is in effect
        self.raft.advance_apply_to(last);
        if let Some(index) = changed_at {
            self.make_membership_durable(index);
        }
        self.step_down_if_removed();
    }

    /// Usually a commit index need not be durable. After a crash, the membership is that of the last durable commit
    /// index, and an older one may have a member whose host is gone for good.
    fn make_membership_durable(&mut self, index: u64) {
        let then = OnceDurable::MembershipChanged { index };
        if self.log_writes.has_commit() {
            let mut write = Write::default();
            self.log_writes.write(&mut write, then);
            self.out.push(Action::Write(write));
        } else {
            self.log_writes.without_write(None, then);
        }
    }

    /// A leader that was removed, or became a learner, steps down once that is committed (raft thesis 4.2.2). It sends
    /// the commit index first. raft-rs leaves this to its caller.
    fn step_down_if_removed(&mut self) {
        let raft = &mut self.raft.raft;
        if raft.state == StateRole::Leader && !raft.promotable() {
            raft.bcast_append();
            raft.become_follower(raft.term, 0);
        }
    }

    fn hand_out(&mut self, entry: Entry) {
        let Entry { index, term, .. } = entry;
        let (data, own) = match entry.get_entry_type() {
            EntryType::EntryNormal => {
                let mut own = tickets_of(self.me, entry.data.clone());
                own.retain(|ticket| self.pending.settle(*ticket));
                (entry.data, own)
            }
            _ => (Bytes::new(), Vec::new()),
        };
        self.out.push(Action::Commit(Committed { index, term, data, own }));
    }
}

fn role(state: StateRole) -> Role {
    match state {
        StateRole::Follower => Role::Follower,
        StateRole::PreCandidate => Role::PreCandidate,
        StateRole::Candidate => Role::Candidate,
        StateRole::Leader => Role::Leader,
    }
}
