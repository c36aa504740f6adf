"""Generated stubs do not limit their calls. Operators see their overload, and the throughput stays up."""

import asyncio
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager

import grpc
import pytest

from bench.stub import channel_to
from chaos.hosts.local_inventory import inventory_of
from chaos.hosts.status import observe
from tests.direct import plain_channel
from tests.integration.course_clients import SNS, User
from tests.integration.stub_traffic import new_key
from tests.integration.traffic import Traffic
from tinysns.cli.status_table import problem_lines
from tinysns.domain.advice import Place
from tinysns.domain.problems import Code
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.operators.health import findings_of
from tinysns.runtime.tasks import cancel
from tinysns.wire.v1.sns_pb2 import CreatePostRequest, PostsRequest

pytestmark = pytest.mark.cluster

LIMITED = {"master": {"max_waiting_calls": 200}}
AUTHORS = [f"author{n}" for n in range(20)]
PAGE = PostsRequest(timeline_of="reader").SerializeToString()


class Callers:
    """Calls of one kind to one master. They skip the parsing, which would make this process the bottleneck."""

    def __init__(self, channel: grpc.aio.Channel, kind: Code) -> None:
        self._reads = kind is Code.OVERLOADED
        self._method = channel.unary_unary(f"/tinysns.v1.Sns/{'GetPosts' if self._reads else 'CreatePost'}")
        self.ends = Counter[str]()

    async def call(self, seconds: float = 120.0) -> None:
        post = CreatePostRequest(author=AUTHORS[0], texts=20 * ["x"], key=new_key())
        try:
            await self._method(PAGE if self._reads else post.SerializeToString(), timeout=seconds)
            self.ends["OK"] += 1
        except grpc.aio.AioRpcError as e:
            self.ends[e.code().name] += 1

    async def capacity(self) -> float:
        async def one_by_one() -> None:
            for _ in range(60):
                await self.call()

        began = time.monotonic()
        await asyncio.gather(*(one_by_one() for _ in range(16)))
        return 16 * 60 / (time.monotonic() - began)

    async def overload(self, deadlines: int, min_seconds: float = 1.0) -> float:
        """Offer twice the capacity for so many deadlines. Return the goodput after the first two, as a share of it."""
        capacity = await self.capacity()
        seconds = max(min_seconds, 1000 / capacity)  # on a busy machine, all takes longer
        async with asyncio.TaskGroup() as tasks:
            began, offered = time.monotonic(), 0
            while (passed := time.monotonic() - began) < deadlines * seconds:
                if passed < 2 * seconds:
                    self.ends.clear()
                while offered < 2 * capacity * passed:
                    tasks.create_task(self.call(seconds))
                    offered += 1
                await asyncio.sleep(0.005)
            return self.ends["OK"] / (passed - 2 * seconds) / capacity


@asynccontextmanager
async def callers_of(service: LocalCluster, kind: Code = Code.OVERLOADED) -> AsyncIterator[Callers]:
    service.start()
    await service.ready()
    async with service.client() as client:
        session = client.session()
        await asyncio.gather(*map(session.login, ["reader", *AUTHORS]))
        await asyncio.gather(*(session.follow("reader", author) for author in AUTHORS))
        await asyncio.gather(*(session.post(author, 3 * [80 * "x"]) for author in AUTHORS))
    async with channel_to([service.masters["h1"]]) as channel:
        yield Callers(channel, kind)


@asynccontextmanager
async def repeating(work: Callable[[], Awaitable[object]]) -> AsyncIterator[None]:
    async def repeat() -> None:
        while True:
            await work()

    task = asyncio.create_task(repeat())
    try:
        yield
    finally:
        await cancel(task)


@pytest.mark.parametrize(("kind", "settings"), [(Code.OVERLOADED, {}), (Code.WRITES_OVERLOADED, LIMITED)])
async def test_calls_that_end_in_the_core_of_grpc_are_reported_with_the_setting_that_helps(
    make_service: Callable[..., LocalCluster], kind: Code, settings: dict
) -> None:
    service = make_service(1, settings=settings)

    async def is_reported() -> bool:
        await asyncio.sleep(1)
        status = await observe(inventory_of(service))
        codes = [finding.problem.code for finding in findings_of(status)]
        return codes == [kind] and "master_max_waiting_calls" in problem_lines(status, Place.DEPLOYED)

    async with callers_of(service, kind) as callers, repeating(lambda: callers.overload(20)):
        await until(is_reported, "the status shows the overload", 240)


@pytest.mark.minutes
@pytest.mark.parametrize("kind", [Code.OVERLOADED, Code.WRITES_OVERLOADED])
async def test_with_the_setting_twice_the_load_leaves_most_of_the_goodput(
    make_service: Callable[..., LocalCluster], kind: Code
) -> None:
    async def is_kept() -> bool:  # the speed of a shared machine can change during a round
        return await callers.overload(6) >= 0.6 and callers.ends["CANCELLED"] > callers.ends["OK"] / 2

    async with callers_of(make_service(1, settings=LIMITED), kind) as callers:
        await until(is_kept, "a round keeps its goodput", 240)


@pytest.mark.minutes
@pytest.mark.parametrize("kind", [Code.OVERLOADED, Code.WRITES_OVERLOADED])
async def test_by_default_the_published_deadline_keeps_most_of_the_goodput(
    make_service: Callable[..., LocalCluster], kind: Code
) -> None:
    async def is_kept() -> bool:
        return await callers.overload(3, 15) >= 0.6 and "CANCELLED" in callers.ends

    async with callers_of(make_service(1), kind) as callers:
        await until(is_kept, "a round keeps its goodput", 240)


async def test_by_default_a_large_burst_succeeds(make_service: Callable[..., LocalCluster]) -> None:
    service = make_service(1)
    async with callers_of(service), plain_channel(service.masters["h1"]) as without_config:
        callers = Callers(without_config, Code.OVERLOADED)  # the config's timeout is too short for a busy machine
        calls = min(3000, int(2 * await callers.capacity()))  # a fifth of what may wait, however busy the machine is
        await asyncio.gather(*(callers.call(600) for _ in range(calls)))
    assert callers.ends.keys() == {"OK"}


async def test_library_and_course_clients_notice_no_limit_even_in_a_failover(
    make_service: Callable[..., LocalCluster],
) -> None:
    """With so low a limit, gRPC rejects all kinds of their calls."""
    service = make_service(settings={"master": {"max_waiting_calls": 5}})
    async with callers_of(service) as callers, Traffic(service) as traffic, AsyncExitStack() as stack:
        await until(lambda: burst_is_rejected(callers), "the limit rejects a call")
        crowd = [await stack.enter_async_context(service.client()) for _ in range(30)]
        timelines = [await stack.enter_async_context(client.timeline("reader", newest=1)) for client in crowd]
        students = [User(SNS, service.router, f"student{n}") for n in range(50)]
        for student in students:
            stack.push_async_callback(student.close)
        await asyncio.gather(*(timeline.get(120) for timeline in timelines), *(student.login() for student in students))
        service.kill_master(await service.leader())
        await asyncio.gather(
            *(client.timeline_page("reader") for client in crowd for _ in range(20)),
            *(client.user(AUTHORS[0]).post(str(number)) for number, client in enumerate(crowd)),
            *(student.list() for student in students),
        )
        for timeline in timelines:
            assert sorted([int((await timeline.get(120)).text) for _ in crowd]) == [*range(len(crowd))]
        await traffic.goes_on()


async def burst_is_rejected(callers: Callers) -> bool:
    await asyncio.gather(*(callers.call() for _ in range(500)))
    return "CANCELLED" in callers.ends
