"""In a running cluster, read replicas serve the reads while they keep up, and no read fails when a master is killed."""

import asyncio
from contextlib import AsyncExitStack, aclosing

import pytest

from tests.integration.course_clients import SNS, User
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.runtime.tasks import cancel

pytestmark = pytest.mark.cluster

CLUSTER = {"hosts": 3, "readers": 2}
EACH = 4


async def timelines_are(service: LocalCluster, **wanted: int) -> None:
    async def are_there() -> bool:
        found = {name: await service.master_status(name) for name in service.names}
        return {name: s.open_streams for name, s in found.items() if s and s.open_streams} == wanted

    await until(are_there, f"the masters have these timelines: {wanted}")


async def test_timelines_of_both_kinds_of_clients_follow_the_readers(service: LocalCluster) -> None:
    async with service.client() as client, AsyncExitStack() as stack:
        session, course_user = client.session(), User(SNS, service.router, "bob")
        stack.push_async_callback(course_user.close)
        await session.login("ada")
        await course_user.login()
        await course_user.follow("ada")
        ours = [await stack.enter_async_context(aclosing(client.timeline("bob"))) for _ in range(EACH)]
        theirs = [await stack.enter_async_context(course_user.timeline()) for _ in range(EACH)]

        async def all_receive(text: str) -> None:
            line = f"{text}\n"
            await session.post("ada", [line])
            assert [post.text for post in (await client.timeline_page("bob", limit=1)).posts] == [line]
            assert [(await anext(posts)).text for posts in ours] == [line] * EACH
            assert [await stream.read(1) for stream in theirs] == [[("ada", text)]] * EACH

        await all_receive("first")
        await timelines_are(service, h4=EACH, h5=EACH)
        service.kill_master(await service.leader())
        await all_receive("without the first leader")
        for reader in service.readers:
            service.kill_host(reader)
            await all_receive(f"without {reader}")
        service.revive_host("h5")

        async def have_returned() -> bool:
            await all_receive("while they move")  # a timeline moves only while its program reads it
            status = await service.master_status("h5")
            return status is not None and status.open_streams == 2 * EACH

        await until(have_returned, "all timelines are on the reader that has returned")


async def test_pages_spill_over_from_saturated_replicas_and_survive_a_failover(service: LocalCluster) -> None:
    authors = [f"author{n}" for n in range(2000)]  # so many that the masters are the bottleneck, and not this process

    async def read() -> None:
        while True:
            assert len((await client.timeline_page("heavy")).posts) == 1

    async def reads() -> list[int]:
        return [status.local_reads if (status := await service.master_status(name)) else 0 for name in service.names]

    async def all_serve_pages() -> None:
        async def have_served() -> bool:
            return all(new > old + 20 for old, new in zip(before, await reads(), strict=True))

        before = await reads()
        await until(have_served, "each master serves pages", 120)

    async with service.client() as client, asyncio.TaskGroup() as group:
        session = client.session()
        await asyncio.gather(*map(session.login, ["heavy", *authors]))
        await asyncio.gather(*(session.follow("heavy", author) for author in authors))
        await session.post(authors[0], "hello")
        callers = [group.create_task(read()) for _ in range(16)]
        await all_serve_pages()
        assert len(client.route.read_from) > len(service.readers)
        service.kill_master(await service.leader())
        await all_serve_pages()
        await cancel(*callers)
