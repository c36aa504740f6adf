"""Apply committed log entries to the state, in log order, and remove them from the log once the state is on disk.

Small batches are applied on the event loop, which saves a hand-over between threads. Larger batches are applied in a
thread, so that the event loop keeps running. Meanwhile, newly committed entries stay in the native node and form the
next batch. Batches share a transaction, which is committed after their clients were answered.

If the disk makes SQLite wait, the event loop can stop. This affects only the clients of this master. Consensus, the
heartbeats to peers and the measure of lag run in threads of the native node. These never wait for Python. A stalled
disk also leaves little to apply: raft delivers only entries that are durable in this member's own log.
"""

import asyncio
import contextlib
import functools
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from raftnode import Node

from tinysns.domain.writes import Effect
from tinysns.replication.disk_space import measure
from tinysns.runtime.settings import MasterSettings
from tinysns.runtime.tasks import result_of
from tinysns.storage.schema import StateLocked
from tinysns.storage.state import StateMachine

ON_LOOP_BYTES = 16 * 1024  # a larger batch is applied in a thread
# At this size, the open transaction is committed. A commit writes a page for each author, however few posts it has. So
# many busy authors need long transactions.
OPEN_BYTES = 128 * 1024
# A transaction stays open for so long, or until it has OPEN_BYTES. Only other processes can notice this delay.
COMMIT_SECONDS = 0.15
# The limit of a transaction. A client that waits for its first entry also waits for the last one. Further entries wait
# in the native member, or only in its log.
TRANSACTION_BYTES = 1024 * 1024
LOCK_RETRY_SECONDS = 0.01
MAX_LOG_BYTES = 96 * 1024 * 1024  # a longer log is compacted even if it has few entries
_TIGHT_LOG_BYTES = 64 * 1024 * 1024  # the limit on a tight disk; the native member removes no file of a shorter log
CHECKPOINT_SECONDS = 1.0
# Long queries make way for a checkpoint once in so many bytes of write-ahead log. A backup can also keep that log, and
# they must not wait for its end.
_MAKE_WAY_EVERY_BYTES = 16 * 1024 * 1024
_TIGHT_PAUSE_SECONDS = 0.25
_SWEEPING_PAUSE_SECONDS = 0.03

T = TypeVar("T")
_Entries = list[tuple[int, bytes]]


