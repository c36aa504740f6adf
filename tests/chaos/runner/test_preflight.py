"""The runner calls the addresses that answer, and injects faults only into a cluster that the user has named."""

import itertools
import math
from dataclasses import replace
from pathlib import Path

import pytest

from chaos.errors import CannotRun
from chaos.hosts.inventory import ANY, Inventory
from chaos.hosts.status import ClusterView
from chaos.runner import preflight
from tests.chaos.fake_hosts import HOSTS, cluster

PRIVATE, PUBLIC = "10.0.0.", "192.0.2."
BEHIND_NAT = Inventory(Path("mine.yml"), tuple(replace(host, public_ip=f"{PUBLIC}{host.rank}") for host in HOSTS))


def answer_at(monkeypatch: pytest.MonkeyPatch, *prefixes: str) -> None:
    def look(inventory: Inventory) -> ClusterView:
        pairs = zip(inventory.hosts, cluster().masters, strict=True)
        return ClusterView(
            (), tuple(replace(m, pid=int(host.master.startswith(prefixes))) for host, m in pairs), (), ()
        )

    monkeypatch.setattr(preflight, "look", look)
    monkeypatch.setattr(preflight, "_AGAIN_SECONDS", 0)


@pytest.mark.parametrize(
    ("reached", "called"),
    [((PUBLIC,), PUBLIC), ((PRIVATE,), PRIVATE), ((PRIVATE, PUBLIC), PRIVATE), ((f"{PRIVATE}1", PUBLIC), PUBLIC)],
)
def test_clients_call_the_addresses_that_answer(
    monkeypatch: pytest.MonkeyPatch, reached: tuple[str, ...], called: str
) -> None:
    answer_at(monkeypatch, *reached)
    h2 = preflight.choose_addresses(BEHIND_NAT).host("h2")
    assert (h2.router, h2.master, h2.slave) == tuple(f"{called}2:{port}" for port in (3010, 3011, 3012))
    assert h2.service_ip == f"{PRIVATE}2", "packet filters on the hosts need it"


def test_the_addresses_that_do_not_answer_are_named(monkeypatch: pytest.MonkeyPatch) -> None:
    answer_at(monkeypatch)
    with pytest.raises(CannotRun, match=f"{PRIVATE}1, .*{PUBLIC}4 .*3010.*firewall") as refusal:
        preflight.check_healthy(BEHIND_NAT, 60)
    assert "deploy" not in str(refusal.value)


def close(monkeypatch: pytest.MonkeyPatch, ending: str, looks: float = math.inf) -> None:
    """Processes whose address has this ending answer only after this number of looks."""
    counter = itertools.count()

    def look(_: Inventory) -> ClusterView:
        view, is_closed = cluster(), next(counter) < looks
        return ClusterView(
            *(
                tuple(
                    type(one)(one.address, "connection refused", one.name)
                    if is_closed and one.address.endswith(ending)
                    else one
                    for one in processes
                )
                for processes in (view.routers, view.masters, view.slaves, view.backup_routers)
            )
        )

    monkeypatch.setattr(preflight, "look", look)


@pytest.mark.parametrize("ending", [":3010", ":3011", ":3012", "3:3012"])
def test_a_port_that_is_closed_on_all_hosts_or_on_one_is_named(monkeypatch: pytest.MonkeyPatch, ending: str) -> None:
    close(monkeypatch, ending)
    with pytest.raises(CannotRun, match=f"answers at .*{ending}: .*firewall") as refusal:
        preflight.check_healthy(BEHIND_NAT, 0)
    assert "deploy" not in str(refusal.value)


def test_masters_that_are_still_starting_get_time(monkeypatch: pytest.MonkeyPatch) -> None:
    close(monkeypatch, ":3011", looks=2)
    preflight.check_healthy(Inventory(Path("mine.yml"), tuple(replace(h, allowed_cluster=ANY) for h in HOSTS)), 60)


def test_faults_need_the_id_of_this_cluster(monkeypatch: pytest.MonkeyPatch) -> None:
    def allowing(allowed: str) -> Inventory:
        return Inventory(Path("mine.yml"), tuple(replace(host, allowed_cluster=allowed) for host in HOSTS))

    masters = tuple(replace(master, cluster_id="this") for master in cluster().masters)
    monkeypatch.setattr(preflight, "look", lambda _: replace(cluster(), masters=masters))
    preflight.check_healthy(allowing("this"), 0)
    for allowed in ("", "another"):
        with pytest.raises(CannotRun, match="--allow this"):
            preflight.check_healthy(allowing(allowed), 0)
