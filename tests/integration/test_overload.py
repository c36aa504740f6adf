"""Under a real overload, reads get answers or a clear refusal, operators see it, and a failover loses nothing."""

import asyncio
import itertools
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace

import pytest

from chaos.hosts.local_inventory import inventory_of
from chaos.hosts.status import observe
from tinysns.cli import causes
from tinysns.cli.status_table import problem_lines
from tinysns.client import Unreachable
from tinysns.codec import command_to_wire
from tinysns.domain.advice import Place
from tinysns.domain.problems import Code
from tinysns.domain.writes import Command, Post
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster, until
from tinysns.operators.health import findings_of
from tinysns.rpc import calls
from tinysns.rpc.tls import MASTER, opener_for_clients
from tinysns.runtime.tasks import cancel
from tinysns.wire.v1.sns_pb2 import DONE, Commands

pytestmark = pytest.mark.cluster

AUTHORS = [f"author{n}" for n in range(12_000)]  # so a page costs the masters far more than this process
LOAD = 2  # pages for each one that is served. On a busy machine, a fixed rate would overload only the client
LIMITS = replace(HOWEVER_SLOW, deadline_seconds=2.0, try_seconds=60.0)


async def test_an_overload_is_reported_and_survives_the_kill_of_the_leader(
    make_service: Callable[..., LocalCluster],
) -> None:
    service = make_service()
    service.start()
    await service.ready()
    outcomes, posted, due = Counter[str](), [], 0

    async def read() -> None:
        nonlocal due
        try:
            await crowd.timeline_page("bob")
            due += LOAD
            outcomes["answered"] += 1
        except Unreachable as e:
            outcomes["overloaded" if "overloaded" in str(e) else "late"] += 1

    async def flood() -> None:
        nonlocal due
        async with asyncio.TaskGroup() as reads:
            while True:
                for _ in range(due + 1):
                    reads.create_task(read())
                due = 0
                await asyncio.sleep(0.05)

    async def is_reported() -> bool:
        await asyncio.sleep(1)  # a status costs this process as much as many pages
        posted.append(str(len(posted)))
        await client.user(AUTHORS[0]).post(posted[-1])
        status = await observe(inventory_of(service))
        if [finding.problem.code for finding in findings_of(status)] != [Code.OVERLOADED]:
            return False
        assert not status.obstacles()
        found = itertools.chain(*(causes.of_master(master, status) for master in status.masters))
        assert {cause.code for cause in found} == {Code.OVERLOADED}
        return min(outcomes["answered"], outcomes["overloaded"]) > 0

    async def is_healthy() -> bool:
        return not (await observe(inventory_of(service))).problems()

    async with service.client() as client, service.client(LIMITS) as crowd:
        session = client.session()
        await asyncio.gather(*map(session.login, ["bob", *AUTHORS]))
        await asyncio.gather(*(session.follow("bob", author) for author in AUTHORS))
        async with client.timeline("bob") as timeline:
            flooding = asyncio.create_task(flood())
            try:
                await until(is_reported, "the status shows the overload", 120)
                service.kill_master(await service.leader())
                outcomes.clear()
                await until(is_reported, "the status shows the overload after a failover", 120)
            finally:
                flooding.cancel()
                await asyncio.wait([flooding])
            assert [(await timeline.get(60)).text for _ in posted] == posted
        await until(is_healthy, "the overload has ended")


async def test_too_many_writes_are_reported_without_advice_to_add_replicas(
    make_service: Callable[..., LocalCluster],
) -> None:
    service = make_service()
    service.start()
    await service.ready()

    def messages(sessions: range) -> Iterator[Commands]:
        """The library would validate and encode each post, so a busy machine would overload only this process."""
        post = Post("ann", 500 * (20 * "x",))
        message = Commands(commands=[command_to_wire(Command(session, 1, post)) for session in sessions])
        for number in itertools.count(1):
            for command in message.commands:
                command.number = number
            yield message

    async def write(sessions: range) -> None:
        async with opener_for_clients(service.ca, MASTER)(service.client_masters[service.names[0]]) as channel:
            async for reply in calls.writes(channel)(messages(sessions), timeout=600):
                assert {answer.outcome for answer in reply.answers} == {DONE}

    async def is_reported() -> bool:
        await asyncio.sleep(1)  # leaves this process time to write
        status = await observe(inventory_of(service))
        if [finding.problem.code for finding in findings_of(status)] != [Code.WRITES_OVERLOADED]:
            return False
        assert not status.obstacles()
        text = problem_lines(status, Place.DEPLOYED)
        assert "write less" in text
        assert "replicas" not in text
        assert "writes are not affected" not in text
        return True

    async with service.client() as client, asyncio.TaskGroup() as group:
        await client.user("ann").login()
        writers = [group.create_task(write(range(first, first + 32))) for first in (100, 200, 300, 400)]
        await until(is_reported, "the status shows that writes queue", 120)
        await cancel(*writers)
