"""A fault that lasts can be undone by the host alone before it is done, and is undone once and for all."""

import subprocess
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, ClassVar, cast

import pytest

from chaos.faults import FAULTS, lasting
from chaos.faults.lasting import Lasting, Place, undo_all
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import RemoteError
from chaos.records.kinds import Target
from tests.chaos.fake_hosts import FakeHosts, cluster
from tests.docs.pages import blocks
from tests.namespaces import unshare
from tests.waiting import wait_until
from tinysns.local import keeper

pytestmark = pytest.mark.seconds

NAME = "sns-chaos-mark-standby"


class Mark(Lasting):
    """Makes a file, beside which it must find the script that removes it."""

    kind: ClassVar[str] = "mark"
    folder: ClassVar[Path]
    proved: ClassVar[str] = "true"

    def possible(self, host: InventoryHost) -> str:
        return f"test -d {self.folder} || {{ echo 'there is no folder' >&2; exit 1; }}"

    def do(self, place: Place) -> str:
        return f"grep -q mark {self.folder}/{NAME}.sh && touch {self.folder}/mark"

    def proof(self, place: Place) -> str:
        return f"{self.proved}; ls {self.folder}/mark"

    def undo(self, place: Place) -> str:
        return f"rm -f {self.folder}/mark"


@pytest.fixture
def fault(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Mark:
    """On a machine whose systemd only writes down what it was asked for."""
    for command in ("systemd-run", "systemctl"):
        (tmp_path / command).write_text(f'#!/bin/sh\necho {command} "$@" >> {tmp_path}/asked\n')
        (tmp_path / command).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    monkeypatch.setattr(lasting, "FOLDER", str(tmp_path))
    monkeypatch.setattr(Mark, "folder", tmp_path, raising=False)
    return Mark(Target.STANDBY)


def test_the_undo_timer_is_set_before_the_fault_is_injected(fault: Mark) -> None:
    victim = fault.choose(cluster(), 0.0)
    injection = fault.inject(FakeHosts(), victim, undo_seconds=21.5)
    assert (fault.folder / "mark").exists()
    assert injection.evidence == f"{fault.folder}/mark"
    assert f"--unit={NAME}" in (fault.folder / "asked").read_text()
    assert "--on-active=21.5" in (fault.folder / "asked").read_text()
    subprocess.run(("sh", fault.folder / f"{NAME}.sh"), check=True)  # as the timer does
    assert not (fault.folder / "mark").exists()
    assert fault.revert(FakeHosts(), victim) == ""  # there is nothing left to do


def test_undoing_names_the_fault_and_cancels_the_timer(fault: Mark) -> None:
    victim = fault.choose(cluster(), 0.0)
    fault.inject(FakeHosts(), victim)
    assert fault.revert(FakeHosts(), victim) == f"{fault.folder}/mark"
    assert not (fault.folder / "mark").exists()
    assert f"systemctl stop {NAME}.timer" in (fault.folder / "asked").read_text()
    assert fault.revert(FakeHosts(), victim) == ""


def test_a_fault_without_proof_is_undone_at_once(fault: Mark, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Mark, "proved", "echo nothing happened >&2; false")
    with pytest.raises(RemoteError, match="nothing happened"):
        fault.inject(FakeHosts(), fault.choose(cluster(), 0.0))
    assert not (fault.folder / "mark").exists()
    assert not (fault.folder / f"{NAME}.sh").exists()


def test_the_next_runner_undoes_the_faults_of_a_dead_one(fault: Mark) -> None:
    fault.inject(FakeHosts(), fault.choose(cluster(), 0.0))
    assert undo_all(FakeHosts()) == ["mark-standby on h1 was undone"]
    assert not (fault.folder / "mark").exists()
    assert undo_all(FakeHosts()) == []


@pytest.fixture
def playground(fault: Mark, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeHosts]:
    """Hosts without systemd. All that they start inherits a variable, by which `leftovers` finds it."""
    hosts = FakeHosts()
    hosts.host = replace(hosts.host, playground=str(fault.folder))
    monkeypatch.setattr(Mark, "folder", fault.folder / "h1/chaos")
    fault.folder.mkdir(parents=True)
    monkeypatch.setenv("STARTED_BY", hosts.host.playground)
    yield hosts
    keeper.kill_all(hosts.host.playground, "STARTED_BY")


def leftovers(hosts: FakeHosts) -> list[str]:
    found = []
    for file in Path("/proc").glob("[0-9]*/environ"):
        with suppress(OSError):  # the process has exited, or belongs to another user
            if f"STARTED_BY={hosts.host.playground}\0".encode() in file.read_bytes():
                found.append(file.parent.name)
    return found


@pytest.mark.programs
@pytest.mark.parametrize("end", ["revert", "next runner", "playground stops"])
def test_the_undo_timer_of_a_playground_does_not_outlive_its_fault(
    fault: Mark, playground: FakeHosts, end: str
) -> None:
    victim = fault.choose(cluster(), 0.0)
    for _ in range(2):  # the second timer replaces the first
        fault.inject(playground, victim, undo_seconds=1800)
    assert leftovers(playground)
    if end == "revert":
        fault.revert(playground, victim)
    elif end == "next runner":
        undo_all(playground)
    else:
        keeper.kill_all(playground.host.playground)
    wait_until(lambda: not leftovers(playground), "the timer has exited")


@pytest.mark.programs
def test_the_undo_timer_of_a_playground_undoes_the_fault_of_a_dead_runner(fault: Mark, playground: FakeHosts) -> None:
    fault.inject(playground, fault.choose(cluster(), 0.0), undo_seconds=2)
    wait_until(lambda: not (fault.folder / "mark").exists() and not leftovers(playground), "the fault is undone")


def test_a_host_that_does_not_support_a_fault_reports_why(fault: Mark, monkeypatch: pytest.MonkeyPatch) -> None:
    assert fault.available(FakeHosts()) == ""
    monkeypatch.setattr(Mark, "folder", fault.folder / "none")
    assert fault.available(FakeHosts()) == "on h1, there is no folder"


@pytest.mark.parametrize("name", [name for name, fault in FAULTS.items() if isinstance(fault, Lasting)], ids=str)
def test_every_script_has_valid_shell_syntax(name: tuple[str, str]) -> None:
    fault = cast(Lasting, FAULTS[name])
    victim = fault.choose(cluster(readers=1), 0.5)
    place = lasting._place(FakeHosts(victim.before.pid), victim)
    for script in (fault.possible(place.host), fault.do(place), fault.proof(place), fault.undo(place)):
        subprocess.run(("sh", "-n", "-c", f"{fault.prelude(place.host)}\n{script}"), check=True)


@pytest.mark.root
def test_the_example_fault_in_the_docs_works() -> None:
    (code,) = (block for block in blocks("CONTRIBUTING.md", ("python",)) if "(Lasting)" in block)
    assert len(code.splitlines()) < 40
    names: dict[str, Any] = {}
    exec(code, names)
    fault: Lasting = names["Route"](Target.STANDBY)
    place = lasting._place(FakeHosts(), fault.choose(cluster(), 0.5))
    steps = (fault.undo(place), fault.do(place), fault.proof(place), fault.undo(place), fault.undo(place))
    subprocess.run((*unshare("--net"), "sh", "-euc", "\n".join(steps)), check=True)  # only a host gets the route
    gone = subprocess.run((*unshare("--net"), "sh", "-euc", fault.proof(place)), check=False)
    assert gone.returncode


def test_a_partial_partition_is_between_the_leader_and_one_standby() -> None:
    victim = FAULTS["partial", "leader"].choose(cluster(leader=2), 0.4)
    assert (victim.host, victim.apart_from) == ("h2", ("h3",))


def test_a_split_leaves_no_quorum_on_either_side() -> None:
    victim = FAULTS["split", "leader"].choose(cluster(leader=2), 0.4)
    assert (victim.host, victim.together_with, victim.apart_from) == ("h2", ("h1",), ("h3", "h4"))


def test_a_split_counts_voters_and_leaves_the_readers_with_the_majority() -> None:
    victim = FAULTS["split", "leader"].choose(cluster(leader=2, readers=1), 0.4)
    assert (victim.host, victim.together_with, victim.apart_from) == ("h2", (), ("h1", "h3", "h4"))


def test_a_host_whose_switch_the_inventory_does_not_name_keeps_its_power() -> None:
    assert "no power_off and power_on of h1, h2, h3, h4" in FAULTS["power", "leader"].available(FakeHosts())
