"""A timeline has no gaps or duplicates, and needs routers only to start."""

import asyncio
import math
from contextlib import aclosing

import pytest

from tests.client.double import Cluster
from tests.client.virtual_time import takes
from tests.waiting import until
from tinysns.client import Client, CursorAhead, Definite, Limits, Session, Unreachable
from tinysns.client._reads.timeline import MAX_UNREAD_BYTES
from tinysns.client.low_level import timeline_batches
from tinysns.domain.writes import Post


async def _pair(session: Session) -> None:
    await session.login("ada")
    await session.login("bob")
    await session.follow("bob", "ada")


@pytest.fixture
async def session(session: Session) -> Session:
    await _pair(session)
    return session


async def test_a_timeline_resumes_after_a_position(cluster: Cluster, client: Client, session: Session) -> None:
    first = await session.post("ada", ["1", "2", "3"])
    assert [p.text for p in await client.history("bob", first)] == ["2", "3"]
    assert [p.text for p in await client.history("bob", only=[cluster.masters[2].address])] == ["1", "2", "3"]


async def test_unknown_user_is_definite(client: Client) -> None:
    with pytest.raises(Definite, match="no user 'eve'"):
        await client.history("eve")
    with pytest.raises(Definite, match="no user 'eve'"):
        await client.list("eve")


async def test_an_invalid_name_fails_definitely_and_is_not_sent(client: Client) -> None:
    for name in ("", "two words", "\udcff"):  # the last: what Python makes of a byte that is no UTF-8
        with pytest.raises(Definite, match="name"):
            await client.history(name)
        with pytest.raises(Definite, match="name"):
            await anext(client.timeline(name))


async def test_a_master_that_is_full_is_left_for_another(cluster: Cluster, client: Client, session: Session) -> None:
    await session.post("ada", ["1"])
    cluster.leader.be_full()
    assert [p.text for p in await client.history("bob")] == ["1"]


@pytest.mark.parametrize(("how", "seconds"), [("kill", 0), ("hang", 2 * Limits().try_seconds), ("refuse", 0)])
async def test_a_timeline_continues_on_another_master(how: str, seconds: float) -> None:
    async with Cluster() as cluster, Client(cluster.router_addresses) as client:
        session = client.session()
        await _pair(session)
        async with aclosing(client.timeline("bob")) as posts:
            await session.post("ada", ["before"])
            assert (await anext(posts)).text == "before"
            assert await posts.get(0.1) is None  # until it has caught up, the client allows time for long messages
            if how == "kill":
                await cluster.leader.kill()
            elif how == "hang":
                cluster.leader.hang()
            else:
                cluster.leader.refusing = "no contact with a leader"
            with takes(seconds):
                await session.post("ada", ["after"])
                assert (await anext(posts)).text == "after"


async def test_a_timeline_that_starts_with_the_newest_posts_skips_none_in_a_failover(
    cluster: Cluster, client: Client, session: Session
) -> None:
    await session.post("ada", ["old", "newest"])
    async with client.timeline("bob", newest=1) as posts:
        assert (await anext(posts)).text == "newest"
        cluster.leader.refusing = "no contact with a leader"
        cluster.write(Post("ada", ("1", "2", "3")))
        for text in "123":
            assert (await anext(posts)).text == text


async def test_a_reported_death_ends_streams_that_look_healthy() -> None:
    """The sockets of a dead process stay open for milliseconds; here, for ever."""
    async with Cluster() as cluster, Client(cluster.router_addresses) as client:
        await cluster.met_by(client)
        session = client.session()
        await _pair(session)
        async with aclosing(timeline_batches(client, "bob", heartbeat_ms=120_000)) as batches:
            await session.post("ada", ["before"])
            assert [p.text for p in await anext(batches)] == ["before"]
            dead = cluster.leader
            dead.hang()
            posting = asyncio.ensure_future(session.post("ada", ["after"]))
            reading = asyncio.ensure_future(anext(batches))
            await asyncio.sleep(0.05)
            assert not posting.done()
            cluster.dead = [dead.address]
            cluster.elect()
            with takes(0):
                await posting
                assert [p.text for p in await reading] == ["after"]
            assert dead.address not in client.connected
            cluster.leader = dead  # the client needs a link to it again
            cluster.dead = []
            dead.resume()
            cluster.tell_routers()
            await until(lambda: dead.address in client.connected)


