"""Many clients cost a master little while they are silent, and cannot overload it when they all open at once."""

import asyncio
import gc
import weakref
from collections.abc import Callable
from contextlib import AsyncExitStack, aclosing
from pathlib import Path

import grpc
import pytest

from tests.service.support import Member, NativeTimeline, members
from tests.signpost import Signpost
from tests.waiting import until
from tinysns.client import Client, Limits
from tinysns.domain import pace
from tinysns.rpc.failures import info, retry_seconds
from tinysns.runtime.waker import WAKES_PER_TURN, Waker
from tinysns.service.reads import load
from tinysns.service.reads.query_runner import Lane
from tinysns.service.timelines import read_queue
from tinysns.service.timelines.opening import read_opening
from tinysns.service.timelines.shared_stream import SharedStream
from tinysns.service.timelines.timeline import Timeline
from tinysns.wire.v1 import sns_pb2

CLIENTS = 24


class Openings:
    """Counts the openings of some masters, and delays them: by `seconds`, and while `running` is cleared."""

    def __init__(self, *masters: Member) -> None:
        self.count, self.seconds = 0, 0.0
        self.running = asyncio.Event()
        self.running.set()
        for master in masters:
            master.services.reads.run_in = self._delayed(master.services.reads.run_in)

    def _delayed(self, run: Callable[..., object]) -> Callable[..., object]:
        async def delayed(lane: Lane, query: object, *arguments: object) -> object:
            if query is read_opening:
                self.count += 1
                await asyncio.sleep(self.seconds)
                await self.running.wait()
            return await run(lane, query, *arguments)

        return delayed


@pytest.mark.seconds
@pytest.mark.parametrize("seconds", [0.0, 1.5])
async def test_after_a_kill_the_openings_are_at_most_twice_the_clients(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, seconds: float
) -> None:
    monkeypatch.setattr(read_queue, "MAX_WAITING", 8)  # some clients must return later
    limits = Limits(connect_seconds=60.0)
    async with members(tmp_path, 3) as masters, AsyncExitStack() as stack:
        signpost = await stack.enter_async_context(Signpost([master.address for master in masters]))
        await masters[0].login("star", *(f"u{n}" for n in range(CLIENTS)))
        timelines = []
        for n in range(CLIENTS):
            await masters[0].follow(f"u{n}", "star")
            client = await stack.enter_async_context(Client([signpost.address], limits=limits))
            await until(lambda client=client: len(client.connected) == 2)
            timelines.append(await stack.enter_async_context(aclosing(client.timeline(f"u{n}"))))
        await masters[0].post("star", "before")
        assert {(await anext(posts)).text for posts in timelines} == {"before"}
        openings = Openings(*masters)
        openings.seconds = seconds
        await masters[0].kill()
        await masters[1].post("star", "after")
        assert {post.text for post in await asyncio.gather(*map(anext, timelines))} == {"after"}
        assert openings.count <= 2 * CLIENTS


