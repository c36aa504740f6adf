"""The report reads stalls of a known length, and needs no more memory for a long run."""

import json
import re
import sys
import tracemalloc
from pathlib import Path

import pytest

from chaos.measures.bootstrap import difference
from chaos.records.load import LIGHTEST
from chaos.report import build
from chaos.report.summary import summary
from tests.chaos.factories import MS, S, append
from tests.chaos.lasting_run import simulate_lasting
from tests.chaos.simulated_run import SHAM_NS, SIGNAL_NS, WINDOW_NS, simulate

pytestmark = pytest.mark.seconds


def report_of(folder: Path, **options: object) -> dict:
    simulate(folder, **options)
    build(folder)
    return json.loads((folder / "report.json").read_text())


def cut(history: Path, at_ns: int) -> None:
    lines = history.read_text().splitlines(keepends=True)
    history.write_text("".join(line for line in lines if json.loads(line)["t"] < at_ns))


@pytest.mark.usefixtures("empty_picture")
def test_a_stall_of_50_ms_is_the_downtime_of_every_client(tmp_path: Path) -> None:
    report = report_of(tmp_path)
    assert (report["verdict"], report["warning"]) == ("pass", "")
    (fault,) = report["faults"]
    assert fault["downtime_ms"] == pytest.approx({"writes": 52, "course": 53, "timeline": 53}, abs=2)
    assert fault["sham_ms"] == pytest.approx({"writes": 5, "course": 6, "timeline": 6}, abs=2)


@pytest.mark.usefixtures("empty_picture")
def test_a_stall_one_second_after_the_kill_is_in_the_summary(tmp_path: Path) -> None:
    report = report_of(tmp_path, stalls=[(SIGNAL_NS, 50 * MS), (SIGNAL_NS + S, 300 * MS)])
    (fault,) = report["faults"]
    assert fault["downtime_ms"]["writes"] < 60
    assert 280 <= fault["longest_wait_ms"]["writes"] <= 303
    assert re.fullmatch(r".* from kill of leader, one .* took (29\d|30\d) ms.", report["summary"][-1])


@pytest.mark.parametrize("begin_ms", [100, 4550], ids=["before", "after"])
@pytest.mark.usefixtures("empty_picture")
def test_a_stall_far_from_any_fault_is_in_the_summary(tmp_path: Path, begin_ms: int) -> None:
    report = report_of(tmp_path, stalls=[(begin_ms * MS, 400 * MS), (SIGNAL_NS, 50 * MS)])
    assert re.fullmatch(r"Between the faults, one .* took (39\d|40\d) ms.", report["summary"][-1])


@pytest.mark.usefixtures("empty_picture")
def test_a_fault_without_effect_reads_like_no_fault_on_a_noisy_machine(tmp_path: Path) -> None:
    simulate_lasting(tmp_path, stalls=[(at * MS, 25 * MS) for at in range(10, 4950, 40)])
    rows = build(tmp_path).rows
    for client, figure in rows["partition of leader"].longest_wait_ms.items():
        assert figure.max == pytest.approx(rows["no fault"].longest_wait_ms[client].max, abs=2)
    assert not rows["partition of leader"].downtime_ms
    assert rows["partition of leader"].recovery["writes"] == {"too short to tell": 1}


@pytest.mark.usefixtures("empty_picture")
def test_page_and_json_have_the_same_figures_and_the_median_of_two_is_their_mean(tmp_path: Path) -> None:
    report = report_of(tmp_path, targets=["leader"] * 2)
    first, second = (fault["downtime_ms"]["writes"] for fault in report["faults"])
    assert (first, second) == (50, 54)
    assert report["downtime"]["kill of leader"]["downtime_ms"]["writes"] == {"median": 52, "max": 54, "samples": 2}
    assert report["summary"][1:] == ["After a kill of the leader, writers waited 52 ms (median of 2)."]
    measures = (row[key] for row in report["downtime"].values() for key in ("downtime_ms", "longest_wait_ms"))
    in_json = [f"{x['median']} ({x['max']})" for one in measures for x in one.values() if x["samples"] > 1]
    assert sorted(re.findall(r'data-heading="[^"]*">(\d+ \(\d+\))', (tmp_path / "report.html").read_text())) == sorted(
        in_json
    )


@pytest.mark.parametrize("client", ["probe-1", "writer-1", "course-2", "follower-1"])
@pytest.mark.usefixtures("empty_picture")
def test_a_window_in_which_a_history_ends_has_no_figures(tmp_path: Path, client: str) -> None:
    simulate(tmp_path, ["leader", "slave"])
    cut(tmp_path / f"history/{client}.jsonl", WINDOW_NS + SIGNAL_NS + 10 * MS)
    run = build(tmp_path)
    assert list(run.rows) == ["kill of leader", "no fault", "baseline"]
    assert summary(run)[2:] == ["The records of window 2 are incomplete, so they give no figures."]
    assert json.loads((tmp_path / "report.json").read_text())["faults"][1]["longest_wait_ms"] == {}


@pytest.mark.usefixtures("empty_picture")
def test_a_fault_whose_end_the_runner_did_not_record_says_nothing_about_the_service(tmp_path: Path) -> None:
    simulate(tmp_path, kind="partition")
    record = tmp_path / "run.jsonl"
    record.write_text(re.sub(r'"recovered_ns": \d+', '"recovered_ns": 0', record.read_text()))
    append(record, [{"t": 9, "e": "problem", "sentence": "the runner failed: writer 1 ended early"}])
    assert summary(build(tmp_path))[:2] == ["No verdict: the runner failed.", "No fault was measured."]
    assert not re.search("writers waited|no election|never healthy", (tmp_path / "report.html").read_text())


@pytest.mark.usefixtures("empty_picture")
def test_a_kill_after_which_writers_never_continued_is_in_the_summary(tmp_path: Path) -> None:
    simulate(tmp_path, ["slave", "router"])
    probe = tmp_path / "history/probe-1.jsonl"
    cut(probe, WINDOW_NS + SIGNAL_NS)
    append(probe, [{"t": 3 * WINDOW_NS, "e": "end", "problem": ""}])
    assert "After kill of router on h1 in window 2, writers never continued." in summary(build(tmp_path))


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
    simulate(folder, ["leader"] * windows)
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


def test_comparing_the_faults_of_a_day_needs_little_memory() -> None:
    tracemalloc.start()
    try:
        values = [float(n % 100) for n in range(2880)]
        found = difference(values, values)
        assert (found.low, found.high) == pytest.approx((1, 1), abs=0.1)
        assert tracemalloc.get_traced_memory()[1] < 20 * 2**20
    finally:
        tracemalloc.stop()
