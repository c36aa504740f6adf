"""The calls that need no session: timelines, lists and pages. Each can safely be repeated."""

import builtins  # in the annotations of Reads, `list` means its method from Python 3.14 on
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial
from numbers import Integral

from tinysns.client import results
from tinysns.client._links.calls import read
from tinysns.client._links.link import A, Method, Q
from tinysns.client._links.picker import Picker
from tinysns.client._links.retry import Work
from tinysns.client._reads.cursor import Cursor
from tinysns.client._reads.from_now import FromNow
from tinysns.client._reads.history import History
from tinysns.client._reads.timeline import Subscription, batches_of
from tinysns.client.errors import CursorAhead, Reason, Unreachable, definite, require
from tinysns.client.limits import Limits
from tinysns.client.pages import Pages
from tinysns.client.results import Listing, TimelinePost
from tinysns.client.timeline import Timeline
from tinysns.client.waits import Waiting, Waits
from tinysns.domain.names import check_name
from tinysns.rpc import calls
from tinysns.runtime.limiter import Deadline
from tinysns.runtime.time_limit import TimeLimit
from tinysns.wire.v1 import sns_pb2


class Reads(Pages):
    """Calls with one token. A Client and all its Users make them over the same connections.

    `check_connected`: raises RuntimeError unless the client is connected.
    """

    def __init__(
        self, picker: Picker, limits: Limits, waits: Waits, token: str, check_connected: Callable[[], None]
    ) -> None:
        self._picker, self._limits, self._waits = picker, limits, waits
        self._token, self._check_connected = token, check_connected

    def timeline(
        self,
        user: str,
        after_position: int | None = 0,
        *,
        newest: int = 0,
        only: Sequence[str] = (),
        from_now: bool = False,
        deletions: bool = False,
    ) -> Timeline:
        """Return the posts of all authors that `user` follows, after this position, and then new ones as they come.

        Each post arrives once and in order, even if masters fail. If you read slowly, the service waits for you.

        `after_position`: a cursor; 0 or None: the start.
        `newest`: start this many posts before the end, as in `history`; 0: at `after_position`.
        `only`: read only from these masters ("address:port").
        `from_now`: leave out the existing posts. You get every post that is sent after this call, and perhaps other
        clients' posts from the seconds before it. Open it before your other tasks post through another client.
        `deletions`: also return a DeletedPost for each post that is deleted after `after_position`. It comes after its
        post, also after an unfollow. It can come twice, or for a post that you have not received. With this
        option, `cursor` never passes an unread deletion, even with `newest` or `from_now`.

        The timeline raises Definite for an unknown user, and CursorAhead for a position that this cluster has not
        reached: start again from 0. With `deletions`, it raises ReloadNeeded rather than miss one.
        """
        if from_now and newest:
            raise definite(Reason.INVALID, f"a timeline starts with the newest {newest} posts or from now, not both")
        waiting = self._waiting_for(user)

        def subscribe() -> Subscription:
            self._check_connected()
            request = _request(user, after_position, newest, deletions=deletions)
            return Subscription(
                self._picker, waiting, now.cursor(request) if now else Cursor(request), only, self._token
            )

        unanswered, limit = partial(self._unanswered, waiting, only), self._picker.read_limit(Work.TIMELINE, only)
        now = FromNow(self._picker) if from_now else None
        return Timeline(subscribe, after_position or 0, self._limits.deadline_seconds, unanswered, limit.slot, now)

    async def history(
        self, user: str, after_position: int | None = 0, *, newest: int = 0, only: Sequence[str] = ()
    ) -> builtins.list[TimelinePost]:
        """Return all posts of the timeline up to now.

        `newest`: start this many posts before the end.
        Raise Unreachable, and the errors of `timeline`.
        """
        batches = self._history_batches(user, after_position, newest, only)
        return [post async for batch in batches for post in batch]

    async def _history_batches(
        self, user: str, after_position: int | None, newest: int, only: Sequence[str]
    ) -> AsyncGenerator[builtins.list[TimelinePost]]:
        waiting = self._waiting_for(user)
        self._check_connected()
        request = _request(user, after_position, newest, until_now=True)
        async with AsyncExitStack() as stack:
            async with self._in_turn(Work.TIMELINE, waiting, only) as deadline:
                batches = batches_of(History(self._picker, waiting, Cursor(request), only, self._token, deadline))
                stack.push_async_callback(batches.aclose)
                batch = await anext(batches, None)
            while batch is not None:
                if batch:
                    yield batch
                try:
                    async with TimeLimit(self._limits.deadline_seconds):
                        batch = await anext(batches, None)
                except TimeoutError:
                    raise self._unanswered(waiting, only) from None

    async def list(self, user: str) -> Listing:
        """Return all users, and the followers and follows of `user`. Raise Unreachable or Definite.

        The call is linearizable: the lists include every write that was acknowledged before it. It fails if they
        are longer than 4 MiB: use `users_page`, `followers_page` and `following_page` for a large service.
        """
        require(check_name, user)
        return results.decode_listing(await self._read("a list", calls.list_users, sns_pb2.ListRequest(user=user)))

    async def verify_token(self, user: str) -> bool:
        """Return True if the token is that of `user`, or False if the name is not registered and there is no token.

        Raise Definite with DENIED, NOT_REGISTERED or UNKNOWN_USER. This creates no user, so it suits a sign-in.
        """
        require(check_name, user)
        return (await self._read("a token", calls.verify_token, sns_pb2.VerifyTokenRequest(user=user))).is_protected

    async def get_post(self, author: str, position: int) -> TimelinePost | None:
        """Return the post of `author` at this position, or None if there is none. This needs no token."""
        _check_number("position", position, 64)
        try:
            page = await self.author_page(author, max(0, position - 1), limit=1, forwards=True)
        except CursorAhead:
            return None
        return next((post for post in page.posts if post.position == position), None)

    def _subscribe(self, user: str, after_position: int | None, newest: int, only: Sequence[str]) -> Subscription:
        self._check_connected()
        cursor = Cursor(_request(user, after_position, newest))
        return Subscription(self._picker, self._waiting_for(user), cursor, only, self._token)

    async def _read(self, what: str, method: "Method[Q, A]", request: Q) -> A:
        self._check_connected()
        with self._waits.waiting(what) as waiting:
            async with self._in_turn(Work.READ, waiting) as deadline:
                return await read(self._picker, waiting, method, request, self._token, deadline=deadline)

    @asynccontextmanager
    async def _in_turn(self, work: Work, waiting: Waiting, only: Sequence[str] = ()) -> AsyncIterator[Deadline]:
        """Run the block in one of the client's slots, within the deadline of a call. Raise Unreachable."""
        deadline = Deadline.after(self._limits.deadline_seconds)
        try:
            async with self._picker.read_limit(work, only).slot(deadline):
                yield deadline
        except TimeoutError:
            raise self._unanswered(waiting, only) from None

    def _waiting_for(self, user: str) -> Waiting:
        return self._waits.waiting(f"the timeline of {user!r}")

    def _unanswered(self, waiting: Waiting, only: Sequence[str] = ()) -> Unreachable:
        if waiting.tried:
            why = waiting.reason or f"tried {', '.join(waiting.tried)}"
        else:
            why = waiting.reason or f"tried to connect to {', '.join(only or self._picker.pool.order)}"
        return Unreachable(f"no master has answered in time ({why})")


def _request(user: str, after_position: int | None, newest: int | None, **flags: bool) -> sns_pb2.TimelineRequest:
    require(check_name, user)
    if after_position is not None:
        _check_number("after_position", after_position, 64)
    if newest is not None:
        _check_number("newest", newest, 32)
    return sns_pb2.TimelineRequest(user=user, after_position=after_position, newest=newest, **flags)  # type: ignore[arg-type]


def _check_number(name: str, value: int, bits: int) -> None:
    if not isinstance(value, Integral) or not 0 <= value < 1 << bits:
        raise definite(Reason.INVALID, f"{name} is a whole number from 0 to {(1 << bits) - 1}, not {value!r:.80}")