class Applier:
    """The applier of one member. It calls its callbacks on the event loop.

    `applied(effects, index)` follows each batch. `crash` gets unexpected errors. `locked` gets a sentence while
    another process keeps the state locked, and "" when the lock is released.
    """

    def __init__(
        self,
        node: Node,
        state: StateMachine,
        applied: Callable[[Sequence[Effect], int], None],
        crash: Callable[[BaseException], None],
        locked: Callable[[str], None],
    ) -> None:
        self._loop = asyncio.get_running_loop()
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="apply")
        self._node, self._state = node, state
        self._applied, self._crash, self._locked = applied, crash, locked
        self._lock = ""  # the last argument of `locked`
        self._closed = False
        self._idle = asyncio.Event()  # set while the thread has nothing to do
        self._idle.set()
        self._checkpointing = False
        self._open_bytes = 0  # of the entries in the open transaction, at most
        self._commit_timer: asyncio.TimerHandle | None = None
        self._stops: dict[Callable[[], None], int] = {}  # the callbacks of `calling_at`, and their indexes
        self._rest: tuple[_Entries, int] | None = None  # of a batch that was split at such an index
        self.disk_is_good = True
        """If false, every batch is applied in the thread, because SQLite may have to wait for the disk."""

    def apply_next(self) -> None:
        """Apply the next committed batch, or start to apply it in the thread. Do nothing while the thread is busy."""
        if self._closed or not self._idle.is_set():
            return
        if (batch := self._next_batch()) is None:
            return
        entries, index = batch
        size_bytes = sum(len(data) for _, data in entries)
        commit = self._open_bytes + size_bytes > OPEN_BYTES or not self.disk_is_good or index in self._stops.values()
        self._open_bytes = 0 if commit else self._open_bytes + size_bytes
        if commit and self._commit_timer is not None:
            self._commit_timer.cancel()
            self._commit_timer = None
        apply = functools.partial(self._state.apply, entries, index, commit=commit)
        if size_bytes <= ON_LOOP_BYTES and self.may_write_on_loop:
            with contextlib.suppress(StateLocked):
                self._note_applied(apply(), index)
                return self.apply_next() if self._rest else None
        self._idle.clear()
        self._hand_over(apply, index)

    @contextlib.contextmanager
    def calling_at(self, index: int, callback: Callable[[], None]) -> Iterator[None]:
        """Within the block, call `callback` once the state has reached `index`, and before it applies more.

        The state is beyond `index` only if that entry was on its way before the block began.
        """
        self._stops[callback] = index
        try:
            if self._idle.is_set():
                self._call_stops()
            yield
        finally:
            self._stops.pop(callback, None)

    async def beside(self, function: Callable[[], T]) -> T:
        """Run `function` in another thread, while entries are still applied. It may hold the locks of the state."""
        self._checkpointing = True
        try:
            return await asyncio.to_thread(function)
        finally:
            self._checkpointing = False

    async def run(self, function: Callable[[], T]) -> T:
        """Run `function` in the applier's thread, once that is idle."""
        while not self._idle.is_set():
            await self._idle.wait()
        self._idle.clear()
        running = self._loop.run_in_executor(self._thread, function)
        running.add_done_callback(self._resume)  # not earlier if this call is cancelled, because the thread goes on
        return await result_of(running)

    def _resume(self, _: object) -> None:
        try:
            self._idle.set()
            self._call_stops()
            self.apply_next()
        except Exception as e:  # a transaction must not fail unnoticed (ARCHITECTURE.md, G7)
            self._crash(e)

    async def close(self) -> None:
        """Make no more callbacks, and wait until the running transaction has ended."""
        self._closed = True
        await asyncio.to_thread(self._thread.shutdown, cancel_futures=True)

    @property
    def may_write_on_loop(self) -> bool:
        return self.disk_is_good and not self._checkpointing and not self._closed and self._idle.is_set()

    def _next_batch(self) -> tuple[_Entries, int] | None:
        """Return the next committed entries and the index after them, which is not beyond the next stop."""
        if self._rest:
            (entries, index), self._rest = self._rest, None
        elif batch := self._node.committed(TRANSACTION_BYTES):
            entries, index = batch.entries, batch.index
        else:
            return None
        if self._stops and (stop := min(self._stops.values())) < index:
            self._rest = [entry for entry in entries if entry[0] > stop], index
            return [entry for entry in entries if entry[0] <= stop], stop
        return entries, index

    def _call_stops(self) -> None:
        for callback in [callback for callback, index in self._stops.items() if index <= self._state.applied_index]:
            del self._stops[callback]
            callback()

    def _note_applied(self, effects: Sequence[Effect], index: int) -> None:
        if self._stops:
            self._call_stops()
        if self._commit_timer is None:
            self._commit_timer = self._loop.call_later(COMMIT_SECONDS, self._commit)
        self._node.applied(index)
        self._applied(effects, index)

    def _commit(self) -> None:
        self._commit_timer, self._open_bytes = None, 0
        if self.may_write_on_loop:
            self._commit_here()
        elif not self._closed:
            self._thread.submit(self._commit_here)

    def _commit_here(self) -> None:
        try:
            self._state.commit()
        except Exception as e:  # a transaction must not fail unnoticed (ARCHITECTURE.md, G7)
            self._loop.call_soon_threadsafe(self._crash, e)

    def _hand_over(self, apply: Callable[[], list[Effect]], index: int) -> None:
        if not self._closed:
            applying = self._loop.run_in_executor(self._thread, apply)
            applying.add_done_callback(functools.partial(self._finished, apply, index))

    def _finished(
        self, apply: Callable[[], list[Effect]], index: int, applying: "asyncio.Future[list[Effect]]"
    ) -> None:
        if self._closed:
            return
        try:
            effects = applying.result()
            self._idle.set()
            self._report_lock("")
            self._note_applied(effects, index)
            self.apply_next()
        except StateLocked as e:  # SQLite does not report when the lock is released, so try again
            if e.by:  # an unknown holder may be our own checkpoint
                self._report_lock(str(e))
            self._loop.call_later(LOCK_RETRY_SECONDS, self._hand_over, apply, index)
        except Exception as e:  # neither the transaction nor a callback may fail unnoticed (ARCHITECTURE.md, G7)
            self._crash(e)

    def _report_lock(self, sentence: str) -> None:
        if sentence != self._lock:
            self._lock = sentence
            self._locked(sentence)


