"""The reference client against real processes that are stopped (SIGSTOP), which no connection's end gives away."""

import asyncio
import os
import signal
from collections.abc import Callable, Iterator
from contextlib import aclosing, contextmanager

import pytest

from tinysns.client import Client, CursorAhead
from tinysns.client._links import timing
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.operators.status import transfer_leadership

pytestmark = pytest.mark.cluster

# The slave of a stopped master kills it only after that, so that here the client is on its own.
PATIENT = {"silence_seconds": 600.0}
CLUSTER = {"hosts": 3, "settings": {"slave": PATIENT}}


@pytest.fixture(params=["available", "balanced"])
def under_each_policy(request: pytest.FixtureRequest, make_service: Callable[..., LocalCluster]) -> LocalCluster:
    if request.param == "available":
        return request.getfixturevalue("service")
    routing = {"policy": request.param, "plaintext": False}
    service = make_service(settings={"slave": PATIENT, "router": routing, "master": {"plaintext": False}})
    service.start()
    return service


@contextmanager
def stopped(pid: int) -> Iterator[None]:
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


async def test_a_session_goes_on_when_its_master_stops_amid_writes_that_it_does_not_take(
    under_each_policy: LocalCluster,
) -> None:
    service = under_each_policy
    await service.ready()
    async with service.client() as client, aclosing(client.timeline("bob")) as posts:
        session = client.session()
        await session.login("ann")
        await session.login("bob")
        await session.follow("bob", "ann")
        name = next(n for n, address in service.client_masters.items() if address == session._writes.master)
        texts = [f"{n} " + "x" * 60_000 for n in range(200)]  # 12 MB: far more than gRPC and the kernel hold
        posting = asyncio.ensure_future(session.post_all("ann", texts))
        received = [(await anext(posts)).text]  # so it is under way
        with stopped(service.master_pid(name)):
            assert await posting == len(texts)
            assert session._writes.master != service.client_masters[name]
            received += [(await anext(posts)).text for _ in texts[1:]]
            assert received == texts


async def test_a_timeline_goes_on_when_its_master_stops(service: LocalCluster) -> None:
    async with service.client() as client:
        session = client.session()
        await session.login("cem")
        await session.login("dan")
        await session.follow("dan", "cem")
        async with aclosing(client.timeline("dan")) as posts:
            await session.post("cem", ["before"])
            assert (await anext(posts)).text == "before"
            name = await service.leader()
            with stopped(service.master_pid(name)):
                await session.post("cem", ["after"])
                assert (await asyncio.wait_for(anext(posts), 60)).text == "after"


async def test_a_client_leaves_a_stopped_router_for_one_that_sends_changes(service: LocalCluster) -> None:
    async with service.client() as client:
        with stopped(service.pid("router")):
            leader = await service.leader()
            service.kill_master(leader)

            async def told() -> bool:
                return client.route.leader not in ("", service.client_masters[leader])

            await until(told, "the client hears of the next leader from a backup router")


async def test_new_clients_do_not_wait_for_a_router_that_is_down(
    service: LocalCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(timing, "ROUTER_ANSWER_SECONDS", 3600.0)  # asked one after the other, a silent one costs that
    with stopped(service.pid("router")):
        async with service.client() as client:
            assert client.route.routers == service.client_routers
    service.kill("router")
    async with service.client() as client:
        assert client.route.routers == service.client_routers


async def test_clients_need_no_restart_after_the_cluster_was_created_again(service: LocalCluster) -> None:
    async with service.client() as client:
        session = client.session()
        await session.login("ann")
        for _ in range(3):  # terms that the next cluster takes a while to reach
            await transfer_leadership(service.masters[await service.leader()], service.to_master)
        await until(lambda: _knows_the_leader(client, service), "the client knows the leader")
        old_term = client.route.term
        service.end()
        for name in service.names:
            (service.folder / name / "data").rename(service.folder / name / "old")
            (service.folder / name / "data").mkdir()
        service.start()
        await service.ready()
        await session.login("eve")
        await until(lambda: _knows_the_leader(client, service), "the client knows the leader of the new cluster")
        assert client.route.term < old_term
        assert (await client.list("eve")).users == ("eve",)
        with pytest.raises(CursorAhead, match="begin again from 0"):
            await client.history("eve", 1 << 50)  # of an old and long cluster


async def _knows_the_leader(client: Client, service: LocalCluster) -> bool:
    return client.route.leader == service.client_masters[await service.leader()]
