"""Give this member's database its page checksums, from the level WHOLE_DAY on (storage/conversion.py).

Each member does that by itself, and serves meanwhile: its writes wait only while the files are exchanged. The log is
not compacted during an attempt, because the copy catches up from it.
"""

import asyncio
import contextlib
import logging
import math
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

import apsw
import raftnode

from tinysns.domain import levels
from tinysns.domain.advice import with_remedy
from tinysns.domain.problems import Code, Problem, problem
from tinysns.replication.applier import TRANSACTION_BYTES, Applier
from tinysns.replication.disk_space import reserve_bytes
from tinysns.runtime.settings import MasterSettings
from tinysns.runtime.tasks import result_of
from tinysns.storage.conversion import Conversion
from tinysns.storage.damage import Unreadable
from tinysns.storage.row_copies import DiskFills
from tinysns.storage.schema import StateError
from tinysns.storage.state import StateMachine

log = logging.getLogger(__name__)

_SPARE_BYTES = 32 * 1024 * 1024  # stay free beside the reserve, because the logs grow between two checks of the disk
_PAUSE_FACTOR, _MAX_PAUSE_SECONDS = 10, 60.0  # after a failed attempt, the next waits so many times its duration
_SHORT_ROUND_SECONDS = 0.02
_FAILURES = (DiskFills, StateError, apsw.Error, OSError)

T = TypeVar("T")


class _Cancelled(Exception):
    """The master stops, or a snapshot replaces the state."""


class Converter:
    """Call `step` from the task that writes checkpoints. `on_switch` follows the exchange of the files."""

    def __init__(
        self,
        settings: MasterSettings,
        cluster_id: str,
        node: raftnode.Node,
        state: StateMachine,
        applier: Applier,
        on_switch: Callable[[], None],
    ) -> None:
        self._settings, self._cluster_id, self._on_switch = settings, cluster_id, on_switch
        self._node, self._state, self._applier = node, state, applier
        self._attempt: tuple[Conversion, asyncio.Future[StateMachine]] | None = None
        self._cancelled = threading.Event()
        self._thread = ThreadPoolExecutor(1, "convert")  # only one, so that no copy is removed while it is in use
        self._attempt_seconds = self._retry_at = 0.0
        self.cause: Problem | None = None
        """why the last attempt has failed"""

    @property
    def needs_log(self) -> bool:
        return self._attempt is not None

    async def step(self) -> None:
        """Begin an attempt if one is due, or complete it if its copy is ready."""
        if self._attempt is None:
            is_due = self._state.level >= levels.WHOLE_DAY and not self._state.has_checksums
            if is_due and time.monotonic() >= self._retry_at:
                conversion = Conversion(self._state, self._settings.data / "state", self._cluster_id)
                self._attempt = conversion, self._in_thread(lambda: self._copy(conversion))
        elif self._attempt[1].done():
            conversion, copying = self._attempt
            try:
                copy = copying.result()
                await self._in_thread(lambda: self._approach(copy))
                remove_old = await self._applier.run(lambda: self._switch(conversion, copy))
            except _FAILURES as e:
                self._note_failure(e)
            else:
                self.cause = None
                self._on_switch()
                log.info("%s has page checksums", self._state.database())
                await self._in_thread(remove_old)
            await self._discard()
        else:
            self.cause = None  # this attempt has got further

    async def cancel(self) -> None:
        """End the current attempt, and forget earlier ones. After an interrupted `step`, close the applier first."""
        self._cancelled.set()
        await self._discard()
        self._cancelled.clear()
        self.cause, self._retry_at = None, 0.0

    def _in_thread(self, function: Callable[[], T]) -> "asyncio.Future[T]":
        return asyncio.get_running_loop().run_in_executor(self._thread, function)

    async def _discard(self) -> None:
        if self._attempt is not None:
            conversion, copying = self._attempt
            with contextlib.suppress(_Cancelled, *_FAILURES):
                await result_of(copying)
            with contextlib.suppress(*_FAILURES):  # a copy that has failed may fail to close
                await self._in_thread(conversion.discard)
            self._attempt = None

    def _note_failure(self, error: Exception) -> None:
        name = self._settings.name
        why = error.problem if isinstance(error, StateError) else error
        code = Code.DATA_DAMAGED if isinstance(error, Unreadable) else Code.CHECKSUMS_MISSING
        cause = problem(code, f"{name} cannot add page checksums to its database: {why}", host=name)
        if cause != self.cause:
            log.warning("%s", with_remedy(cause))
        pause_seconds = min(1 + _PAUSE_FACTOR * self._attempt_seconds, _MAX_PAUSE_SECONDS)
        # Corrupt data keeps being served, as before the upgrade: if all masters share its flaw, none could repair it.
        self.cause, self._retry_at = cause, math.inf if code == Code.DATA_DAMAGED else time.monotonic() + pause_seconds

    # -- called in threads ---------------------------------------------------------------------------------------------

    def _copy(self, conversion: Conversion) -> StateMachine:
        if not self.cause:
            log.info("adding page checksums to %s; this takes seconds for each million posts", self._state.database())
        began = time.monotonic()
        try:
            copy = conversion.copy(reserve_bytes(self._settings) + _SPARE_BYTES, self._check_cancelled)
            self._approach(copy)
            return copy
        finally:
            self._attempt_seconds = time.monotonic() - began

    def _approach(self, copy: StateMachine) -> None:
        """Catch up in rounds, for as long as they get shorter."""
        earlier_seconds = math.inf
        while True:
            began = time.monotonic()
            self._catch_up(copy)
            seconds = time.monotonic() - began
            if not _SHORT_ROUND_SECONDS < seconds < earlier_seconds:
                return
            earlier_seconds = seconds

    def _catch_up(self, copy: StateMachine) -> None:
        wanted_index = self._state.applied_index
        while (index := copy.applied_index) < wanted_index:
            self._check_cancelled()
            found = self._node.read_log(index, TRANSACTION_BYTES)
            if not found or found[0][0] != index + 1:
                raise StateError(f"the log cannot be read after entry {index}")
            entries = [(at, data) for at, _, _, data in found if data and at <= wanted_index]
            copy.apply(entries, min(found[-1][0], wanted_index))
            copy.take_deletions()
            copy.checkpoint()

    def _switch(self, conversion: Conversion, copy: StateMachine) -> Callable[[], None]:
        self._catch_up(copy)
        staged = conversion.finish()
        try:
            return self._state.switch_to(staged)
        except _FAILURES as e:  # this must end the process, because either file can be the current one
            raise RuntimeError(f"cannot replace {self._state.database()}: {e}") from e

    def _check_cancelled(self) -> None:
        if self._cancelled.is_set():
            raise _Cancelled
