"""The benchmark of crowds can show each of its rows, and compares only samples of the same turn."""

from dataclasses import asdict

from bench.crowd.rows import label_of
from bench.crowd.scenarios import SCENARIOS
from bench.crowd.sizes import Sizes
from bench.results import entries, ratios


def test_each_row_has_a_label_of_its_own() -> None:
    rows = [row for scenario in SCENARIOS.values() for row in scenario.rows]
    assert len({label_of(row, asdict(Sizes())) for row in rows}) == len(rows)


def test_a_ratio_is_the_median_of_the_turns_and_not_the_ratio_of_the_medians() -> None:
    entry = entries([ratios("row", ("ours", [20, 30, 80]), ("baseline", [10, 30, 40]))])["row"]
    assert (entry.p50, entry.runs, entry.parts) == (2, 3, {"ours": 30, "baseline": 30})
