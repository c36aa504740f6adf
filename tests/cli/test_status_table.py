"""`sns status` as people see it, and what makes a cluster unhealthy."""

import dataclasses
import re

import pytest

from tinysns.cli import status_table
from tinysns.client.status import ClusterStatus, KnownMaster, MasterState, RouterState, SlaveState

HOSTS = ("h1", "h2", "h3")
ADDRESSES = {name: f"10.0.0.{i}" for i, name in enumerate(HOSTS, start=1)}
KNOWN = tuple(KnownMaster(f"{ADDRESSES[name]}:3011", name, True) for name in HOSTS)


def routing(name: str) -> RouterState:
    return RouterState(f"{ADDRESSES[name]}:3010", name=name, pid=3000, masters=KNOWN)


def healthy() -> ClusterStatus:
    """The router on h1, backup routers on the others."""
    return ClusterStatus(
        routers=(routing("h1"),),
        backup_routers=(routing("h2"), routing("h3")),
        masters=tuple(
            MasterState(m.address, name=m.name, serving=True, role="leader" if m.name == "h1" else "follower")
            for m in KNOWN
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
    status_table.show(status, as_json=False)
    rows = [line.split() for line in capsys.readouterr().out.splitlines()]
    return [" ".join(row[3:-1]) for row in rows if row[1] == "slave"]


def test_a_backup_router_is_a_word_beside_its_slave(capsys: pytest.CaptureFixture[str]) -> None:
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
        ({"voters": (1, 2, 3, 4)}, "only 3 of 4 masters have reported .*"),
        ({"router_problems": ("no handshake",)}, "the master h1 cannot report to a router: no handshake"),
        ({"leader": 1, "term": 4}, "the masters do not agree on the leader"),
        ({"pid": 7}, "the slave h1 watches pid 0, but its master has pid 7"),
    ],
)
def test_a_master_that_does_not_fit_the_others_is_one_problem(change: dict[str, object], problem: str) -> None:
    first, *others = healthy().masters
    (found,) = dataclasses.replace(healthy(), masters=(dataclasses.replace(first, **change), *others)).problems()
    assert re.fullmatch(problem, found)
