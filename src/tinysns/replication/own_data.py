"""Each member's part in comparing the masters' data: it sends digests, and acts on the leader's reports.

A member that differs from the majority marks its database, rejects clients, and steps aside, but still votes. If most
voters have such a mark, each for other rows, no majority is right, and they all serve: so each quorum has a voter that
serves. In a dispute, all members mark their databases, and serve.

No member with a mark supplies a snapshot, because that copy would count as a second opinion. A mark goes after a whole
pass in which the member differs from nobody but a minority, or with the database. Such a pass also ends the time
in which a database counts as the copy of another one. The progress towards a whole pass belongs to the database, so it
outlasts a restart and a conversion, but not a snapshot.
"""

import asyncio
import contextlib
import logging
import time
from collections.abc import Callable
from pathlib import Path

import apsw
import raftnode
from msgspec.structs import replace

from tinysns.domain.comparison import Coverage, Cursor, is_first_slice
from tinysns.domain.events import DataDiffers
from tinysns.domain.problems import Code, Problem
from tinysns.replication.applier import Applier
from tinysns.replication.problems import Problems
from tinysns.replication.survey import Survey
from tinysns.runtime.settings import MasterSettings
from tinysns.runtime.tasks import result_of
from tinysns.storage import parts, wrong_data
from tinysns.storage.damage import QUERY_ERRORS, WRONG_CHECKSUM, Unreadable, code_of
from tinysns.storage.state import StateMachine
from tinysns.storage.views import ReadView, Views
from tinysns.wire.v1 import master_pb2 as pb

log = logging.getLogger(__name__)

