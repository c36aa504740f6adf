"""Routers spread reads over readers or voters, and count only voters in majorities."""

from typing import Any

import pytest

from tests.router.support import new_routing
from tinysns.domain.pace import FEW_CLIENTS, crowd_seconds
from tinysns.router.policy import Routing
from tinysns.router.reports import ReportRejected
from tinysns.router.spillover import HOLD_SECONDS
from tinysns.router.table import MAX_LAG_SECONDS
from tinysns.wire.v1.router_pb2 import KnownMaster, LostPeer, MasterState

VOTERS, READERS = (1, 2, 3), (4, 5, 6, 7)


def at(*hosts: int) -> list[str]:
    return [f"10.0.0.{host}:3011" for host in hosts]


def report(routing: Routing, *hosts: int, seconds: float = 0.0, lost: str = "", **changes: Any) -> None:
    for host, address in zip(hosts, at(*hosts), strict=True):
        usual: dict[str, Any] = {"incarnation": 1, "serving": True, "term": 1, "leader": at(1)[0], "cluster_id": "c"}
        peers = [LostPeer(name=name, incarnation=1) for name in lost.split()]
        state = MasterState(name=f"h{host}", lost_peers=peers, **usual | changes)
        routing.table.record(KnownMaster(address=address, state=state), host, seconds)


def cluster(**changes: Any) -> Routing:
    routing = new_routing(7, readers=len(READERS), **changes)
    report(routing, *VOTERS, open_streams=9)
    report(routing, *READERS)
    return routing


@pytest.mark.parametrize("policy", ["available", "balanced"])
def test_writes_go_to_voters_first_and_reads_to_the_readers_that_serve(policy: str) -> None:
    routing = cluster(policy=policy)
    report(routing, 5, serving=False)
    routing.table.ended(at(6)[0], 6)
    route = routing.route(stay=at(4)[0])
    assert route is not None
    assert sorted([route.primary, *route.backups[:2]]) == at(*VOTERS)
    assert sorted(route.backups[2:]) == route.readers == route.spread == route.read_from == at(4, 7)


@pytest.mark.parametrize(
    ("policy", "load", "is_spread"),
    [
        ("available", {"open_streams": FEW_CLIENTS, "clients": FEW_CLIENTS}, False),
        ("available", {"open_streams": FEW_CLIENTS + 1}, True),
        ("available", {"clients": FEW_CLIENTS + 1}, True),
        ("balanced", {}, True),
    ],
)
def test_without_readers_a_crowd_spreads_over_the_voters(policy: str, load: dict[str, int], is_spread: bool) -> None:
    routing = new_routing(4, policy=policy)
    report(routing, *VOTERS)
    report(routing, 4, serving=False)
    report(routing, 1, **load)
    assert routing.spread() == (at(*VOTERS) if is_spread else [])
    assert routing.read_from() == at(*VOTERS)


@pytest.mark.parametrize("clients", [FEW_CLIENTS, 1_000])
def test_reads_spill_over_at_once_and_timelines_only_for_a_crowd_that_stays_too_much(clients: int) -> None:
    routing = new_routing(4, readers=1)
    replica, everyone = at(4), at(*VOTERS, 4)

    def masters_at(second: float, utilization: float, rate: float, voters_rate: float) -> tuple[list[str], list[str]]:
        report(routing, *VOTERS, seconds=second, utilization=1.0, read_rate=voters_rate)
        report(routing, 4, seconds=second, utilization=utilization, read_rate=rate, clients=clients)
        return routing.read_from(), routing.spread()

    report(routing, 4)
    assert masters_at(0, 0.1, 10, 400) == (replica, replica), "these reads ignore the route"
    assert masters_at(1, 1.0, 400, 0) == (everyone, replica), "a crowd may only be connecting"
    shared = everyone, everyone if clients > FEW_CLIENTS else replica
    assert masters_at(1 + 2 * crowd_seconds(clients), 1.0, 400, 0) == shared
    assert masters_at(100, 0.3, 70, 70) == masters_at(200, 0.3, 70, 70) == shared, "the replica would be nearly full"
    assert masters_at(201, 0.25, 50, 50) == shared
    assert masters_at(201 + HOLD_SECONDS, 0.25, 50, 50) == (replica, replica), "it has served twice as many"


