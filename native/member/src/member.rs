//! Opens a member and takes in its events. turn.rs exchanges the results with raft-rs.

use std::collections::BTreeMap;
use std::time::Duration;

use raft::{Config, Error, RawNode};

use crate::changes::RecentCommit;
use crate::complaints::Complaints;
use crate::copies::Copies;
use crate::event::{Action, Event, Item, NodeId, Now, Status, View};
use crate::failover::Failover;
use crate::handover::Handover;
use crate::lag_queries::LagQueries;
use crate::limits::Limits;
use crate::links::Link;
use crate::log_writes::LogWrites;
use crate::memberships::Memberships;
use crate::proposals::{Pending, Queue};
use crate::readers::Feeds;
use crate::reads::Reads;
use crate::rollback::{DiskPosition, PeerProofs, Proofs};
use crate::snapshots::{state_index, Fetching};
use crate::store::{Archive, Records, Store, Unusable};
use crate::suspicion::Suspicion;
use crate::timing::Timing;

/// Appends of up to 1 MiB on their way to a follower. More would fill the link of one that is far behind. A voter that
/// keeps pace has a few (`Limits::rounds`).
pub(crate) const MAX_INFLIGHT_APPENDS: usize = 16;
/// Voters of a higher rank have the election timeout of this one.
const MAX_RANK: usize = 15;

/// The parameters of `Member::open`.
pub struct Opening {
    pub me: NodeId,
    /// Greater with each start of this member.
    pub incarnation: u64,
    /// All configured members, in the order of succession.
    pub order: Vec<NodeId>,
    pub records: Records,
    pub archive: Box<dyn Archive + Send>,
    /// The index that the state machine has applied.
    pub applied: u64,
    /// The index at which the state began that was copied from another member; 0 if it began empty.
    pub installed: u64,
    /// The proofs of any earlier `Action::Remember`, the newer the better.
    pub proofs: Proofs,
    pub timing: Timing,
    pub limits: Limits,
}

/// One member of the group.
pub struct Member {
    pub(crate) me: NodeId,
    pub(crate) timing: Timing,
    pub(crate) limits: Limits,
    pub(crate) now: Now,
    pub(crate) raft: RawNode<Store>,
    pub(crate) memberships: Memberships,
    /// The node of the last change that this member has proposed.
    pub(crate) changing: NodeId,
    pub(crate) recent_commit: RecentCommit,
    pub(crate) feeds: Feeds,
    /// The last turn has used up an allowance (backlog.rs).
    pub(crate) backlog_waits: bool,
    /// When this member started, or lost or changed its leader.
    pub(crate) leader_seen_at: Duration,
    /// All configured members, in the order of succession.
    pub(crate) order: Vec<NodeId>,
    pub(crate) links: BTreeMap<NodeId, Link>,
    pub(crate) peer_proofs: PeerProofs,
    start: DiskPosition,
    pub(crate) view: View,
    pub(crate) log_writes: LogWrites,
    pub(crate) pending: Pending,
    pub(crate) queue: Queue,
    /// When the next round may begin, if it has to wait.
    pub(crate) gather_until: Option<Duration>,
    pub(crate) last_round: Duration,
    pub(crate) reads: Reads,
    pub(crate) complaints: Complaints,
    pub(crate) suspicion: Suspicion,
    pub(crate) failover: Failover,
    pub(crate) handover: Handover,
    pub(crate) lag_queries: LagQueries,
    /// The last entry that raft has handed out. After a start it begins at the compaction point, whose membership is
    /// known, and finds later changes of membership again in entries that the state has applied.
    pub(crate) raft_applied: u64,
    /// The last entry that the state had at the start, or received from another member. Only later ones are handed out.
    pub(crate) state_index: u64,
    /// The last entry that the state had applied from this log at the start; 0 if it was copied from another member.
    pub(crate) applied_from_log: u64,
    /// `Action::Diverged`, once history.rs has found that.
    pub(crate) diverged: Option<Action>,
    pub(crate) fetching: Option<Fetching>,
    pub(crate) copies: Copies,
    /// Snapshots that are not durable. This member starts no election while there are any: raft-rs would look for the
    /// entries before the snapshot, which are gone, and end the process.
    pub(crate) restoring: usize,
    /// A compaction is being written, and the index of the last one.
    pub(crate) compacting: bool,
    pub(crate) compacted: u64,
    /// See `Event::Lazy`.
    pub(crate) lazy: bool,
    /// The last acknowledgement on each link: (term, index).
    pub(crate) acknowledged: BTreeMap<NodeId, (u64, u64)>,
    pub(crate) next_tick: Duration,
    pub(crate) out: Vec<Action>,
    local: u64,
    forwarded: u64,
}

