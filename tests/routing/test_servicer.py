"""Watching the route without a network: what a slow reader gets."""

import asyncio
import contextlib
from random import Random

import pytest

from tests.routing.members import members
from tinysns.routing.reports import MOST_LOST_PEERS, ReportRejected
from tinysns.routing.servicer import RouterIdentity, Routing
from tinysns.wire.v1 import router_pb2 as pb


def say(routing: Routing, rank: int, *, leader: int, term: int, lost: str = "") -> None:
    state = pb.MasterState(name=f"h{rank}", incarnation=1, serving=True, rank=rank, term=term)
    state.leader = f"10.0.0.{leader}:3011"
    if lost:
        state.lost_peers.add(name=lost, incarnation=1)
    routing.record(pb.Message(text=f"10.0.0.{rank}:3011", state=state), rank)


async def test_a_slow_reader_gets_the_newest_route_and_none_in_between() -> None:
    routing = Routing(RouterIdentity("h1", (), "available", 0), members(3), 1.0, Random(1))
    async with contextlib.aclosing(routing.routes()) as routes:
        first = asyncio.create_task(anext(routes))
        await asyncio.sleep(0)
        assert not first.done(), "nothing is said while no master is known"
        say(routing, 1, leader=1, term=1)
        assert (await first).term == 1
        for term in range(2, 50):
            say(routing, 1 + term % 3, leader=1, term=term)
        newest = await anext(routes)
        assert (newest.term, newest.primary, len(newest.backups)) == (49, "10.0.0.1:3011", 2)
        waiting = asyncio.create_task(anext(routes))
        say(routing, 2, leader=1, term=49)
        await asyncio.sleep(0)
        assert not waiting.done(), "no change, no push"
        for rank in (2, 3):
            say(routing, rank, leader=1, term=49, lost="h1")
        told = await waiting
        assert (told.primary, list(told.dead)) == ("10.0.0.2:3011", ["10.0.0.1:3011"])
    assert not routing._watching


def test_clients_of_the_course_are_sent_to_the_proxy_or_to_the_available_master() -> None:
    for proxy, named in (("10.0.0.1:3010", "10.0.0.1:3010"), ("", "10.0.0.2:3011")):
        routing = Routing(RouterIdentity("h1", (), "available", 0, proxy), members(2), 60.0, Random(1))
        assert routing.for_course_client() == "", "no master has ever been heard of"
        say(routing, 1, leader=2, term=1)
        say(routing, 2, leader=2, term=1)
        assert routing.for_course_client() == named
        assert routing.available() == "10.0.0.2:3011"
        routing.table.expire(float("inf"))
        assert routing.for_course_client() == proxy, "a proxy waits for masters"


def test_where_there_are_certificates_who_shows_none_is_answered_and_not_believed() -> None:
    routing = Routing(RouterIdentity("h1", (), "available", 0), members(2), 60.0, Random(1), certified=True)
    say(routing, 1, leader=1, term=1)
    assert not routing.table.known()
    with pytest.raises(ReportRejected, match="unknown master"):
        say(routing, 3, leader=1, term=1)
    word = pb.Message(text="10.0.0.1:3011", state=pb.MasterState(name="h1"))
    with pytest.raises(ReportRejected, match="h2 sent a report for 'h1'"):
        routing.record(word, 1, "h2")
    assert not routing.table.known()
    routing.record(word, 1, "h1")
    assert routing.table.known()


def test_of_peers_without_number_a_few_are_read() -> None:
    routing = Routing(RouterIdentity("h1", (), "available", 0), members(2), 60.0, Random(1))
    state = pb.MasterState(name="h1", lost_peers=[pb.LostPeer()] * 1000)
    routing.record(pb.Message(text="10.0.0.1:3011", state=state), 1)
    (row,) = routing.table.known()
    assert len(row.report.state.lost_peers) == MOST_LOST_PEERS
