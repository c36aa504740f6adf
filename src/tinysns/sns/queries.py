"""Reads from this master's own state, in threads. After Queries.barrier, they are linearizable."""

import asyncio
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from google.protobuf.message import Message

from tinysns.replication.interface import Submitter
from tinysns.rpc.channels import MAX_MESSAGE_BYTES
from tinysns.sns.counters import Counters
from tinysns.sns.shared import Shared
from tinysns.storage.reader import Lists, Neighbours, Page, Reader
from tinysns.wire.v1 import sns_pb2

T = TypeVar("T")

# SQLite reads hold the GIL most of the time, so more threads would not be faster.
_THREADS = 4
# Users in one piece. While a piece is serialised, no other thread runs.
_PIECE_USERS = 5_000


def in_pieces(make: Callable[[Sequence[T]], Message], items: Sequence[T]) -> bytes:
    """Return a serialised message with all `items` in its repeated field. `make` gets a part of them at a time, so that
    other threads can run in between."""
    pieces = (items[first : first + _PIECE_USERS] for first in range(0, len(items), _PIECE_USERS))
    return b"".join(make(piece).SerializeToString() for piece in pieces)


class Queries:
    """The methods of storage.reader.Reader, for coroutines."""

    def __init__(self, reader: Reader, submitter: Submitter, counters: Counters) -> None:
        self._reader = reader
        self._submitter = submitter
        self._counters = counters
        self._executor = ThreadPoolExecutor(_THREADS, "sns-read")
        self._users = Shared(lambda: self._run(self._serialised_users))

    async def barrier(self) -> None:
        """Wait until this master has applied everything that any master answered before this call. Raise NotServing."""
        await self._submitter.read_barrier()
        self._counters.local_reads += 1

    async def serving(self) -> None:
        """Return once you can try `barrier` again. Raise NotServing if this master is stopping."""
        await self._submitter.serving()

    async def timeline(self, user: str, after_position: int, limit: int) -> Page:
        """Return the next posts for `user` after a position, oldest first."""
        return await self._run(lambda: self._reader.timeline(user, after_position, limit))

    async def newest(self, user: str, limit: int) -> Page:
        """Return the newest posts for `user`, oldest first."""
        return await self._run(lambda: self._reader.newest(user, limit))

    async def start_of_newest(self, user: str, count: int) -> int:
        """Return the position of the oldest of the newest `count` posts for `user`, or 0 if there are none."""
        return await self._run(lambda: self._reader.start_of_newest(user, count))

    async def following(self, user: str) -> tuple[int, set[str]]:
        """Return the applied index, and the authors that `user` follows at that index."""
        return await self._run(lambda: self._reader.following(user))

    async def lists(self, user: str, serialised: Callable[[Lists], bytes]) -> bytes | None:
        """Return the followers of `user` and the authors that `user` follows, serialised by `serialised`. Return None
        if they are too long for a message."""

        def read() -> bytes | None:
            lists = self._reader.lists(user, MAX_MESSAGE_BYTES)
            return None if lists is None else serialised(lists)

        return await self._run(read)

    async def users(self) -> bytes | None:
        """Return all users, serialised as the first part of a reply to List: they are field 1 in each interface. Return
        None if they are too long for a message."""
        return await self._users.get()

    async def token_of(self, user: str) -> tuple[int, bytes | None]:
        """Return the applied index and the SHA-256 of the user's token; see Reader.token_of."""
        return await self._run(lambda: self._reader.token_of(user))

    async def neighbours(self, most_bytes: int) -> dict[str, Neighbours] | None:
        """Return the followers and followed authors of all users, or None if their names exceed `most_bytes`."""
        return await self._run(lambda: self._reader.neighbours(most_bytes))

    def close(self) -> None:
        """Cancel waiting reads. Running reads end in their threads."""
        self._executor.shutdown(wait=False, cancel_futures=True)

    def _serialised_users(self) -> bytes | None:
        users = self._reader.users(MAX_MESSAGE_BYTES)
        return None if users is None else in_pieces(lambda piece: sns_pb2.ListReply(users=piece), users)

    async def _run(self, read: Callable[[], T]) -> T:
        return await asyncio.get_running_loop().run_in_executor(self._executor, read)
