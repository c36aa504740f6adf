"""`sns status` as people see it, and what makes a cluster unhealthy."""

import dataclasses
import json
import re

import pytest

from tinysns.cli import status_table
from tinysns.domain.advice import Place
from tinysns.domain.problems import Code, Problem
from tinysns.operators.states import KnownMaster, ListedMaster, MasterState, RouterState, SlaveState
from tinysns.operators.status import ClusterStatus

HOSTS = ("h1", "h2", "h3")
ADDRESSES = {name: f"10.0.0.{i}" for i, name in enumerate(HOSTS, start=1)}
KNOWN = tuple(KnownMaster(f"{ADDRESSES[name]}:3011", name, True) for name in HOSTS)
DIFFERS = Problem(Code.DATA_DIFFERS, "its data differs")


def routing(name: str) -> RouterState:
    return RouterState(f"{ADDRESSES[name]}:3010", name=name, pid=3000, masters=KNOWN)


def router_without(*down: str) -> RouterState:
    masters = tuple(dataclasses.replace(m, connected=m.name not in down) for m in KNOWN)
    return dataclasses.replace(routing("h1"), masters=masters)


def healthy() -> ClusterStatus:
    """The router on h1, backup routers on the others."""
    return ClusterStatus(
        routers=(routing("h1"),),
        backup_routers=(routing("h2"), routing("h3")),
        masters=tuple(
            MasterState(
                m.address, name=m.name, node=node, leader=1, serving=True, role="leader" if node == 1 else "follower"
            )
            for node, m in enumerate(KNOWN, start=1)
        ),
        slaves=tuple(SlaveState(f"{ADDRESSES[name]}:3012", name=name, state="serving") for name in HOSTS),
    )


def without(name: str) -> ClusterStatus:
    """Return a status in which only the backup router of this host is unreachable."""
    silent = RouterState(f"{ADDRESSES[name]}:3010", unreachable="nothing listens there")
    status = healthy()
    return dataclasses.replace(
        status,
        routers=tuple(silent if r.name == name else r for r in status.routers),
        backup_routers=tuple(silent if d.name == name else d for d in status.backup_routers),
    )


def slave_lines(status: ClusterStatus, capsys: pytest.CaptureFixture[str]) -> list[str]:
    status_table.show(status, Place.DEPLOYED, as_json=False)
    rows = [line.split() for line in capsys.readouterr().out.splitlines()]
    return [" ".join(row[3:-1]) for row in rows if row[1] == "slave"]


def test_a_backup_router_is_shown_beside_its_slave(capsys: pytest.CaptureFixture[str]) -> None:
    assert slave_lines(healthy(), capsys) == ["up", "up, backup router", "up, backup router"]
    assert healthy().problems() == ()


def test_a_silent_backup_router_is_shown_and_reported(capsys: pytest.CaptureFixture[str]) -> None:
    status = without("h3")
    assert slave_lines(status, capsys) == ["up", "up, backup router", "up, no backup router"]
    assert status.problems() == ("the backup router 10.0.0.3:3010 does not answer: nothing listens there",)


def test_the_router_is_not_one_of_the_backup_routers(capsys: pytest.CaptureFixture[str]) -> None:
    status = without("h1")
    assert slave_lines(status, capsys) == ["up", "up, backup router", "up, backup router"]
    assert status.problems() == ("the router 10.0.0.1:3010 does not answer: nothing listens there",)


def test_a_router_that_has_lost_sight_of_a_master_is_named() -> None:
    status = healthy()
    blind = dataclasses.replace(
        status.backup_routers[0], masters=(*KNOWN[:2], dataclasses.replace(KNOWN[2], connected=False))
    )
    status = dataclasses.replace(status, backup_routers=(blind, status.backup_routers[1]))
    assert status.problems() == ("the backup router 10.0.0.2:3010 has no connection to the master h3",)


@pytest.mark.parametrize(
    ("change", "problem"),
    [
        ({"voters": (1, 2, 3, 4)}, "only 3 of 4 voters have reported .*"),
        ({"voters": (1, 2), "learners": (3,)}, "the master h3 has no vote yet"),
        ({"voters": (1, 2)}, "the master h3 is not a member"),
        ({"voters": (1, 2, 3), "reader": True}, "the master h1 votes, but its settings make it a reader"),
        (
            {"router_causes": (Problem(Code.ROUTER_REFUSES, "no handshake"),)},
            "the master h1 cannot report to a router: no handshake",
        ),
        ({"leader": 1, "term": 4}, "the masters do not agree on the leader"),
        ({"pid": 7}, "the slave h1 watches pid 0, but its master has pid 7"),
    ],
)
def test_a_master_that_does_not_fit_the_others_is_one_problem(change: dict[str, object], problem: str) -> None:
    first, *others = healthy().masters
    (found,) = dataclasses.replace(healthy(), masters=(dataclasses.replace(first, **change), *others)).problems()
    assert re.fullmatch(problem, found)


