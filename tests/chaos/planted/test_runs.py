"""`sns-chaos run` finds each planted bug of table.py, blames the right line, and raises no false alarm."""

import asyncio
import json
import os
import re
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from chaos.records.journal import read_journal
from chaos.records.load import LIGHTEST, STOPPED_SECONDS
from chaos.records.plan import Plan
from tests.chaos.planted import bugs
from tests.chaos.planted.planting import cluster_with
from tests.chaos.planted.table import CASES, KILL_LEADER, Case, plan
from tinysns.domain.events import DataDiffers
from tinysns.local.local_cluster import LocalCluster, until

pytestmark = [pytest.mark.cluster, pytest.mark.minutes]

_RESTART_SECONDS = 0.1


@dataclass(frozen=True, slots=True)
class Result:
    status: int
    printed: str
    report: dict[str, Any]

    @property
    def problems(self) -> dict[str, str]:
        """The problem of each broken line."""
        return {check["title"]: check["problem"] for check in self.report["checks"] if check["problem"]}


@pytest.fixture
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("planted")  # the name of a test is too long for the paths of sockets


def run_chaos(cluster: LocalCluster, faults: Plan, options: str = "") -> Result:
    """Run the command with the lightest load. Restart each slave or router that ends, as systemd does."""
    folder = cluster.folder
    (folder / "plan.json").write_text(faults.to_json())
    command = [Path(sys.executable).with_name("sns-chaos"), "run", "--local", "--plan", folder / "plan.json"]
    command += ["--output", folder / bugs.RUNS, *str(LIGHTEST).split(), *options.split()]
    environment = os.environ | {"SNS_CONFIG": str(folder / "h1/client.toml")}
    with (folder / "printed.txt").open("w") as output:
        runner = subprocess.Popen(command, env=environment, stdout=output, stderr=output)
    try:
        while not _has_ended(runner):
            for name in ("router", *cluster.names):
                cluster.revive(name)
    finally:
        runner.kill()  # its clients end with it
        runner.wait()
    printed, report = (folder / "printed.txt").read_text(), folder / bugs.RUNS / "latest/report.json"
    print(printed)  # pytest shows it if the test fails
    assert report.exists(), "the run has no report"
    return Result(runner.returncode, printed, json.loads(report.read_text()))


def _has_ended(process: subprocess.Popen[bytes]) -> bool:
    try:
        process.wait(_RESTART_SECONDS)
    except subprocess.TimeoutExpired:
        return False
    return True


def _words(text: str) -> str:
    return " ".join(text.split())


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.bug.wrong.__name__)
def test_a_planted_bug_breaks_its_line_which_names_the_evidence(case: Case, folder: Path) -> None:
    with cluster_with([case.bug], folder) as cluster:
        result = run_chaos(cluster, case.plan, case.options)
    assert (result.status, result.report["verdict"]) == (1, "fail")
    crashed = json.loads(file.read_text()) if (file := folder / bugs.CRASHED).exists() else {}
    evidence = case.evidence.format(target=result.report["faults"][0]["host"], **crashed)
    assert re.search(evidence, result.problems.get(case.line, ""), re.DOTALL)
    assert _words(f"broken {case.line}: {result.problems[case.line]}") in _words(result.printed)
    assert result.problems.keys() <= {case.line, *case.may_also_break}
    events = [entry.event for entry in read_journal(folder / bugs.RUNS / "latest")]
    assert any(events), "the run has no journal"
    assert {event.host for event in events if isinstance(event, DataDiffers) and event.host} <= {*case.may_blame}


def test_without_a_bug_every_line_holds(folder: Path) -> None:
    faults = plan("kill:leader", "kill:standby", "kill:router", "kill:slave", seconds=STOPPED_SECONDS / 4)
    with cluster_with([], folder) as cluster:
        result = run_chaos(cluster, faults)
    assert (result.status, result.report["verdict"]) == (0, "pass")
    for check in result.report["checks"]:
        assert f"held  {check['title']}" in result.printed


def test_a_standby_that_turns_slow_and_steps_aside_is_a_warning(folder: Path) -> None:
    with cluster_with([bugs.slow_database_after_fault], folder, hosts=4) as cluster:
        result = run_chaos(cluster, plan("kill:leader", "kill:leader", seconds=10, offset=0.2))
    assert (result.status, result.report["verdict"]) == (0, "pass")
    assert "h1" in result.report["warning"]


def test_a_host_that_is_aside_from_the_start_is_a_warning(folder: Path) -> None:
    with cluster_with([bugs.slow_database], folder, hosts=4) as cluster:
        asyncio.run(_write_until_aside(cluster, "h1"))
        result = run_chaos(cluster, KILL_LEADER)
    assert (result.status, result.report["verdict"]) == (0, "pass")
    assert "h1" in result.report["warning"]


async def _write_until_aside(cluster: LocalCluster, host: str) -> None:
    """Only writes show that a database is slow."""
    async with cluster.client() as client:
        session = client.session()

        async def is_aside() -> bool:
            await session.login("ann")
            status = await cluster.master_status(host)
            return status is not None and status.aside

        await until(is_aside, f"{host} steps aside")