impl Member {
    /// Err: this member must not vote.
    pub fn open(opening: Opening, now: Now) -> Result<Member, Unusable> {
        let Opening { me, incarnation, order, records, archive, applied, installed, proofs, timing, limits } = opening;
        timing.validate().map_err(Unusable)?;
        let state_index = state_index(&records, applied, installed)?;
        let store = Store::new(records, archive, limits.cache_bytes);
        let raft_applied = state_index.min(store.point().index).min(store.hard().commit);
        let memberships = Memberships::at_point(store.point());
        let (compacted, log_writes) = (store.point().index, LogWrites::new(store.hard()));
        let start = store.disk_position();
        let config = raft_config(me, raft_applied, &timing, &limits);
        let unusable = |error: Error| Unusable(format!("raft cannot start from this log: {error}"));
        config.validate().map_err(unusable)?;
        let no_logs = slog::Logger::root(slog::Discard, slog::o!());
        let mut raft = RawNode::new(&config, store, &no_logs).map_err(unusable)?;
        raft.skip_bcast_commit(true); // see `announce`
        let mut member = Member {
            me,
            complaints: Complaints::default(),
            suspicion: Suspicion::new(&timing),
            failover: Failover::new(me),
            handover: Handover::new(),
            lag_queries: LagQueries::default(),
            reads: Reads::new(me, incarnation),
            timing,
            limits,
            now,
            recent_commit: RecentCommit::new(raft.raft.raft_log.committed),
            raft,
            memberships,
            changing: 0,
            feeds: Feeds::default(),
            backlog_waits: false,
            leader_seen_at: now.monotonic,
            order,
            links: BTreeMap::new(),
            peer_proofs: PeerProofs::new(proofs),
            start,
            view: View::default(),
            log_writes,
            pending: Pending::new(),
            queue: Queue::new(),
            gather_until: None,
            last_round: Duration::ZERO,
            raft_applied,
            state_index,
            applied_from_log: if applied > installed { applied } else { 0 },
            diverged: None,
            fetching: None,
            copies: Copies::default(),
            restoring: 0,
            compacting: false,
            compacted,
            lazy: false,
            acknowledged: BTreeMap::new(),
            next_tick: now.monotonic + timing.tick,
            out: Vec::new(),
            local: 0,
            forwarded: 0,
        };
        member.order_voters();
        Ok(member)
    }

    /// Runs one turn: takes in these events in order, and then the time. Returns actions, to be executed in order. Call
    /// it without events at `deadline`.
    pub fn step(&mut self, now: Now, events: impl IntoIterator<Item = Event>) -> Vec<Action> {
        self.now = now;
        for event in events {
            self.take_in(event);
        }
        if let Some(diverged) = &self.diverged {
            return vec![diverged.clone()];
        }
        let ticks = now.monotonic >= self.next_tick;
        self.suspect_if_due();
        self.pass_time();
        self.turn();
        self.note_progress();
        self.watch_leader();
        self.remember_proofs(ticks);
        std::mem::take(&mut self.out)
    }

    /// The latest moment for the next `step`, on `Now::monotonic`.
    pub fn deadline(&self) -> Duration {
        self.deadline_with_tick_at(self.next_tick)
    }

    /// The latest moment for the next `step` of an idle member. While there is a leader, a tick can wait for the turn
    /// of the next pulse, a frame that keeps a link alive. That saves a fifth of the wake-ups of an idle member. A tick
    /// that is late by less than half of its interval delays no later one.
    pub fn idle_deadline(&self) -> Duration {
        let delay = if self.view.leader == 0 { Duration::ZERO } else { self.timing.tick * 9 / 20 };
        self.deadline_with_tick_at(self.next_tick + delay)
    }

    fn deadline_with_tick_at(&self, tick_at: Duration) -> Duration {
        let mut deadlines = Vec::new();
        if !self.clock_stopped() {
            deadlines.push(self.failover.campaign_at());
            deadlines.push(self.feed_at());
            deadlines.push(self.backlog_waits.then_some(self.now.monotonic));
            deadlines.push(self.gather_until.filter(|_| self.has_to_propose()));
            deadlines.push(self.reads.deadline().filter(|_| self.can_request_reads()));
        }
        deadlines.into_iter().flatten().chain(self.suspect_at()).fold(tick_at, Duration::min)
    }

    /// How many bytes of proposals (`Item::bytes`) this member accepts. The driver refuses more.
    pub fn room(&self) -> usize {
        self.limits.pending_bytes.saturating_sub(self.pending.bytes())
    }

    pub fn status(&self) -> Status {
        let log = &self.raft.raft.raft_log;
        Status {
            view: self.view,
            first: self.raft.store().base().index + 1,
            last: log.last_index(),
            commit: log.committed,
            handed_out: self.handed_out(),
            pending: self.pending.len() as u64,
            pending_bytes: self.pending.bytes() as u64,
            local: self.local,
            forwarded: self.forwarded,
            fetching: self.fetching.is_some(),
            next_node: self.memberships.next_node(),
        }
    }

    /// `(voters, learners)`, each in ascending order. No quorum needs a member that is not among them, not even
    /// after a crash.
    pub fn members(&self) -> (Vec<NodeId>, Vec<NodeId>) {
        self.memberships.counted()
    }

