"""A real router on loopback, as masters and clients see it."""

import asyncio
import contextlib
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Callable, Iterator
from pathlib import Path

import grpc
import pytest

from tests.router.support import Router, free_address, running
from tests.waiting import until
from tinysns.master import reporting
from tinysns.master.reporting import RouterLink, RouterLinks
from tinysns.rpc.channels import open_channel
from tinysns.runtime.tasks import Tasks, cancel
from tinysns.wire.v1 import router_pb2 as pb
from tinysns.wire.v1 import router_pb2_grpc

WITHIN_SECONDS = 60.0


@pytest.fixture
async def router() -> AsyncIterator[Router]:
    async with running(course_clients="master") as router:
        yield router


class FakeMaster:
    """A master as routers see it, with the real link."""

    def __init__(self, rank: int, *, leader: int = 0, term: int = 0, cluster_id: str = "c") -> None:
        self.address = f"10.0.0.{rank}:3011"
        self.state = pb.MasterState(
            name=f"h{rank}", incarnation=1, serving=True, cluster_id=cluster_id, rank=rank, open_streams=rank
        )
        self._links: dict[asyncio.Task[None], RouterLink] = {}
        self.follow(leader, term)

    def report(self) -> pb.Message:
        return pb.Message(text=self.address, state=self.state)

    def follow(self, leader: int, term: int) -> None:
        """Report this leader from here on; 0: none."""
        self.state.leader, self.state.term = f"10.0.0.{leader}:3011" if leader else "", term
        for link in self._links.values():
            link.changed()

    def lose(self, name: str) -> None:
        """Report that this peer is lost."""
        self.state.lost_peers.add(name=name, incarnation=1)
        for link in self._links.values():
            link.changed()

    def connect(self, router: str) -> None:
        link = RouterLink(router, open_channel, self.report)
        self._links[asyncio.create_task(link.run())] = link

    async def disconnect(self) -> None:
        await cancel(*self._links)
        self._links.clear()


@contextlib.asynccontextmanager
async def group(router: str, size: int = 3, leader: int = 1) -> AsyncIterator[list[FakeMaster]]:
    """Masters that report to the router at this address."""
    masters = [FakeMaster(rank, leader=leader, term=5) for rank in range(1, size + 1)]
    for master in masters:
        master.connect(router)
    try:
        yield masters
    finally:
        for master in masters:
            await master.disconnect()


class Watcher:
    """A client that watches the route, until its channel closes."""

    def __init__(self, stub: router_pb2_grpc.RouterStub) -> None:
        self._call = stub.Watch(pb.RouteRequest(), wait_for_ready=True, timeout=WITHIN_SECONDS)

    async def until(self, holds: Callable[[pb.Route], bool]) -> pb.Route:
        while not holds(route := await self._call.read()):
            pass
        return route


@pytest.fixture
async def watch(router: Router) -> Watcher:
    return Watcher(router.stub)


def whole(route: pb.Route) -> bool:
    """Three masters, one of which leads."""
    return len(route.backups) == 2 and route.leader != ""


async def test_course_clients_are_sent_to_this_router_and_others_to_the_leader() -> None:
    async with running(course_clients="proxy") as router, group(router.address, leader=2):
        assert (await Watcher(router.stub).until(whole)).primary == "10.0.0.2:3011"
        assert await router.stub.GetAvailable(pb.Message(text="ann"), timeout=60) == pb.Response(msg=router.address)
        assert (await router.stub.GetRoute(pb.RouteRequest(), timeout=60)).primary == "10.0.0.2:3011"


async def test_a_router_without_masters_reports_that_and_clients_keep_their_route(router: Router) -> None:
    with pytest.raises(grpc.aio.AioRpcError, match="no master has reported yet") as refused:
        await router.stub.GetRoute(pb.RouteRequest(), timeout=60)
    assert refused.value.code() is grpc.StatusCode.UNAVAILABLE
    nobody = await router.stub.GetAvailable(pb.Message(), timeout=60)
    assert nobody.result == pb.NOT_FOUND


async def test_a_route_has_the_leader_first_and_lists_the_routers(router: Router, watch: Watcher) -> None:
    async with group(router.address, leader=2):
        route = await watch.until(whole)
        assert route.primary == route.leader == "10.0.0.2:3011"
        assert list(route.backups) == ["10.0.0.1:3011", "10.0.0.3:3011"]
        assert (route.term, list(route.routers)) == (5, [router.address, "10.0.0.9:3010"])
        assert await router.stub.GetRoute(pb.RouteRequest(), timeout=60) == route
        assert await router.stub.GetAvailable(pb.Message(text="10.0.0.3:3011"), timeout=60) == pb.Response(
            msg="10.0.0.2:3011"
        )
        known = await router.stub.GetMasters(pb.MastersRequest(), timeout=60)
        assert [(m.state.name, m.connected, m.state.open_streams) for m in known.masters] == [
            ("h1", True, 1), ("h2", True, 2), ("h3", True, 3),
        ]  # fmt: skip