async def test_a_full_queue_gives_each_further_client_its_own_time_to_return(
    master: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(read_queue, "MAX_WAITING", 2)
    await master.login("follower")
    openings = Openings(master)
    openings.running.clear()
    queue = master.services.timelines.queue.lanes[Lane.SHORT]
    queue._query_seconds = 16.0  # two seconds apart
    admitted = [NativeTimeline(master, "follower") for _ in range(load.MAX_RUNNING + 2)]
    await until(lambda: len(queue._limiter) == len(admitted))
    return_at = []
    for _ in range(3):
        with pytest.raises(grpc.aio.AioRpcError) as refused:
            await NativeTimeline(master, "follower").read(1)
        assert info(refused.value) == ("OVERLOADED", True)
        assert retry_seconds(refused.value) > 0
        return_at.append(queue._last_return_at)
    assert return_at[1] - return_at[0] >= 1.999
    assert return_at[2] - return_at[1] >= 1.999
    openings.running.set()
    await asyncio.gather(*(timeline.call.initial_metadata() for timeline in admitted))
    assert openings.count == len(admitted)


async def test_a_master_does_no_work_for_clients_that_left_while_they_waited(master: Member) -> None:
    await master.login("follower")
    openings = Openings(master)
    openings.running.clear()
    timelines = [NativeTimeline(master, "follower") for _ in range(50)]
    await until(lambda: len(master.services.timelines.queue.lanes[Lane.SHORT]._limiter) == 50)
    waiting = master.counters.open_streams
    for timeline in reversed(timelines):
        timeline.call.cancel()
    await until(lambda: not master.counters.open_streams)
    assert waiting == 50
    assert openings.count < 50


@pytest.mark.seconds
async def test_the_heartbeats_of_all_streams_share_one_budget(master: Member) -> None:
    await master.login("follower")
    request = sns_pb2.TimelineRequest(user="follower", quiet=True, heartbeat_ms=20).SerializeToString()
    streams, announced_ms = [master.sns.Timelines(timeout=120) for _ in range(100)], []
    for stream in streams:
        await stream.write(sns_pb2.TimelineOrder(timeline=1, open=request, heartbeats=True))
        announced_ms.append((await stream.read()).heartbeat_ms)
    assert 0 < announced_ms[0] <= 1000 * pace.MASTER_HEARTBEAT_SECONDS
    news = [await streams[-1].read() for _ in range(2)]
    assert news[-1].timeline == 0, "the timeline itself is quiet"
    assert 5_000 < news[-1].heartbeat_ms <= 7_000, "six seconds, until a whole one"


async def test_a_stream_that_asks_for_no_heartbeats_gets_those_of_its_timelines(master: Member) -> None:
    await master.login("follower")
    stream = master.sns.Timelines(timeout=60)
    request = sns_pb2.TimelineRequest(user="follower", heartbeat_ms=100).SerializeToString()
    await stream.write(sns_pb2.TimelineOrder(timeline=1, open=request))
    assert [await stream.read() for _ in range(4)] == [sns_pb2.TimelineNews(timeline=1)] * 4


async def test_other_work_runs_between_the_timelines_of_one_post() -> None:
    waker, sleeps = Waker(), [asyncio.Future[None]() for _ in range(10 * WAKES_PER_TURN)]
    for sleep in sleeps * 2:
        waker.wake(sleep)
    for turn in range(1, 11):
        assert [sleep.done() for sleep in sleeps] == [n < turn * WAKES_PER_TURN for n in range(len(sleeps))]
        await asyncio.sleep(0)


async def test_a_closed_stream_is_freed_without_the_garbage_collector(master: Member) -> None:
    await master.login("follower")
    before = weakref.WeakSet(found for found in gc.get_objects() if type(found) in (SharedStream, Timeline))
    stream = master.sns.Timelines(timeout=60)
    request = sns_pb2.TimelineRequest(user="follower", quiet=True).SerializeToString()
    await stream.write(sns_pb2.TimelineOrder(timeline=1, open=request, heartbeats=True))
    await stream.read()
    await until(lambda: master.hub.subscriptions)
    served = weakref.WeakSet(found for found in gc.get_objects() if type(found) in (SharedStream, Timeline)) - before
    assert len(served) == 2
    gc.disable()
    try:
        stream.cancel()
        await until(lambda: not served)
    finally:
        gc.enable()


@pytest.mark.parametrize("texts", [(), ("one", "two")])
async def test_a_quiet_timeline_catches_up_in_one_message(master: Member, texts: tuple[str, ...]) -> None:
    await master.login("ann", "follower")
    await master.follow("follower", "ann")
    await master.post("ann", *texts)
    async with NativeTimeline(master, "follower", heartbeat_ms=20, quiet=True) as timeline:
        first = await timeline.call.read()
        assert (tuple(post.text for post in first.posts), first.caught_up) == (texts, True)
        await asyncio.sleep(0.1)  # time for heartbeats that must not come
        await master.post("ann", "live")
        second = await timeline.call.read()
        assert ([post.text for post in second.posts], second.caught_up) == (["live"], False)