INDEX_WAIT_SECONDS = 2.0
REVIEW_SECONDS = 1.0  # how often a member with a mark checks the marks of the other voters, or the sides of a dispute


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
        self._database = state.database()  # the one whose notes are loaded
        self._progress = wrong_data.Progress()
        self._writing_progress: asyncio.Future[None] | None = None
        self._compared_at: float | None = None
        self._pass_has_dispute = False
        self._alarm: DataDiffers | None = None
        self._stored_alarm: DataDiffers | None = None  # in the mark
        self._has_alarm = asyncio.Event()
        self._storing = asyncio.Lock()
        self._are_most_wrong = self._is_rejecting = False
        self.utilization: Callable[[], float] = lambda: 0.0
        self.sources = frozenset[int]()
        """the members from which the database was copied, until a pass has confirmed it"""

    @property
    def cursor(self) -> Cursor:
        """Where the current pass continues; empty between two passes."""
        return self._progress.cursor

    @property
    def cause(self) -> Problem | None:
        """Set while this member differs from a majority, or else while members differ and no majority agrees."""
        return self._alarm.problem if self._alarm else None

    @property
    def is_wrong(self) -> bool:
        return self._alarm is not None and bool(self._alarm.host)

    @property
    def compared_seconds_ago(self) -> float | None:
        """The age of the last whole pass of this database; None if there was none yet."""
        return None if self._compared_at is None else self._loop.time() - self._compared_at

    def load_notes(self) -> None:
        """Call this at the start, and after another file has replaced the database."""
        self._database, self._pass_has_dispute = self._state.database(), False
        self.sources = wrong_data.read_sources(self._database)
        self._stored_alarm = wrong_data.read_mark(self._database)
        stored = wrong_data.read_progress(self._database)
        confirmed = stored.confirmed if stored.alarm == self._stored_alarm else Coverage()
        self._progress = replace(stored, cursor=self.cursor or stored.cursor, confirmed=confirmed)
        ended = stored.compared_unix_seconds
        self._compared_at = None if ended is None else self._loop.time() - max(0, time.time() - ended)
        self._set_alarm(self._stored_alarm)

    async def run(self) -> None:
        """Run for ever."""
        with contextlib.closing(self._views):
            while True:
                await self._has_alarm.wait()
                await (self._count_wrong_voters() if self.is_wrong else self._end_dispute_of_former_members())
                await asyncio.sleep(REVIEW_SECONDS)

    async def digests(self, request: pb.SliceRequest) -> pb.SliceDigests:
        """Return the digests of a slice. They are missing unless the state was read right after the requested entry."""
        reply = pb.SliceDigests(node=self._settings.node, differs=self.is_wrong, utilization=self.utilization())
        reading: asyncio.Future[asyncio.Future[None] | None] = self._loop.create_future()
        with self._applier.calling_at(request.index, lambda: reading.set_result(self._begin_reading(request, reply))):
            await asyncio.wait((reading,), timeout=INDEX_WAIT_SECONDS)
        if reading.done() and (thread := reading.result()):
            await result_of(thread)  # it must end its transaction, even if this call is cancelled
        reply.applied_index = reply.applied_index or self._state.applied_index
        return reply

    async def take_report(self, report: pb.SliceReport) -> None:
        self._progress = replace(self._progress, cursor=dict(report.next_cursor))
        if self._is_replaced():
            return
        node = self._settings.node
        is_compared = node in report.compared and self._last_read == (report.index, self._database)
        wrong_part = report.wrong.get(node, "") if is_compared else ""
        had_dispute = self._pass_has_dispute and not is_first_slice(report.cursor)
        self._pass_has_dispute = had_dispute or bool(report.disputed)
        if is_compared:
            self._note_compared(report)
        # In an undecided slice, a member with a mark may have differed without causing a dispute.
        if wrong_part or report.disputed or (report.is_undecided and self._alarm):
            self._progress = replace(self._progress, confirmed=Coverage())
        elif is_compared and (self._alarm or self.sources) and self._confirms_its_range(report):
            self._progress = replace(self._progress, confirmed=_with_slice(self._progress.confirmed, report))
        if self._progress.confirmed.is_whole(parts.PARTS):
            self._progress = replace(self._progress, confirmed=Coverage())
            await self._forget_sources()
            await self._change_alarm(None)
        elif wrong_part and not self.is_wrong:
            await self._change_alarm(_alarm(wrong_part, host=self._settings.name))
        elif report.disputed and not had_dispute and not self.is_wrong:
            sides = tuple(dict(sorted(side.names.items())) for side in report.sides)
            await self._change_alarm(_alarm(report.disputed, sides=sides))
        else:
            await self._store_mark()
        await self._store_progress()

    def _is_replaced(self) -> bool:
        """Whether another file has become the database, and its notes are not loaded yet."""
        return self._state.database() != self._database

    def _confirms_its_range(self, report: pb.SliceReport) -> bool:
        """A pass skips posts that are newer than itself. If it began before the copy or the doubt, they matter."""
        began_later = is_first_slice(report.cursor) or self._progress.confirmed.has_first_slice()
        return not report.is_undecided and (began_later or not parts.has_skipped_posts(report.next_cursor))

    def _note_compared(self, report: pb.SliceReport) -> None:
        compared = _with_slice(self._progress.compared, report)
        if compared.is_whole(parts.PARTS):
            self._compared_at = self._loop.time()
            self._progress = replace(self._progress, compared=Coverage(), compared_unix_seconds=time.time())
        else:
            self._progress = replace(self._progress, compared=compared)

    def _begin_reading(self, request: pb.SliceRequest, reply: pb.SliceDigests) -> "asyncio.Future[None] | None":
        """Open a read transaction before the next entry is applied, and fill in `reply` in a thread."""
        reply.applied_index = self._state.applied_index
        if reply.applied_index != request.index or self._problems.disk_is_stalled or self._is_replaced():
            return None
        database, transaction = self._database, contextlib.ExitStack()
        try:
            view = transaction.enter_context(self._views.view())
        except (*QUERY_ERRORS, Unreadable) as e:
            log.info("cannot read %s for a comparison: %s", database, e)
            return None
        self._last_read = request.index, database
        reply.sources.extend(self.sources)
        return self._loop.run_in_executor(None, _read, transaction, view, request, reply)

    async def _count_wrong_voters(self) -> None:
        others = await self._survey.ask_voters()
        voters, _ = self._node.members()
        wrong = [status.node for status in others.values() if status and status.data_cause.code == Code.DATA_DIFFERS]
        are_most_wrong = 2 * len({self._settings.node, *wrong}.intersection(voters)) > len(voters)
        if self.is_wrong and are_most_wrong != self._are_most_wrong:
            self._are_most_wrong = are_most_wrong
            if are_most_wrong:
                log.warning("serving clients in spite of wrong data, because most voters have wrong data")
            self._update_refusal()

    async def _end_dispute_of_former_members(self) -> None:
        """The members that remain can be too few for another pass."""
        members = {node for nodes in self._node.members() for node in nodes}
        if self._alarm and members and sum(not members.isdisjoint(side) for side in self._alarm.sides) < 2:
            await self._change_alarm(None)

    async def _forget_sources(self) -> None:
        if self.sources:
            self.sources = frozenset()
            with contextlib.suppress(OSError):  # after a restart, the next pass confirms the copy again
                await asyncio.to_thread(wrong_data.write_sources, self._database, ())

    async def _change_alarm(self, alarm: DataDiffers | None) -> None:
        if alarm != self._alarm:
            self._set_alarm(alarm)
        await self._store_mark()

    async def _store_mark(self) -> None:
        """Each report calls this, because a cancelled call or a full disk can have prevented the last attempt."""
        async with self._storing:
            database, alarm = self._database, self._alarm
            if alarm == self._stored_alarm:
                return
            try:
                await asyncio.to_thread(wrong_data.write_mark, database, alarm)
            except OSError as e:
                log.warning("cannot store the result of a comparison next to %s: %s", database, e)
            else:
                self._stored_alarm = alarm

    async def _store_progress(self) -> None:
        if self._writing_progress is None or self._writing_progress.done():  # a stalled disk blocks only one thread
            progress = replace(self._progress, alarm=self._alarm)
            self._writing_progress = self._loop.run_in_executor(
                None, wrong_data.write_progress, self._database, progress
            )
            await result_of(self._writing_progress)

    def _set_alarm(self, alarm: DataDiffers | None) -> None:
        before, self._alarm, self._are_most_wrong = self._alarm, alarm, False
        if alarm:
            self._has_alarm.set()
            log.error(alarm)
        elif before:
            self._has_alarm.clear()
            log.warning("the data of %s agrees with that of the majority again", self._settings.name)
        self._update_refusal()

    def _update_refusal(self) -> None:
        is_rejecting = self.is_wrong and not self._are_most_wrong
        if is_rejecting != self._is_rejecting:
            self._is_rejecting = is_rejecting
            self._node.stay_aside(is_rejecting)
            if is_rejecting:
                self._node.transfer()  # stepping aside takes a second, and at most half of the voters can
            self._problems.data_changed(self.cause if is_rejecting else None)
            self._on_change()


def _read(transaction: contextlib.ExitStack, view: ReadView, request: pb.SliceRequest, reply: pb.SliceDigests) -> None:
    began = time.thread_time()
    try:
        with transaction:
            for part, digest in parts.digests(view, request.cursor, request.rows).items():
                reply.digests[part].sha256, reply.digests[part].last_key = digest
            reply.is_read = True
    except parts.TooSlow:
        reply.is_too_slow = True
    except apsw.Error as e:
        why = WRONG_CHECKSUM if code_of(e) == apsw.SQLITE_IOERR_DATA else e  # the scan acts on that
        log.info("cannot read the database for a comparison: %s", why)
    reply.cpu_seconds = time.thread_time() - began


def _with_slice(coverage: Coverage, report: pb.SliceReport) -> Coverage:
    return coverage.with_slice(parts.PARTS, report.cursor, report.next_cursor)


def _alarm(name: str, *, host: str = "", sides: tuple[dict[int, str], ...] = ()) -> DataDiffers:
    part = parts.PARTS.get(name) or parts.Part(name, ())  # a later release can have more
    return DataDiffers(table=part.table, index=part.index, host=host, sides=sides)