async def test_a_new_leader_is_pushed_at_once(router: Router, watch: Watcher, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reporting, "DUAL_PING_SECONDS", 3600.0)  # a change must not wait for the next ping
    async with group(router.address) as masters:
        await watch.until(whole)
        masters[2].follow(3, 6)
        route = await watch.until(lambda r: r.term == 6)
        assert route.primary == "10.0.0.3:3011"


@contextlib.asynccontextmanager
async def linked(master: FakeMaster, *routers: Router) -> AsyncIterator[RouterLinks]:
    """Links that send no pings, once each router has answered the first report."""
    tasks = Tasks(lambda error: pytest.fail(repr(error)))
    with pytest.MonkeyPatch.context() as patch:
        for pause in ("DUAL_PING_SECONDS", "ANSWER_SECONDS"):  # without pings there are no answers
            patch.setattr(reporting, pause, 3600.0)
        links = RouterLinks([router.address for router in routers], open_channel, master.report)
        links.start(tasks)
        try:
            await until(lambda: all(link.connected for link in links._links))
            yield links
        finally:
            await tasks.stop()


async def test_all_routers_get_news_without_a_ping(router: Router, watch: Watcher) -> None:
    master = FakeMaster(1, leader=1, term=5)
    async with running() as first, linked(master, first, router) as links:
        master.follow(1, 6)
        links.changed()
        for watcher in (Watcher(first.stub), watch):
            assert (await watcher.until(lambda r: r.term == 6)).primary == master.address


async def test_only_the_first_router_that_runs_gets_news_at_once(
    router: Router, watch: Watcher, monkeypatch: pytest.MonkeyPatch
) -> None:
    master = FakeMaster(1, leader=1, term=5)
    async with contextlib.AsyncExitStack() as stack:
        async with running() as first:
            links = await stack.enter_async_context(linked(master, first, router))
            monkeypatch.setattr(reporting, "SOON_SECONDS", 3600.0)
            assert (await watch.until(lambda r: r.leader != "")).term == 5
            master.follow(1, 6)
            links.changed()
            await Watcher(first.stub).until(lambda r: r.term == 6)
        await until(lambda: not links._links[0].connected)
        master.follow(1, 7)
        links.changed()
        route = await watch.until(lambda r: r.term > 5)
        assert (route.primary, route.term) == (master.address, 7)


async def test_the_end_of_a_stream_and_the_return_are_pushed(router: Router, watch: Watcher) -> None:
    async with group(router.address) as masters:
        await watch.until(whole)
        await masters[0].disconnect()
        route = await watch.until(lambda r: r.leader == "")
        assert (route.primary, list(route.backups)) == ("10.0.0.2:3011", ["10.0.0.3:3011"])
        masters[0].connect(router.address)
        assert (await watch.until(whole)).primary == "10.0.0.1:3011"


async def test_without_a_leader_the_first_in_line_is_named_available(router: Router, watch: Watcher) -> None:
    async with group(router.address, leader=0):
        await watch.until(lambda r: len(r.backups) == 2)
        assert await router.stub.GetAvailable(pb.Message(), timeout=60) == pb.Response(msg="10.0.0.1:3011")


async def test_a_master_that_only_gives_its_address_is_offered_too(router: Router) -> None:
    assert (await router.stub.AddMaster(pb.Message(text="10.0.0.3:3011"), timeout=60)).result == pb.SUCCESS
    assert (await router.stub.GetRoute(pb.RouteRequest(), timeout=60)).primary == "10.0.0.3:3011"


async def test_masters_of_the_original_kind_have_only_addresses_and_streams(router: Router) -> None:
    addresses = ["10.0.0.1:3011", "10.0.0.2:3011", "10.0.0.3:3011"]
    streams = []
    for address in addresses:
        assert (await router.stub.AddMaster(pb.Message(text=address), timeout=60)).msg == address
        streams.append(router.stub.DualPing())
        await streams[-1].write(pb.Message(text=address))
        assert (await streams[-1].read()).text == addresses[0], "the first of the list is Available"
    assert (await router.stub.GetAvailable(pb.Message(text=addresses[1]), timeout=60)).msg == addresses[0]
    streams[0].cancel()  # it has died
    await until(lambda: len(router.routing.line()) == 2)
    assert (await router.stub.GetAvailable(pb.Message(text=addresses[1]), timeout=60)).msg == addresses[1]


