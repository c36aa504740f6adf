"""The routing table finds the leader and the usable masters from their reports."""

import pytest

from tinysns.domain.addresses import BadAddress, check_address
from tinysns.router.reports import MAX_OPEN_STREAMS, ReportRejected
from tinysns.router.table import Table
from tinysns.runtime.settings import Member
from tinysns.wire.v1.router_pb2 import KnownMaster, LostPeer, MasterState

SILENCE_SECONDS = 1.0


class Router:
    """A table with a count of its changes; each master reports on its own stream."""

    def __init__(self) -> None:
        self.changes = 0
        members = [Member(f"h{n}", n, f"a{n}", "", "") for n in (1, 2, 3, 4)]
        self.table = Table(members, SILENCE_SECONDS, self._changed)

    def _changed(self) -> None:
        self.changes += 1

    def receive(
        self, host: int, *, leader: int = 0, term: int = 0, at: float = 0.0, stream: int = 0, lost: str = "",
        address: str = "", **more: object,
    ) -> None:  # fmt: skip
        """`lost`: names of peers that this master has lost, in incarnation 1."""
        state = MasterState(name=f"h{host}", incarnation=1, serving=True, term=term, cluster_id="c")
        state.leader = f"a{leader}" if leader else ""
        state.MergeFrom(MasterState(lost_peers=[LostPeer(name=n, incarnation=1) for n in lost.split()]))
        for name, value in more.items():
            setattr(state, name, value)
        self.table.record(KnownMaster(address=address or f"a{host}", state=state), stream or host, at)

    @property
    def connected(self) -> list[str]:
        return sorted(master.address for master in self.table.connected())


@pytest.fixture
def router() -> Router:
    """Three masters are connected, the first leads in term 5."""
    router = Router()
    for host in (1, 2, 3):
        router.receive(host, leader=1, term=5)
    return router


def test_a_leader_is_named_only_if_it_is_reported_and_connected() -> None:
    router = Router()
    router.receive(2, leader=1, term=5)
    assert router.table.leader == ""
    router.receive(1, leader=1, term=5)
    assert router.table.leader == "a1"


def test_the_newest_term_wins_and_an_older_one_changes_nothing(router: Router) -> None:
    router.receive(3, leader=2, term=6)
    assert (router.table.leader, router.table.term) == ("a2", 6)
    router.receive(1, leader=1, term=5)
    assert (router.table.leader, router.table.term) == ("a2", 6)


def test_a_new_leader_whose_own_report_is_late_stays_leader(router: Router) -> None:
    router.receive(3, leader=2, term=6)
    router.receive(2, leader=1, term=5)
    assert router.table.leader == "a2"


def test_others_cannot_bring_back_a_leader_that_has_resigned(router: Router) -> None:
    router.receive(1, term=5)
    assert router.table.leader == ""
    router.receive(2, leader=1, term=5)
    assert router.table.leader == ""
    router.receive(1, leader=1, term=5)
    assert router.table.leader == "a1"


def test_the_end_of_a_stream_removes_a_master_until_its_next_report(router: Router) -> None:
    router.table.ended("a1", 1)
    assert router.connected == ["a2", "a3"]
    assert router.table.leader == ""
    router.receive(1, leader=1, term=5, stream=9)
    assert router.table.leader == "a1"


def test_the_end_of_an_old_stream_is_ignored(router: Router) -> None:
    router.receive(1, leader=1, term=5, stream=9)
    router.table.ended("a1", 1)
    assert router.table.leader == "a1"


def test_a_silent_master_is_removed_but_not_reported_as_dead(router: Router) -> None:
    assert router.table.next_expiry() == SILENCE_SECONDS
    router.receive(2, leader=1, term=5, at=0.5)
    router.table.expire(1.0)
    assert router.connected == ["a2"]
    assert list(router.table.dead()) == []
    assert router.table.next_expiry() == 1.5


def test_a_router_that_slept_does_not_blame_the_masters(router: Router) -> None:
    router.table.forgive(50.0)
    router.table.expire(50.0)
    assert router.connected == ["a1", "a2", "a3"]


def test_the_death_of_a_master_is_a_change_even_if_this_router_has_lost_it_first(router: Router) -> None:
    router.table.ended("a3", 3)
    before = router.changes
    for host in (1, 2):
        router.receive(host, leader=1, term=5, lost="h3")
    assert router.changes > before
    assert not router.table.hanging(), "its connections have closed"


def test_a_master_that_most_others_have_lost_is_off_until_they_have_it_again(router: Router) -> None:
    router.receive(2, leader=1, term=5, lost="h1")
    assert router.table.leader == "a1", "one link may break"
    router.receive(3, leader=1, term=5, lost="h1")
    assert router.connected == ["a2", "a3"]
    assert list(router.table.dead()) == ["a1"]
    assert router.table.leader == ""
    router.receive(1, leader=1, term=5)
    assert router.connected == ["a2", "a3"], "whatever it reports itself"
    router.receive(3, leader=1, term=5)
    assert router.connected == ["a1", "a2", "a3"]
    assert router.table.leader == "a1"


