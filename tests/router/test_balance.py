"""Under `balanced`, the load of a master is the streams that it reports and the clients that were sent there since."""

from collections import Counter
from random import Random

import pytest

from tests.router.support import new_routing, report

MASTERS = [f"10.0.0.{rank}:3011" for rank in (1, 2, 3, 4)]


class Cluster:
    """Four simulated masters, and any number of routers that all receive their reports."""

    def __init__(self, routers: int = 1, policy: str = "balanced", seed: int = 1) -> None:
        addresses = tuple(f"10.0.0.{n}:3010" for n in range(1, routers + 1))
        self.routers = [new_routing(4, seed + i, routers=addresses, policy=policy) for i in range(routers)]
        self.streams = Counter[str]()
        self.report()

    def report(self) -> None:
        for router in self.routers:
            for rank, address in enumerate(MASTERS, start=1):
                report(router, rank, leader=3, streams=self.streams[address])

    def ask(self, router: int = 0, stay: str = "") -> str:
        route = self.routers[router].route(stay)
        assert route is not None
        return route.primary

    def spread(self) -> list[int]:
        return sorted(self.streams[address] for address in MASTERS)


def test_a_herd_between_two_reports_is_spread_evenly() -> None:
    cluster = Cluster()
    cluster.streams.update(cluster.ask() for _ in range(400))
    assert cluster.spread() == [100, 100, 100, 100]
    cluster.report()
    cluster.streams.update(cluster.ask() for _ in range(40))
    assert cluster.spread() == [110, 110, 110, 110]


def test_a_herd_fills_up_the_master_that_has_the_least() -> None:
    cluster = Cluster()
    cluster.streams.update({MASTERS[0]: 30, MASTERS[1]: 30, MASTERS[2]: 30})
    cluster.report()
    assert Counter(cluster.ask() for _ in range(30)) == {MASTERS[3]: 30}


def test_a_herd_is_spread_while_reports_come_that_lack_its_last_clients() -> None:
    cluster, on_their_way = Cluster(), list[str]()
    for number in range(400):
        if number % 7 == 0:
            cluster.report()
            cluster.streams.update(on_their_way)
            on_their_way = []
        on_their_way.append(cluster.ask())
    cluster.streams.update(on_their_way)
    assert cluster.spread()[0] >= 90
    assert cluster.spread()[3] <= 110


def test_clients_that_take_any_answer_of_several_routers_are_balanced() -> None:
    cluster, chance = Cluster(routers=4), Random(5)
    for _ in range(400):
        answers = [cluster.ask(router) for router in range(4)]
        cluster.streams[chance.choice(answers)] += 1
        cluster.report()
    # At one instant, a router cannot tell clients that went elsewhere from clients on their way.
    assert cluster.spread()[0] >= 90
    assert cluster.spread()[3] <= 110


@pytest.mark.parametrize("seed", range(10))
def test_a_herd_that_asks_all_routers_and_arrives_bit_by_bit_is_spread(seed: int) -> None:
    """No router knows of the clients of the others before they arrive, up to 0.3 s later and a report behind."""
    cluster, chance = Cluster(routers=4), Random(seed)
    arrives: dict[int, list[str]] = {}
    for ms in range(5000):
        if ms % 3 == 0 and ms < 1200:
            arrives.setdefault(ms + chance.randint(5, 300), []).append(cluster.ask(ms // 3 % 4))
        cluster.streams.update(arrives.pop(ms, ()))
        if ms % 50 == 0:
            cluster.report()
    assert sum(cluster.streams.values()) == 400
    assert cluster.spread()[0] >= 90
    assert cluster.spread()[3] <= 110


def test_ties_go_at_random_by_the_seed() -> None:
    def firsts(seed: int) -> list[str]:
        return [Cluster(seed=seed).ask() for _ in range(3)]

    assert firsts(7) == firsts(7)
    assert {Cluster(seed=seed).ask() for seed in range(40)} == set(MASTERS)


def test_a_client_that_names_its_master_stays_there_and_is_not_counted_again() -> None:
    cluster = Cluster()
    cluster.streams.update({MASTERS[0]: 100})
    cluster.report()
    assert [cluster.ask(stay=MASTERS[0]) for _ in range(50)] == [MASTERS[0]] * 50
    assert Counter(cluster.ask() for _ in range(300)) == dict.fromkeys(MASTERS[1:], 100)


def test_a_client_that_cannot_stay_gets_another_master() -> None:
    cluster = Cluster()
    cluster.routers[0].table.ended(MASTERS[0], 1)
    assert Counter(cluster.ask(stay=MASTERS[0]) for _ in range(300)) == dict.fromkeys(MASTERS[1:], 100)


def test_under_available_all_clients_go_to_the_leader_uncounted() -> None:
    cluster = Cluster(policy="available")
    assert {cluster.ask(stay=MASTERS[0]) for _ in range(10)} == {MASTERS[2]}


def test_clients_that_never_arrive_are_dropped_after_some_reports() -> None:
    cluster = Cluster()
    cluster.streams.update(dict.fromkeys(MASTERS[1:], 2))
    cluster.report()
    assert [cluster.ask(), cluster.ask()] == [MASTERS[0]] * 2
    for _ in range(2):
        cluster.report()
    assert cluster.ask() == MASTERS[0]
