//! Checks the hello, the first message of each connection, and accepts only members.
//!
//! It also refuses a member whose data was replaced by an older copy, because that member has lost votes and
//! acknowledgements. Each start of a member has its own id, which the hello calls `life`. Each member stores the newest
//! `life` of every peer on disk, and refuses a peer that comes with an older one. Each hello names the newest `life`
//! that its sender knows of the receiver. From this, a refused member learns why.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{BuildHasher, Hasher, RandomState};

use tinysns_member::{DiskPosition, NodeId};
use tinysns_wire::link_hello::Purpose;
use tinysns_wire::{LinkDiskPosition, LinkHello};

/// The format of frames and log entries (src/tinysns/storage/entries.py). Members with different formats refuse each
/// other, so an upgrade that changes it has to stop all members first.
pub const FORMAT: u32 = 3;

/// This member, and the peers that it knows.
#[derive(Clone, Debug, Default)]
pub struct Identity {
    pub cluster_id: String,
    pub node: NodeId,
    pub incarnation: u64,
    /// The id of this start. The function `life` makes it.
    pub life: u64,
    /// The position of the disk when this process started.
    pub start: DiskPosition,
    /// "address:port" on which this member accepts links.
    pub listen: String,
    /// All configured members, this one included.
    pub members: Vec<NodeId>,
    /// All members according to the log. One that has replaced another is here before the settings name it.
    pub admitted: Vec<NodeId>,
    /// The newest `life` of each peer that ever had a link.
    pub heard: BTreeMap<NodeId, u64>,
}

/// A peer whose hello was accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    pub node: NodeId,
    pub incarnation: u64,
    /// The position of its disk when it started. Release 0.1.0 does not send it.
    pub start: Option<DiskPosition>,
}

/// The reason why a connection is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    OtherCluster(String),
    OtherFormat {
        node: NodeId,
        format: u32,
    },
    Stranger(NodeId),
    /// The member that answers is not the one that was dialed.
    Impostor {
        dialed: NodeId,
        answers: NodeId,
    },
    /// A later start of this peer (`incarnation`) had a link: the peer's data is an older copy.
    Older {
        node: NodeId,
        incarnation: u64,
    },
    /// The peer had a link with a later start of this member (`incarnation`): the data here is an older copy.
    RolledBack {
        by: NodeId,
        incarnation: u64,
    },
    /// Its hello names this member, but its certificate does not.
    Uncertified(NodeId),
}

impl Refusal {
    /// The kind for `Journal::warn_rarely`.
    pub fn kind(&self) -> &'static str {
        match self {
            Refusal::OtherCluster(_) => "other cluster",
            Refusal::OtherFormat { .. } => "other format",
            Refusal::Stranger(_) => "stranger",
            Refusal::Impostor { .. } => "impostor",
            Refusal::Older { .. } => "older",
            Refusal::RolledBack { .. } => "rolled back",
            Refusal::Uncertified(_) => "uncertified",
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::OtherCluster(id) => {
                write!(f, "it belongs to cluster '{id}'; two clusters share an address, or a member was created twice")
            }
            Refusal::OtherFormat { node, format } => {
                write!(f, "member #{node} uses format {format}, this one {FORMAT}; deploy one release to both")
            }
            Refusal::Stranger(node) => {
                write!(f, "node {node} is not a member by the log and the settings; run `sns why` on its host")
            }
            Refusal::Impostor { dialed, answers } => {
                write!(f, "member #{answers} answers at the address of #{dialed}; check the addresses of the peers")
            }
            Refusal::Older { node, incarnation } => {
                write!(f, "member #{node} has had a later incarnation, {incarnation}; its data may be an older copy")
            }
            Refusal::RolledBack { by, incarnation } => {
                write!(f, "member #{by} has seen incarnation {incarnation} of this one: the data here is an older copy")
            }
            Refusal::Uncertified(node) => write!(f, "its certificate is not that of member #{node}"),
        }
    }
}

/// Identifies one start of a member: the incarnation, and 32 random bits. A restored copy of old data starts with an
/// incarnation that was used before. The random bits distinguish the two starts.
pub fn life(incarnation: u64) -> u64 {
    incarnation << 32 | RandomState::new().build_hasher().finish() >> 32
}

/// Whether `other` is a later start of this member, or a different one with the same incarnation. Older
/// releases send 0.
fn is_older(life: u64, other: u64) -> bool {
    life != 0 && life != other && life >> 32 <= other >> 32
}

