"""Connect the course gateway of a master with the service in the same process."""

import asyncio
import time
from collections.abc import AsyncGenerator, Callable, Mapping, Sequence
from contextlib import nullcontext

from tinysns.course.interfaces import Interface, ShownPost
from tinysns.domain.writes import Answer, Command, Outcome, Write
from tinysns.replication.interface import NotServing, Overloaded, Submitter
from tinysns.rpc.budget import require_for_reply
from tinysns.rpc.call_id import random_session
from tinysns.rpc.channels import MAX_MESSAGE_BYTES
from tinysns.runtime.single_flight import SingleFlight
from tinysns.service.call_limits import failed, joined_if_fitting, time_limit, timed_out
from tinysns.service.counters import Counters
from tinysns.service.reads.admission import admit
from tinysns.service.reads.queries import in_pieces
from tinysns.service.requests import Method, result_of
from tinysns.service.timelines.feed import Feed, Timelines
from tinysns.service.timelines.news import Delivery, Ended
from tinysns.storage.lookups import Lookups, Neighbours
from tinysns.storage.pages import Names
from tinysns.wire.csce438.sns_pb2 import ListReply, MapReply
from tinysns.wire.v1.sns_pb2 import TimelineRequest

_FULL_SECONDS = 0.05  # pause before a write is tried again on a full master
# The last entry of a list that was cut. Course clients print it, whereas they hide the text of an error status.
CUT_NOTE = "... (incomplete: the other names do not fit into a reply of 4 MiB)"


class LocalService:
    """The implementation of course.backend.Service for masters."""

    def __init__(self, submitter: Submitter, timelines: Timelines, hold_seconds: float) -> None:
        self._submitter, self._timelines, self._reads = submitter, timelines, timelines.reads
        self._hold_seconds = hold_seconds
        self._neighbours = SingleFlight(self._make_neighbours)
        self._first_users = SingleFlight(lambda: self._reads.run(_first_users))

    def session(self) -> "LocalSession":
        return LocalSession(self._submitter, self._timelines.counters, random_session)

    async def read(self, interface: Interface, method: str, request: bytes, seconds: float) -> bytes:
        is_health_check = method not in ("List", "GetFollowerInfo")
        with nullcontext() if is_health_check else self._timelines.counters.requests.measuring(Method.LIST):
            return await self._read(interface, method, request, seconds)

    async def _read(self, interface: Interface, method: str, request: bytes, seconds: float) -> bytes:
        user = interface.parse_request(request).username
        try:
            async with time_limit(None, seconds):
                await self._reads.barrier()
        except NotServing as e:
            raise failed(e) from None
        match method:
            case "List":
                await admit(self._reads, user, b"")
                lists = await self._reads.run(_listed, interface, user)
                require_for_reply(len(lists))
                # Read the users last, so that they include all names in the lists.
                return _fitted(await self._reads.users() or await self._first_users.get(), lists)
            case "GetFollowerInfo":  # returns all users, whatever the request names
                return joined_if_fitting(await self._neighbours.get())
            case _:  # Ping
                return b""

    async def has_timeline(self, user: str, _: float) -> bool:
        return self._timelines.hub.has_subscriber(user)

    async def timeline(
        self, user: str, newest: int, message_of: Callable[[ShownPost], bytes]
    ) -> AsyncGenerator[Sequence[bytes], None]:
        """Raise CallFailed if the timeline cannot start in time. Later, pause while this master does not serve."""
        cursor = 0

        async def next_messages(feed: Feed) -> list[bytes]:
            """In a function of its own, so that no variable keeps posts while the stream waits."""
            nonlocal cursor
            while True:
                match (await feed.next())[1]:
                    case Delivery(batches, after_backlog) if after_backlog:
                        cursor = after_backlog
                        return [message_of(post) for batch in batches for post in reversed(batch.posts)]
                    case Delivery(batches) if batches:
                        cursor = batches[-1].last_position
                        return [message for batch in batches for message in batch.serialised(message_of)]
                    case Ended(NotServing()) if cursor:
                        await self._reads.serving()
                        feed.open(0, TimelineRequest(user=user, after_position=cursor), b"")
                    case Ended(error) if error is not None:
                        raise error

        with self._timelines.feed(self._hold_seconds, may_refuse=False) as feed:
            feed.open(0, TimelineRequest(user=user, newest=newest, backlog=True), b"")
            try:
                while True:
                    messages = await next_messages(feed)
                    yield messages
                    messages.clear()  # they are sent, and an idle stream must not keep them
            except NotServing as e:
                raise failed(e) from None

    async def _make_neighbours(self) -> bytes | None:
        neighbours = await self._reads.run(Lookups.neighbours, MAX_MESSAGE_BYTES)
        return None if neighbours is None else await asyncio.to_thread(_map_reply, neighbours)


