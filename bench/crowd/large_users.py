"""Measures what a user with many followers or follows costs a master, and how long the master's other calls wait.

Each figure is a ratio of the master's own CPU times, so the machine's speed cancels out. Each measure needs a
cluster without data.
"""

import asyncio
import gc
import itertools
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import AsyncExitStack, aclosing
from typing import TypeVar

import grpc

from bench import accounting
from bench.crowd.cluster import CrowdCluster
from bench.crowd.graph import STAR, fan, user
from bench.crowd.sizes import Sizes
from bench.results import Lost, Measure, ratios
from bench.writers import TEXT_BYTES
from chaos.errors import CannotRun
from tinysns.client import Client, Session
from tinysns.domain.writes import SESSION_WINDOW
from tinysns.rpc import calls
from tinysns.rpc.channels import RARE_PINGS, open_channel
from tinysns.wire.v1.sns_pb2 import Posts, PostsRequest, TimelineOrder, TimelineRequest

_BURST_POSTS = 10
_LONG_PAGES = 16
_PAGE_POSTS = 20
_POSTS_PER_FOLLOW = 5
_FOLLOWS_FACTOR = 10  # between the two users who catch up
_PAUSE_SECONDS = 0.01  # before each usual page
_STREAMS = 4
_MAX_MORE_ORDERS = 24  # in one message, so that all streams get equally many timelines
_MAX_OPENINGS = 500  # in flight
_SESSIONS = 8  # write the data for a measure
_MANY, _FEW = "follows-many", "follows-few"
_TEXT = "x" * 140

_Item = TypeVar("_Item")
_Result = TypeVar("_Result")


async def add_fans(cluster: CrowdCluster, count: int) -> None:
    """Create the star and so many fans."""
    async with cluster.local.client() as client:
        await _add_follows(client, [(fan(n), STAR) for n in range(count)])


async def fan_out(row: str, cluster: CrowdCluster, sizes: Sizes) -> Measure:
    """Send bursts of posts to open timelines on the leader, and check its health all the time. Raises CannotRun.

    A sample is the leader's CPU time during the slowest check, divided by that for the whole burst.
    """
    await add_fans(cluster, sizes.open_timelines)
    leader = await cluster.local.leader()
    pid, address = cluster.local.master_pid(leader), cluster.local.masters[leader]
    longest_ms, all_ms = [], []
    async with cluster.local.client() as client, AsyncExitStack() as stack:
        own, *others = [await stack.enter_async_context(open_channel(address, RARE_PINGS)) for _ in range(1 + _STREAMS)]
        sessions = [client.session() for _ in range(_BURST_POSTS)]
        check_health = calls.health(own)
        timelines = _Timelines(others)
        stack.callback(timelines.close)
        await timelines.open(sizes.open_timelines)
        await check_health(b"")  # to connect
        gc.disable()  # a collection in this process would count as a wait
        stack.callback(gc.enable)
        for _ in range(sizes.bursts):
            timelines.expect(_BURST_POSTS * sizes.open_timelines)
            times_ms = [_cpu_ms(pid)]
            posting = asyncio.gather(*(session.post(STAR, "x" * TEXT_BYTES) for session in sessions))
            while timelines.count_missing():
                await check_health(b"")
                times_ms.append(_cpu_ms(pid))
            await posting
            longest_ms.append(max(after - before for before, after in itertools.pairwise(times_ms)))
            all_ms.append(times_ms[-1] - times_ms[0])
    return ratios(row, ("longest ms", longest_ms), ("all ms", all_ms))


async def long_pages(row: str, cluster: CrowdCluster, sizes: Sizes) -> Measure:
    """Read many pages of a user with many follows at once, and usual pages beside them. Raises Lost.

    A sample is the leader's CPU time during the slowest usual page, divided by that for all long pages.
    """
    authors = [user(n) for n in range(sizes.follows)]
    few = authors[:_PAGE_POSTS]
    async with cluster.local.client() as client:
        await _add_follows(client, [*((_MANY, author) for author in authors), *((_FEW, author) for author in few)])
        await _write_all(client, authors, lambda session, author: session.post(author, [_TEXT] * _POSTS_PER_FOLLOW))
        await _write_all(client, few, _post)
    leader = await cluster.local.leader()
    pid, address = cluster.local.master_pid(leader), cluster.local.masters[leader]
    longest_ms, all_ms = [], []
    async with open_channel(address, RARE_PINGS) as for_long, open_channel(address, RARE_PINGS) as for_usual:
        for _ in range(sizes.bursts):
            began_ms, waits_ms = _cpu_ms(pid), []
            reading = asyncio.gather(*(_read_page(for_long, _MANY) for _ in range(_LONG_PAGES)))
            while not reading.done():
                await asyncio.sleep(_PAUSE_SECONDS)  # else the usual pages would add to the measured work
                before_ms = _cpu_ms(pid)
                await _read_page(for_usual, _FEW)
                waits_ms.append(_cpu_ms(pid) - before_ms)
            await reading
            longest_ms.append(max(waits_ms))
            all_ms.append(_cpu_ms(pid) - began_ms)
    return ratios(row, ("longest ms", longest_ms), ("all ms", all_ms))


