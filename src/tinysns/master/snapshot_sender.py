"""Make snapshots of the state, and stream them to members that are too far behind (Master.FetchState).

All readers share one snapshot, and the last reader closes it. If all readers leave while it is being made, it is kept
until it is complete, and a new reader can use it.

The file of a snapshot is unlinked before it is read, so a crash leaves nothing behind. The next start removes an
unfinished one (storage/layout.py).
"""

import asyncio
import os
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path

from tinysns.wire.v1 import master_pb2 as pb

CHUNK_BYTES = 1024 * 1024
MOST_READERS = 4
STILL_SECONDS = 10.0  # a reader that accepts no chunk for this time is dropped
KEEPALIVE_SECONDS = 2.0  # interval of empty chunks while a snapshot is made; without them, readers would give up


@dataclass(frozen=True, slots=True)
class Copy:
    """A complete snapshot, as an open SQLite file."""

    descriptor: int
    applied_index: int
    size_bytes: int

    async def read(self, offset: int) -> bytes:
        """Return the chunk at this offset. Several readers can call this at the same time."""
        return await asyncio.to_thread(os.pread, self.descriptor, CHUNK_BYTES, offset)


class TooManyReaders(Exception):
    """The reader must wait for others; the message says why."""


class SnapshotSender:
    """The current snapshot and its readers.

    `copy_to(path)`: writes a snapshot, and returns its applied index. `folder`: the folder of the state.
    """

    def __init__(self, copy_to: Callable[[Path], int], folder: Path) -> None:
        self._copy_to, self._folder = copy_to, folder
        self._copy: asyncio.Future[Copy] | None = None
        self._readers = 0

    @property
    def is_there(self) -> bool:
        """Whether there is a snapshot, so that another reader needs no more disk space."""
        return self._copy is not None

    async def send(self, at_least_index: int, write: Callable[[pb.StateChunk], Awaitable[None]]) -> None:
        """Send a snapshot that includes this log index.

        Raise TooManyReaders, sqlite3.Error, OSError, or TimeoutError if the reader accepts no data.
        """
        async with self._shared() as made:
            while not (await asyncio.wait({made}, timeout=KEEPALIVE_SECONDS))[0]:
                await write(pb.StateChunk())
            copy = made.result()
            if copy.applied_index < at_least_index:
                raise TooManyReaders(f"an older snapshot (index {copy.applied_index}) is still being sent")
            chunk = pb.StateChunk(applied_index=copy.applied_index, size_bytes=copy.size_bytes)
            for offset in range(0, copy.size_bytes, CHUNK_BYTES):
                chunk.data = await copy.read(offset)
                async with asyncio.timeout(STILL_SECONDS):
                    await write(chunk)
                chunk = pb.StateChunk()

    @asynccontextmanager
    async def _shared(self) -> AsyncIterator[asyncio.Future[Copy]]:
        if self._readers >= MOST_READERS:
            raise TooManyReaders(f"{MOST_READERS} readers are already fetching a snapshot")
        if self._copy is None:
            self._copy = asyncio.ensure_future(asyncio.to_thread(self._make))
            self._copy.add_done_callback(self._close_if_unread)
        copy = self._copy
        self._readers += 1
        try:
            yield copy
        finally:
            self._readers -= 1
            self._close_if_unread(copy)

    def _close_if_unread(self, copy: asyncio.Future[Copy]) -> None:
        # The thread that makes a snapshot cannot be stopped. Until it ends, a second one would need more space.
        if copy is not self._copy or self._readers or not copy.done():
            return
        self._copy = None
        if not copy.cancelled() and copy.exception() is None:
            os.close(copy.result().descriptor)

    def _make(self) -> Copy:
        with tempfile.TemporaryDirectory(prefix="outgoing-", dir=self._folder) as made:
            path = Path(made) / "copy.db"
            applied_index = self._copy_to(path)
            descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
            return Copy(descriptor, applied_index, os.fstat(descriptor).st_size)
