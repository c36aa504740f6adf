"""The page of the evaluation shows the results of benchmarks and of a chaos run."""

from dataclasses import replace
from pathlib import Path

from bench.cluster.kills import Kills
from bench.evaluation.page import PICTURE, write_page
from bench.results import Measure
from chaos.checks.verdict import check_run
from chaos.history import CourseHistory, CourseTimeline
from chaos.record import FaultRecord
from tests.chaos.factories import MS, PLAN, RECORD, SEEN

TIMES = ("course_router_post_ms", "course_master_post_ms", "post_to_follower_ms", "post_acknowledged_ms")
RATES = ("course_router_posts_per_second", "course_master_posts_per_second", "posts_per_second")


def test_the_page_shows_each_target_with_the_downtime_of_course_clients(tmp_path: Path) -> None:
    typed_ns = {n: n * 20 * MS for n in range(1, 100)}
    received_ns = {n: at + MS for n, at in typed_ns.items() if not (15 < n < 19 or 50 < n < 60)}
    author = CourseHistory("course-1", "a", (CourseTimeline("h1:3010", (), 1010 * MS),), True, typed_ns)
    seen = replace(SEEN, courses=(author, CourseHistory("course-2", "b", (), True, {}, "a", received_ns)))
    router = FaultRecord(3, "kill", "router", "h1", 1005 * MS, 1006 * MS, 1250 * MS)
    record = replace(RECORD, faults=(*RECORD.faults, router), baseline_kills_ms=(6.0, 7.0, 12.0))
    measures = [Measure(name, "ms", [2.0, 3.0]) for name in (*TIMES, "floor_echo", "floor_fsync")]
    measures += [Measure(name, "posts/s", [1234.0]) for name in RATES]
    kills = Kills(record, seen, check_run(PLAN, record, seen))
    page = write_page(tmp_path, measures, kills, "make evaluation", 0.5).read_text()
    assert "| leader | 1 | 80 | 5.0 | 5.0 |" in page
    assert "| router | 1 | 200, with a restart |" in page
    assert "| 3 | | | 7.0 (12) |" in page
    assert page.count("| 1,234 |") == len(RATES)
    assert "leader killed" in (tmp_path / PICTURE).read_text()
