"""In a running cluster with readers, timelines use the readers and continue whichever master is killed."""

from contextlib import AsyncExitStack, aclosing

import pytest

from tests.integration.course_clients import SNS, User
from tinysns.local.local_cluster import LocalCluster, until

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
