"""Make snapshots of the state, and stream them to members that are too far behind (Master.FetchState).

A *receiver* is a member that fetches a snapshot. All receivers share one, and the last receiver closes it. After a
broken transfer, the snapshot is kept for a while, so that its receiver can resume. If all receivers leave while it is
being made, it is kept until it is complete, and a new receiver can use it.

The file of a snapshot is unlinked before it is read, so a crash leaves nothing behind. The next start removes an
unfinished one (storage/layout.py).
"""

import asyncio
import os
import tempfile
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from tinysns.wire.v1 import master_pb2 as pb

CHUNK_BYTES = 1024 * 1024
MAX_TRANSFERS = 4  # one more receiver must fetch its snapshot from another master
STILL_SECONDS = 10.0  # a receiver that accepts no chunk for this time is dropped
KEEPALIVE_SECONDS = 2.0  # interval of empty chunks while a snapshot grows; without them, receivers ask another master
RESUME_SECONDS = 30.0  # so long after a broken transfer, its snapshot is closed, and a receiver must start again


@dataclass(frozen=True, slots=True)
class Copy:
    """A complete snapshot, as an open SQLite file."""

    id: str
    descriptor: int
    applied_index: int
    size_bytes: int

    async def read(self, offset: int) -> bytes:
        """Return the chunk at this offset. Several receivers can call this at the same time."""
        return await asyncio.to_thread(os.pread, self.descriptor, CHUNK_BYTES, offset)


class TooManyTransfers(Exception):
    """The receiver must wait for others; the message says why."""


class SnapshotSender:
    """The current snapshot and its receivers.

    `copy_to(path)`: writes a snapshot, and returns its applied index. `folder`: the folder of the state.
    """

    def __init__(self, copy_to: Callable[[Path], int], folder: Path) -> None:
        self._copy_to, self._folder = copy_to, folder
        self._copy: asyncio.Future[Copy] | None = None
        self._unfinished: Path | None = None  # the file of the snapshot that is being made
        self._receivers = 0
        self._kept: asyncio.TimerHandle | None = None  # runs while the receiver of a broken transfer may return

    @property
    def is_there(self) -> bool:
        """Whether there is a snapshot, so that another receiver needs no more disk space."""
        return self._copy is not None

    async def send(self, request: pb.FetchStateRequest, write: Callable[[pb.StateChunk], Awaitable[None]]) -> None:
        """Send a snapshot that includes the requested log index, or the rest of the one that the request names.

        Raise TooManyTransfers, StateError, apsw.Error, OSError, or TimeoutError if the receiver accepts no data.
        """
        self._drop_if_older(request.at_least_index)
        async with self._shared() as made:
            reported_bytes = -1
            while not (await asyncio.wait({made}, timeout=KEEPALIVE_SECONDS))[0]:
                if (made_bytes := self._made_bytes()) > reported_bytes:
                    reported_bytes = made_bytes
                    await write(pb.StateChunk())
            copy = made.result()
            if copy.applied_index < request.at_least_index:
                raise TooManyTransfers(f"an older snapshot (index {copy.applied_index}) is still being sent")
            resumes = request.copy_id == copy.id and request.offset_bytes < copy.size_bytes
            try:
                await _stream(copy, request.offset_bytes if resumes else 0, write)
            except BaseException:  # a broken connection cancels the call
                self._stop_keeping()
                self._kept = asyncio.get_running_loop().call_later(RESUME_SECONDS, self._drop, made)
                raise
            if resumes:
                self._stop_keeping()

    def _made_bytes(self) -> int:
        try:
            return self._unfinished.stat().st_size if self._unfinished else 0
        except FileNotFoundError:  # the snapshot is not begun yet, or is complete
            return 0

    def _drop_if_older(self, index: int) -> None:
        """Close a kept snapshot that is of no use to a new receiver."""
        if self._kept and self._copy and not self._receivers and self._copy.result().applied_index < index:
            self._drop(self._copy)

    def _drop(self, copy: asyncio.Future[Copy]) -> None:
        self._stop_keeping()
        self._close_if_unused(copy)

    def _stop_keeping(self) -> None:
        if self._kept is not None:
            self._kept.cancel()
            self._kept = None

    @asynccontextmanager
    async def _shared(self) -> AsyncIterator[asyncio.Future[Copy]]:
        if self._receivers >= MAX_TRANSFERS:
            raise TooManyTransfers(f"{MAX_TRANSFERS} masters are already fetching a snapshot")
        if self._copy is None:
            self._copy = asyncio.ensure_future(asyncio.to_thread(self._make))
            self._copy.add_done_callback(self._close_if_unused)
        copy = self._copy
        self._receivers += 1
        try:
            yield copy
        finally:
            self._receivers -= 1
            self._close_if_unused(copy)

    def _close_if_unused(self, copy: asyncio.Future[Copy]) -> None:
        # The thread that makes a snapshot cannot be stopped. Until it ends, a second one would need more space.
        if copy is not self._copy or self._receivers or self._kept or not copy.done():
            return
        self._copy = None
        if not copy.cancelled() and copy.exception() is None:
            os.close(copy.result().descriptor)

    def _make(self) -> Copy:
        with tempfile.TemporaryDirectory(prefix="outgoing-", dir=self._folder) as made:
            self._unfinished = path = Path(made) / "copy.db"
            applied_index = self._copy_to(path)
            descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
            return Copy(uuid.uuid4().hex, descriptor, applied_index, os.fstat(descriptor).st_size)


async def _stream(copy: Copy, start: int, write: Callable[[pb.StateChunk], Awaitable[None]]) -> None:
    chunk = pb.StateChunk(
        applied_index=copy.applied_index, size_bytes=copy.size_bytes, copy_id=copy.id, offset_bytes=start
    )
    for offset in range(start, copy.size_bytes, CHUNK_BYTES):
        chunk.data = await copy.read(offset)
        async with asyncio.timeout(STILL_SECONDS):
            await write(chunk)
        chunk = pb.StateChunk()
