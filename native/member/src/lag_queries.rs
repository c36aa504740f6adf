//! Measures the lag of each member for the leader, and spreads the leader's decisions. lag.rs has the rule.
//!
//! 1. `query_lag`: with each heartbeat, the leader sends its time, and the members that are aside.
//! 2. `on_lag_query`: a member answers at once with the longer wait of its log and its state. The answer needs no disk.
//! 3. `on_lag`: the leader compares that with the delay of the answer itself, and takes the longer one as a sample.
//!
//! The shortest round trip of a link is no delay: a host that is far away is not slow. Members of release 0.4.0 take a
//! lag query for a pulse, so they never step aside.

use std::time::Duration;

use raft::StateRole;

use crate::event::{Action, Aside, Frame, Lag, LagQuery, NodeId, Stage};
use crate::lag::{Standings, REST};
use crate::member::Member;

/// The shortest round trip of a link grows by this with each answer, so that a longer route becomes usual in minutes.
const ROUND_TRIP_DRIFT: Duration = Duration::from_micros(100);
/// A member that wants to stay aside reports this lag of its state, which leaders of earlier releases also understand.
const LAG_TO_STAY_ASIDE: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct LagQueries {
    /// The last decision of a leader.
    pub aside: Aside,
    /// See `Event::StateLag`.
    pub state_lag: Duration,
    /// See `Event::StayAside`.
    pub stays_aside: bool,
    /// From the commit of an entry until it is durable here.
    log: Stopwatch,
    /// As leader: from the proposal of an entry until its commit.
    commit: Stopwatch,
    /// The sum of this member's waits for missed pulses. Each lag query halves it.
    pulse_waits: Duration,
    standings: Standings,
    /// The term in which the last lag query of a leader arrived, or this member sent one.
    term: u64,
}

impl LagQueries {
    /// Returns whether the term is new. The pulses of an earlier leader then do not count.
    fn enter_term(&mut self, term: u64) -> bool {
        let is_new = std::mem::replace(&mut self.term, term) != term;
        if is_new {
            self.pulse_waits = Duration::ZERO;
        }
        is_new
    }
}

/// Measures how long one index takes to reach the value that another one had.
#[derive(Default)]
struct Stopwatch {
    /// The goal, and when it was set.
    running: Option<(u64, Duration)>,
    longest: Duration,
}

impl Stopwatch {
    fn note(&mut self, reached: u64, goal: u64, now: Duration) {
        if let Some((_, since)) = self.running {
            self.longest = self.longest.max(now - since);
        }
        if self.running.is_none_or(|(running_goal, _)| reached >= running_goal) {
            self.running = (reached < goal).then_some((goal, now));
        }
    }

    /// The longest time since the last call, that of a running measurement included.
    fn take(&mut self, now: Duration) -> Duration {
        let running = self.running.map_or(Duration::ZERO, |(_, since)| now - since);
        std::mem::take(&mut self.longest).max(running)
    }
}

impl Member {
    /// Call this after each turn.
    pub(crate) fn note_progress(&mut self) {
        let (log, now) = (&self.raft.raft.raft_log, self.now.monotonic);
        self.lag_queries.log.note(log.persisted, log.committed, now);
        self.lag_queries.commit.note(log.committed, log.last_index(), now);
    }

    /// Step 1. Call this after each tick.
    pub(crate) fn query_lag(&mut self) {
        let (raft, now) = (&self.raft.raft, self.now.monotonic);
        if raft.state != StateRole::Leader {
            return self.drop_outdated_decision();
        }
        if raft.heartbeat_elapsed() > 0 {
            return;
        }
        if self.lag_queries.enter_term(raft.term) {
            self.lag_queries.standings = Standings::inherit(&self.lag_queries.aside);
            self.lag_queries.commit = Stopwatch::default();
        }
        let own = self.own_lag();
        self.sample(self.me, own);
        let voters = &self.memberships.latest().voters;
        let aside = self.lag_queries.standings.decide(self.lag_queries.commit.take(now), voters, &self.timing);
        for peer in self.links.keys() {
            let query = LagQuery { sent_at: now, aside: aside.clone() };
            self.out.push(Action::Send { to: *peer, frame: Frame::LagQuery(query) });
        }
        self.take_decision(aside);
    }

