"""The summary of a benchmark: percentiles, multiples of baselines, ratios to another commit; losses are no figures."""

import json
from pathlib import Path
from typing import Any

import msgspec
import pytest

from bench.cluster.checked_traffic import check
from bench.results import Lost, Measure, Results, Sink, entries
from bench.tables import overview
from chaos.checks.delivery import check_delivery
from chaos.errors import CannotRun
from tests.chaos.factories import RECEIVERS, WRITERS, with_deliveries

BASELINE = Measure("baseline_kill", "ms", [4.0, 5.0, 90.0])
GAP = Measure("gap", "ms", [float(n) for n in range(1, 101)], of="baseline_kill")


def summary(folder: Path, results: Results) -> dict[str, Any]:
    results.write(folder / "summary.json")
    return json.loads((folder / "summary.json").read_text())


def test_an_entry_has_the_figures_and_their_multiples_of_the_baseline() -> None:
    found = entries([BASELINE, GAP])
    assert msgspec.to_builtins(found["gap"]) == {
        "unit": "ms",
        "runs": 100,
        "min": 1.0,
        "p50": 50.0,
        "p99": 99.0,
        "max": 100.0,
        "multiple_p50": 10.0,
        "multiple_p99": 19.8,
        "of": "baseline_kill",
    }
    assert "of" not in msgspec.to_builtins(found["baseline_kill"])


def test_a_measure_without_a_baseline_has_no_multiples() -> None:
    assert "multiple_p50" not in msgspec.to_builtins(entries([GAP])["gap"])


def test_ratios_cover_the_measures_that_both_commits_have() -> None:
    ours = [Measure("a", "ms", [2.0]), Measure("b", "ms", [1.0]), Measure("only ours", "ms", [1.0])]
    theirs = [Measure("a", "ms", [4.0]), Measure("b", "ms", [0.0]), Measure("only theirs", "ms", [1.0])]
    assert Results(entries(ours), theirs=entries(theirs)).ratios() == {"a": 0.5}


def test_the_file_names_the_compared_commit(tmp_path: Path) -> None:
    theirs = entries([Measure("gap", "ms", [25.0])])
    found = summary(tmp_path, Results(entries([BASELINE, GAP]), notes=["a note"], commit="abc", theirs=theirs))
    assert set(found) == {"baseline_kill", "gap", "against", "notes"}
    assert found["against"]["commit"] == "abc"
    assert found["against"]["ratios"] == {"gap": 2.0}
    assert found["against"]["theirs"]["gap"]["p50"] == 25.0


def test_the_file_has_no_comparison_without_another_commit(tmp_path: Path) -> None:
    assert set(summary(tmp_path, Results(entries([GAP])))) == {"gap"}


def test_a_sink_joins_rounds_and_takes_the_median_of_parts() -> None:
    sink = Sink()
    for leader in (1.0, 5.0, 2.0):
        sink.add("cpu", "ms", [leader + 1], parts={"leader": leader, "router": 1.0})
    sink.add("nothing", "ms", [])
    (measure,) = sink.measures()
    assert measure.values == [2.0, 6.0, 3.0]
    assert entries([measure])["cpu"].parts == {"leader": 2.0, "router": 1.0}


def test_a_later_round_does_not_hide_a_failed_one() -> None:
    assert entries([GAP, Measure("gap", "", [], failed="late"), GAP])["gap"].failed == "late"


def test_the_printed_lines_show_multiples_and_parts() -> None:
    cpu = Measure("cpu", "ms", [3.0], parts={"leader": [2.0]})
    _, _, first, second, third = overview(Results(entries([BASELINE, GAP, cpu]))).splitlines()
    assert first == "| baseline_kill | 5 ms (median), 90 (maximum) | 3 |"
    assert "10.0 / 19.8 x baseline_kill" in second
    assert third == "| cpu | 3 ms; leader 2 | 1 |"


def test_one_sample_is_printed_as_one_number_beside_that_of_the_other_commit() -> None:
    ours, theirs = (entries([Measure("rate", "posts/s", [value])]) for value in (42.0, 21.0))
    assert overview(Results(ours, commit="abc", theirs=theirs)).endswith("| rate | 42 posts/s | 1 | 21 posts/s | 2.0 |")


def test_results_are_read_as_they_were_written(tmp_path: Path) -> None:
    results = Results(
        entries([BASELINE, GAP, Measure("late", "", [], failed="why")]), {"users": 5}, ["a"], options="-x"
    )
    results.write(tmp_path / "any.json")
    assert Results.of_json(json.loads((tmp_path / "any.json").read_text())) == results


def test_figures_of_a_run_that_lost_a_post_are_refused() -> None:
    check("run", check_delivery(WRITERS, RECEIVERS), Path())
    short = with_deliveries(RECEIVERS[0], [d for d in RECEIVERS[0].deliveries if d.text != "r/w0/7"])
    with pytest.raises(Lost, match=r"run: 1 posts lost, e\.g\. r/w0/7: acknowledged at position"):
        check("run", check_delivery(WRITERS, (short, *RECEIVERS[1:])), Path())
    twice = with_deliveries(RECEIVERS[0], [*RECEIVERS[0].deliveries, RECEIVERS[0].deliveries[-1]])
    with pytest.raises(Lost, match="duplicated"):
        check("run", check_delivery(WRITERS, (twice, *RECEIVERS[1:])), Path())


def test_a_run_without_posts_gives_no_figures() -> None:
    with pytest.raises(CannotRun, match="not one post"):
        check("run", check_delivery((), ()), Path())
