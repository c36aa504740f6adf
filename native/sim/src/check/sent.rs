//! Votes and acknowledgements are durable before they are sent. If a crash could undo one, it would count twice.

use raft::eraftpb::{Message, MessageType};
use tinysns_member::NodeId;

use super::{Checker, DURABLE_FIRST};
use crate::agenda::Pid;
use crate::disk::Log;

impl Checker {
    /// A member sends a message. `leaders_log`: of an acknowledgement, the log that the leader of its term has handed
    /// out, if that one still leads.
    pub fn sent(&mut self, by: NodeId, pid: Pid, message: &Message, leaders_log: Option<&Log>) {
        use MessageType::{
            MsgAppend, MsgAppendResponse, MsgHeartbeat, MsgRequestVote, MsgRequestVoteResponse, MsgSnapshot,
        };
        assert_eq!(message.from, by, "A member sends in its own name.");
        let kind = message.get_msg_type();
        let leads = matches!(kind, MsgAppend | MsgHeartbeat | MsgSnapshot);
        if leads {
            self.leads(by, pid, message.term);
        }
        if self.only_consequences {
            return;
        }
        let log = self.disks[&by].log();
        let durable = match kind {
            _ if leads => has_voted(&log, message.term, by),
            MsgRequestVoteResponse if !message.reject => has_voted(&log, message.term, message.to),
            MsgRequestVote => is_durable(&log, message),
            MsgAppendResponse if !message.reject => is_acknowledged(&log, message, leaders_log),
            _ => true,
        };
        let (hard, last) = (&log.hard, log.last());
        assert!(durable, "{DURABLE_FIRST}\n  n{by} sends {message:?}; its disk has {hard:?} and entries up to {last}");
    }
}

/// Whether this vote is durable, or a later term is.
fn has_voted(log: &Log, term: u64, vote: NodeId) -> bool {
    log.hard.term > term || log.hard.term == term && log.hard.vote == vote
}

/// Whether the log is durable for which a candidate requests votes. Its own vote may not be: it is counted later. A
/// request is late, and has no effect, if another member has led in its term.
fn is_durable(log: &Log, request: &Message) -> bool {
    let late = log.term(log.last()).is_some_and(|term| term >= request.term);
    late || log.holds(request.index, request.log_term)
}

/// Whether all acknowledged entries are durable. An acknowledgement of an older term may be late: a newer leader has
/// replaced its entry in the same write. It does no harm. The sender had the entry when the newer leader requested its
/// vote, and votes for no log without it. If that leader lacks the entry, no quorum acknowledges it.
fn is_acknowledged(log: &Log, message: &Message, leaders_log: Option<&Log>) -> bool {
    let same = match (leaders_log.and_then(|leaders| leaders.term(message.index)), log.term(message.index)) {
        (Some(theirs), Some(ours)) => theirs == ours,
        _ => true,
    };
    log.hard.term > message.term || log.hard.term == message.term && log.last() >= message.index && same
}