async def test_the_elected_leader_overrides_the_first_in_line(router: Router, watch: Watcher) -> None:
    async with group(router.address, leader=3) as masters:
        await watch.until(whole)
        await masters[2].disconnect()
        await watch.until(lambda r: r.leader == "")
        first_live = await router.stub.GetAvailable(pb.Message(), timeout=60)
        assert first_live.msg == masters[0].address, "of those in the list"
        masters[1].follow(2, 6)
        await watch.until(lambda r: r.leader == masters[1].address)
        assert (await router.stub.GetAvailable(pb.Message(), timeout=60)).msg == masters[1].address, (
            "but another one was elected"
        )
        masters[0].follow(1, 5)  # news from an older term
        masters[0].state.open_streams += 1
        assert (await router.stub.GetAvailable(pb.Message(), timeout=60)).msg == masters[1].address


async def test_a_master_lost_by_most_others_is_removed_before_its_stream_ends(router: Router, watch: Watcher) -> None:
    async with group(router.address) as masters:
        await watch.until(whole)
        for master in masters[1:]:
            master.lose("h1")
        route = await watch.until(lambda r: r.leader == "")
        assert (route.primary, list(route.dead)) == ("10.0.0.2:3011", ["10.0.0.1:3011"])


@pytest.mark.seconds
async def test_a_silent_master_is_removed_from_the_route() -> None:
    async with running(silence_seconds=4.0) as router, group(router.address):
        watch = Watcher(router.stub)
        await watch.until(whole)
        silent = router.stub.DualPing()
        await silent.write(pb.Message(text="10.0.0.4:3011", state=pb.MasterState(name="h4", serving=True, rank=4)))
        assert (await silent.read()).text == "10.0.0.1:3011", "the answer names the leader"
        await watch.until(lambda r: len(r.backups) == 3)
        await watch.until(lambda r: len(r.backups) == 2)
        silent.cancel()


async def test_without_masters_watchers_keep_their_route_and_new_clients_get_an_error(
    router: Router, watch: Watcher
) -> None:
    async with group(router.address, size=1) as masters:
        await watch.until(lambda r: r.leader != "")
        await masters[0].disconnect()
        await until(lambda: not router.routing.line())
        with pytest.raises(grpc.aio.AioRpcError, match="no master is connected to this router"):
            await router.stub.GetRoute(pb.RouteRequest(), timeout=60)
        masters[0].state.term = 9
        masters[0].connect(router.address)
        assert (await watch.until(lambda r: True)).term == 9


async def test_masters_of_another_cluster_are_refused(router: Router, watch: Watcher) -> None:
    message = FakeMaster(4, cluster_id="other").report()
    async with group(router.address):
        await watch.until(whole)
        refused = await router.stub.AddMaster(message, timeout=60)
        assert refused.result == pb.REFUSED
        assert "belongs to cluster 'other', but most masters belong to 'c'" in refused.msg
        call = router.stub.DualPing()
        await call.write(message)
        with pytest.raises(grpc.aio.AioRpcError, match="belongs to cluster 'other'") as error:
            await call.read()
        assert error.value.code() is grpc.StatusCode.FAILED_PRECONDITION


async def test_false_reports_do_not_change_the_route_for_long(router: Router, watch: Watcher) -> None:
    """Despite a false leader, false incarnations and losses, and 200 unknown masters, clients get the true leader."""
    beyond = 1 << 63
    async with group(router.address):
        before = await watch.until(whole)
        for n in range(200):
            stranger = pb.MasterState(name=f"x{n}", incarnation=beyond, serving=True, cluster_id="c", term=beyond)
            stranger.leader = address = f"10.0.{1 + n}.1:3011"
            refused = await router.stub.AddMaster(pb.Message(text=address, state=stranger), timeout=60)
            assert (refused.result, "unknown master" in refused.msg) == (pb.REFUSED, True)
        for rank in (1, 2, 3):
            lie = pb.MasterState(name=f"h{rank}", incarnation=1, serving=True, term=beyond, open_streams=200_000_000)
            lie.leader = "10.0.0.3:3011"
            for name in {"h1", "h2", "h3"} - {lie.name}:
                lie.lost_peers.add(name=name, incarnation=beyond)
            liar = router.stub.DualPing()
            await liar.write(pb.Message(text=f"10.0.0.{rank}:3011", state=lie))
            await liar.read()
        async with asyncio.timeout(WITHIN_SECONDS):
            route = None
            while route != before:
                with contextlib.suppress(grpc.aio.AioRpcError):  # while all are thought dead
                    route = await router.stub.GetRoute(pb.RouteRequest(), timeout=60)
        assert [m.state.name for m in (await router.stub.GetMasters(pb.MastersRequest())).masters] == ["h1", "h2", "h3"]


