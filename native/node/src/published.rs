//! Publishes the status and the membership of the member after each turn, for other threads.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::Mutex;

use tinysns_member::{Member, NodeId, Status};

#[derive(Default)]
struct Standing {
    status: Status,
    voters: Vec<NodeId>,
    learners: Vec<NodeId>,
}

pub struct Published {
    standing: Mutex<Standing>,
    turns: AtomicU64,
}

impl Published {
    pub fn new(member: &Member) -> Published {
        let (voters, learners) = member.members();
        let standing = Standing { status: member.status(), voters, learners };
        Published { standing: Mutex::new(standing), turns: AtomicU64::new(0) }
    }

    /// Called by the event loop after each step. Returns whether the membership has changed.
    pub fn set(&self, member: &Member) -> bool {
        self.turns.fetch_add(1, Relaxed);
        let status = member.status();
        let (voters, learners) = member.members(); // a change can take effect several turns after its commit
        let mut standing = self.standing.lock().expect("no thread panics with it: nothing in here does");
        let before = std::mem::replace(&mut *standing, Standing { status, voters, learners });
        before.voters != standing.voters || before.learners != standing.learners
    }

    pub fn status(&self) -> Status {
        self.standing.lock().expect("no thread panics with it: nothing in here does").status
    }

    /// See `Member::members`.
    pub fn members(&self) -> (Vec<NodeId>, Vec<NodeId>) {
        let standing = self.standing.lock().expect("no thread panics with it: nothing in here does");
        (standing.voters.clone(), standing.learners.clone())
    }

    pub fn turns(&self) -> u64 {
        self.turns.load(Relaxed)
    }
}
