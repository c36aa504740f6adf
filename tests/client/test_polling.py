"""`get(0)` returns each post that has arrived, and a program needs no other call."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial

import pytest

from tests.client.conftest import PATIENT, SOON_SECONDS
from tests.client.double import Cluster
from tests.waiting import until
from tinysns.client import BlockingClient, Client, TimelinePost
from tinysns.client._links.timeline_stream import TimelineStream
from tinysns.domain.writes import Follow, Login, Post
from tinysns.wire.v1.sns_pb2 import Posts, TimelineNews

pytestmark = pytest.mark.real_grpc

Poll = Callable[[], Awaitable[TimelinePost | None]]


@pytest.fixture(params=["asyncio", "blocking"])
async def poll(request: pytest.FixtureRequest, cluster: Cluster) -> AsyncIterator[Poll]:
    """`get(0)` of a timeline that is not open yet."""
    cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"))
    if request.param == "asyncio":
        async with Client(cluster.router_addresses, limits=PATIENT) as client:
            yield partial(client.timeline("bob").get, 0)
    else:
        blocking = await asyncio.to_thread(BlockingClient(cluster.router_addresses, limits=PATIENT).connect)
        yield partial(asyncio.to_thread, blocking.timeline("bob").get, 0)
        await asyncio.to_thread(blocking.close)


@pytest.fixture
def arrived(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The texts that the client's streams have received."""
    texts = list[str]()
    receive = TimelineStream._received

    def record(stream: TimelineStream, news: TimelineNews) -> None:
        receive(stream, news)
        texts.extend(post.text for one in (news, *news.more) for post in Posts.FromString(one.posts).posts)

    monkeypatch.setattr(TimelineStream, "_received", record)
    return texts


async def drain(poll: Poll) -> list[str]:
    texts = []
    while post := await poll():
        texts.append(post.text)
    return texts


@pytest.mark.parametrize("kills", [False, True])
async def test_one_round_returns_all_that_has_arrived(
    cluster: Cluster, poll: Poll, arrived: list[str], kills: bool
) -> None:
    assert await poll() is None
    for text in "abcdef":
        if kills and text == "d":
            await next(master for master in cluster.masters if master.shared_timelines).kill()
        cluster.write(Post("ada", (text,)))
        await until(lambda text=text: text in arrived)
    assert await drain(poll) == [*"abcdef"]


async def test_polling_gets_more_posts_than_the_queue_holds(cluster: Cluster, poll: Poll, arrived: list[str]) -> None:
    assert await poll() is None
    texts = [f"{n:2000}" for n in range(400)]
    cluster.write(*(Post("ada", (text,)) for text in texts))
    await until(lambda: arrived and not any(master.shared_timelines for master in cluster.masters))
    polled = list[str]()
    async with asyncio.timeout(SOON_SECONDS):
        while len(polled) < len(texts):
            polled += await drain(poll)
    assert polled == texts