def test_the_loss_of_an_earlier_incarnation_is_ignored(router: Router) -> None:
    router.receive(1, leader=1, term=5, stream=9, incarnation=2)
    for host in (2, 3):
        router.receive(host, leader=1, term=5, lost="h1")
    assert router.table.leader == "a1"


def test_reports_of_lost_masters_are_ignored(router: Router) -> None:
    """Two of four are cut off from the other two, and the router receives all reports."""
    router.receive(4)
    for host, lost in ((1, "h2 h3 h4"), (2, "h1"), (3, "h1"), (4, "h1")):
        router.receive(host, lost=lost)
    assert router.connected == ["a2", "a3", "a4"]


def test_an_even_split_removes_no_master(router: Router) -> None:
    """The masters are split two and two. No side has a quorum, so none is a better choice."""
    router.receive(4)
    for host, lost in ((1, "h3 h4"), (2, "h3 h4"), (3, "h1 h2"), (4, "h1 h2")):
        router.receive(host, lost=lost)
    assert router.connected == ["a1", "a2", "a3", "a4"]
    assert list(router.table.dead()) == []


def test_only_differences_that_affect_clients_count_as_changes(router: Router) -> None:
    router.receive(2, leader=1, term=5, open_streams=20)
    changes = router.changes
    router.receive(2, leader=1, term=5, open_streams=40)
    assert router.changes == changes
    router.receive(2, leader=1, term=5, serving=False)
    assert router.changes == changes + 1


def test_masters_of_another_cluster_are_refused_with_a_reason(router: Router) -> None:
    with pytest.raises(ReportRejected, match="a4 belongs to cluster 'other', but most masters belong to 'c'"):
        router.receive(4, cluster_id="other")
    assert router.connected == ["a1", "a2", "a3"]


def test_a_report_with_only_an_address_is_kept_and_erases_nothing(router: Router) -> None:
    router.table.record(KnownMaster(address="a1"), 7, 0.0)
    assert router.table.leader == "a1"
    router.table.record(KnownMaster(address="a4"), 8, 0.0)
    assert [row.report.address for row in router.table.known()] == ["a1", "a2", "a3", "a4"]


@pytest.mark.parametrize(
    "lie", [{"address": "a9"}, {"name": "h9"}, {"name": "h2"}, {"address": "a9", "name": "h9", "term": 1 << 63}]
)
def test_a_stranger_is_refused_with_a_reason_and_nothing_of_it_is_kept(router: Router, lie: dict[str, str]) -> None:
    changes = router.changes
    with pytest.raises(ReportRejected, match=r"unknown master .*h1 at a1, .* run deploy\.yml"):
        router.receive(1, **lie)  # type: ignore[arg-type]
    assert [row.report.address for row in router.table.known()] == ["a1", "a2", "a3"]
    assert (router.table.leader, router.table.term, router.changes) == ("a1", 5, changes)


def test_a_far_higher_term_that_only_one_master_reports_is_ignored(router: Router) -> None:
    for host in (1, 2, 3):
        router.receive(host, leader=2, term=1 << 63, stream=9)
        assert (router.table.leader, router.table.term) == ("a1", 5)
        router.receive(host, leader=1, term=5)


def test_the_report_of_a_master_replaces_forged_ones_in_its_name() -> None:
    """Before the others have reported, the router has nothing to compare a report with."""
    router = Router()
    router.receive(3, leader=3, term=1 << 63, incarnation=1 << 63, cluster_id="other", open_streams=200_000_000)
    assert router.table.leader == "a3"
    (row,) = router.table.known()
    assert row.report.state.open_streams == MAX_OPEN_STREAMS
    for host in (1, 2, 3):
        router.receive(host, leader=1, term=5)
    assert (router.table.leader, router.table.term) == ("a1", 5)


def test_a_wrong_cluster_id_in_the_first_report_locks_no_master_out() -> None:
    router = Router()
    router.receive(4, cluster_id="other")
    for host in (1, 2, 3):
        router.receive(host, leader=1, term=5)
    assert router.table.leader == "a1"
    with pytest.raises(ReportRejected, match="most masters belong to 'c'"):
        router.receive(4, cluster_id="other")


@pytest.mark.parametrize("text", ["10.0.0.1:3011", "127.0.0.1:1", "[fd00::1]:65535"])
def test_literal_addresses_are_taken(text: str) -> None:
    check_address(text)


@pytest.mark.parametrize(
    "text",
    ["", ":", "h1:3011", "10.0.0.1", "10.0.0.1:", "10.0.0.1:0", "10.0.0.1:65536", "10.0.0.1:03011", "fd00::1:3011",
     "[10.0.0.1]:3011", "10.0.0.1:3011 ", "10.0.0.1:²", "10.0.0.1:" + "9" * 5000, "10.0.0.1:00000" + "1" * 5000],
)  # fmt: skip
def test_other_addresses_are_refused_in_one_sentence(text: str) -> None:
    with pytest.raises(BadAddress, match=r"like 10\.0\.0\.1:3010") as refused:
        check_address(text)
    assert len(str(refused.value)) < 300
