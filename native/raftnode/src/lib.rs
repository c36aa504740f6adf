//! The Python module `raftnode`, a thin layer on ../node. raftnode.pyi documents it.

mod events;
mod node;

use std::{panic, process};

use pyo3::exceptions::{PyException, PyOSError};
use pyo3::prelude::*;
use tinysns_node::Role;

pyo3::create_exception!(raftnode, Unusable, PyException, "The log or the state is damaged; must not vote.");
pyo3::create_exception!(raftnode, NoAccess, PyOSError, "The system refuses the log's files; the data can be good.");
pyo3::create_exception!(raftnode, InUse, PyException, "Another process has this log open.");
pyo3::create_exception!(raftnode, CannotListen, PyException, "The address of the links is taken or not this host's.");
pyo3::create_exception!(raftnode, Overloaded, PyException, "Too many writes are pending; this one had no effect.");

/// A broken invariant ends the process at once, before a destructor can send or write anything. `panic = "abort"` would
/// do the same, but the simulator shares the build profile, and reports the seed after a panic.
fn abort_on_panic() {
    let describe = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        describe(panic);
        process::abort();
    }));
}

#[pymodule]
fn raftnode(py: Python<'_>, module: &Bound<'_, PyModule>) -> PyResult<()> {
    abort_on_panic();
    module.add("FOLLOWER", Role::Follower as u8)?;
    module.add("PRE_CANDIDATE", Role::PreCandidate as u8)?;
    module.add("CANDIDATE", Role::Candidate as u8)?;
    module.add("LEADER", Role::Leader as u8)?;
    module.add("Unusable", py.get_type::<Unusable>())?;
    module.add("NoAccess", py.get_type::<NoAccess>())?;
    module.add("InUse", py.get_type::<InUse>())?;
    module.add("CannotListen", py.get_type::<CannotListen>())?;
    module.add("Overloaded", py.get_type::<Overloaded>())?;
    module.add_function(wrap_pyfunction!(node::found, module)?)?;
    module.add_function(wrap_pyfunction!(node::read_log, module)?)?;
    module.add_class::<node::Node>()?;
    module.add_class::<node::Status>()?;
    module.add_class::<events::Committed>()?;
    module.add_class::<events::Disk>()?;
    let mut event: Option<Bound<'_, PyAny>> = None;
    for class in events::classes(py) {
        module.add(class.name()?, &class)?;
        event = Some(match event {
            Some(others) => others.bitor(class)?,
            None => class.into_any(),
        });
    }
    module.add("Event", event)
}
