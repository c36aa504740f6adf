"""The news of many timelines share a message of their stream."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager

import grpc
import pytest

from tests.service.support import Member, fails
from tests.waiting import until
from tinysns.client._links.picker import Picker
from tinysns.client._links.pool import Pool
from tinysns.client._links.timeline_stream import TimelineStream
from tinysns.client._reads.cursor import Cursor
from tinysns.client._reads.timeline import State, Subscription
from tinysns.client.route import Route
from tinysns.client.waits import Waits
from tinysns.runtime.tasks import Tasks
from tinysns.service.timelines import message_size
from tinysns.service.timelines.shared_stream import MAX_MORE_ORDERS
from tinysns.wire.v1.sns_pb2 import Posts, TimelineNews, TimelineOrder, TimelineRequest

Stream = grpc.aio.StreamStreamCall


@pytest.fixture
async def master(master: Member) -> Member:
    await master.login("ann", "bob", "follower", "other")
    await master.follow("follower", "ann")
    await master.follow("other", "bob")
    return master


@asynccontextmanager
async def live(master: Member, users: Sequence[str], **wishes: bool) -> AsyncIterator[Stream]:
    """Provide a stream whose timelines have caught up. Their numbers start at 1."""
    stream = master.sns.Timelines(timeout=60)
    await stream.write(TimelineOrder(**wishes))
    if wishes.get("shared_messages"):
        assert await stream.read() == TimelineNews(max_more_orders=MAX_MORE_ORDERS)
    for number, user in enumerate(users, 1):
        request = TimelineRequest(user=user, quiet=True)
        await stream.write(TimelineOrder(timeline=number, open=request.SerializeToString()))
    await read(stream, len(users))
    try:
        yield stream
    finally:
        stream.cancel()


async def read(stream: Stream, news_count: int) -> list[TimelineNews]:
    messages = list[TimelineNews]()
    while len(unpacked(*messages)) < news_count:
        messages.append(await stream.read())
    return messages


def unpacked(*messages: TimelineNews) -> list[TimelineNews]:
    return [news for message in messages for news in (message, *message.more)]


def texts_of(news: TimelineNews) -> list[str]:
    return [post.text for post in Posts.FromString(news.posts).posts]


@pytest.mark.parametrize(("asks", "expected_messages"), [(True, 1), (False, 3)])
async def test_deliveries_share_a_message_only_if_the_client_asks(
    master: Member, asks: bool, expected_messages: int
) -> None:
    async with live(master, ["follower", "other", "follower", "follower"], shared_messages=asks) as stream:
        await master.post("ann", "hello")
        messages = await read(stream, 3)
    assert len(messages) == expected_messages
    assert {news.timeline: texts_of(news) for news in unpacked(*messages)} == {n: ["hello"] for n in (1, 3, 4)}
    assert master.counters.posts_delivered == 3


async def test_shared_messages_begin_short(master: Member) -> None:
    async with live(master, ["follower"] * 30, shared_messages=True) as stream:
        await master.post("ann", "x" * 1000)
        messages = await read(stream, 30)
    assert len(messages) < 30
    assert max(message.ByteSize() for message in messages) <= message_size.MIN_BYTES / 4


async def test_the_ends_of_timelines_share_a_message(master: Member) -> None:
    async with live(master, ["follower"] * 3, shared_messages=True) as stream:
        master.hub.refusing("cut off")
        message = await stream.read()
    assert [news.end.code for news in unpacked(message)] == [grpc.StatusCode.UNAVAILABLE.value[0]] * 3


async def test_orders_share_a_message_up_to_the_limit_that_the_master_sends(master: Member) -> None:
    request = TimelineRequest(user="follower", quiet=True).SerializeToString()
    stream = master.sns.Timelines(timeout=60)
    await stream.write(TimelineOrder(timeline=1, open=request, shared_messages=True))
    assert (await stream.read()).max_more_orders == MAX_MORE_ORDERS
    await read(stream, 1)
    numbers = range(2, 2 + MAX_MORE_ORDERS)
    await stream.write(TimelineOrder(timeline=1, more=[TimelineOrder(timeline=n, open=request) for n in numbers]))
    assert {news.timeline for news in unpacked(*await read(stream, len(numbers)))} == {*numbers}
    assert master.counters.open_streams == len(numbers)
    await stream.write(TimelineOrder(more=[TimelineOrder()] * (MAX_MORE_ORDERS + 1)))
    assert await fails(stream, "INVALID_ARGUMENT") == ("BAD_ORDER", True)


async def test_the_library_asks_for_shared_messages_and_reads_all_their_news(
    master: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    sharing = set[TimelineStream]()
    receive = TimelineStream._received

    def record(stream: TimelineStream, message: TimelineNews) -> None:
        receive(stream, message)
        if message.more:
            sharing.add(stream)

    monkeypatch.setattr(TimelineStream, "_received", record)
    await master.post("ann", "hello")
    crashes = list[BaseException]()
    tasks = Tasks(crashes.append)
    picker = Picker(Pool(tasks, 60.0))
    picker.pool.set_route(Route((master.address,)))
    cursors = [Cursor(TimelineRequest(user="follower", until_now=True)) for _ in range(50)]
    cursors += [Cursor(TimelineRequest(user="follower")) for _ in range(20)]
    queues = [Subscription(picker, Waits(None, 60.0).waiting("a timeline"), cursor, (), "") for cursor in cursors]
    try:
        await until(lambda: sum(queue.state is State.ENDED for queue in queues) == 50)
        await until(lambda: all(cursor.request.after_position for cursor in cursors))
        assert [post.text for queue in queues for post in queue.take() or ()] == ["hello"] * 70
        await master.post("ann", "live")
        await until(lambda: not any(queue.is_idle for queue in queues))
        assert [post.text for queue in queues for post in queue.take() or ()] == ["live"] * 20
        (stream,) = sharing
        assert not stream.opening
        assert not stream.behind
        assert stream.awaited_bytes >= message_size.MIN_BYTES, "a slow line needs time for the next shared message"
    finally:
        for queue in queues:
            queue.close()
        picker.close("the test has ended")
        await tasks.stop()
    assert not crashes
