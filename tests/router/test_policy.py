"""A router computes the routes of clients from the reports of masters. These tests use no network.

Terms:

- A *route* lists masters in the order in which a client tries them: the `primary`, then the `backups`. It also names
  `dead` masters, which most other voters have lost.
- A *policy* chooses this order. `available` puts the leader first, and `balanced` the master with the fewest streams.
- The *rank* of a master is its place in the settings. Rank 1 has the name h1 and the address 10.0.0.1:3011.
- A *crowd* is more than `pace.FEW_CLIENTS` clients. It gets new routes at a slower pace.

Invariant: masters that serve come first, and a client that watches gets only the newest route, after a change.

The first tests call a policy directly. The others create a router's state with `new_routing`, let masters `report` to
it, and read the routes that a client would receive.
"""

import asyncio
import contextlib
from collections import Counter
from pathlib import Path
from random import Random

import pytest

from tests.router.support import new_routing, report
from tinysns.domain import pace
from tinysns.router.policy import available, balanced
from tinysns.router.reports import MAX_LOST_PEERS, ReportRejected
from tinysns.runtime.settings import Tls
from tinysns.wire.v1 import router_pb2 as pb
from tinysns.wire.v1.router_pb2 import KnownMaster, MasterState

NONE_SENT = Counter[str]()  # no client is on its way to a master


def masters(*streams: int, not_serving: tuple[int, ...] = ()) -> list[KnownMaster]:
    """Return masters h1, h2 ... with these numbers of open streams. `not_serving` holds ranks."""
    return [
        KnownMaster(address=f"h{i}", state=MasterState(rank=i, serving=i not in not_serving, open_streams=n))
        for i, n in enumerate(streams, start=1)
    ]


def test_available_puts_the_leader_first_and_then_its_successors() -> None:
    assert available(masters(0, 0, 0, 0), "h3") == ("h3", "h1", "h2", "h4")


def test_available_without_a_leader_begins_with_the_first_of_the_list() -> None:
    assert available(list(reversed(masters(0, 0, 0))), "") == ("h1", "h2", "h3")
    assert available(masters(0, 0, 0)[1:], "h1") == ("h2", "h3"), "a leader that is not connected does not count"


def test_masters_that_do_not_serve_come_last() -> None:
    assert available(masters(0, 0, 0, not_serving=(2,)), "h2") == ("h1", "h3", "h2")
    assert balanced(masters(5, 0, 4, not_serving=(2,)), NONE_SENT, Random(1)) == ("h3", "h1", "h2")


def test_balanced_takes_the_least_loaded_and_ties_at_random() -> None:
    assert balanced(masters(3, 1, 2), NONE_SENT, Random(1)) == ("h2", "h3", "h1")
    assert balanced(masters(3, 1, 2), Counter(h2=3), Random(1)) == ("h3", "h1", "h2"), "clients on their way count"
    chance = Random(7)
    firsts = Counter(balanced(masters(1, 0, 0, 0), NONE_SENT, chance)[0] for _ in range(300))
    assert set(firsts) == {"h2", "h3", "h4"}
    assert min(firsts.values()) > 60


def test_balanced_is_the_same_for_the_same_seed_whatever_the_order_of_input() -> None:
    forth, back = masters(0, 0, 0, 0), list(reversed(masters(0, 0, 0, 0)))
    assert [balanced(forth, NONE_SENT, Random(s)) for s in range(20)] == [
        balanced(back, NONE_SENT, Random(s)) for s in range(20)
    ]


def test_balanced_does_not_send_a_client_away_from_where_it_is() -> None:
    assert balanced(masters(9, 1, 2), NONE_SENT, Random(1), stay="h1") == ("h1", "h2", "h3")
    assert balanced(masters(9, 1, 2, not_serving=(1,)), NONE_SENT, Random(1), stay="h1") == ("h2", "h3", "h1")


async def test_a_slow_client_gets_the_newest_route_and_none_in_between() -> None:
    routing = new_routing(3)
    async with contextlib.aclosing(routing.routes()) as routes:
        first = asyncio.create_task(anext(routes))
        await asyncio.sleep(0)
        assert not first.done(), "no route is sent while no master is known"
        report(routing, 1, leader=1, term=1)
        assert (await first).term == 1
        for term in range(2, 50):
            report(routing, 1 + term % 3, leader=1, term=term)
        newest = await anext(routes)
        assert (newest.term, newest.primary, len(newest.backups)) == (49, "10.0.0.1:3011", 2)
        waiting = asyncio.create_task(anext(routes))
        report(routing, 2, leader=1, term=49)
        await asyncio.sleep(0)
        assert not waiting.done(), "no route is sent without a change"
        for rank in (2, 3):
            report(routing, rank, leader=1, term=49, lost="h1")
        changed = await waiting
        assert (changed.primary, list(changed.dead)) == ("10.0.0.2:3011", ["10.0.0.1:3011"])
    assert not routing._watching


async def test_under_balanced_one_change_causes_one_route() -> None:
    routing = new_routing(8, policy="balanced")
    for rank in range(1, 9):
        report(routing, rank)
    async with contextlib.aclosing(routing.routes()) as routes:
        await anext(routes)
        second = asyncio.create_task(anext(routes))
        await asyncio.sleep(0)
        assert not second.done()
        report(routing, 2, leader=2, term=2)
        assert (await second).term == 2


