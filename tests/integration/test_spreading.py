"""By default, a few timelines use the leader and a crowd all voters. A kill moves only one share."""

import asyncio
import os
from contextlib import AsyncExitStack
from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest

from tinysns.client._links.link import Link
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster, until

pytestmark = pytest.mark.cluster

TIMELINES = 240
# With the usual timeout, timelines also leave a master that a busy machine keeps waiting.
PATIENT = replace(HOWEVER_SLOW, try_seconds=60.0)


async def open_timelines(service: LocalCluster) -> dict[str, int]:
    states = await asyncio.gather(*map(service.master_status, service.names))
    return {state.name: state.open_streams for state in states if state is not None}


def batched_threads(pid: int) -> int:
    return sum(os.sched_getscheduler(int(task.name)) == os.SCHED_BATCH for task in Path(f"/proc/{pid}/task").iterdir())


async def test_a_crowd_spreads_and_the_kill_of_a_standby_moves_only_its_share(service: LocalCluster) -> None:
    texts = [list[str]() for _ in range(TIMELINES)]

    async def read(into: list[str]) -> None:
        async for post in client.timeline("bob"):
            into.append(post.text)

    async def spread_is(wanted: dict[str, int]) -> None:
        async def has_it() -> bool:
            return {name: count for name, count in (await open_timelines(service)).items() if count} == wanted

        await until(has_it, f"the timelines are at {wanted}")

    async def all_have(posts: list[str]) -> None:
        async def have_them() -> bool:
            return all(some == posts for some in texts)

        await until(have_them, f"each timeline has {posts}")

    async def is_counted_once() -> bool:
        route = await service.route(service.client_routers[-1])  # no client watches this router
        return route is not None and route.clients == 1

    def start(some: list[list[str]]) -> None:
        for into in some:
            stack.callback(tasks.create_task(read(into)).cancel)

    async with service.client(PATIENT) as client, asyncio.TaskGroup() as tasks, AsyncExitStack() as stack:
        session, leader = client.session(), await service.leader()
        await asyncio.gather(session.login("ann"), session.login("bob"), session.follow("bob", "ann"))
        start(texts[:3])
        await spread_is({leader: 3})
        assert batched_threads(service.master_pid(leader)) == 0
        start(texts[3:])
        await spread_is(dict.fromkeys(service.names, TIMELINES // 4))
        assert batched_threads(service.master_pid(leader)) == 1, "gRPC's poller"
        await session.post("ann", "before")
        await all_have(["before"])
        await until(is_counted_once, "the masters count one client")

        standby = next(name for name in service.names if name != leader)
        others = [name for name in service.names if name != standby]
        before = await asyncio.gather(*map(service.master_status, others))
        # A master's `local_reads` cannot count the openings: it includes the health checks after any late message.
        with mock.patch.object(Link, "timeline", autospec=True, side_effect=Link.timeline) as opening:
            service.kill_host(standby)
            await session.post("ann", "after")
            await all_have(["before", "after"])
        after = await asyncio.gather(*map(service.master_status, others))
        assert [state.term for state in after] == [state.term for state in before]
        assert opening.call_count == TIMELINES // 4

        service.revive_host(standby)
        await spread_is(dict.fromkeys(service.names, TIMELINES // 4))
        await session.post("ann", "back")
        await all_have(["before", "after", "back"])
