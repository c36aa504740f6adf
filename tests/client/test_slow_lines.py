"""A client on a far or slow line keeps its master, and sends and receives everything once."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from functools import partial

import pytest

from tests.client.double import Cluster
from tests.client.hanging import Context, Serve
from tests.client.masters import Master
from tests.waiting import until
from tinysns.client import Client, Limits, Session
from tinysns.domain.writes import Follow, Login, Post
from tinysns.rpc.channels import open_channel
from tinysns.runtime.tasks import cancel


@asynccontextmanager
async def far_client(cluster: Cluster, round_trip_seconds: float, bytes_per_second: float) -> AsyncIterator[Client]:
    """Provide a client whose links pass relays that delay them."""
    loop, relays, tasks = asyncio.get_running_loop(), dict[str, str](), list[asyncio.Task]()

    async def carry(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        free_at = 0.0
        with closing(target), suppress(OSError):
            await asyncio.sleep(1.5 * round_trip_seconds)  # the handshake of TCP
            while data := await source.read(8192):
                free_at = max(free_at, loop.time()) + len(data) / bytes_per_second
                loop.call_at(free_at + round_trip_seconds / 2, lambda d=data: target.is_closing() or target.write(d))

    async def relay(address: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        far_reader, far_writer = await asyncio.open_connection(*address.split(":"))
        tasks.extend(map(asyncio.create_task, (carry(reader, far_writer), carry(far_reader, writer))))

    async with AsyncExitStack() as stack:
        for master in cluster.masters:
            server = stack.enter_context(
                closing(await asyncio.start_server(partial(relay, master.address), "127.0.0.1"))
            )
            relays[master.address] = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        stack.push_async_callback(lambda: cancel(*tasks))
        limits = Limits(deadline_seconds=60.0, connect_seconds=60.0)
        async with Client(
            cluster.router_addresses, limits=limits, to_master=lambda a: open_channel(relays[a])
        ) as client:
            await cluster.met_by(client)
            yield client


@pytest.mark.seconds
@pytest.mark.real_grpc
async def test_writes_on_a_far_line_are_sent_once(cluster: Cluster) -> None:
    async with far_client(cluster, 0.6, 1e7) as client:
        for _ in range(2):
            await client.session().login("ada")
    assert sum(master.streams for master in cluster.masters) == 1


@pytest.mark.seconds
@pytest.mark.real_grpc
async def test_long_messages_on_a_slow_line_travel_once_in_each_direction(cluster: Cluster) -> None:
    cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"))
    async with far_client(cluster, 0.04, 200_000) as client:
        await client.session().post("ada", ["x" * 4000] * 50)
        assert len(await client.history("bob")) == 50
    assert sum(master.streams for master in cluster.masters) == 1
    assert sum(master.timelines for master in cluster.masters) == 1


@pytest.mark.real_grpc
async def test_a_long_page_gets_the_time_that_a_slow_line_needs(cluster: Cluster) -> None:
    async def note_timeout(master: Master, _: Context, serve: Serve) -> bytes:
        found.append(client._pool.links[master.address].timeout_seconds())
        return await serve()

    found = list[float]()
    cluster.around["GetPosts"] = note_timeout
    cluster.write(Login("bob"))
    async with far_client(cluster, 0.04, 1e7) as client:
        await client.timeline_page("bob", limit=50)
    assert found[0] > 8 * 50 * 4000 / 256_000


async def test_post_all_starts_with_no_more_than_a_slow_line_carries_in_time(
    cluster: Cluster, session: Session
) -> None:
    cluster.leader.takes_writes.clear()
    posting = asyncio.ensure_future(session.post_all("ada", ["x" * 4000] * 200))
    await until(lambda: session._writes._outbox.on_the_way and not session._writes._outbox.has_waiting)
    posts: list[Post] = [item.write for item in session._writes._outbox._on_the_way.values()]
    assert 8 * 4000 * sum(len(post.texts) for post in posts) / 256_000 < Limits().deadline_seconds / 2
    cluster.leader.takes_writes.set()
    assert await posting == 200


async def test_the_batches_of_post_all_grow_on_a_fast_line(cluster: Cluster, session: Session) -> None:
    await session.post_all("ada", ["x" * 4000] * 400)
    sizes = [len(command.write.texts) for command in cluster.log.commands[1:]]
    assert (sizes[0], max(sizes)) == (4, 16)