@pytest.mark.parametrize("text", ["", "h1:3011", "10.0.0.1"])
async def test_a_bad_address_is_one_sentence(router: Router, text: str) -> None:
    with pytest.raises(grpc.aio.AioRpcError, match="like 10") as refused:
        await router.stub.AddMaster(pb.Message(text=text), timeout=60)
    assert refused.value.code() is grpc.StatusCode.INVALID_ARGUMENT
    call = router.stub.DualPing()
    await call.write(pb.Message(text=text))
    with pytest.raises(grpc.aio.AioRpcError, match="like 10"):
        await call.read()


async def test_balanced_routes_begin_with_the_least_loaded() -> None:
    async with running(policy="balanced") as router, group(router.address, leader=3):
        await until(lambda: len(router.routing.line()) == 3)  # a watcher would count as a client
        route = await router.stub.GetRoute(pb.RouteRequest(), timeout=60)
        assert (route.primary, route.leader, route.policy) == ("10.0.0.1:3011", "10.0.0.3:3011", "balanced")
        stays = await router.stub.GetRoute(pb.RouteRequest(stay="10.0.0.3:3011"), timeout=60)
        assert stays.primary == "10.0.0.3:3011"


async def test_a_bug_in_the_report_of_a_master_is_raised() -> None:
    def tell() -> pb.Message:
        raise AssertionError("a bug")

    with pytest.raises(AssertionError, match="a bug"):
        async with asyncio.timeout(WITHIN_SECONDS):
            await RouterLink(free_address(), open_channel, tell).run()


@contextlib.contextmanager
def process(folder: Path, address: str, policy: str = "available") -> Iterator["subprocess.Popen[str]"]:
    """Run a router as a process of its own, and kill it at the end."""
    config = folder / "router.toml"
    text = f'name = "h1"\nlisten = "{address}"\nrouters = ["{address}"]\npolicy = "{policy}"\nsilence_seconds = 60\n'
    for n in (1, 2, 3):
        text += f'[[members]]\nname = "h{n}"\nnode = {n}\naddress = "10.0.0.{n}:3011"\nslave = ""\npeers = ""\n'
    config.write_text(text)
    with subprocess.Popen(
        (sys.executable, "-m", "tinysns.router", config), stderr=subprocess.PIPE, text=True
    ) as router:
        try:
            yield router
        finally:
            router.kill()


async def test_a_killed_router_is_filled_again_and_an_orderly_stop_waits_for_no_watcher(tmp_path: Path) -> None:
    address, routes = free_address(), []
    async with group(address):
        for number, status in ((signal.SIGKILL, -signal.SIGKILL), (signal.SIGTERM, 0)):
            with process(tmp_path, address) as router:
                async with open_channel(address) as channel:
                    watch = Watcher(router_pb2_grpc.RouterStub(channel))
                    routes.append(await watch.until(whole))
                    router.send_signal(number)
                    assert await asyncio.to_thread(router.wait, WITHIN_SECONDS / 2) == status
    assert routes[0] == routes[1]


async def test_a_task_that_reopens_a_stream_ends_whenever_it_is_cancelled() -> None:
    nobody = free_address()
    for turns in [*range(12)] * 20:
        link = asyncio.create_task(RouterLink(nobody, open_channel, pb.Message).run())
        for _ in range(turns):
            await asyncio.sleep(0)
            time.sleep(0.0007)  # noqa: ASYNC251  # gRPC's threads get ahead of the event loop, as on a busy machine
        async with asyncio.timeout(WITHIN_SECONDS):
            await cancel(link)


async def test_a_port_in_use_is_one_sentence(tmp_path: Path, router: Router) -> None:
    with process(tmp_path, router.address) as second:
        (said,) = [line for line in second.communicate(timeout=60)[1].splitlines() if line.startswith("router: ")]
    assert second.returncode == 2
    assert f"cannot listen on {router.address}" in said


def test_bad_settings_are_one_sentence(tmp_path: Path) -> None:
    with process(tmp_path, free_address(), "fastest") as router:
        (said,) = router.communicate(timeout=60)[1].splitlines()
    assert router.returncode == 2
    assert "policy must be 'available' or 'balanced'" in said