class Compactor:
    """Compacts the log of one member, up to the last checkpoint of its state, and frees disk space.

    Later entries must stay. A power cut takes the state back to its last fsync, and the log is replayed from there.
    Each member has a different threshold. If all compacted at once, the leader could lose its quorum.
    """

    def __init__(self, settings: MasterSettings, node: Node, state: StateMachine, applier: Applier) -> None:
        self._settings, self._node, self._state, self._applier = settings, node, state, applier
        phase = settings.members.index(settings.me) / len(settings.members)
        self._threshold_entries = round(settings.consensus.compact_every_entries * (1 + phase))
        self._keep_entries = settings.consensus.keep_entries
        self._durable = -1
        self._sweeps = False
        self._next_run_ended = asyncio.Event()
        self._made_way_at_bytes = 0  # what the write-ahead log kept, although long queries had made way
        self.space = measure(settings, state)
        """the measurement at the end of the last run"""

    @property
    def pause_seconds(self) -> float:
        """The time until the next run."""
        if self._sweeps:
            return _SWEEPING_PAUSE_SECONDS
        return _TIGHT_PAUSE_SECONDS if self.space.is_tight else CHECKPOINT_SECONDS

    async def make_way(self) -> None:
        """Wait for the next run, if queries keep the write-ahead log from being reset. Call this between long ones."""
        if self._state.kept_log_bytes > self._made_way_at_bytes + _MAKE_WAY_EVERY_BYTES:
            await self._next_run_ended.wait()
            self._made_way_at_bytes = self._state.kept_log_bytes

    async def run_once(self, *, keeps_log: bool = False) -> None:
        """Write a checkpoint, and compact the log if it is long enough. Tidy the state if it is idle or needs room.

        Do not call this while the state is being replaced.
        """
        state, is_tight = self._state, self.space.is_tight
        ended, self._next_run_ended = self._next_run_ended, asyncio.Event()
        is_idle = state.applied_index == self._durable
        if not is_idle:
            self._durable = await self._applier.beside(state.checkpoint)
        self._made_way_at_bytes = min(self._made_way_at_bytes, state.kept_log_bytes)
        ended.set()
        if not keeps_log:  # also if idle: the node ignores a request while it writes the previous compaction
            self._compact(is_tight)
        self._sweeps = state.has_dropped_rows and (is_idle or is_tight)
        if self._sweeps or is_tight or (is_idle and state.has_write_ahead_log):  # that log can hold deleted texts
            await self._applier.beside(state.tidy)
        self.space = await asyncio.to_thread(measure, self._settings, state)

    def _compact(self, is_tight: bool) -> None:
        status = self._node.status()
        entries = self._durable - status.first
        if entries > 1 and status.log_bytes > (_TIGHT_LOG_BYTES if is_tight else MAX_LOG_BYTES):
            # A tight disk keeps as many entries: a member that misses them needs a snapshot, which needs far more room.
            quarter_entries = entries * (MAX_LOG_BYTES // 4) // status.log_bytes
            self._node.compact(self._durable, min(self._keep_entries, quarter_entries), is_tight=is_tight)
        elif entries >= self._threshold_entries:
            self._node.compact(self._durable, self._keep_entries, is_tight=is_tight)