def _first_users(lookups: Lookups) -> bytes:
    names = lookups.first_names(Names.USERS, "", MAX_MESSAGE_BYTES)
    return in_pieces(lambda piece: ListReply(all_users=piece), names)


def _listed(lookups: Lookups, interface: Interface, user: str) -> bytes:
    of = Names.FOLLOWING if interface.lists_following else Names.FOLLOWERS
    names = sorted((*lookups.first_names(of, user, MAX_MESSAGE_BYTES), user))
    return in_pieces(lambda piece: ListReply(followers=piece), names)


def _fitted(users: bytes, followers: bytes) -> bytes:
    """Join the serialised lists, with as many names as fit into a message. If both are long, each gets half of it."""
    require_for_reply(min(len(users) + len(followers), MAX_MESSAGE_BYTES))
    max_bytes = max(MAX_MESSAGE_BYTES // 2, MAX_MESSAGE_BYTES - len(users))
    followers = _shortened(followers, max_bytes, ListReply(followers=[CUT_NOTE]))
    return _shortened(users, MAX_MESSAGE_BYTES - len(followers), ListReply(all_users=[CUT_NOTE])) + followers


def _shortened(names: bytes, max_bytes: int, note: ListReply) -> bytes:
    """Cut a serialised list between two names, without parsing it, and end it with `note`.

    Each name follows two bytes: the tag of its field, and its length. The length can equal the tag, but no character of
    a name can.
    """
    if len(names) <= max_bytes:
        return names
    tag, end = names[:1], note.SerializeToString()
    return names[: names.rindex(tag, 0, max_bytes - len(end) + 1)].removesuffix(tag) + end


def _map_reply(neighbours: Mapping[str, Neighbours]) -> bytes:
    """Return a serialised MapReply. Its separators ", " and "; " cannot occur in names."""
    info = [
        (user, f"followers: {', '.join(of.followers)}; following: {', '.join(of.following)}")
        for user, of in neighbours.items()
    ]
    return in_pieces(lambda piece: MapReply(info=dict(piece)), info)


class LocalSession:
    """The implementation of course.backend.WriteSession for masters.

    A write keeps its session and number until it is answered: after NotServing, it can still be in the log.
    """

    def __init__(self, submitter: Submitter, counters: Counters, new_id: Callable[[], int]) -> None:
        self._submitter, self._counters, self._new_id = submitter, counters, new_id
        self._id, self._last = new_id(), 0

    async def write(self, write: Write, seconds: float | None = None) -> Answer:
        """Without `seconds`, wait while this master does not serve. With `seconds`, fail at once in this case, because
        the caller can try another master."""
        try:
            async with asyncio.timeout(seconds):
                return await self._write(write, patient=seconds is None)
        except (NotServing, Overloaded) as e:
            raise failed(e, definite=False) from None
        except TimeoutError:
            raise failed(timed_out(seconds or 0.0), definite=False) from None

    async def _write(self, write: Write, *, patient: bool) -> Answer:
        command, in_doubt = self._next(write), False
        while True:
            try:
                answer = await self._submit(command)
            except (NotServing, Overloaded) as e:
                if not patient:
                    raise
                if isinstance(e, Overloaded):
                    await asyncio.sleep(_FULL_SECONDS)
                await self._submitter.serving(writes=True)
                in_doubt = True
                continue
            if answer.outcome not in _NOT_EXECUTED:
                self._last = command.number
                return answer
            if answer.outcome is Outcome.SESSION_EXPIRED and in_doubt and not answer.expected:
                raise NotServing("the outcome of this write is unknown: its session expired after the last try")
            self._id, self._last = self._new_id(), 0
            command, in_doubt = self._next(write), False

    async def _submit(self, command: Command) -> Answer:
        began = time.monotonic()
        try:
            answer = await self._submitter.submit(command)
        except BaseException as e:  # also a cancellation
            self._counters.requests.record(Method.WRITE, result_of(e))
            raise
        seconds = time.monotonic() - began
        self._counters.requests.record_write(answer, seconds)
        self._counters.saturation.note_write(seconds)
        return answer

    def _next(self, write: Write) -> Command:
        return Command(self._id, self._last + 1, write, since=max(1, self._submitter.applied_index))


_NOT_EXECUTED = (Outcome.GAP, Outcome.SESSION_EXPIRED, Outcome.INVALID)
