"""Two runs of the same differ by noise, and what really changed is told from it."""

import json
import random
from pathlib import Path

import pytest
from click.testing import CliRunner

from chaos.cli import cli
from chaos.errors import CannotRun
from chaos.measures.bootstrap import Trend, difference
from chaos.report.compare import read_report
from chaos.report.json import VERSION

pytestmark = pytest.mark.seconds


def waits(seed: int, factor: float = 1.0, count: int = 12) -> list[float]:
    """As failovers have them, in ms."""
    chance = random.Random(seed)
    return [factor * chance.lognormvariate(3, 0.4) for _ in range(count)]


def test_equal_sides_hardly_ever_differ() -> None:
    found = [difference(waits(seed), waits(seed + 1000)).change for seed in range(100)]
    assert found.count(Trend.NOISE) >= 95


def test_three_times_as_long_is_worse_and_the_other_way_round_better() -> None:
    assert difference(waits(1), waits(2, 3)).change is Trend.WORSE
    assert difference(waits(1, 3), waits(2)).change is Trend.BETTER
    assert difference(waits(1), waits(2, 3), more_is_better=True).change is Trend.BETTER


def test_four_values_are_too_few_to_compare() -> None:
    assert difference(waits(1, count=4), waits(2, 9)).change is Trend.TOO_FEW


def report(path: Path, factor: float, verdict: str = "pass", target: str = "leader", kills: int = 12) -> str:
    faults = [
        {
            "kind": "kill",
            "target": target,
            "downtime_ms": {"writes": write, "timeline": timeline},
            "posts_per_second": 600.0 + n,
            "longest_wait_ms": {"writes": write, "timeline": timeline, "course": 200.0, "reads": timeline},
            "course_disconnected": True,
            "crowd_ms": None,
            "sham_ms": {"writes": 5.0 + n / 10},
            "baseline_wait_ms": 0,
        }
        for n, (write, timeline) in enumerate(zip(waits(1, factor), waits(2), strict=True))
    ]
    reasons = [] if verdict == "pass" else ["[/red] h2 hangs"]
    path.write_text(json.dumps({"version": VERSION, "verdict": verdict, "reasons": reasons, "faults": faults[:kills]}))
    return str(path)


@pytest.mark.parametrize(("kills", "status"), [(0, 0), (4, 0), (5, 2)])
def test_each_fault_that_is_too_rare_to_show_a_regression_is_named(tmp_path: Path, kills: int, status: int) -> None:
    files = report(tmp_path / "one.json", 1), report(tmp_path / "slower.json", 80, kills=kills)
    slaves = read_report(Path(report(tmp_path / "slaves.json", 1, target="slave")))["faults"]
    for file in map(Path, files):
        run = read_report(file)
        file.write_text(json.dumps(run | {"faults": run["faults"] + slaves}))
    found = CliRunner().invoke(cli, ["compare", *files])
    assert (found.exit_code, "not judged: kill of leader; raise --windows" in found.output) == (status, status == 0)


def test_the_table_and_the_exit_status_show_a_regression(tmp_path: Path) -> None:
    one, slower = report(tmp_path / "one.json", 1), report(tmp_path / "slower.json", 4)
    found = CliRunner().invoke(cli, ["compare", one, slower])
    writes, timelines, reads = (line.rstrip() for line in found.output.splitlines() if "kill of leader" in line)
    assert writes.endswith("worse")
    assert timelines.endswith("no more than noise")
    assert reads.startswith("kill of leader, longest")
    assert found.exit_code == 2
    assert CliRunner().invoke(cli, ["compare", slower, one]).exit_code == 0


@pytest.mark.parametrize(
    ("before", "after", "factor", "status"),
    [
        ("pass", "fail", 1, 1),
        ("pass", "too slow", 1, 2),
        ("pass", "no verdict", 1, 3),
        ("pass", "fail", 4, 1),
        ("pass", "no verdict", 4, 2),
        ("fail", "pass", 1, 0),
    ],
)
def test_both_verdicts_come_first_and_only_a_second_run_that_passed_is_a_success(
    tmp_path: Path, before: str, after: str, factor: float, status: int
) -> None:
    files = report(tmp_path / "before.json", 1, before), report(tmp_path / "after.json", factor, after)
    found = CliRunner().invoke(cli, ["compare", *files])
    verdicts, reason, *_ = found.output.splitlines()
    assert verdicts == f"verdicts: {before} before, {after} after"
    assert reason.endswith(": [/red] h2 hangs")
    assert found.exit_code == status


def test_runs_without_a_common_fault_are_refused_after_their_verdicts(tmp_path: Path) -> None:
    files = report(tmp_path / "leader.json", 1), report(tmp_path / "slave.json", 1, target="slave")
    found = CliRunner().invoke(cli, ["compare", *files])
    assert found.output == "verdicts: pass before, pass after\n"
    assert isinstance(found.exception, CannotRun)
    assert "--plan" in str(found.exception)


def test_a_file_that_is_not_a_report_is_refused(tmp_path: Path) -> None:
    with pytest.raises(Exception, match=r"`sns-chaos report .*` makes it"):
        CliRunner().invoke(
            cli, ["compare", str(tmp_path), str(tmp_path)], catch_exceptions=False, standalone_mode=False
        )