async def many_follows(row: str, cluster: CrowdCluster, sizes: Sizes) -> Measure:
    """Let two users read their timelines from the start, in turns. The cluster must have one master. Raises Lost.

    Both timelines have the same number of posts, which all authors write in turn. A sample is the master's CPU time
    for the user with many follows, divided by that for the user with few.
    """
    (pid,) = cluster.master_pids().values()
    many = [user(n) for n in range(sizes.follows)]
    few = [user(sizes.follows + n) for n in range(sizes.follows // _FOLLOWS_FACTOR)]
    pairs = itertools.islice(zip(itertools.cycle(many), itertools.cycle(few)), _POSTS_PER_FOLLOW * sizes.follows)
    many_ms, few_ms = [], []
    async with cluster.local.client() as client:
        await _add_follows(client, [*((_MANY, author) for author in many), *((_FEW, author) for author in few)])
        positions = await _write_all(client, [*itertools.chain(*pairs)], _post)
        for _ in range(sizes.repeats):
            many_ms.append(await _catch_up_ms(client, pid, _MANY, sorted(positions[::2])))
            few_ms.append(await _catch_up_ms(client, pid, _FEW, sorted(positions[1::2])))
    return ratios(row, ("many ms", many_ms), ("few ms", few_ms))


class _Timelines:
    """The timelines of fans, on one stream for each channel. The library would be too slow to read so many."""

    def __init__(self, channels: Iterable[grpc.aio.Channel]) -> None:
        self._streams = [calls.timelines(channel)() for channel in channels]
        self._missing = 0  # posts and openings
        self._max_more_orders = 0  # until the master reports its limit
        self._changed = asyncio.Event()
        self._readers = [asyncio.create_task(self._read(n), name=f"stream {n}") for n in range(len(self._streams))]
        for reader in self._readers:
            reader.add_done_callback(lambda _: self._changed.set())

    async def open(self, count: int) -> None:
        """Return once the timelines of so many fans are open. Raises CannotRun."""
        requests = (TimelineRequest(user=fan(n), quiet=True).SerializeToString() for n in range(count))
        orders = (TimelineOrder(timeline=n, open=request) for n, request in enumerate(requests, 1))
        for stream, order in zip(itertools.cycle(self._streams), orders):
            order.shared_messages = True
            order.more.extend(itertools.islice(orders, min(self._max_more_orders, _MAX_MORE_ORDERS)))
            self.expect(1 + len(order.more))
            await stream.write(order)
            await self._wait_until_missing(_MAX_OPENINGS)
        await self._wait_until_missing(0)

    def expect(self, count: int) -> None:
        self._missing += count

    def count_missing(self) -> int:
        """Return how many posts and openings have yet to arrive. Raises CannotRun."""
        for reader in self._readers:
            if reader.done():
                raise CannotRun(f"lost open timelines: {reader.exception() or 'the master has ended their stream'}")
        if self._missing < 0:
            raise Lost(f"received {-self._missing:,} posts more than were sent")
        return self._missing

    def close(self) -> None:
        for reader in self._readers:
            reader.cancel()

    async def _wait_until_missing(self, at_most: int) -> None:
        while self.count_missing() > at_most:
            self._changed.clear()
            await self._changed.wait()

    async def _read(self, index: int) -> None:
        async for message in self._streams[index]:
            self._max_more_orders = message.max_more_orders or self._max_more_orders
            for news in (message, *message.more):
                if news.HasField("end"):
                    raise CannotRun(news.end.sentence)
                posts = Posts.FromString(news.posts)
                self._missing -= len(posts.posts) + posts.caught_up
            self._changed.set()


async def _add_follows(client: Client, follows: Sequence[tuple[str, str]]) -> None:
    """Create these follows, each a follower and an author, and their users."""
    await _write_all(client, sorted({*itertools.chain(*follows)}), Session.login)
    await _write_all(client, follows, lambda session, follow: session.follow(*follow))


async def _write_all(
    client: Client, items: Sequence[_Item], write: Callable[[Session, _Item], Awaitable[_Result]]
) -> list[_Result]:
    """Make one write for each item, roughly in their order. Return the results in exactly that order."""
    slots = [session for session in (client.session() for _ in range(_SESSIONS)) for _ in range(SESSION_WINDOW)]
    results: list[_Result] = []
    for first in range(0, len(items), len(slots)):
        results += await asyncio.gather(*map(write, slots, items[first : first + len(slots)]))
    return results


async def _post(session: Session, author: str) -> int:
    return await session.post(author, _TEXT)


async def _read_page(channel: grpc.aio.Channel, follower: str) -> None:
    page = await calls.post_page(channel)(PostsRequest(timeline_of=follower))
    if len(page.posts) != _PAGE_POSTS:
        raise Lost(f"{follower} received {len(page.posts)} posts instead of the newest {_PAGE_POSTS}")


async def _catch_up_ms(client: Client, pid: int, follower: str, positions: Sequence[int]) -> float:
    before_ms = _cpu_ms(pid)
    async with aclosing(client.timeline(follower, 0)) as posts:
        for position in positions:
            if (post := await anext(posts)).position != position:
                raise Lost(f"{follower} received the post at position {post.position} instead of {position}")
        return _cpu_ms(pid) - before_ms


def _cpu_ms(pid: int) -> float:
    return accounting.cpu_ns(pid) / 1e6
