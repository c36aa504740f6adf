"""The page of the evaluation shows the results of benchmarks and of a chaos run."""

import json
import re
from pathlib import Path

import pytest

from bench.evaluation.page import MEASURES, PICTURE, TARGETS, write_page
from bench.results import Measure
from chaos.report import build
from tests.chaos.factories import MS, append
from tests.chaos.simulated_run import SIGNAL_NS, WINDOW_NS, simulate

TIMES = ("course_router_post_ms", "course_master_post_ms", "post_to_follower_ms", "post_acknowledged_ms")
RATES = ("course_router_posts_per_second", "course_master_posts_per_second", "posts_per_second")


@pytest.mark.parametrize(("idle_cores", "warns"), [(1.0, False), (0.1, True)])
@pytest.mark.usefixtures("empty_picture")
def test_the_page_shows_the_downtime_of_each_target_beside_the_sham(
    tmp_path: Path, idle_cores: float, warns: bool
) -> None:
    simulate(tmp_path / "run", [str(target) for target in TARGETS], idle_cores=idle_cores)
    append(tmp_path / "run/history/course-1.jsonl", [{"t": 2 * WINDOW_NS + SIGNAL_NS + MS, "e": "thrown out"}])
    measures = [Measure(name, "ms", [2.0, 3.0]) for name in (*TIMES, "baseline_echo", "baseline_fsync")]
    measures += [Measure(name, "posts/s", [1234.0]) for name in RATES]
    page = write_page(tmp_path, measures, build(tmp_path / "run"), "make evaluation").read_text()
    assert "| leader | 1 | 51 | 51 | 50 |" in page
    assert "| router | 1 | disconnected | 55 | 54 |" in page  # one more post follows the one in flight
    assert "| nothing (signal 0) | 3 | " in page
    assert "| 1 | | | 7.0 |" in page
    assert ("Warning" in page) == warns
    assert page.count("| 1,234 |") == len(RATES)
    assert "leader killed" in (tmp_path / PICTURE).read_text()
    assert json.loads((tmp_path / MEASURES).read_text())["posts_per_second"]["p50"] == 1234
    assert all((tmp_path / link).exists() for link in re.findall(r"\]\((.+?)\)", page))