    /// Step 2.
    pub(crate) fn on_lag_query(&mut self, from: NodeId, query: LagQuery) {
        if from != self.raft.raft.leader_id {
            return;
        }
        self.lag_queries.enter_term(self.raft.raft.term);
        let lag = self.own_lag();
        self.out.push(Action::Send { to: from, frame: Frame::Lag { sent_at: query.sent_at, lag } });
        self.take_decision(query.aside);
    }

    /// Step 3.
    pub(crate) fn on_lag(&mut self, from: NodeId, sent_at: Duration, reported: Lag) {
        let link = self.links.get_mut(&from).expect("frames arrive over links");
        let round_trip = self.now.monotonic.saturating_sub(sent_at);
        let shortest = link.round_trip.map_or(round_trip, |shortest| round_trip.min(shortest + ROUND_TRIP_DRIFT));
        link.round_trip = Some(shortest);
        let line = Lag { time: round_trip - shortest, stage: Stage::Line };
        // a process that does not run also writes late, which is no fault of its disk
        let factor = if reported.stage == Stage::Line { 1 } else { 2 };
        let counts =
            reported.stage != Stage::Line || self.lag_queries.aside.contains_key(&from) || self.can_compare_lines();
        self.sample(from, if counts && reported.time > line.time * factor { reported } else { line });
    }

    /// Either end of a link can cause a missed pulse. Only the answers of the other standbys show which one it is.
    fn can_compare_lines(&self) -> bool {
        let mut standbys = self.memberships.latest().voters.iter().filter_map(|voter| self.links.get(voter));
        standbys.clone().count() > 1 && standbys.all(|link| link.round_trip.is_some())
    }

    /// As leader: steps aside with the next lag query, unless too many voters are aside.
    pub(crate) fn step_aside(&mut self) {
        self.lag_queries.standings.reach_limit(self.me, Stage::Line, &self.timing);
    }

    /// This member has missed a pulse of its leader. That counts as lag, because lag queries alone are too rare: they
    /// miss most lost packets, and can keep in step with a CPU quota.
    pub(crate) fn on_pulse_missed(&mut self, waited: Duration) {
        self.lag_queries.pulse_waits += waited;
    }

    fn own_lag(&mut self) -> Lag {
        let log = Lag { time: self.lag_queries.log.take(self.now.monotonic), stage: Stage::Log };
        let line = Lag { time: self.lag_queries.pulse_waits, stage: Stage::Line };
        self.lag_queries.pulse_waits /= 2;
        let state = if self.lag_queries.stays_aside { LAG_TO_STAY_ASIDE } else { self.lag_queries.state_lag };
        log.max(line).max(Lag { time: state, stage: Stage::State })
    }

    fn sample(&mut self, member: NodeId, lag: Lag) {
        let mut present = self.memberships.latest().voters.clone();
        present.retain(|voter| *voter == self.me || self.links.contains_key(voter));
        self.lag_queries.standings.on_sample(member, lag, &present, &self.timing);
    }

    /// A leader of release 0.4.0 sends no lag queries, and would never let a member return.
    fn drop_outdated_decision(&mut self) {
        let is_unqueried = self.view.leader != 0 && self.lag_queries.term != self.view.term;
        if is_unqueried && self.now.monotonic >= self.leader_seen_at + REST {
            self.take_decision(Aside::new());
        }
    }

    fn take_decision(&mut self, aside: Aside) {
        if aside != self.lag_queries.aside {
            self.lag_queries.aside = aside.clone();
            self.order_voters();
            self.handover.offer_from(self.now.monotonic);
            self.out.push(Action::Aside(aside));
        }
    }
}
