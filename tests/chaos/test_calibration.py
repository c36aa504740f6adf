"""The report reads stalls of a known length, and needs no more memory for a long run."""

import json
import sys
import tracemalloc
from pathlib import Path

import pytest

from chaos.capacity import LIGHTEST
from chaos.checks.bootstrap import interval
from chaos.report import build
from chaos.report.summary import summary
from tests.chaos.factories import MS, S
from tests.chaos.simulated_run import SHAM_NS, SIGNAL_NS, WINDOW_NS, simulate

pytestmark = pytest.mark.seconds


def report_of(folder: Path, **options: object) -> dict:
    simulate(folder, **options)
    build(folder)
    return json.loads((folder / "report.json").read_text())


@pytest.mark.usefixtures("empty_picture")
def test_a_stall_of_50_ms_is_the_downtime_of_every_client(tmp_path: Path) -> None:
    report = report_of(tmp_path)
    assert (report["verdict"], report["warning"]) == ("pass", "")
    (fault,) = report["faults"]
    assert fault["probe_ms"] == pytest.approx({"writes": 52, "course": 53, "timeline": 53}, abs=2)
    assert fault["sham_ms"] == pytest.approx({"writes": 5, "course": 6, "timeline": 6}, abs=2)


@pytest.mark.usefixtures("empty_picture")
def test_a_stall_one_second_after_the_kill_is_in_the_summary(tmp_path: Path) -> None:
    report = report_of(tmp_path, stalls=[(SIGNAL_NS, 50 * MS), (SIGNAL_NS + S, 300 * MS)])
    (fault,) = report["faults"]
    assert fault["probe_ms"]["writes"] < 60
    assert 280 <= fault["longest_ms"]["writes"] <= 303
    slowest = f"post took {fault['longest_ms']['writes']:.0f} ms (kill of leader on h1; 3 ms without a fault)"
    assert slowest in report["summary"][-1]


@pytest.mark.parametrize(
    ("targets", "sentence"),
    [
        (["available"], "The leader was killed only by kill-again of leader."),
        (["available", "available"], "The leader was killed once, not counting kill-again of leader."),
    ],
)
@pytest.mark.usefixtures("empty_picture")
def test_the_summary_names_other_faults_that_kill_the_leader(tmp_path: Path, targets: list[str], sentence: str) -> None:
    simulate(tmp_path, targets)
    record = tmp_path / "run.jsonl"
    record.write_text(record.read_text().replace('"kind": "kill"', '"kind": "kill-again"', 1))
    assert summary(build(tmp_path))[1].startswith(sentence)


@pytest.mark.usefixtures("empty_picture")
def test_the_worst_fault_is_one_after_which_writers_never_continued(tmp_path: Path) -> None:
    simulate(tmp_path, ["slave", "router"])
    probe = tmp_path / "history/probe-1.jsonl"
    lines = probe.read_text().splitlines(keepends=True)
    probe.write_text("".join(line for line in lines if json.loads(line)["t"] < WINDOW_NS + SIGNAL_NS))
    assert summary(build(tmp_path))[1].endswith("worst fault was kill of router, once. Writers never continued.")


@pytest.mark.parametrize(
    ("idle_cores", "load", "advice"),
    [(0.1, "--writers 3", str(LIGHTEST)), (0.1, str(LIGHTEST), "more cores"), (1.5, "--writers 3", "of the hosts")],
)
@pytest.mark.usefixtures("empty_picture")
def test_shams_as_slow_as_kills_are_too_busy_and_the_advice_fits_the_run(
    tmp_path: Path, idle_cores: float, load: str, advice: str
) -> None:
    report = report_of(tmp_path, stalls=[(SHAM_NS, 60 * MS), (SIGNAL_NS, 50 * MS)], idle_cores=idle_cores, load=load)
    assert (report["verdict"], report["too_busy"]) == ("pass", True)
    assert "too busy to measure" in report["warning"]
    assert advice in report["warning"]
    assert report["warning"] in (tmp_path / "report.html").read_text()


def cost_of_checks(folder: Path, windows: int) -> tuple[int, int]:
    """Return the Python calls and the peak memory of a report. Unlike time, they do not depend on the machine."""
    simulate(folder, ["available"] * windows)
    calls = 0

    def count(*_: object) -> None:
        nonlocal calls
        calls += 1

    tracemalloc.start()
    sys.setprofile(count)
    try:
        assert build(folder).verdict.reasons == ()
        return calls, tracemalloc.get_traced_memory()[1]
    finally:
        sys.setprofile(None)
        tracemalloc.stop()


@pytest.mark.minutes
@pytest.mark.usefixtures("empty_picture")
def test_ten_times_the_length_takes_ten_times_the_work_and_little_more_memory(tmp_path: Path) -> None:
    report_of(tmp_path / "imports")
    short_calls, short_bytes = cost_of_checks(tmp_path / "short", 2)
    long_calls, long_bytes = cost_of_checks(tmp_path / "long", 20)
    assert long_calls <= 10 * short_calls
    assert long_bytes <= 1.5 * short_bytes


def test_the_interval_for_the_faults_of_a_day_needs_little_memory() -> None:
    tracemalloc.start()
    try:
        assert interval([float(n % 100) for n in range(2880)]) == pytest.approx((48, 51), abs=1)
        assert tracemalloc.get_traced_memory()[1] < 20 * 2**20
    finally:
        tracemalloc.stop()
