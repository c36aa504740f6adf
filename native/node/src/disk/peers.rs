//! The records about peers in the log, by which a member recognizes old copies of their disks.
//!
//! | record | holds for each peer | is durable |
//! |---|---|---|
//! | `heard` | node id, newest `life` (link/greeting.rs) | when it changes |
//! | `proofs` | node id, term, index, incarnation (../member/src/rollback.rs) | with the next write of the log |
//!
//! Each number has eight bytes, little-endian. Both records are outside of the raft group, because a snapshot replaces
//! the group's log. Releases up to 0.2.0 keep `proofs` without reading it.

use std::collections::BTreeMap;

use raft_engine::LogBatch;
use tinysns_member::{DiskPosition, NodeId, Proof, Proofs};

use super::log::Log;

/// Not a raft group.
const PEERS: u64 = 2;

const HEARD: &[u8] = b"heard";
const PROOFS: &[u8] = b"proofs";

impl Log {
    /// The newest `life` of each peer that ever had a link.
    pub fn heard(&self) -> BTreeMap<NodeId, u64> {
        self.rows(HEARD).into_iter().map(|[node, life]| (node, life)).collect()
    }

    pub fn proofs(&self) -> Proofs {
        let proof = |term, index, incarnation| Proof { position: DiskPosition { term, index }, incarnation };
        self.rows(PROOFS).into_iter().map(|[node, term, index, by]| (node, proof(term, index, by))).collect()
    }

    /// Keeps these proofs for the next `write` or `remember`. Never waits for the disk.
    pub fn note_proofs(&self, proofs: Proofs) {
        *self.new_proofs.lock().expect("no thread panics with it") = Some(proofs);
    }

    /// Writes the changes of both records. Only a new `life` takes an fsync.
    pub fn remember(&self, heard: &BTreeMap<NodeId, u64>) -> raft_engine::Result<()> {
        let mut batch = LogBatch::default();
        let has_new_life = *heard != self.heard();
        if has_new_life {
            batch.put(PEERS, HEARD.to_vec(), record(heard.iter().map(|(node, life)| [*node, *life])))?;
        }
        self.add_new_proofs(&mut batch)?;
        self.with(|engine| engine.write(&mut batch, has_new_life)).map(drop)
    }

    pub(super) fn add_new_proofs(&self, batch: &mut LogBatch) -> raft_engine::Result<()> {
        let Some(proofs) = self.new_proofs.lock().expect("no thread panics with it").take() else { return Ok(()) };
        let row = |(node, Proof { position, incarnation })| [node, position.term, position.index, incarnation];
        batch.put(PEERS, PROOFS.to_vec(), record(proofs.into_iter().map(row)))
    }

    /// Empty if the record is missing.
    fn rows<const NUMBERS: usize>(&self, name: &[u8]) -> Vec<[u64; NUMBERS]> {
        let record = self.with(|engine| Ok(engine.get(PEERS, name))).ok().flatten().unwrap_or_default();
        let number = |bytes: &[u8]| u64::from_le_bytes(bytes[..8].try_into().expect("there are eight"));
        record.chunks_exact(8 * NUMBERS).map(|row| std::array::from_fn(|at| number(&row[8 * at..]))).collect()
    }
}

fn record<const NUMBERS: usize>(rows: impl Iterator<Item = [u64; NUMBERS]>) -> Vec<u8> {
    rows.flatten().flat_map(u64::to_le_bytes).collect()
}
