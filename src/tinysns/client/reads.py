"""The calls that need no session: timelines, lists, pages and deletions. Each can safely be repeated."""

import asyncio
import math
from collections.abc import AsyncGenerator, Callable, Sequence
from contextlib import aclosing

from tinysns.client import results
from tinysns.client._links.link import A, Method, Q
from tinysns.client._links.masters import Masters
from tinysns.client._links.retrying import Refusals
from tinysns.client._reads.calls import read
from tinysns.client._reads.timeline import batches_of
from tinysns.client.errors import Definite, Indefinite, Unreachable, require
from tinysns.client.limits import Limits
from tinysns.client.pages import Pages
from tinysns.client.results import Listing, TimelinePost
from tinysns.client.waits import Waiting, Waits
from tinysns.domain.names import check_name
from tinysns.domain.pace import MASTER_HEARTBEAT_SECONDS
from tinysns.rpc import calls
from tinysns.wire.v1 import sns_pb2

HEARTBEAT_MS = round(1000 * MASTER_HEARTBEAT_SECONDS)


class Reads(Pages):
    """Calls with one token. A Client and all its Users make them over the same connections.

    `check_connected`: raises RuntimeError unless the client is connected.
    """

    def __init__(
        self, masters: Masters, limits: Limits, waits: Waits, token: str, check_connected: Callable[[], None]
    ) -> None:
        self._masters, self._limits, self._waits = masters, limits, waits
        self._token, self._check_connected = token, check_connected

    async def timeline(
        self, user: str, after_position: int = 0, *, newest: int = 0, only: Sequence[str] = ()
    ) -> AsyncGenerator[TimelinePost]:
        """Yield the posts of all authors that `user` follows, after this position. Then wait for new ones.

        Each post arrives once and in order, even if masters fail. If you read slowly, the service waits for you.

        `newest`: start this many posts before the end, as in `history`; 0: at `after_position`.
        `only`: read only from these masters ("address:port").
        Raise Definite for an unknown user, and CursorAhead for a position that this cluster has not reached: start
        again from 0.
        """
        async with aclosing(self._batches(user, after_position, only, newest=newest)) as batches:
            async for batch in batches:
                for post in batch:
                    yield post

    def timeline_batches(
        self,
        user: str,
        after_position: int = 0,
        *,
        newest: int = 0,
        only: Sequence[str] = (),
        heartbeat_ms: int = HEARTBEAT_MS,
    ) -> AsyncGenerator[list[TimelinePost]]:
        """Yield the posts of `timeline` in batches as they arrive, which is faster.

        An empty batch means that there are no more posts at the moment. One comes after each `heartbeat_ms` without
        posts; 0: never.
        """
        return self._batches(user, after_position, only, idle_ms=heartbeat_ms, newest=newest)

    async def history(
        self, user: str, after_position: int = 0, *, newest: int = 0, only: Sequence[str] = ()
    ) -> list[TimelinePost]:
        """Return all posts of the timeline up to now.

        `newest`: start this many posts before the end.
        Raise Unreachable, and the errors of `timeline`.
        """
        batches = self.history_batches(user, after_position, newest=newest, only=only)
        return [post async for batch in batches for post in batch]

    async def history_batches(
        self, user: str, after_position: int = 0, *, newest: int = 0, only: Sequence[str] = ()
    ) -> AsyncGenerator[list[TimelinePost]]:
        """Yield the posts of `history` in batches as they arrive. No batch is empty."""
        waiting = self._waiting_for(user)
        reading = self._batches(user, after_position, only, until_now=True, newest=newest, waiting=waiting)
        async with aclosing(reading) as batches:
            while True:
                try:
                    async with asyncio.timeout(self._limits.deadline_seconds):
                        batch = await anext(batches)
                except StopAsyncIteration:
                    return
                except TimeoutError:
                    raise self._unanswered(waiting, only) from None
                if batch:
                    yield batch

    async def _batches(
        self,
        user: str,
        after_position: int,
        only: Sequence[str],
        *,
        idle_ms: int = 0,
        until_now: bool = False,
        newest: int = 0,
        waiting: Waiting | None = None,
    ) -> AsyncGenerator[list[TimelinePost]]:
        self._check_connected()
        require(check_name, user)
        if not 0 <= newest < 1 << 32:
            raise Definite(f"newest is a number of posts, or 0 for all, not {newest}")
        request = sns_pb2.TimelineRequest(user=user, after_position=after_position, until_now=until_now, newest=newest)
        idle_seconds = idle_ms / 1000 if idle_ms else None
        with waiting or self._waiting_for(user) as waiting:
            reading = batches_of(self._masters, waiting, request, only, idle_seconds, self._token)
            async with aclosing(reading) as batches:
                async for batch in batches:
                    yield batch

    async def list(self, user: str) -> Listing:
        """Return all users, and the followers and follows of `user`. Raise Unreachable or Definite.

        The call is linearizable: the lists include every write that was acknowledged before it. It fails if they
        are longer than 4 MiB: use `users_page`, `followers_page` and `following_page` for a large service.
        """
        require(check_name, user)
        return results.decode_listing(await self._read("a list", calls.list_users, sns_pb2.ListRequest(user=user)))

    async def delete_post(self, author: str, position: int) -> bool:
        """Delete a post. Return False if there is none at this position, perhaps because an earlier try deleted it.

        Clients that have the post keep it. You can safely repeat the call. Raise Indefinite if the post may be deleted
        or not. Raise UpgradeNeeded, or Definite for an unknown author or a missing token.
        """
        require(check_name, author)
        if not 0 <= position < 1 << 64:
            raise Definite(f"{position} is not a position; use that of a post")
        request = sns_pb2.DeletePostRequest(author=author, position=position)
        refusals = Refusals(self._limits.deadline_seconds)
        try:
            return (await self._read("a deletion", calls.delete_post, request, refusals.note)).found
        except Unreachable as e:
            raise Indefinite(f"{e}; the post may be deleted or not, so try again") from None

    async def _read(
        self,
        what: str,
        method: "Method[Q, A]",
        request: Q,
        on_error: Callable[[BaseException], None] = lambda _: None,
    ) -> A:
        self._check_connected()
        limit_seconds = self._limits.deadline_seconds
        with self._waits.waiting(what) as waiting:
            try:
                async with asyncio.timeout(None if limit_seconds == math.inf else limit_seconds):
                    try_seconds = self._limits.try_seconds
                    return await read(self._masters, waiting, method, request, try_seconds, self._token, on_error)
            except TimeoutError:
                raise self._unanswered(waiting) from None

    def _waiting_for(self, user: str) -> Waiting:
        return self._waits.waiting(f"the timeline of {user!r}")

    def _unanswered(self, waiting: Waiting, only: Sequence[str] = ()) -> Unreachable:
        why = waiting.reason or f"tried {', '.join(only or self._masters.order)}"
        return Unreachable(f"no master has answered in time ({why})")
