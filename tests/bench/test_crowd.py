"""The benchmark of crowds can show each of its rows."""

from dataclasses import asdict

from bench.crowd.rows import label_of
from bench.crowd.scenarios import SCENARIOS
from bench.crowd.sizes import Sizes


def test_each_row_has_a_label_of_its_own() -> None:
    rows = [row for scenario in SCENARIOS.values() for row in scenario.rows]
    assert len({label_of(row, asdict(Sizes())) for row in rows}) == len(rows)
