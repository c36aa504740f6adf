"""Concurrent calls share one large answer, which is never older than any of these calls."""

import asyncio
import threading
from collections.abc import Callable, Sequence

import pytest
from google.protobuf.message import Message

from tests.service.support import Member
from tests.waiting import until
from tinysns.runtime.single_flight import SingleFlight
from tinysns.service import course_backend, v1
from tinysns.service.reads import queries, query_runner
from tinysns.service.reads.queries import Queries, in_pieces
from tinysns.wire.v1 import sns_pb2 as v1_pb2


async def test_callers_that_arrive_during_a_read_share_the_next_one() -> None:
    made, go_on = 0, asyncio.Event()

    async def make() -> int:
        nonlocal made
        made += 1
        mine = made
        await go_on.wait()
        return mine

    shared = SingleFlight(make)
    first = asyncio.create_task(shared.get())
    await until(lambda: made)
    later = [asyncio.create_task(shared.get()) for _ in range(50)]
    await asyncio.sleep(0)
    later.pop().cancel()
    go_on.set()
    assert [await first, *await asyncio.gather(*later)] == [1] + [2] * 49


async def test_a_failure_reaches_all_callers_and_later_ones_are_served() -> None:
    failures = [OSError("gone")]

    async def make() -> str:
        if failures:
            raise failures.pop()
        return "made"

    shared = SingleFlight(make)
    answers = await asyncio.gather(shared.get(), shared.get(), return_exceptions=True)
    assert [type(answer) for answer in answers] == [OSError] * 2
    assert await shared.get() == "made"


@pytest.fixture
def long_queries(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let a few users count as a large list."""
    for name, value in {"MAX_SHORT_STEPS": 5, "_CHECK_EVERY_STEPS": 1}.items():
        monkeypatch.setattr(query_runner, name, value)


@pytest.mark.usefixtures("long_queries")
async def test_many_concurrent_lists_cost_two_reads(master: Member, monkeypatch: pytest.MonkeyPatch) -> None:
    callers, reads, users, run = 0, 0, Queries.users, Queries.run

    async def counted(self: Queries) -> bytes | None:
        nonlocal callers
        callers += 1
        return await users(self)

    async def held(self: Queries, query: Callable[..., object], *arguments: object) -> object:
        """Hold the read until all callers have arrived, because on a busy machine it could end before the next call."""
        nonlocal reads
        if query is queries._serialised_users:
            reads += 1
            await until(lambda: callers == 40)
        return await run(self, query, *arguments)

    await master.login("ann", "bob")
    monkeypatch.setattr(Queries, "users", counted)
    monkeypatch.setattr(Queries, "run", held)
    replies = await asyncio.gather(*(master.course.call("List", "ann") for _ in range(40)))
    assert all(list(reply.all_users) == ["ann", "bob"] for reply in replies)
    assert 1 <= reads <= 2


@pytest.mark.usefixtures("long_queries")
async def test_large_lists_are_encoded_in_pieces_and_off_the_event_loop(
    master: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    fans = [f"fan{n}" for n in range(5)]
    await master.login("star", *fans)
    for fan in fans:
        await master.follow(fan, "star")
        await master.follow("star", fan)
    pieces = list[Sequence[object]]()

    def watched(make: Callable[[Sequence[object]], Message], items: Sequence[object]) -> bytes:
        def counted(piece: Sequence[object]) -> Message:
            assert threading.current_thread() is not threading.main_thread()
            pieces.append(piece)
            return make(piece)

        return in_pieces(counted, items)

    monkeypatch.setattr(queries, "_PIECE_USERS", 2)
    for module in (v1, course_backend):
        monkeypatch.setattr(module, "in_pieces", watched)
    listed = await master.sns.List(v1_pb2.ListRequest(user="star"), timeout=60)
    assert (list(listed.followers), list(listed.following)) == ([*fans, "star"], fans)
    assert list((await master.course.call("List", "star")).followers) == [*fans, "star"]
    rooms = await master.course.call("hw2.MessengerServer/List", "star")
    assert list(rooms.followers) == [*fans, "star"]
    info = (await master.course.call("GetFollowerInfo")).info
    assert info.keys() == {"star", *fans}
    assert [len(piece) for piece in pieces] == [2, 2, 2] + [2, 2, 1] + [2, 2, 2] * 3


async def test_an_error_is_not_logged_because_one_of_its_callers_has_left(caplog: pytest.LogCaptureFixture) -> None:
    may_fail = asyncio.Event()

    async def fail() -> None:
        await may_fail.wait()
        raise KeyError

    flight = SingleFlight(fail)
    leaving, staying = (asyncio.create_task(flight.get()) for _ in range(2))
    await asyncio.sleep(0)
    leaving.cancel()
    await asyncio.wait((leaving,))
    may_fail.set()
    with pytest.raises(KeyError):
        await staying
    assert not caplog.records
