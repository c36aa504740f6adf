"""Timelines spread evenly over the masters that the route names for them: readers, or voters in a crowd."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from tests.client.double import Cluster
from tests.client.masters import Master
from tests.client.network import Network
from tests.client.virtual_time import takes
from tests.waiting import until
from tinysns.client import Client, Limits
from tinysns.client._links import timing
from tinysns.client._links.homes import MAX_KNOWN_MASTERS, Choice
from tinysns.client._links.link import Link
from tinysns.client._links.pool import Pool
from tinysns.client.route import Route
from tinysns.domain import pace
from tinysns.domain.writes import Follow, Login, Post


class Following:
    """Timelines of bob, who follows ada."""

    def __init__(self, cluster: Cluster, client: Client, count: int) -> None:
        self.cluster, self.client = cluster, client
        self.texts: list[list[str]] = [[] for _ in range(count)]

    async def spread_is(self, masters: Iterable[Master], each: int) -> None:
        wanted = {master.address: each for master in masters}
        links = self.client._pool.connected
        await until(lambda: {link.address: link.timelines for link in links() if link.timelines} == wanted)

    async def receive_one_more(self) -> None:
        self.cluster.write(Post("ada", (str(len(self.cluster.posted)),)))
        await until(lambda: all(texts == self.cluster.posted for texts in self.texts))


@asynccontextmanager
async def following(cluster: Cluster, count: int, only: tuple[str, ...] = ()) -> AsyncIterator[Following]:
    async def read(texts: list[str]) -> None:
        async for post in client.timeline("bob", only=only):
            texts.append(post.text)

    cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"))
    async with Client(cluster.router_addresses) as client:
        found = Following(cluster, client, count)
        tasks = [asyncio.create_task(read(texts)) for texts in found.texts]
        try:
            await found.receive_one_more()
            yield found
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)


def route_with(readers: Iterable[int]) -> Route:
    addresses = tuple(f"r{n}" for n in readers)
    return Route(("v1", "v2", "v3", *addresses), "v1", readers=addresses, spread=addresses)


def test_clients_spread_evenly_and_only_the_share_of_a_new_reader_moves() -> None:
    moves = Counter[tuple[str, str]]()
    for choice in (Choice() for _ in range(4000)):
        choice.set_route(route_with(range(3)))
        before = choice.homes[0]
        choice.set_route(route_with(reversed(range(4))))
        moves[before, choice.homes[0]] += 1
    assert {after for before, after in moves if after != before} == {"r3"}
    for reader in ("r0", "r1", "r2", "r3"):  # seven standard deviations
        assert 800 < sum(count for (_, after), count in moves.items() if after == reader) < 1200


def test_under_balanced_the_first_timeline_goes_where_the_router_sends_it() -> None:
    for choice in (Choice() for _ in range(20)):
        choice.set_route(Route(("v2", "v1", "v3"), "v1", policy="balanced", spread=("v1", "v2", "v3")))
        assert choice.homes[0] == "v2"


def test_a_client_drops_masters_that_are_long_gone() -> None:
    choice = Choice()
    for n in range(100):
        choice.set_route(route_with([n]))
    assert choice.order[:5] == ("v1", "v2", "v3", "r99", "r98")
    assert len(choice.order) == MAX_KNOWN_MASTERS


async def test_a_client_connects_to_readers_for_reads_and_to_voters_for_writes(
    cluster: Cluster,
) -> None:
    readers = {(await cluster.add_reader()).address for _ in range(5)}
    async with following(cluster, 1) as bob:
        await bob.client.list("bob")
        await until(lambda: len(bob.client.connected) == 2)
        assert readers.issuperset(bob.client.connected)
        assert not any(master.timelines or master.lists for master in cluster.masters)
        session = bob.client.session()
        await session.login("ada")
        await until(lambda: len(bob.client.connected) == 4)
        assert bob.client.connected[:2] == tuple(master.address for master in cluster.masters[:2])
        await session.login("ada")
        await cluster.leader.kill()
        await session.login("ada")
        assert session._writes.master == cluster.masters[1].address


async def test_timelines_move_to_new_readers_and_to_the_voters_when_none_is_left(cluster: Cluster) -> None:
    async with following(cluster, 6) as bob:
        first = await cluster.add_reader()
        await bob.spread_is([first], 6)
        second = await cluster.add_reader()
        await bob.spread_is([first, second], 3)
        await bob.receive_one_more()
        assert (first.timelines, second.timelines) == (6, 3), "no timeline has moved in vain"
        await first.kill()
        await bob.spread_is([second], 6)
        cluster.readers.clear()  # it runs, but is far behind
        cluster.tell_routers()
        await bob.spread_is([cluster.leader], 6)
        await bob.receive_one_more()


async def test_timelines_return_to_a_reader_that_has_refused_them(cluster: Cluster) -> None:
    reader = await cluster.add_reader()
    reader.refusing = "no contact with a leader"
    async with following(cluster, 2) as bob:
        assert (await bob.client.list("bob")).users == ("ada", "bob")
        reader.refusing = ""
        await bob.spread_is([reader], 2)
        await bob.receive_one_more()


async def test_a_timeline_for_chosen_masters_does_not_move(cluster: Cluster) -> None:
    reader = await cluster.add_reader()
    async with following(cluster, 1, only=(cluster.leader.address,)) as bob:
        assert not any(link.movable for link in bob.client._pool.connected())
        assert (cluster.leader.timelines, reader.timelines) == (1, 0)


async def test_reads_use_the_voters_while_no_reader_answers(cluster: Cluster, network: Network) -> None:
    cluster.write(Login("ada"))
    killed, silent = await cluster.add_reader(), await cluster.add_reader()
    await killed.kill()
    network.silent.add(silent.address)
    async with Client(cluster.router_addresses) as client:
        with takes(0, Limits().try_seconds):
            assert (await client.list("ada")).users == ("ada",)


async def test_a_crowd_spreads_over_the_voters_and_writes_to_the_leader(cluster: Cluster) -> None:
    cluster.spread = cluster.masters
    async with AsyncExitStack() as stack:
        crowd = [await stack.enter_async_context(following(cluster, 1)) for _ in range(12)]
        for bob in crowd:
            (first,) = (master for master in cluster.masters if master.address == bob.client._pool.choice.homes[0])
            await bob.spread_is([first], 1)
            assert len(bob.client.connected) <= 2
            session = bob.client.session()
            await session.login("ada")
            await until(lambda client=bob.client: cluster.leader.address in client.connected)
            await session.login("ada")
            assert session._writes.master == cluster.leader.address


async def test_many_timelines_of_one_client_use_all_voters_and_return_to_one_that_is_back(cluster: Cluster) -> None:
    cluster.spread = cluster.masters
    async with following(cluster, 3 * pace.FEW_CLIENTS) as bob:
        await bob.spread_is(cluster.masters, pace.FEW_CLIENTS)
        await bob.receive_one_more()  # the masters have opened the timelines that moved last
        *others, standby = cluster.masters
        before = sum(master.timelines for master in others)
        await standby.kill()
        await bob.spread_is(others, 3 * pace.FEW_CLIENTS // 2)
        await bob.receive_one_more()
        assert sum(master.timelines for master in others) - before == pace.FEW_CLIENTS, "no other timeline has moved"
        await standby.start()
        await bob.spread_is(cluster.masters, pace.FEW_CLIENTS)
        await bob.receive_one_more()


async def test_a_timeline_that_was_cancelled_in_an_outage_does_not_delay_new_links(cluster: Cluster) -> None:
    first, second, third = cluster.masters
    cluster.write(Login("ada"))
    async with Client(cluster.router_addresses) as client:
        await cluster.met_by(client)
        first.refusing = second.refusing = "no contact with a leader"
        await third.kill()
        reading = asyncio.ensure_future(anext(client.timeline("ada")))
        await until(lambda: len(client._pool.resuming) == 1)
        reading.cancel()
        errors = await asyncio.gather(reading, return_exceptions=True)  # they keep the frames of the timeline
        await third.start()
        await first.kill()
        with takes(0, timing.DIAL_PAUSES_SECONDS[1]):
            await until(lambda: client.connected == (second.address, third.address))
        assert isinstance(errors[0], asyncio.CancelledError)


async def test_many_timelines_that_wait_for_the_same_link_use_all_voters(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    connect_to = Pool.connect_to

    async def slowly(pool: Pool, addresses: Sequence[str], seconds: float) -> None:
        await connect_to(pool, addresses, seconds)
        await asyncio.sleep(2 * pace.FAILOVER_SECONDS)

    monkeypatch.setattr(Pool, "connect_to", slowly)
    cluster.spread = cluster.masters
    async with following(cluster, 3 * pace.FEW_CLIENTS) as bob:
        await bob.spread_is(cluster.masters, pace.FEW_CLIENTS)


async def test_many_timelines_that_open_before_the_second_link_is_ready_need_no_moves(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    follow, delays_seconds = Link._follow, iter([0.0])

    async def late_except_the_first(link: Link) -> None:
        await asyncio.sleep(next(delays_seconds, timing.PREFERRED_MASTER_SECONDS / 2))
        await follow(link)

    monkeypatch.setattr(Link, "_follow", late_except_the_first)
    cluster.spread = cluster.masters
    async with following(cluster, 3 * pace.FEW_CLIENTS):
        assert [master.timelines for master in cluster.masters] == [pace.FEW_CLIENTS] * 3


async def test_only_one_master_counts_a_client_that_has_timelines_on_several(cluster: Cluster) -> None:
    def counting() -> set[Master]:
        return {master for master in cluster.masters if any(master.services.timelines.beating.values())}

    cluster.spread = cluster.masters
    async with following(cluster, 3 * pace.FEW_CLIENTS) as bob:
        await bob.spread_is(cluster.masters, pace.FEW_CLIENTS)
        await until(lambda: len(counting()) == 1)
        (first,) = counting()
        await first.kill()
        await bob.receive_one_more()
        assert len(counting() - {first}) == 1


async def test_a_new_spare_link_waits_until_the_timelines_run_again(cluster: Cluster) -> None:
    first, second, third = cluster.masters
    async with following(cluster, 1) as bob:
        await cluster.met_by(bob.client)
        cluster.takes_reads.clear()
        await first.kill()
        await asyncio.sleep(2 * timing.DIAL_PAUSES_SECONDS[1])
        assert (bob.client.connected, second.timelines) == ((second.address,), 1)
        cluster.takes_reads.set()
        await bob.receive_one_more()
        with takes(0, timing.DIAL_PAUSES_SECONDS[1]):  # it first tries the master that the route prefers
            await until(lambda: bob.client.connected == (second.address, third.address))