async def test_heartbeats_repeat_the_route_at_a_pace_that_falls_with_the_number_of_clients(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(pace, "ROUTER_HEARTBEAT_SECONDS", 0.03)
    routing = new_routing(1)
    async with contextlib.AsyncExitStack() as stack:
        routes = await stack.enter_async_context(contextlib.aclosing(routing.routes(heartbeats=True)))
        assert await anext(routes) == pb.Route(clients=1, heartbeat_ms=30), "also while no master is known"
        report(routing, 1)
        assert [(await anext(routes)).primary for _ in range(3)] == ["10.0.0.1:3011"] * 3
        for _ in range(999):
            await anext(await stack.enter_async_context(contextlib.aclosing(routing.routes())))
        last = await anext(routes)
        assert last.clients == 1_000
        assert 60_000 <= last.heartbeat_ms <= 61_000


async def test_a_crowd_learns_of_a_hang_soon_and_of_other_changes_at_its_pace(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pace, "FEW_CLIENTS", 0)
    monkeypatch.setattr(pace, "failover_seconds", lambda _: 3600.0)
    monkeypatch.setattr("tinysns.router.policy.HANG_SECONDS", 0.01)
    routing = new_routing(3)
    for rank in (1, 2, 3):
        report(routing, rank)
    async with contextlib.aclosing(routing.routes()) as routes:
        await anext(routes)
        waiting = asyncio.create_task(anext(routes))
        report(routing, 2, leader=2, term=2, lost="h1")
        await asyncio.sleep(0.01)
        assert not waiting.done()
        report(routing, 3, leader=2, term=2, lost="h1")
        route = await waiting
        assert (route.term, route.dead) == (2, ["10.0.0.1:3011"])
        monkeypatch.setattr(pace, "failover_seconds", lambda _: 0.01)
        report(routing, 3, leader=3, term=3, lost="h1")
        assert (await anext(routes)).term == 3


async def test_routes_wait_for_a_failover_unless_a_master_hangs(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pace, "FAILOVER_SECONDS", 3600.0)
    routing = new_routing(4)
    for rank in (1, 2, 3, 4):
        report(routing, rank)
    async with contextlib.aclosing(routing.routes()) as routes:
        await anext(routes)
        waiting = asyncio.create_task(anext(routes))
        await asyncio.sleep(0)
        routing.ended("10.0.0.1:3011", 1)
        report(routing, 2, leader=2, term=2)
        await asyncio.sleep(0.01)
        assert not waiting.done()
        assert routing.route().primary == "10.0.0.2:3011", "a new client does not wait"
        for rank in (3, 4):
            report(routing, rank, leader=2, term=2, lost="h2")
        assert (await waiting).dead == ["10.0.0.2:3011"]


async def test_further_ends_do_not_extend_the_pause_of_a_failover() -> None:
    routing = new_routing(3)
    report(routing, 1)
    async with contextlib.aclosing(routing.routes()) as routes, asyncio.timeout(60):
        await anext(routes)
        waiting = asyncio.create_task(anext(routes))
        await asyncio.sleep(0)
        while not waiting.done():
            routing.ended("10.0.0.1:3011", 1)
            report(routing, 2, leader=2, term=2)
            await asyncio.sleep(0)
        assert waiting.result().term == 2


async def test_a_crowd_stays_with_a_leader_that_was_only_late(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pace, "FEW_CLIENTS", 0)
    monkeypatch.setattr(pace, "failover_seconds", lambda _: 3600.0)
    monkeypatch.setattr("tinysns.router.policy.HANG_SECONDS", 0.01)
    routing = new_routing(3)
    for rank in (1, 2, 3):
        report(routing, rank, leader=1, term=1)
    async with contextlib.aclosing(routing.routes()) as routes:
        await anext(routes)
        waiting = asyncio.create_task(anext(routes))
        await asyncio.sleep(0)
        for rank in (2, 3):
            report(routing, rank, leader=2, term=2, lost="h1")
        await asyncio.sleep(0)
        for rank in (1, 2, 3):
            report(routing, rank, leader=2, term=2)
        route = await waiting
        assert (route.term, route.dead) == (2, [])


def test_course_clients_are_sent_to_the_proxy_or_to_the_leader() -> None:
    for proxy, named in (("10.0.0.1:3010", "10.0.0.1:3010"), ("", "10.0.0.2:3011")):
        routing = new_routing(2, listen=proxy, course_clients="proxy" if proxy else "master")
        assert routing.for_course_client() == "", "no master has reported yet"
        report(routing, 1, leader=2, term=1)
        report(routing, 2, leader=2, term=1)
        assert routing.for_course_client() == named
        assert routing.available() == "10.0.0.2:3011"
        routing.table.expire(float("inf"))
        assert routing.for_course_client() == proxy, "a proxy waits for masters"


def test_with_tls_a_report_without_a_certificate_is_answered_but_ignored() -> None:
    routing = new_routing(2, tls=Tls(Path("ca.pem"), Path("own.pem"), Path("own.pem")))
    report(routing, 1, leader=1, term=1)
    assert not routing.table.known()
    with pytest.raises(ReportRejected, match="unknown master"):
        routing.record(pb.Message(text="10.0.0.3:3011"), 3)
    message = pb.Message(text="10.0.0.1:3011", state=pb.MasterState(name="h1"))
    with pytest.raises(ReportRejected, match="h2 sent a report for 'h1'"):
        routing.record(message, 1, "h2")
    assert not routing.table.known()
    routing.record(message, 1, "h1")
    assert routing.table.known()


def test_only_a_limited_number_of_lost_peers_is_read() -> None:
    routing = new_routing(2)
    state = pb.MasterState(name="h1", lost_peers=[pb.LostPeer()] * 1000)
    routing.record(pb.Message(text="10.0.0.1:3011", state=state), 1)
    (row,) = routing.table.known()
    assert len(row.report.state.lost_peers) == MAX_LOST_PEERS
