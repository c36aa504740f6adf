"""The client does not depend on the task factory of its program. tests/eager_tasks.py runs all tests with one."""

import asyncio
from collections.abc import Coroutine
from typing import Any

import pytest

from tests.client.conftest import SOON_SECONDS
from tests.client.double import Cluster
from tinysns.client import Client

pytestmark = pytest.mark.real_grpc


async def use_and_close(cluster: Cluster) -> None:
    async with Client(cluster.router_addresses) as client:
        ada, bob = client.user("ada"), client.user("bob")
        await ada.login()
        await bob.login()
        await bob.follow("ada")
        timelines = [await bob.timeline().open() for _ in range(2)]
        await ada.post("hello")
        assert [(await timeline.get(SOON_SECONDS)).text for timeline in timelines] == ["hello", "hello"]
        assert (await client.users_page()).users == ("ada", "bob")


@pytest.mark.skipif(not hasattr(asyncio, "eager_task_factory"), reason="it needs Python 3.12")
async def test_the_first_write_and_close_work_with_eager_tasks(cluster: Cluster) -> None:
    asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)
    await use_and_close(cluster)


async def test_no_task_of_the_client_comes_from_the_factory(cluster: Cluster) -> None:
    files = set[str]()

    def factory(loop: asyncio.AbstractEventLoop, work: Coroutine[Any, Any, Any], **options: Any) -> asyncio.Task[Any]:
        if code := getattr(work, "cr_code", None):
            files.add(code.co_filename)
        return asyncio.Task(work, loop=loop, **options)

    asyncio.get_running_loop().set_task_factory(factory)
    await use_and_close(cluster)
    assert [file for file in files if "/grpc/" in file]
    assert [file for file in files if "/tinysns/client/" in file] == []
