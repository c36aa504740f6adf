"""Reads from this master's own state. After Queries.barrier, they are linearizable.

The queries of calls wait in one limiter for each lane (runtime/limiter.py). Timelines have their own two
(timelines/read_queue.py), so neither kind of read can starve the other.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Concatenate, ParamSpec, TypeAlias, TypeVar

from google.protobuf.message import Message

from tinysns.replication.interface import Submitter
from tinysns.rpc.channels import MAX_MESSAGE_BYTES
from tinysns.runtime.limiter import Deadline
from tinysns.runtime.single_flight import SingleFlight
from tinysns.service.counters import Counters
from tinysns.service.reads.load import Load, slot
from tinysns.service.reads.query_runner import Lane, LongQuery, QueryRunner
from tinysns.storage.lookups import Lookups
from tinysns.wire.v1 import sns_pb2

P = ParamSpec("P")
T = TypeVar("T")
NewRunner: TypeAlias = Callable[[Lookups, Submitter, Callable[[], float]], QueryRunner]

# Users in one piece. While a piece is serialised, no other thread runs.
_PIECE_USERS = 5_000


def in_pieces(make: Callable[[Sequence[T]], Message], items: Sequence[T]) -> bytes:
    """Return a serialised message with all `items` in its repeated field. `make` gets a part of them at a time, so that
    other threads can run in between."""
    pieces = (items[first : first + _PIECE_USERS] for first in range(0, len(items), _PIECE_USERS))
    return b"".join(make(piece).SerializeToString() for piece in pieces)


class Queries:
    """The methods of storage.lookups.Lookups, for coroutines. `new_runner`: decides on their threads and clocks."""

    def __init__(
        self, lookups: Lookups, submitter: Submitter, counters: Counters, new_runner: NewRunner = QueryRunner
    ) -> None:
        self._lookups = lookups
        self._submitter = submitter
        self._counters = counters
        self.load = Load(counters.saturation.note_queued_reads)
        self._runner = new_runner(lookups, submitter, self.load.max_rest_seconds)
        self._limiters = {lane: self.load.new_limiter(lane) for lane in Lane}
        self._users = SingleFlight(lambda: self.run(_serialised_users))

    async def barrier(self) -> None:
        """Wait until this master has applied everything that any master answered before this call. Raise NotServing."""
        self._runner.arrivals += 1
        await self._submitter.read_barrier()
        self._counters.local_reads += 1

    def sheds_new_call(self) -> bool:
        """Return whether to reject a new call. Ask before the barrier, so that a rejection is cheap."""
        is_shed = self._limiters[Lane.SHORT].sheds_at_once()
        self._runner.arrivals += is_shed
        return is_shed

    async def serving(self) -> None:
        """Return once you can try `barrier` again. Raise NotServing if this master is stopping."""
        await self._submitter.serving()

    async def run(self, query: Callable[Concatenate[Lookups, P], T], *arguments: P.args, **options: P.kwargs) -> T:
        """Call a method of Lookups: `await reads.run(Lookups.newest, user, 20)`. It must not change its arguments."""
        return await self.run_until(None, query, *arguments, **options)

    async def run_until(
        self,
        deadline: Deadline | None,
        query: Callable[Concatenate[Lookups, P], T],
        *arguments: P.args,
        **options: P.kwargs,
    ) -> T:
        """Call a query for a caller that can be refused. Raise CallFailed if there are too many."""
        with suppress(LongQuery):
            async with slot(self._limiters[Lane.SHORT], deadline):
                return await self.run_in(Lane.SHORT, query, *arguments, **options)
        async with slot(self._limiters[Lane.LONG], deadline):
            return await self.run_in(Lane.LONG, query, *arguments, **options)

    async def run_in(
        self, lane: Lane, query: Callable[Concatenate[Lookups, P], T], *arguments: P.args, **options: P.kwargs
    ) -> T:
        """Call a query in one lane (query_runner.py). Take a slot first. Lane.SHORT can raise LongQuery."""
        return await self._runner.run(partial(query, self._lookups, *arguments, **options), lane)

    async def users(self) -> bytes | None:
        """Return all users, serialised as the first part of a reply to List: they are field 1 in each interface. Return
        None if they are too long for a message."""
        return await self._users.get()

    def close(self) -> None:
        """Cancel waiting reads. Running reads end in their threads."""
        self._runner.close()


def _serialised_users(lookups: Lookups) -> bytes | None:
    users = lookups.users(MAX_MESSAGE_BYTES)
    return None if users is None else in_pieces(lambda piece: sns_pb2.ListReply(users=piece), users)
