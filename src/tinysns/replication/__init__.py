"""The asyncio side of a consensus member: proposals, reads, the applier, log compaction and snapshots of the state."""
