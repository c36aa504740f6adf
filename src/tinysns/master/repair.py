"""Repair a corrupt database from another master's snapshot, before this master serves.

A master that meets corruption exits, so that its clients fail over as after a kill. If the next start confirms the
corruption, the member runs without a state: it keeps its log, and votes and acknowledges as always, but applies nothing
and steps aside. The corrupt database stays current until a valid snapshot has arrived, so a kill only restarts that.

A wrong checksum or a broken structure proves which copy is wrong. A difference between two readable copies does not, so
it waits for the operator (replication/own_data.py).
"""

import asyncio
import contextlib
import logging
import shutil
import time
from collections.abc import Callable
from pathlib import Path

import raftnode

from tinysns.domain.events import DataCorrupt, DataRepaired
from tinysns.domain.problems import Code, Problem, problem
from tinysns.master.member_data import UNREADABLE_STATE, Corrupt, Damaged, start_node
from tinysns.replication import snapshot_fetcher
from tinysns.replication.disk_space import reserve_bytes
from tinysns.replication.interface import RolledBack
from tinysns.runtime.access import of_folder
from tinysns.runtime.settings import MasterSettings
from tinysns.runtime.tasks import cancel, start_task
from tinysns.storage import repairs
from tinysns.storage.layout import database_in_force, remove_leftovers
from tinysns.storage.snapshots import Staging
from tinysns.storage.state import StateMachine
from tinysns.storage.ticks import KEPT_TICKS

log = logging.getLogger(__name__)

MAX_RECENT_REPAIRS = 3
_POLL_SECONDS = 0.05
_LINK_SECONDS = 0.2  # to learn which masters are up and which one leads, for the order of the sources
_REVIEW_SECONDS = 1.0
# The pause between two handovers doubles, because the successor may be repairing itself too, and hand back.
_TRANSFER_SECONDS, _MAX_TRANSFER_SECONDS = 1.0, 30.0
# For a state at this index, the native member hands out no entry and asks for no snapshot.
_BEYOND_ALL_ENTRIES = 1 << 62


class _NoRoom(Exception):
    """The announced snapshot would fill the disk, and this master could then neither vote nor start."""


