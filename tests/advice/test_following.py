"""Each test causes a problem, follows the printed advice, and finds a healthy cluster. It restarts nothing else."""

import errno
import itertools
import re
import shutil
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.advice import faults
from tests.advice.commands import Operator, run_command_in, until
from tests.advice.faults import switched_off
from tinysns.cli import why
from tinysns.domain.advice import Place
from tinysns.domain.problems import Code

pytestmark = pytest.mark.cluster

BY_ITSELF = "it recovers by itself"
MIB = 1 << 20


def data_of(operator: Operator, host: str) -> Path:
    return operator.cluster.folder / host / "data"


def largest_in(step: str) -> Path:
    """Run the `du` of this step. Return the largest folder that it lists, apart from the disk and the data."""
    *lines, _ = (line.split("\t") for line in run_command_in(step).splitlines())
    kept = re.search(r"none in (\S+?)[;,]? ", f"{step} ")[1]
    factors = {"K": 1 << 10, "M": MIB}
    sizes = {Path(path): float(size.rstrip("KM")) * factors.get(size[-1], 1) for size, path in lines}
    return max((path for path in sizes if not path.is_relative_to(kept)), key=sizes.__getitem__)


def fill(mount: Path, *, but_bytes: int) -> None:
    (mount / "junk").mkdir()
    (mount / "junk/large").write_bytes(bytes(shutil.disk_usage(mount).free - but_bytes))


def use_up_inodes(mount: Path, *, but: int) -> None:
    (mount / "junk").mkdir()
    for number in itertools.count():
        try:
            (mount / f"junk/{number}").touch()
        except OSError as e:
            if e.errno != errno.ENOSPC:
                raise
            break
    for number in range(but):
        (mount / f"junk/{number}").unlink()


@pytest.mark.programs
@pytest.mark.parametrize("kind", ["router", *(pytest.param(k, marks=pytest.mark.minutes) for k in ("master", "peers"))])
def test_ending_the_listed_process_frees_a_port(operator: Operator, kind: str) -> None:
    if shutil.which("ss") is None:
        pytest.skip("it needs ss; install iproute2")
    if kind == "peers":  # the relay of a playground listens at this port, on other addresses
        operator.place = Place.PLAYGROUND
    with ExitStack() as stack:
        with switched_off(operator.cluster, "h2"):
            holder = stack.enter_context(faults.port_taken(getattr(operator.cluster.hosts["h2"], kind)))
        step = operator.finds(Code.PORT_TAKEN, "h2")
        assert set(re.findall(r"pid=(\d+)", run_command_in(step))) == {str(holder.pid)}
        holder.kill()
        operator.finds_recovery("h2")


@pytest.mark.minutes
def test_a_slave_without_systemd_also_leaves_its_reason(operator: Operator) -> None:
    cluster = operator.cluster
    with ExitStack() as stack:
        with switched_off(cluster, "h2"):
            stack.enter_context(faults.port_taken(cluster.hosts["h2"].slave))
        until(lambda: why.explain(cluster.folder / "h2"), lambda lines: ("code", Code.PORT_TAKEN) in lines)
    cluster.kill("h2")  # it leaves its reason before it exits, and `revive` skips a slave that still runs
    cluster.revive("h2")
    operator.finds_recovery("h2")


@pytest.mark.minutes
def test_a_master_starts_when_its_data_folder_is_back(operator: Operator) -> None:
    data = data_of(operator, "h2")
    with switched_off(operator.cluster, "h2"):
        away = data.rename(data.with_name("away"))
    try:
        assert BY_ITSELF in operator.finds(Code.DATA_FOLDER_MISSING, "h2")
    finally:
        away.rename(data)
    operator.finds_recovery("h2")


@pytest.mark.minutes
@pytest.mark.root
@pytest.mark.parametrize(("name", "code"), [("disk", Code.DATA_FOLDER_MISSING), ("disk/data", Code.DATA_FOLDER_EMPTY)])
def test_unmounting_the_named_disk_uncovers_the_data(operator: Operator, name: str, code: Code) -> None:
    with faults.on_small_disk(operator.cluster, "h2"), ExitStack() as stack:
        with switched_off(operator.cluster, "h2"):
            stack.enter_context(faults.covered(operator.cluster.folder / "h2" / name))
        step = operator.finds(code, "h2")
        with switched_off(operator.cluster, "h2"):  # the step ends with a restart
            run_command_in(step)
        operator.finds_recovery("h2")


@pytest.mark.minutes
def test_a_master_starts_with_a_restored_membership(operator: Operator) -> None:
    with ExitStack() as stack:
        with switched_off(operator.cluster, "h2"):
            stack.enter_context(faults.damaged(data_of(operator, "h2") / "cluster.json"))
        assert BY_ITSELF in operator.finds(Code.MEMBERSHIP_DAMAGED, "h2")
    operator.finds_recovery("h2")


@pytest.mark.minutes
def test_a_master_starts_with_an_incarnation_above_those_in_its_journal(operator: Operator) -> None:
    file = data_of(operator, "h2") / "incarnation"
    with switched_off(operator.cluster, "h2"):
        file.write_text("")
    try:
        assert BY_ITSELF in operator.finds(Code.INCARNATION_DAMAGED, "h2")
    finally:
        journal = (operator.cluster.folder / "h2.log").read_text()
        file.write_text(str(max(map(int, re.findall(r"incarnation (\d+)", journal))) + 1))
    operator.finds_recovery("h2")