async def test_death_of_all_routers_is_not_noticed() -> None:
    async with Cluster(routers=2) as cluster, Client(cluster.router_addresses[:1]) as client:
        await cluster.met_by(client)
        session = client.session()
        await _pair(session)
        async with aclosing(client.timeline("bob")) as posts:
            for router in cluster.routers:
                await router.kill()
            for n in range(20):
                await session.post("ada", [str(n)])
                assert (await anext(posts)).text == str(n)
            assert session._writes.master == cluster.leader.address


async def test_routes_come_from_the_next_router_after_one_dies() -> None:
    async with Cluster(routers=2) as cluster, Client(cluster.router_addresses[:1]) as client:
        await cluster.routers[0].kill()
        cluster.elect()
        with takes(0):
            await until(lambda: client.route.leader == cluster.leader.address)


async def test_after_a_crash_of_the_client_nothing_waits_for_ever() -> None:
    async def crash() -> None:
        raise KeyError("a bug")

    async with Cluster() as cluster, Client(cluster.router_addresses) as client:
        session = client.session()
        await _pair(session)
        async with aclosing(client.timeline("bob")) as posts:
            await session.post("ada", ["before"])
            assert (await anext(posts)).text == "before"
            await cluster.kill_masters()
            waiting = [asyncio.ensure_future(anext(posts)), asyncio.ensure_future(session.post("ada", ["after"]))]
            await until(lambda: not client.connected and len(session._writes._outbox))
            client._tasks.start("crash", crash())
            with takes(0):
                for error in await asyncio.gather(*waiting, return_exceptions=True):
                    assert "the client has crashed: KeyError('a bug')" in str(error)
                with pytest.raises(Definite, match="the client has crashed"):
                    await client.list("ada")


async def test_a_cursor_ahead_of_the_service_is_an_error_of_its_own(client: Client, session: Session) -> None:
    last = await session.post("ada", ["1"])
    with pytest.raises(CursorAhead, match="begin again from 0") as caught:
        await client.history("bob", last + (1 << 20))
    assert caught.value.definite
    assert [p.text for p in await client.history("bob", last)] == []


@pytest.mark.seconds
async def test_a_slow_consumer_stops_the_service_instead_of_filling_its_memory(
    cluster: Cluster, client: Client, session: Session
) -> None:
    await session.post_all("ada", ("x" * 60_000 for _ in range(600)))  # 36 MB
    async with aclosing(client.timeline("bob")) as posts:
        positions = [(await anext(posts)).position]
        opened = [m.timelines for m in cluster.masters]
        await until(lambda: not any(m.shared_timelines for m in cluster.masters))  # the client has closed it
        await client.list("bob")  # a client that opens it again has done so before this answer
        assert posts._subscription._unread_bytes < 2 * MAX_UNREAD_BYTES, "the client drops what was on the way"
        assert sum(m.sent.total() for m in cluster.masters) <= 30 * sum(opened)
        assert [m.timelines for m in cluster.masters] == opened
        positions += [(await anext(posts)).position for _ in range(599)]
    assert positions == [post.position for post in cluster.model.posts]


async def test_timelines_get_an_error_when_the_client_closes(cluster: Cluster) -> None:
    async with Client(cluster.router_addresses) as client:
        session = client.session()
        await _pair(session)
        await session.post("ada", ["1"])
        posts = client.timeline("bob")
        await anext(posts)
        reading = asyncio.ensure_future(anext(posts))
        await asyncio.sleep(0)
    with pytest.raises(Definite, match="was closed"), takes(0):
        await reading


async def test_reads_without_a_deadline_are_answered() -> None:
    forever = Limits(deadline_seconds=math.inf)
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=forever) as client:
        await _pair(client.session())
        with takes(0):
            assert (await client.list("ada")).followers == ("ada", "bob")
            assert await client.history("bob") == []


async def test_the_error_includes_the_reason_of_the_masters(cluster: Cluster, client: Client) -> None:
    await client.session().login("ada")
    for master in cluster.masters:
        master.refusing = "there is no contact with a leader"
    reading = asyncio.gather(client.list("ada"), client.history("ada"), return_exceptions=True)
    with takes(10):
        errors = await reading
    for error in errors:
        assert isinstance(error, Unreachable)
        assert "no contact with a leader" in str(error)
