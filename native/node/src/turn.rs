//! Collects the results of one turn of the event loop: events for the member, outputs for Python, and log lines.

use std::collections::BTreeMap;
use std::time::Duration;

use tinysns_member::{Event, NodeId};

use crate::journal::Journal;
use crate::outbox::Made;

pub struct Turn {
    /// The monotonic clock.
    pub now: Duration,
    /// The `AwakeTime` of this turn, for timeouts of peers and of Python.
    pub awake: Duration,
    /// For the member, in the order in which they happened.
    pub events: Vec<Event>,
    /// For Python, in the order in which they happened.
    pub made: Vec<Made>,
    /// The newest `life` of each peer (link/greeting.rs), if one has changed. It is written before the log
    /// entries of this turn.
    pub heard: Option<BTreeMap<NodeId, u64>>,
    pub journal: Journal,
}

impl Turn {
    pub fn starting(now: Duration) -> Turn {
        Turn { now, awake: now, events: Vec::new(), made: Vec::new(), heard: None, journal: Journal::default() }
    }
}
