//! The Python classes of the values that `Node.poll` and `Node.committed` return.

use std::collections::BTreeMap;
use std::time::Duration;

use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyList, PyType};
use tinysns_node::{Batch, DiskState, Objection, Output, Stage};

#[pyclass(frozen, module = "raftnode")]
pub struct Disk;

#[pymethods]
impl Disk {
    #[classattr]
    const GOOD: u8 = DiskState::Good as u8;
    #[classattr]
    const SCARCE: u8 = DiskState::Scarce as u8;
    #[classattr]
    const FULL: u8 = DiskState::Full as u8;
    #[classattr]
    const STALLED: u8 = DiskState::Stalled as u8;
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct View {
    role: u8,
    leader: u64,
    term: u64,
}

#[pyclass(frozen, get_all, module = "raftnode")]
pub struct Committed {
    entries: Py<PyList>,
    index: u64,
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct Reads {
    tickets: Vec<u64>,
    index: u64,
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct StateWanted {
    index: u64,
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct Decided {
    objection: &'static str,
    text: String,
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct Health {
    disk: u8,
    stalled_seconds: f64,
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct Aside {
    members: BTreeMap<u64, &'static str>,
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct Contact {
    peer: u64,
    up: bool,
    silent: bool,
    incarnation: u64,
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct RolledBack {
    peer: u64,
    incarnation: u64,
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct Elected {
    at: f64,
    leader: u64,
    term: u64,
    here: bool,
    lost: u64,
    lost_term: u64,
    why: &'static str,
    lost_ms: f64,
    asked_ms: f64,
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct FirstCommit {
    at: f64,
    term: u64,
}

#[pyclass(frozen, get_all, module = "raftnode")]
struct Note {
    text: String,
    warning: bool,
}

/// The classes of all events, in the order of raftnode.pyi.
pub fn classes(py: Python<'_>) -> [Bound<'_, PyType>; 11] {
    [
        py.get_type::<View>(),
        py.get_type::<Reads>(),
        py.get_type::<StateWanted>(),
        py.get_type::<Decided>(),
        py.get_type::<Health>(),
        py.get_type::<Aside>(),
        py.get_type::<Contact>(),
        py.get_type::<RolledBack>(),
        py.get_type::<Elected>(),
        py.get_type::<FirstCommit>(),
        py.get_type::<Note>(),
    ]
}

impl Committed {
    pub fn new(py: Python<'_>, Batch { entries, index }: Batch) -> PyResult<Committed> {
        let entries = entries.into_iter().map(|(index, data)| (index, PyBytes::new(py, &data)));
        Ok(Committed { entries: PyList::new(py, entries.collect::<Vec<_>>())?.unbind(), index })
    }
}

/// Converts an event to an object of its class.
pub fn to_python(py: Python<'_>, output: Output) -> PyResult<Bound<'_, PyAny>> {
    Ok(match output {
        Output::View(view) => {
            Bound::new(py, View { role: view.role as u8, leader: view.leader, term: view.term })?.into_any()
        }
        Output::Reads { tickets, index } => Bound::new(py, Reads { tickets, index })?.into_any(),
        Output::StateWanted { index } => Bound::new(py, StateWanted { index })?.into_any(),
        Output::Decided(objection) => {
            let text = objection.as_ref().map(Objection::to_string).unwrap_or_default();
            Bound::new(py, Decided { objection: objection.as_ref().map_or("", kind), text })?.into_any()
        }
        Output::Health(tinysns_node::Health { disk, stalled }) => {
            Bound::new(py, Health { disk: disk as u8, stalled_seconds: stalled.as_secs_f64() })?.into_any()
        }
        Output::Aside(aside) => {
            let members = aside.into_iter().map(|(node, stage)| (node, stage_name(stage))).collect();
            Bound::new(py, Aside { members })?.into_any()
        }
        Output::Contact { peer, state, incarnation } => {
            let (up, silent) = (state == tinysns_node::Contact::Up, state == tinysns_node::Contact::Silent);
            Bound::new(py, Contact { peer, up, silent, incarnation })?.into_any()
        }
        Output::RolledBack { peer, incarnation } => Bound::new(py, RolledBack { peer, incarnation })?.into_any(),
        Output::Elected { at, view, loss } => {
            let lost = loss.as_ref();
            let elected = Elected {
                at: unix_seconds(at),
                leader: view.leader,
                term: view.term,
                here: view.leads(),
                lost: lost.map_or(0, |loss| loss.leader),
                lost_term: lost.map_or(0, |loss| loss.term),
                why: lost.map_or("", |loss| loss.why),
                lost_ms: lost.map_or(0.0, |loss| ms(loss.ago)),
                asked_ms: lost.map_or(0.0, |loss| ms(loss.asked_ago)),
            };
            Bound::new(py, elected)?.into_any()
        }
        Output::FirstCommit { at, term } => Bound::new(py, FirstCommit { at: unix_seconds(at), term })?.into_any(),
        Output::Note { text, warning } => Bound::new(py, Note { text, warning })?.into_any(),
    })
}

fn stage_name(stage: Stage) -> &'static str {
    match stage {
        Stage::Line => "LINE",
        Stage::Log => "LOG",
        Stage::State => "STATE",
    }
}

fn kind(objection: &Objection) -> &'static str {
    match objection {
        Objection::NotLeader => "NOT_LEADER",
        Objection::Busy => "BUSY",
        Objection::Leads => "LEADS",
        Objection::Missing(_) => "MISSING",
        Objection::WrongId { .. } | Objection::NoLearner(_) | Objection::LastVoter(_) => "UNSAFE",
    }
}

/// Rounded to 0.1 ms.
fn unix_seconds(unix_ns: u64) -> f64 {
    (unix_ns as f64 / 1e5).round() / 1e4
}

/// Rounded to 0.1 ms.
fn ms(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 1e4).round() / 10.0
}