class Repair:
    """One repair. `on_problem` gets what it is waiting for. Raise Damaged if this master must not repair itself."""

    def __init__(
        self, settings: MasterSettings, cluster_id: str, corrupt: Corrupt, on_problem: Callable[[Problem], None]
    ) -> None:
        self._settings, self._cluster_id, self._on_problem = settings, cluster_id, on_problem
        self._folder, self._found = settings.data / "state", corrupt.found
        self._leader, self._lost_peers = 0, {member.node for member in settings.members}
        self._transfer_at, self._transfer_seconds = 0.0, _TRANSFER_SECONDS
        self._snapshot_bytes = 0  # as last announced; the corrupt file can be far smaller
        earlier = repairs.read(self._folder)
        self.count = earlier.count + 1 if earlier else 1
        """the recent repairs, with this one"""
        if len(settings.members) == 1:
            raise corrupt
        if self.count > MAX_RECENT_REPAIRS:
            raise Damaged(settings, f"{self._found}, again after {self.count - 1} repairs, so its disk may be failing")

    async def run(self, incarnation: int, stopping: asyncio.Event) -> None:
        """Return when the database is replaced, or once `stopping` is set. Raise what `open_member` does."""
        settings = self._settings
        log.error(DataCorrupt(host=settings.name, found=self._found))
        self._report_rejections("")
        index = _BEYOND_ALL_ENTRIES
        node = await asyncio.to_thread(start_node, settings, self._cluster_id, incarnation, index, index)
        node.stay_aside(True)
        fetching = start_task("repair", self._fetch(node))
        try:
            while not fetching.done() and not stopping.is_set():
                self._poll(node)
                await asyncio.wait((fetching,), timeout=_POLL_SECONDS)
        finally:
            await cancel(fetching)
            await asyncio.to_thread(node.stop)
        # The leader can have moved the start of the log during the transfer. The next attempt then fetches a later one.
        if not fetching.cancelled() and fetching.result().staged.applied_index >= node.status().first - 1:
            await asyncio.to_thread(self._install, fetching.result())

    def _poll(self, node: raftnode.Node) -> None:
        for event in node.poll():
            match event:
                case raftnode.View():
                    self._leader = event.leader
                case raftnode.Contact():
                    (self._lost_peers.discard if event.up else self._lost_peers.add)(event.peer)
                case raftnode.RolledBack():
                    raise RolledBack(event.peer, event.incarnation)
                case raftnode.Health() if event.disk == raftnode.Disk.FULL:
                    raise OSError(f"the disk of {self._settings.data} is full")
                case raftnode.Note(warning=True):
                    log.warning("%s", event.text)
        if self._leader == self._settings.node and time.monotonic() >= self._transfer_at:
            self._transfer_at = time.monotonic() + self._transfer_seconds
            self._transfer_seconds = min(2 * self._transfer_seconds, _MAX_TRANSFER_SECONDS)
            node.transfer()

    async def _fetch(self, node: raftnode.Node) -> snapshot_fetcher.Fetched:
        await asyncio.sleep(_LINK_SECONDS)
        while True:
            await self._wait_for_room()
            with contextlib.suppress(_NoRoom):
                return await snapshot_fetcher.fetch(
                    self._settings,
                    snapshot_fetcher.sources(self._settings, self._leader, self._lost_peers),
                    self._cluster_id,
                    node.status().first - 1,
                    lambda: Staging(self._folder, self._cluster_id),
                    self._report_rejections,
                    self._require_room,
                )

    @property
    def _needed_bytes(self) -> int:
        return self._snapshot_bytes + reserve_bytes(self._settings) // 2

    def _require_room(self, snapshot_bytes: int) -> None:
        self._snapshot_bytes = snapshot_bytes
        if shutil.disk_usage(self._settings.data).free < self._needed_bytes:
            raise _NoRoom

    async def _wait_for_room(self) -> None:
        """The corrupt file stays until the snapshot is complete, because it could turn out to be the best copy."""
        data, needed_bytes = self._settings.data, self._needed_bytes
        for make_room in (remove_leftovers, repairs.remove_file):
            await asyncio.to_thread(make_room, self._folder)
        sentence = f"its repair needs {(needed_bytes >> 20) + 1} MiB of free space"
        if shutil.disk_usage(data).free < needed_bytes:
            log.warning("%s waits, because %s in %s", self._settings.name, sentence, data)
        while shutil.disk_usage(data).free < needed_bytes:
            self._report(of_folder(Code.DISK_FULL, sentence, data))
            await asyncio.sleep(_REVIEW_SECONDS)
        self._report_rejections("")

    def _report_rejections(self, reasons: str) -> None:
        code = Code.SNAPSHOTS_REJECTED if reasons else Code.REPAIRING
        self._report(problem(code, reasons or "it is waiting for a snapshot of another master"))

    def _report(self, wait: Problem) -> None:
        sentence = f"{self._found}, and {wait.sentence}"
        self._on_problem(wait.told_as(sentence, host=self._settings.name, corruption=self._found))

    def _install(self, fetched: snapshot_fetcher.Fetched) -> None:
        settings, source = self._settings, fetched.source.name
        keeps_file = _has_room_to_spare(settings)
        repairs.install(self._folder, fetched.staged, self._found, source, keeps_file)
        (settings.data / UNREADABLE_STATE).unlink(missing_ok=True)
        log.warning(DataRepaired(host=settings.name, source=source))


class RecentRepairs:
    """The record of repairs while this master serves. Run `run` as a task."""

    def __init__(self, settings: MasterSettings, state: StateMachine) -> None:
        self._settings, self._state, self._folder = settings, state, settings.data / "state"
        self._record = repairs.read(self._folder)

    @property
    def count(self) -> int:
        return self._record.count if self._record else 0

    @property
    def cause(self) -> Problem | None:
        if (record := self._record) is None:
            return None
        name, times = self._settings.name, f" {record.count} times, last" if record.count > 1 else ""
        sentence = f"{name} has repaired its database{times} from that of {record.source}, because {record.found}"
        return problem(Code.DATA_REPAIRED, sentence, host=name, folder=self._folder / repairs.FOLDER)

    async def run(self) -> None:
        """Return when the record has expired, or the operator has deleted it."""
        while self._record is not None:
            await asyncio.sleep(_REVIEW_SECONDS)
            self._record = await asyncio.to_thread(self._review)

    def _review(self) -> repairs.Record | None:
        record = repairs.read(self._folder)
        if record is None or self._state.last_tick > record.tick + KEPT_TICKS:
            repairs.forget(self._folder)
            return None
        if not _has_room_to_spare(self._settings):
            repairs.remove_file(self._folder)
        return record


def _has_room_to_spare(settings: MasterSettings) -> bool:
    """Return whether the disk has room for a snapshot beside its reserve, which other members may need."""
    return shutil.disk_usage(settings.data).free > _database_bytes(settings.data / "state") + 2 * reserve_bytes(
        settings
    )


def _database_bytes(folder: Path) -> int:
    database = database_in_force(folder)
    return database.stat().st_size if database else 0
