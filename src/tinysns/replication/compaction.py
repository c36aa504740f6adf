"""Compact the log up to the last checkpoint of the state.

Entries that were applied after the checkpoint must stay in the log. A power cut takes the state back to its last fsync,
and the log is replayed from there.
"""

from raftnode import Node

from tinysns.replication.applier import Applier
from tinysns.runtime.settings import MasterSettings
from tinysns.storage.state import StateMachine

MAX_LOG_BYTES = 96 * 1024 * 1024  # a longer log is compacted even if it has few entries


class Compactor:
    """Compaction of one member's log.

    Each member has a different threshold. If all compacted at once, the leader could lose its quorum.
    """

    def __init__(self, settings: MasterSettings, node: Node, state: StateMachine, applier: Applier) -> None:
        self._node, self._state, self._applier = node, state, applier
        phase = settings.members.index(settings.me) / len(settings.members)
        self._threshold_entries = round(settings.consensus.compact_every_entries * (1 + phase))
        self._keep_entries = settings.consensus.keep_entries
        self._durable = -1

    async def turn(self) -> None:
        """Write a checkpoint, and compact the log if it is long enough.

        Do not call this while the state is being replaced.
        """
        if self._state.applied_index == self._durable:
            return
        self._durable = await self._applier.checkpoint()
        status = self._node.status()
        held = self._durable - status.first
        if held > 1 and status.log_bytes > MAX_LOG_BYTES:
            in_a_quarter = held * (MAX_LOG_BYTES // 4) // status.log_bytes
            self._node.compact(self._durable, min(self._keep_entries, in_a_quarter))
        elif held >= self._threshold_entries:
            self._node.compact(self._durable, self._keep_entries)
