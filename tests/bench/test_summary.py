"""The summary of a benchmark: percentiles, multiples of baselines, ratios to another commit; losses are no figures."""

import json
from pathlib import Path

import pytest

from bench.cluster.checked_traffic import check
from bench.cluster.context import Lost
from bench.results import Measure, Sink, entries, lines, ratios, write_summary
from chaos.cannot_run import CannotRun
from chaos.checks.delivery import check_delivery
from tests.chaos.factories import READERS, WRITERS, with_deliveries

FLOOR = Measure("floor_kill", "ms", [4.0, 5.0, 90.0])
GAP = Measure("gap", "ms", [float(n) for n in range(1, 101)], of="floor_kill")


def test_an_entry_has_the_figures_and_their_multiples_of_the_baseline() -> None:
    found = entries([FLOOR, GAP])
    assert found["gap"] == {
        "unit": "ms",
        "runs": 100,
        "p50": 50.0,
        "p99": 99.0,
        "max": 100.0,
        "multiple_p50": 10.0,
        "multiple_p99": 19.8,
        "of": "floor_kill",
    }
    assert "of" not in found["floor_kill"]


def test_a_measure_without_a_baseline_has_no_multiples() -> None:
    assert "multiple_p50" not in entries([GAP])["gap"]


def test_ratios_cover_the_measures_that_both_commits_have() -> None:
    ours = [Measure("a", "ms", [2.0]), Measure("b", "ms", [1.0]), Measure("only ours", "ms", [1.0])]
    theirs = [Measure("a", "ms", [4.0]), Measure("b", "ms", [0.0]), Measure("only theirs", "ms", [1.0])]
    assert ratios(ours, theirs) == {"a": 0.5}


def test_the_file_names_the_compared_commit(tmp_path: Path) -> None:
    theirs = [Measure("gap", "ms", [25.0], of="floor_kill")]
    path = write_summary(tmp_path, [FLOOR], [GAP], commit="abc", theirs=theirs, notes=["fsyncs are not known"])
    found = json.loads(path.read_text())
    assert path == tmp_path / "summary.json"
    assert set(found) == {"floor_kill", "gap", "against", "notes"}
    assert found["against"]["commit"] == "abc"
    assert found["against"]["ratios"] == {"gap": 2.0}
    assert found["against"]["theirs"]["gap"]["multiple_p50"] == 5.0
    assert "floor_kill" not in found["against"]["theirs"]


def test_the_file_has_no_comparison_without_another_commit(tmp_path: Path) -> None:
    assert set(json.loads(write_summary(tmp_path, [], [GAP]).read_text())) == {"gap"}


def test_a_sink_joins_rounds_and_takes_the_median_of_parts() -> None:
    sink = Sink()
    for leader in (1.0, 5.0, 2.0):
        sink.add("cpu", "ms", [leader + 1], parts={"leader": leader, "router": 1.0})
    sink.add("nothing", "ms", [])
    (measure,) = sink.measures()
    assert measure.values == [2.0, 6.0, 3.0]
    assert entries([measure])["cpu"]["parts"] == {"leader": 2.0, "router": 1.0}


def test_the_printed_lines_show_multiples_and_parts() -> None:
    cpu = Measure("cpu", "ms", [3.0], parts={"leader": [2.0]})
    first, second, third, fourth = lines(entries([FLOOR, GAP, cpu]))
    assert "6" not in first
    assert "10.0 / 19.8 x floor_kill" in second
    assert third.startswith("cpu")
    assert fourth.strip() == "leader 2"


def test_one_sample_is_printed_as_one_number() -> None:
    (line,) = lines(entries([Measure("rate", "posts/s", [42.0])]))
    assert line.split() == ["rate", "42", "posts/s", "1", "run"]


def test_a_renamed_measure_is_also_written_under_its_old_names(tmp_path: Path) -> None:
    found = json.loads(write_summary(tmp_path, [], [Measure("leader_kill_write_gap", "ms", [7.0])]).read_text())
    for old in ("available_kill_write_gap", "available_kill_write_gap_until_back"):
        assert found[old] == found["leader_kill_write_gap"]
        assert json.loads((tmp_path / f"{old}.json").read_text())[old]["min"] == 7.0


def test_figures_of_a_run_that_lost_a_post_are_refused() -> None:
    check("run", check_delivery(WRITERS, READERS), Path())
    short = with_deliveries(READERS[0], [d for d in READERS[0].deliveries if d.text != "r/w0/7"])
    with pytest.raises(Lost, match=r"run: 1 posts lost, e\.g\. r/w0/7: acknowledged at position"):
        check("run", check_delivery(WRITERS, (short, *READERS[1:])), Path())
    twice = with_deliveries(READERS[0], [*READERS[0].deliveries, READERS[0].deliveries[-1]])
    with pytest.raises(Lost, match="duplicated"):
        check("run", check_delivery(WRITERS, (twice, *READERS[1:])), Path())


def test_a_run_without_posts_gives_no_figures() -> None:
    with pytest.raises(CannotRun, match="not one post"):
        check("run", check_delivery((), ()), Path())