@pytest.mark.parametrize(("of_voters", "hosts"), [(0.1, (4,)), (0.5, (*VOTERS, 4))])
def test_the_first_replica_takes_over_a_crowd_only_if_it_can_keep_up(of_voters: float, hosts: tuple[int, ...]) -> None:
    routing = new_routing(4, readers=1)
    for second in (0, 100):
        report(routing, *VOTERS, seconds=second, utilization=of_voters, read_rate=400 * of_voters, clients=300)
    report(routing, 4, seconds=101)
    assert routing.spread() == routing.read_from() == at(*hosts)


def test_a_crowd_leaves_a_standby_that_stays_behind() -> None:
    routing = new_routing(3, policy="balanced")

    def is_offered(second: float, leader_index: int, standby_index: int) -> bool:
        report(routing, 1, 2, applied_index=leader_index, seconds=second)
        report(routing, 3, applied_index=standby_index, seconds=second)
        return at(3)[0] in routing.spread()

    assert is_offered(0, 100, 90)
    assert not is_offered(1 + MAX_LAG_SECONDS, 200, 95)
    assert is_offered(2 + MAX_LAG_SECONDS, 200, 200)


def test_a_standby_that_is_behind_gets_no_timelines_during_an_election() -> None:
    routing = new_routing(4, policy="balanced")
    for second in (0, 1 + MAX_LAG_SECONDS):
        report(routing, 1, 2, 3, applied_index=100, seconds=second)
        report(routing, 4, applied_index=5, seconds=second)
    routing.table.ended(at(1)[0], 1)
    report(routing, 4, applied_index=6, leader="", seconds=2 + MAX_LAG_SECONDS)
    assert routing.spread() == at(2, 3)


def test_a_router_without_watchers_knows_the_size_of_the_crowd() -> None:
    routing = new_routing(3)
    report(routing, *VOTERS, clients=300)
    assert routing.dated(routing.route()).clients == 900


def test_only_voters_decide_that_a_master_is_lost() -> None:
    routing = cluster()
    report(routing, *READERS, lost="h1")
    assert routing.table.dead() == []
    report(routing, *READERS)
    report(routing, 2, 3, lost="h1 h7")
    assert routing.table.dead() == at(1, 7)
    assert routing.table.readers() == at(4, 5, 6)


def test_only_voters_decide_which_cluster_this_is() -> None:
    routing = new_routing(7, readers=len(READERS))
    report(routing, *READERS, cluster_id="other")
    report(routing, 1, 2)
    with pytest.raises(ReportRejected, match="most masters belong to 'c'"):
        report(routing, 4, cluster_id="other")


def test_a_reader_gets_no_clients_while_it_is_far_behind() -> None:
    routing = new_routing(4, readers=1)

    def is_offered(second: float, voters_index: int, reader_index: int) -> bool:
        report(routing, *VOTERS, applied_index=voters_index, seconds=second)
        report(routing, 4, applied_index=reader_index, seconds=second)
        assert routing.table.log_index == voters_index
        return routing.table.readers() == at(4)

    assert not is_offered(0, 100, 0), "it is new"
    assert is_offered(1, 200, 150)
    assert is_offered(2, 300, 160), "reports of the same second differ"
    assert not is_offered(2 + MAX_LAG_SECONDS, 400, 170)
    assert not is_offered(3 + MAX_LAG_SECONDS, 500, 250), "it has taken too long to reach 200"
    assert is_offered(4 + MAX_LAG_SECONDS, 600, 550)
    assert is_offered(1000, 600, 600), "nobody has written"


def test_a_router_with_an_older_list_sends_clients_to_the_masters_that_it_knows() -> None:
    routing = cluster()
    report(routing, *VOTERS, leader=at(8)[0], term=2, lost="h9")
    route = routing.route()
    assert route is not None
    assert (route.leader, route.primary, route.readers) == ("", *at(1), at(*READERS))