    /// Where the log on disk ended when this process started. Peers compare it with what this member had acknowledged.
    pub fn start(&self) -> DiskPosition {
        self.start
    }

    /// The index that the state machine reaches once it has applied all that was handed out.
    pub(crate) fn handed_out(&self) -> u64 {
        self.raft_applied.max(self.state_index)
    }

    fn take_in(&mut self, event: Event) {
        match event {
            Event::LinkUp { peer, incarnation, start } => self.link_up(peer, incarnation, start),
            Event::LinkLost { peer } => self.link_lost(peer),
            Event::Pulse { from } => self.on_bytes(from),
            Event::Frame { from, frame } => {
                self.on_bytes(from);
                self.receive(from, frame);
            }
            Event::Propose { ticket, command } => {
                *(if self.view.leads() { &mut self.local } else { &mut self.forwarded }) += 1;
                self.pending.add(Item { origin: self.me, ticket, command });
            }
            Event::Read { ticket } => self.reads.add(ticket),
            Event::Written { order, took } => {
                self.failover.on_written(took);
                self.log_writes.durable_up_to(order);
                self.complete_writes();
            }
            Event::Installed { index } => self.installed(index),
            Event::Compact { index, keep, is_tight } => self.compact(index, keep, is_tight),
            Event::Lazy(lazy) => self.lazy = lazy,
            Event::Transfer => {
                if !self.offer_leadership() {
                    self.offer_leadership(); // all voters have had an offer: the best one gets another
                }
            }
            Event::Disk(disk) => self.on_disk_changed(disk),
            Event::StateLag(lag) => self.lag_queries.state_lag = lag,
            Event::StayAside(stays) => self.lag_queries.stays_aside = stays,
            Event::Change(change) => self.change(change),
        }
    }

    // -- time --------------------------------------------------------------------------------------------------------

    fn pass_time(&mut self) {
        self.hand_over_if_due();
        if self.clock_stopped() {
            self.next_tick = self.now.monotonic + self.timing.tick;
            return;
        }
        self.campaign_if_due();
        if self.now.monotonic >= self.next_tick {
            // Missed ticks are skipped: a process that did not run cannot know which peers were silent.
            let interval = self.tick_interval();
            self.next_tick = (self.next_tick + interval).max(self.now.monotonic + interval / 2);
            self.tick();
        }
    }

    fn tick(&mut self) {
        // raft-rs draws a random timeout, which would make runs impossible to repeat
        let timeout = election_ticks(self.failover.rank(self.me).min(MAX_RANK), &self.timing);
        self.raft.raft.set_randomized_election_timeout(timeout);
        self.raft.tick();
        self.query_lag();
        self.drop_silent_leader();
        self.track_copies();
        self.recent_commit.tick(self.raft.raft.raft_log.committed, self.now.monotonic, self.timing.election);
    }

    /// Raft's clock stops while this member cannot take part in an election.
    fn clock_stopped(&self) -> bool {
        self.log_writes.is_full() && !self.view.leads()
            || self.fetching.is_some()
            || self.restoring > 0
            || self.would_lead_too_early()
    }

    /// Without a leader, ticks take longer on a slow disk and after each failed election. An election needs several
    /// fsyncs in a row, and a second candidate would take votes from the first.
    fn tick_interval(&self) -> Duration {
        if self.view.leader == 0 && !self.view.leads() {
            self.timing.tick.mul_f64(self.failover.timeout_factor(&self.timing))
        } else {
            self.timing.tick
        }
    }

    /// Voters succeed a leader in the order of the configuration. Those that are aside come last.
    pub(crate) fn order_voters(&mut self) {
        let mut voters = self.memberships.latest().voters.clone();
        let place = |member: &NodeId| self.order.iter().position(|other| other == member).unwrap_or(self.order.len());
        voters.sort_by_key(|member| (self.lag_queries.aside.contains_key(member), place(member), *member));
        self.failover.set_voters(voters);
    }
}

fn election_ticks(rank: usize, timing: &Timing) -> usize {
    timing.ticks(timing.election) + rank * timing.ticks(timing.election_per_rank)
}

fn raft_config(me: NodeId, applied: u64, timing: &Timing, limits: &Limits) -> Config {
    Config {
        id: me,
        election_tick: election_ticks(0, timing),
        min_election_tick: election_ticks(0, timing),
        max_election_tick: election_ticks(MAX_RANK, timing) + 1, // `Member::tick` sets the timeout
        heartbeat_tick: timing.ticks(timing.heartbeat),
        applied,
        pre_vote: true,     // a false alarm deposes no leader
        check_quorum: true, // a leader that is cut off steps down
        max_size_per_msg: limits.append_bytes as u64,
        batch_append: false, // it joins messages without a limit: megabytes for a follower that is behind
        max_inflight_msgs: MAX_INFLIGHT_APPENDS,
        max_committed_size_per_ready: 4 << 20,
        max_uncommitted_size: 256 << 20, // `Limits` keep the log below this
        ..Config::default()
    }
}