@pytest.mark.parametrize(
    ("change", "voters", "end"),
    [
        (
            {"serving": False, "cause": DIFFERS, "data_cause": DIFFERS},
            (1, 2, 3),
            "does not serve: .* replace_discard=yes",
        ),
        ({"data_cause": DIFFERS}, (1, 2, 3), "but it serves because most voters differ.* replace_discard=yes"),
        ({"serving": False, "cause": Problem(Code.SNAPSHOTS_REJECTED, "none is intact")}, (1, 2), "salvage .*"),
    ],
)
def test_a_problem_with_data_has_a_step_that_can_be_copied(change, voters, end) -> None:
    leader, other, last = healthy().masters
    leader = dataclasses.replace(leader, voters=voters, learners=() if 3 in voters else (3,))
    status = dataclasses.replace(healthy(), masters=(leader, other, dataclasses.replace(last, **change)))
    assert re.search(f"{end}$", status_table.problem_lines(status, Place.DEPLOYED))


def test_causes_come_before_their_consequences() -> None:
    """h2 is off, the master of h3 cannot start, and so h1 has no quorum."""
    status, dead = without("h2"), "nothing listens there"
    alone, router = Problem(Code.NO_LEADER, "h1 has no contact with a leader"), router_without("h2", "h3")
    status = dataclasses.replace(status, routers=(router,), backup_routers=status.backup_routers[:1])
    masters = (
        dataclasses.replace(status.masters[0], role="follower", serving=False, leader=0, cause=alone),
        *(MasterState(m.address, dead, m.name) for m in status.masters[1:]),
    )
    slaves = (
        status.slaves[0],
        SlaveState(status.slaves[1].address, dead, "h2"),
        dataclasses.replace(
            status.slaves[2], state="backing-off", master_cause=Problem(Code.PORT_TAKEN, "the port is taken")
        ),
    )
    assert dataclasses.replace(status, masters=masters, slaves=slaves).problems() == (
        "no master leads, so writes wait: 1 of 3 hosts can be reached, and a quorum is 2",
        f"h2 does not answer: {dead}",
        "the master h3 cannot start: the port is taken",
    )


def with_readers(*down: str) -> ClusterStatus:
    """h1 is the only voter, and h2 and h3 are readers. The masters in `down` do not answer."""
    listed = tuple(ListedMaster(name, node, node > 1) for node, name in enumerate(HOSTS, start=1))
    masters = (
        MasterState(m.address, "nothing listens there", m.name)
        if m.name in down
        else dataclasses.replace(m, reader=m.node > 1, voters=(1,), learners=(2, 3), listed=listed)
        for m in healthy().masters
    )
    return dataclasses.replace(healthy(), masters=tuple(masters), routers=(router_without(*down),), backup_routers=())


def as_json(status: ClusterStatus, capsys: pytest.CaptureFixture[str]) -> dict[str, object]:
    status_table.show(status, Place.DEPLOYED, as_json=True)
    return json.loads(capsys.readouterr().out)


def test_one_voter_with_readers_is_healthy_and_survives_no_failure(capsys: pytest.CaptureFixture[str]) -> None:
    assert with_readers().problems() == ()
    status_table.show(with_readers(), Place.DEPLOYED, as_json=False)
    *rows, summary = capsys.readouterr().out.splitlines()
    assert [row.split()[4] for row in rows if " master " in row] == ["leader", "reader", "reader"]
    assert summary == "1 of 1: h1 leads. A write needs 1 of 1 voter, so none may fail."


@pytest.mark.parametrize("known_to_routers", [True, False])
def test_a_reader_that_is_down_is_a_problem_but_not_of_the_voters(
    known_to_routers: bool, capsys: pytest.CaptureFixture[str]
) -> None:
    status = with_readers("h3")
    if not known_to_routers:
        status = dataclasses.replace(status, masters=status.masters[:2], slaves=status.slaves[:2])
    (problem,) = status.problems()
    assert problem.startswith("the master h3 ")
    found = as_json(status, capsys)
    assert (found["voters_healthy"], found["spare_voters"], found["readers"]) == (True, 0, ["h2", "h3"])


@pytest.mark.parametrize("state", ["unwell", "starting"])
def test_a_voter_that_is_aside_is_one_problem_and_counts_for_the_quorum(capsys, state: str) -> None:
    status = healthy()
    masters = [dataclasses.replace(master, voters=(1, 2, 3)) for master in status.masters]
    masters[2] = dataclasses.replace(masters[2], serving=False, aside=True, problem="its reason")
    slaves = (*status.slaves[:2], dataclasses.replace(status.slaves[2], state=state))
    found = as_json(dataclasses.replace(status, masters=tuple(masters), slaves=slaves), capsys)
    assert found["problems"] == ["the master h3 has stepped aside: its reason"]
    assert (found["voters_healthy"], found["spare_voters"]) == (True, 1)


def test_readers_do_not_count_for_the_quorum(capsys: pytest.CaptureFixture[str]) -> None:
    found = as_json(with_readers("h1"), capsys)
    assert (found["voters_healthy"], found["spare_voters"]) == (False, -1)
    assert "bring back h1." in status_table.problem_lines(with_readers("h1", "h3"), Place.DEPLOYED)
