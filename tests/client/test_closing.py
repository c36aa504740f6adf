"""Nothing of gRPC is left when `close` returns, whatever the client has done and whatever the program still holds.

The garbage collector is off, as in a program that is idle afterwards. test_processes.py counts sockets and threads.
"""

import asyncio
import gc
from collections.abc import Awaitable, Callable, Iterator

import pytest

from tests.client.conftest import PATIENT, SOON_SECONDS
from tests.client.double import NOWHERE, Cluster
from tests.waiting import until
from tinysns.client import BlockingClient, Client, Definite, Limits, SnsError, Unreachable
from tinysns.client.low_level import timeline_batches
from tinysns.domain.writes import Follow, Login

pytestmark = pytest.mark.real_grpc

Left = Callable[[], list[str]]
# Each of them keeps gRPC's threads alive. The double's servers use neither.
_KINDS = "AioChannel", "_AioCall"


def _of_grpc() -> list[object]:
    return [one for one in gc.get_objects() if type(one).__name__ in _KINDS]


@pytest.fixture
def left(monkeypatch: pytest.MonkeyPatch) -> Iterator[Left]:
    """A function that names the channels and calls of this test that still exist."""
    monkeypatch.setattr("tinysns.runtime.tasks.MAX_ADOPTED_SECONDS", SOON_SECONDS, raising=False)
    earlier = _of_grpc()
    gc.disable()
    yield lambda: [type(one).__name__ for one in _of_grpc() if not any(one is other for other in earlier)]
    gc.enable()


@pytest.fixture
def cluster(cluster: Cluster) -> Cluster:
    cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"))
    return cluster


async def error_of(work: Awaitable[object]) -> BaseException:
    with pytest.raises((SnsError, TimeoutError, asyncio.CancelledError)) as caught:
        await work
    return caught.value


async def all_kinds_of_calls(cluster: Cluster, client: Client) -> object:
    session, timeline = client.session(), await client.timeline("bob").open()
    await session.post("ada", "hello")
    assert await timeline.get(SOON_SECONDS)
    await client.timeline("bob").open()  # abandoned
    batches = timeline_batches(client, "bob")
    return session, timeline, batches, await anext(batches), await client.history("bob"), await client.list("bob")


async def refusals(cluster: Cluster, client: Client) -> object:
    works = client.list("eve"), client.history("eve"), client.user("eve").post("hello"), client.timeline("eve").open()
    return [await error_of(work) for work in works]


async def old_servers(cluster: Cluster, client: Client) -> object:
    cluster.is_older = True
    return [await error_of(work) for work in (client.users_page(), client.history("bob"), client.user("ada").login())]


async def killed_servers(cluster: Cluster, client: Client) -> object:
    held = await all_kinds_of_calls(cluster, client)
    router = cluster.routers[0]
    await router.kill()
    await cluster.kill_masters()
    await until(lambda: not client.connected)
    await router.start()
    await cluster.start_masters()
    await until(lambda: len(router.stays) > 1)
    return held, await all_kinds_of_calls(cluster, client)


async def outdated_router(cluster: Cluster, client: Client) -> object:
    router = cluster.routers[0]
    router.term = 0
    cluster.tell_routers()
    await until(lambda: len(router.stays) > 1)
    return None


async def timeouts(cluster: Cluster, client: Client) -> object:
    timeline = await client.timeline("bob").open()  # its heartbeats become late
    cluster.hang_masters()
    works = client.list("bob"), client.history("bob"), client.user("ada").post("hello"), client.timeline("bob").open()
    errors = await asyncio.gather(*(error_of(asyncio.wait_for(work, 0.05)) for work in works))
    await until(lambda: any(master.health_checks for master in cluster.masters))
    return timeline, errors


@pytest.mark.parametrize("use", [all_kinds_of_calls, refusals, old_servers, killed_servers, outdated_router, timeouts])
async def test_close_leaves_nothing_of_grpc(
    cluster: Cluster, left: Left, use: Callable[[Cluster, Client], Awaitable[object]]
) -> None:
    async with Client(cluster.router_addresses) as client:
        _held = await use(cluster, client)
        assert left()
    assert left() == []


@pytest.mark.parametrize("is_cancelled", [False, True])
@pytest.mark.parametrize("turns", range(6))
async def test_calls_that_have_just_begun_leave_nothing(
    cluster: Cluster, left: Left, turns: int, is_cancelled: bool
) -> None:
    async with Client(cluster.router_addresses, limits=PATIENT) as client:
        await client.wait_until_ready()
        cluster.hang_masters()
        works = client.list("bob"), client.user("ada").post("hello"), client.timeline("bob").open()
        calls = [asyncio.create_task(work) for work in works]
        for _ in range(1 + turns):
            await asyncio.sleep(0)
        for call in calls if is_cancelled else ():
            call.cancel()
    assert left() == []
    await asyncio.gather(*calls, return_exceptions=True)


async def test_a_connect_that_is_cancelled_at_any_moment_leaves_nothing(cluster: Cluster, left: Left) -> None:
    for turns_after_the_request in range(1_000_000):
        asked, client = cluster.routers[0].asked, Client(cluster.router_addresses)
        connecting = asyncio.create_task(client.connect())
        while cluster.routers[0].asked == asked:  # noqa: ASYNC110
            await asyncio.sleep(0)
        for _ in range(turns_after_the_request):
            await asyncio.sleep(0)
        has_connected = not connecting.cancel()
        await asyncio.wait((connecting,))
        await client.close()
        assert left() == []
        if has_connected or turns_after_the_request == 40:
            break


async def test_a_connect_that_fails_leaves_nothing(left: Left) -> None:
    with pytest.raises(Unreachable) as _held:
        await Client(NOWHERE, limits=Limits(connect_seconds=0.05)).connect()
    assert left() == []


async def test_a_blocking_client_leaves_nothing(cluster: Cluster, left: Left) -> None:
    def use() -> list[str]:
        with BlockingClient(cluster.router_addresses) as client:
            timeline = client.timeline("bob").open()
            client.post("ada", "hello")
            assert timeline.get(SOON_SECONDS)
            with pytest.raises(Definite) as _held:
                client.list("eve")
        return left()

    assert await asyncio.to_thread(use) == []


async def test_an_open_client_keeps_no_call_or_channel_that_has_ended(cluster: Cluster, left: Left) -> None:
    """Routers use the same links for a year."""
    async with Client(cluster.router_addresses) as client:
        _held = [await use(cluster, client) for use in (refusals, killed_servers, refusals, killed_servers)]
        # To the router and to each master: a channel, and at most two streams.
        await until(lambda: left().count("AioChannel") <= 4 and left().count("_AioCall") <= 7)
