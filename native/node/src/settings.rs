//! The settings of a node, and the reasons why it may not start.

use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use tinysns_member::{Limits, NodeId, Ticket, Timing, Unusable};

use crate::link::tls::Credentials;

#[derive(Clone, Debug)]
pub struct Settings {
    /// The folder of the log.
    pub path: PathBuf,
    pub node: NodeId,
    /// The address on which this member accepts links.
    pub listen: SocketAddr,
    /// All members, this one included, in the order of succession, with the addresses on which they accept links.
    pub peers: Vec<(NodeId, SocketAddr)>,
    pub cluster_id: String,
    /// None: links are not encrypted.
    pub tls: Option<Credentials>,
    /// Grows with each start of this member.
    pub incarnation: u64,
    /// The index that the state machine has applied.
    pub applied: u64,
    /// The index at which the state was copied from another member, or 0.
    pub installed: u64,
    /// With less free space, the member follows but does not lead.
    pub reserve_bytes: u64,
    /// A Python that computes, but applies nothing for this long, counts as lagging (state_lag.rs).
    pub stuck: Duration,
    pub timing: Timing,
    pub limits: Limits,
    /// The size of a log file, in MiB.
    pub file_mb: u64,
    /// The size of the log in MiB from which files with only compacted entries are removed.
    pub keep_mb: u64,
}

impl Settings {
    /// Err: a sentence about the first setting that cannot work.
    pub fn validate(&self) -> Result<(), String> {
        if self.node == 0 || self.peers.iter().any(|(node, _)| *node == 0) {
            return Err("members are numbered from 1".into());
        }
        if !self.peers.iter().any(|(node, _)| *node == self.node) {
            return Err(format!("member {} is not among its peers", self.node));
        }
        let mut nodes: Vec<_> = self.peers.iter().map(|(node, _)| *node).collect();
        nodes.sort_unstable();
        nodes.dedup();
        if nodes.len() != self.peers.len() {
            return Err("a member is among the peers twice".into());
        }
        if self.incarnation == 0 || self.incarnation > u64::from(u32::MAX) {
            return Err("an incarnation is a number from 1 to 2^32 - 1".into());
        }
        if self.file_mb == 0 || self.keep_mb < self.file_mb {
            return Err("file_mb must be from 1 to keep_mb".into());
        }
        self.timing.validate()
    }

    /// The first ticket follows this one. It is greater than all tickets of earlier incarnations.
    pub(crate) fn first_ticket(&self) -> Ticket {
        self.incarnation << 32
    }
}

/// The reason why a node did not start. As text, it is a sentence for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StartError {
    /// These settings cannot work.
    Invalid(String),
    /// The log cannot be used, or does not fit the state. The member must not vote.
    Unusable(String),
    /// The operating system returned this error for the files of the log. Their data may be intact.
    NoAccess { path: PathBuf, errno: i32 },
    /// Another process has the log open, or another node in this process.
    InUse(String),
    /// The address for links is taken, or does not belong to this host.
    CannotListen(String),
    /// The operating system refused a thread or a descriptor.
    NoResources(String),
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartError::NoAccess { path, errno } => {
                write!(f, "cannot access {}: {}", path.display(), io::Error::from_raw_os_error(*errno))
            }
            StartError::Invalid(sentence)
            | StartError::Unusable(sentence)
            | StartError::InUse(sentence)
            | StartError::CannotListen(sentence)
            | StartError::NoResources(sentence) => f.write_str(sentence),
        }
    }
}

impl std::error::Error for StartError {}

impl From<Unusable> for StartError {
    fn from(Unusable(sentence): Unusable) -> StartError {
        StartError::Unusable(sentence)
    }
}
