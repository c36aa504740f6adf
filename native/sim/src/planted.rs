//! Bugs planted around the members, not in them. They show that the checks of the simulator work.

use std::time::Duration;

use raft::eraftpb::{Message, MessageType};
use tinysns_member::{Event, Frame, NodeId};

use crate::disk::Log;
use crate::host::{Host, Process};
use crate::plan::{Fault, Plan};
use crate::state::State;
use crate::world::World;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// The log thread reports a write as durable when it begins with it.
    AckBeforeFsync,
    /// A disk loses the vote and the newest terms.
    VoteForgotten,
    /// Any member answers reads from its own state.
    ReadWithoutQuorum,
    /// A leader answers reads from its own state, without asking a quorum whether it still leads.
    StaleLeaderReads,
    /// A forwarded proposal sometimes overtakes an earlier one.
    Overtaking,
    /// A leader counts entries as acknowledged when it sends them.
    CommitBeforeQuorum,
    /// A disk loses entries that were durable, and the state falls back with it, so that the member cannot notice.
    LostTail,
    /// A failed fsync ends the process. The next one reads data from the page cache that is not on the disk,
    /// until a power cut.
    PageCacheTrusted,
    /// A member keeps what its peers have confirmed in memory only.
    ProofsForgotten,
    /// A disk loses its commit index. After a start, the member counts quorums by the members of an earlier time.
    ChangesForgotten,
    /// A compaction keeps no entries for a member that copies a snapshot.
    LogDroppedEarly,
    /// A member sends nothing while it copies a snapshot.
    SilentWhileCopying,
}

impl Bug {
    /// All bugs, with their names on the command line.
    pub const ALL: [(&'static str, Bug); 12] = [
        ("ack-before-fsync", Bug::AckBeforeFsync),
        ("vote-forgotten", Bug::VoteForgotten),
        ("read-without-quorum", Bug::ReadWithoutQuorum),
        ("stale-leader-reads", Bug::StaleLeaderReads),
        ("overtaking", Bug::Overtaking),
        ("commit-before-quorum", Bug::CommitBeforeQuorum),
        ("lost-tail", Bug::LostTail),
        ("page-cache-trusted", Bug::PageCacheTrusted),
        ("proofs-forgotten", Bug::ProofsForgotten),
        ("changes-forgotten", Bug::ChangesForgotten),
        ("log-dropped-early", Bug::LogDroppedEarly),
        ("silent-while-copying", Bug::SilentWhileCopying),
    ];

    pub fn named(name: &str) -> Option<Bug> {
        Bug::ALL.iter().find(|(its_name, _)| *its_name == name).map(|(_, bug)| *bug)
    }

    /// Adapts a run so that the bug can have consequences.
    pub(crate) fn prepare(bug: Option<Bug>, plan: &mut Plan) {
        if matches!(bug, Some(Bug::LostTail | Bug::PageCacheTrusted)) {
            plan.compact_every = Duration::from_secs(1000); // entries can be replayed only while they are in the log
        }
        if bug == Some(Bug::PageCacheTrusted) {
            plan.faults.extend([Fault::Kill, Fault::PowerCut]);
        }
        if bug == Some(Bug::ChangesForgotten) {
            plan.faults = vec![Fault::Change, Fault::Change, Fault::Change, Fault::Kill, Fault::Partition];
        }
    }

    /// Changes the disk before a start.
    pub(crate) fn before_start(bug: Option<Bug>, host: &mut Host) {
        if bug == Some(Bug::VoteForgotten) && host.pids > 0 {
            let mut log = host.disk.log();
            (log.hard.vote, log.hard.term) = (0, log.term(log.last()).unwrap_or(0));
        }
        if bug == Some(Bug::ProofsForgotten) {
            host.disk.log().proofs.clear();
        }
        if bug == Some(Bug::ChangesForgotten) {
            let mut log = host.disk.log();
            log.hard.commit = log.point.index;
        }
    }

    /// Changes the disk after a crash. `before`: the log without the writes that were under way.
    pub(crate) fn after_crash(bug: Option<Bug>, host: &mut Host, power: bool, before: Log) {
        let mut log = host.disk.log();
        match bug {
            Some(Bug::LostTail) => {
                let kept = if log.base.index == 1 { 1 } else { host.checkpoint.position.max(log.point.index) };
                let most = log.last().saturating_sub(kept);
                let lost = host.rng.between(0, most.min(20)) as usize;
                log.lose_tail(lost);
            }
            Some(Bug::PageCacheTrusted) if power => {
                if let Some(on_disk) = host.not_cached.take() {
                    *log = on_disk;
                }
            }
            Some(Bug::PageCacheTrusted) => {
                host.not_cached.get_or_insert(before);
            }
            _ => return,
        }
        if host.checkpoint.position > log.last() {
            host.checkpoint = State::default(); // the state replays the log from its beginning
        }
    }

    /// Whether this process answers a read at once.
    pub(crate) fn answers_at_once(bug: Option<Bug>, process: &Process) -> bool {
        match bug {
            Some(Bug::ReadWithoutQuorum) => true,
            Some(Bug::StaleLeaderReads) => process.view.leads(),
            _ => false,
        }
    }

    /// The events that a member gets instead of these.
    pub(crate) fn on_events(bug: Option<Bug>, mut events: Vec<Event>) -> Vec<Event> {
        for event in events.iter_mut().filter(|_| bug == Some(Bug::LogDroppedEarly)) {
            if let Event::Compact { keep, .. } = event {
                *keep = 0; // the bound for copies is a multiple of this
            }
        }
        events
    }

    /// The frames that are sent instead of this one.
    pub(crate) fn on_send(world: &mut World, from: NodeId, to: NodeId, frame: Frame) -> Vec<Frame> {
        match (world.bug, frame) {
            (Some(Bug::Overtaking), Frame::Forward { term, mut items }) => {
                if items.len() > 1 && world.rng.chance(0.3) {
                    items.swap(0, 1);
                }
                vec![Frame::Forward { term, items }]
            }
            (Some(Bug::CommitBeforeQuorum), Frame::Raft(message)) => {
                if let Some(forged) = acknowledgement_of(&message) {
                    world.notify(from, Event::Frame { from: to, frame: Frame::Raft(forged) });
                }
                vec![Frame::Raft(message)]
            }
            (Some(Bug::SilentWhileCopying), _) if world.process(from).fetching.is_some() => Vec::new(),
            (_, frame) => vec![frame],
        }
    }
}

fn acknowledgement_of(message: &Message) -> Option<Message> {
    if message.get_msg_type() != MessageType::MsgAppend {
        return None;
    }
    let index = message.entries.last()?.index;
    let mut forged = Message { from: message.to, to: message.from, term: message.term, index, ..Message::default() };
    forged.set_msg_type(MessageType::MsgAppendResponse);
    Some(forged)
}