impl Identity {
    pub fn hello(&self) -> LinkHello {
        LinkHello {
            cluster_id: self.cluster_id.clone(),
            node: self.node,
            incarnation: self.incarnation,
            format: FORMAT,
            purpose: Purpose::Link.into(),
            listen: self.listen.clone(),
            life: self.life,
            to: 0,
            heard: 0,
            start: Some(LinkDiskPosition { term: self.start.term, index: self.start.index }),
        }
    }

    /// A hello for a known peer, with the newest `life` that is known of it.
    pub fn hello_to(&self, peer: NodeId) -> LinkHello {
        LinkHello { to: peer, heard: self.heard.get(&peer).copied().unwrap_or(0), ..self.hello() }
    }

    /// Whether the sender of this hello is accepted. `dialed`: the peer that this side has dialed, if it did.
    pub fn check(&self, hello: &LinkHello, dialed: Option<NodeId>) -> Result<(Peer, Purpose), Refusal> {
        let node = hello.node;
        if hello.cluster_id != self.cluster_id {
            let shown = hello.cluster_id.chars().filter(|c| !c.is_control()).take(64).collect();
            return Err(Refusal::OtherCluster(shown));
        }
        if hello.format != FORMAT {
            return Err(Refusal::OtherFormat { node, format: hello.format });
        }
        if node == self.node || !(self.members.contains(&node) || self.admitted.contains(&node)) {
            return Err(Refusal::Stranger(node));
        }
        if let Some(dialed) = dialed.filter(|dialed| *dialed != node) {
            return Err(Refusal::Impostor { dialed, answers: node });
        }
        if hello.to == self.node && is_older(self.life, hello.heard) {
            return Err(Refusal::RolledBack { by: node, incarnation: hello.heard >> 32 });
        }
        match self.heard.get(&node) {
            Some(heard) if is_older(hello.life, *heard) => {
                return Err(Refusal::Older { node, incarnation: heard >> 32 });
            }
            _ => {}
        }
        let start = hello.start.map(|LinkDiskPosition { term, index }| DiskPosition { term, index });
        Ok((Peer { node, incarnation: hello.incarnation, start }, hello.purpose()))
    }

    /// Refuses this start of a peer from now on, because the peer has lost data. Stores a `life` that counts as later
    /// than the peer's.
    pub fn refuse(&mut self, peer: Peer) {
        self.heard.insert(peer.node, life(peer.incarnation));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn identity(node: NodeId) -> Identity {
        Identity { cluster_id: "ours".into(), node, incarnation: 5, members: vec![1, 2, 3], ..Identity::default() }
    }

    #[test]
    fn members_of_one_cluster_know_each_other() {
        let hello = identity(2).hello();
        let peer = Peer { node: 2, incarnation: 5, start: Some(DiskPosition::default()) };
        assert_eq!(identity(1).check(&hello, None), Ok((peer, Purpose::Link)));
        assert_eq!(identity(1).check(&hello, Some(2)), Ok((peer, Purpose::Link)));
        let joined = Identity { admitted: vec![1, 2, 5], ..identity(1) };
        assert!(joined.check(&identity(5).hello(), None).is_ok());
    }

    #[test]
    fn whoever_is_not_one_is_refused() {
        let hello = || identity(2).hello();
        let refused = |hello: LinkHello, dialed| identity(1).check(&hello, dialed).expect_err("refused");
        let other = LinkHello { cluster_id: "the\nirs".into(), ..hello() };
        assert_eq!(refused(other, None), Refusal::OtherCluster("theirs".into()));
        let format = FORMAT + 1;
        assert_eq!(refused(LinkHello { format, ..hello() }, None), Refusal::OtherFormat { node: 2, format });
        assert_eq!(refused(LinkHello { node: 4, ..hello() }, None), Refusal::Stranger(4));
        assert_eq!(refused(LinkHello { node: 1, ..hello() }, None), Refusal::Stranger(1));
        assert_eq!(refused(hello(), Some(3)), Refusal::Impostor { dialed: 3, answers: 2 });
    }

    #[test]
    fn an_older_copy_of_a_member_is_refused_and_told() {
        let mut one = identity(1);
        let known = life(9);
        one.heard.insert(2, known);
        let told = one.hello_to(2);
        let two = |life| Identity { life, ..identity(2) };
        for life in [known, life(10)] {
            assert!(one.check(&two(life).hello(), None).is_ok());
            assert!(two(life).check(&told, Some(1)).is_ok());
        }
        for life in [known ^ 1, life(8)] {
            let older = Refusal::Older { node: 2, incarnation: 9 };
            assert_eq!(one.check(&two(life).hello(), None), Err(older));
            assert_eq!(two(life).check(&told, Some(1)), Err(Refusal::RolledBack { by: 1, incarnation: 9 }));
        }
    }
}