@pytest.mark.minutes
@pytest.mark.parametrize("when", ["at the start", "while it runs"])
def test_ending_the_named_process_unlocks_the_database(operator: Operator, when: str) -> None:
    cluster = operator.cluster
    with ExitStack() as stack:
        with switched_off(cluster, *(["h2"] if when == "at the start" else [])):
            holder = stack.enter_context(faults.database_locked(data_of(operator, "h2")))
        faults.write(cluster)
        assert BY_ITSELF in operator.finds(Code.STATE_LOCKED, "h2")
        until(lambda: " ".join(operator.status().get("problems", ())), lambda text: str(holder.pid) in text)
        holder.kill()
        operator.finds_recovery("h2")


@pytest.mark.minutes
def test_a_master_starts_when_the_other_process_has_ended(operator: Operator) -> None:
    with ExitStack() as stack:
        with switched_off(operator.cluster, "h2"):
            holder = stack.enter_context(faults.log_locked(data_of(operator, "h2")))
        assert BY_ITSELF in operator.finds(Code.ALREADY_RUNNING, "h2")
        holder.kill()
        operator.finds_recovery("h2")


@pytest.mark.minutes
@pytest.mark.root
@pytest.mark.parametrize("free_mb", [36, 4], ids=["the master runs", "the master waits"])
def test_deleting_the_listed_files_repairs_a_full_disk(operator: Operator, free_mb: int) -> None:
    with faults.on_small_disk(operator.cluster, "h2"):
        operator.finds_all_healthy()
        fill(operator.cluster.folder / "h2/disk", but_bytes=free_mb * MIB)
        shutil.rmtree(largest_in(operator.finds(Code.DISK_FULL, "h2")))
        operator.finds_recovery("h2")


@pytest.mark.minutes
@pytest.mark.root
@pytest.mark.parametrize("free", [100, 0], ids=["the master runs", "the master waits"])
def test_deleting_the_listed_files_frees_inodes(operator: Operator, free: int) -> None:
    with faults.on_small_disk(operator.cluster, "h2"):
        operator.finds_all_healthy()
        use_up_inodes(operator.cluster.folder / "h2/disk", but=free)
        shutil.rmtree(largest_in(operator.finds(Code.INODES_USED_UP, "h2")))
        operator.finds_recovery("h2")


@pytest.mark.minutes
@pytest.mark.root
def test_the_named_hosts_explain_a_quorum_without_space(operator: Operator) -> None:
    cluster, hosts = operator.cluster, ("h2", "h3")
    with faults.on_small_disk(cluster, "h2"), faults.on_small_disk(cluster, "h3"):
        operator.finds_all_healthy()
        for host in hosts:
            fill(cluster.folder / host / "disk", but_bytes=36 * MIB)
        assert "`sns why`" in operator.finds(Code.QUORUM_LACKS_SPACE, "h1")
        steps = [until(lambda h=host: operator.steps_of_why(h), lambda s: Code.DISK_FULL in s) for host in hosts]
        for of_host in steps:
            shutil.rmtree(largest_in(of_host[Code.DISK_FULL]))
        operator.finds_recovery("h1")


@pytest.mark.minutes
def test_bringing_back_the_named_voters_restores_the_quorum(operator: Operator) -> None:
    for host in ("h2", "h3"):
        operator.cluster.kill_host(host)
    step = until(operator.steps_of_status, lambda steps: [*steps] == [Code.VOTERS_DOWN, Code.HOST_SILENT])
    own = until(lambda: operator.steps_of_why("h1"), lambda steps: [*steps] == [Code.VOTERS_DOWN])
    assert own[Code.VOTERS_DOWN] == step[Code.VOTERS_DOWN]
    for host in re.findall(r"\bh\d\b", own[Code.VOTERS_DOWN]):
        operator.cluster.revive_host(host)
    operator.finds_recovery("h1")


@pytest.mark.minutes
def test_starting_a_silent_host_repairs_it(operator: Operator) -> None:
    operator.place = Place.PLAYGROUND
    operator.cluster.kill_host("h3")
    step = until(operator.steps_of_status, lambda steps: [*steps] == [Code.HOST_SILENT])[Code.HOST_SILENT]
    assert operator.steps_of_why("h3") == {Code.UNIT_SILENT: step.replace("h3", "this host")}
    (host,) = re.findall(r"\bh\d\b", step)
    operator.cluster.revive_host(host)
    operator.finds_recovery("h3")


@pytest.mark.minutes
def test_emptying_the_folder_of_cuts_reconnects_a_host(operator: Operator) -> None:
    operator.place = Place.PLAYGROUND
    operator.cluster.cuts.file(["h3"]).touch()
    (folder,) = re.findall(r"empty its folder `(\w+)`", operator.finds(Code.NETWORK_CUT, "h3"))
    for file in (operator.cluster.folder / folder).iterdir():
        file.unlink()
    operator.finds_recovery("h3")
