"""Each member's part in comparing the masters' data: it sends digests, and acts on the leader's reports.

A member that differs from the majority marks its database, rejects clients, and steps aside, but still votes. The mark
goes after a whole pass without a difference, or with the database. If most voters have a mark, each for other rows, no
majority is right, and they all serve: so each quorum has a voter that serves.
"""

import asyncio
import contextlib
import logging
import sqlite3
import time
from collections.abc import Callable
from pathlib import Path

import raftnode

from tinysns.domain.comparison import Cursor
from tinysns.domain.events import DataDiffers
from tinysns.domain.problems import Code, Problem
from tinysns.replication.applier import Applier
from tinysns.replication.problems import Problems
from tinysns.replication.survey import Survey
from tinysns.runtime.settings import MasterSettings
from tinysns.runtime.tasks import result_of
from tinysns.storage import parts, wrong_data
from tinysns.storage.state import StateMachine
from tinysns.storage.views import ReadView, Views
from tinysns.wire.v1 import master_pb2 as pb

log = logging.getLogger(__name__)

INDEX_WAIT_SECONDS = 2.0
SURVEY_SECONDS = 1.0  # how often a member with a mark asks whether the other voters have one


class OwnData:
    """What this member knows about its data. It keeps `problems.wrong_data` current, and then calls `on_change`."""

    def __init__(
        self,
        settings: MasterSettings,
        node: raftnode.Node,
        state: StateMachine,
        applier: Applier,
        problems: Problems,
        survey: Survey,
        on_change: Callable[[], None],
    ) -> None:
        self._settings, self._node, self._state, self._applier = settings, node, state, applier
        self._problems, self._survey, self._on_change = problems, survey, on_change
        self._loop = asyncio.get_running_loop()
        self._views = Views(state)
        self._last_read: tuple[int, Path] | None = None  # the log index and the database of the last digests
        self._is_pass_whole = self._is_pass_clean = self._is_pass_disputed = False
        self._compared_at: float | None = None
        self._has_mark = asyncio.Event()
        self._are_most_marked = False
        self.cursor: Cursor = {}
        """where the current pass continues; empty between two passes"""
        self.difference: Problem | None = None
        """set while the database has a mark"""
        self.dispute: Problem | None = None
        """set while masters differ and no majority agrees"""

    @property
    def compared_seconds_ago(self) -> float | None:
        """The age of the last pass in whose every slice this member was compared; None if there was none yet."""
        return None if self._compared_at is None else self._loop.time() - self._compared_at

    def load_mark(self) -> None:
        """Call this at the start, and after a snapshot has replaced the database."""
        self._is_pass_whole = False
        self._set_difference(wrong_data.marked_part(self._state.database()))

    async def run(self) -> None:
        """Run for ever."""
        with contextlib.closing(self._views):
            while True:
                await self._has_mark.wait()
                others = await self._survey.ask_voters()
                voters, _ = self._node.members()
                marked = [s.node for s in others.values() if s and s.data_cause.code == Code.DATA_DIFFERS]
                are_most_marked = 2 * len({self._settings.node, *marked}.intersection(voters)) > len(voters)
                if self.difference and are_most_marked != self._are_most_marked:
                    self._are_most_marked = are_most_marked
                    self._update_refusal()
                await asyncio.sleep(SURVEY_SECONDS)

    async def digests(self, request: pb.SliceRequest) -> pb.SliceDigests:
        """Return the digests of a slice. They are missing unless the state was read right after the requested entry."""
        reply = pb.SliceDigests(node=self._settings.node, differs=self.difference is not None)
        reading: asyncio.Future[asyncio.Future[None] | None] = self._loop.create_future()
        with self._applier.calling_at(request.index, lambda: reading.set_result(self._begin_reading(request, reply))):
            await asyncio.wait((reading,), timeout=INDEX_WAIT_SECONDS)
        if reading.done() and (thread := reading.result()):
            await result_of(thread)  # it must end its transaction, even if this call is cancelled
        reply.applied_index = reply.applied_index or self._state.applied_index
        return reply

    async def take_report(self, report: pb.SliceReport) -> None:
        database = self._state.database()
        is_compared = self._settings.node in report.compared and self._last_read == (report.index, database)
        if not any(report.cursor.values()):  # the first slice of a pass
            self._is_pass_whole = self._is_pass_clean = True
            self._is_pass_disputed = False
        elif report.cursor != self.cursor:
            self._is_pass_whole = False
        self._is_pass_whole &= is_compared
        self.cursor = dict(report.next_cursor)
        wrong_part = report.wrong.get(self._settings.node, "") if is_compared else ""
        self._is_pass_clean &= not wrong_part and not report.disputed
        self._note_dispute(report)
        has_completed = self._is_pass_whole and not self.cursor
        if has_completed:
            self._compared_at = self._loop.time()
        if wrong_part and not self.difference:
            self._set_difference(wrong_part)
            await self._store(wrong_data.mark, database, wrong_part)
        elif self.difference and has_completed and self._is_pass_clean:
            await self._store(wrong_data.unmark, database)
            self._set_difference("")

    def _begin_reading(self, request: pb.SliceRequest, reply: pb.SliceDigests) -> "asyncio.Future[None] | None":
        """Open a read transaction before the next entry is applied, and fill in `reply` in a thread."""
        reply.applied_index = self._state.applied_index
        if reply.applied_index != request.index or self._problems.disk_is_stalled:
            return None
        database, transaction = self._state.database(), contextlib.ExitStack()
        try:
            view = transaction.enter_context(self._views.view())
        except sqlite3.Error as e:
            log.info("cannot read %s for a comparison: %s", database, e)
            return None
        self._last_read = view.applied_index, database
        return self._loop.run_in_executor(None, _read, transaction, view, request, reply)

    def _note_dispute(self, report: pb.SliceReport) -> None:
        if report.disputed and not self._is_pass_disputed:
            self._is_pass_disputed = True
            alarm = _alarm(report.disputed, sides=tuple(report.sides))
            if alarm.problem != self.dispute:
                log.error(alarm)
            self.dispute = alarm.problem
        elif self.dispute and not self._is_pass_disputed and not self.cursor:
            self.dispute = None
            log.warning("the masters agree on their data again, or a majority does")

    def _set_difference(self, part: str) -> None:
        name, before = self._settings.name, self.difference
        self.difference, self._are_most_marked = None, False
        self._has_mark.clear()
        if part:
            alarm = _alarm(part, host=name)
            log.error(alarm)
            self.difference = alarm.problem
            self._has_mark.set()
        elif before:
            log.warning("the data of %s equals that of the other masters again", name)
        if self.difference or before:
            self._update_refusal()

    def _update_refusal(self) -> None:
        refusal = None if self._are_most_marked else self.difference
        if self._are_most_marked:
            log.warning("serving clients in spite of wrong data, because most voters have wrong data")
        self._node.stay_aside(refusal is not None)
        if refusal:
            self._node.transfer()  # stepping aside takes a second, and at most half of the voters can
        self._problems.data_changed(refusal)
        self._on_change()

    async def _store(self, change: Callable[..., None], database: Path, *arguments: str) -> None:
        try:
            await asyncio.to_thread(change, database, *arguments)
        except OSError as e:  # after a restart, the next pass decides again
            log.warning("cannot store the result of a comparison next to %s: %s", database, e)


def _read(transaction: contextlib.ExitStack, view: ReadView, request: pb.SliceRequest, reply: pb.SliceDigests) -> None:
    began = time.thread_time()
    try:
        with transaction:
            if view.applied_index == request.index:
                for part, digest in parts.digests(view, request.cursor, request.rows).items():
                    reply.digests[part].sha256, reply.digests[part].last_key = digest
                reply.is_read = True
    except parts.TooSlow:
        reply.is_too_slow = True
    except sqlite3.Error as e:
        log.info("cannot read the database for a comparison: %s", e)
    reply.cpu_seconds = time.thread_time() - began


def _alarm(name: str, *, host: str = "", sides: tuple[str, ...] = ()) -> DataDiffers:
    part = parts.PARTS.get(name) or parts.Part(name, ())  # a later release can have more
    return DataDiffers(table=part.table, index=part.index, host=host, sides=sides)
