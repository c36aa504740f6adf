"""The page of figures shows the results of benchmarks and chaos runs."""

from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from chaos.bench.measure import Measure, write_summary
from chaos.figures import figures
from chaos.report import build
from tests.chaos.factories import append, write_run


def write_page(folder: Path) -> Result:
    build(folder)
    write_summary(folder, (), [Measure("posts_per_second", "posts/s", [1000, 2000, 3000])])
    (folder / "crowd.json").write_text('{"options": "--large", "table": "| crowd | 1 s |"}')
    given = [f"--{part}={folder}" for part in ("faults", "bench", "loopback", "hour", "crowd")]
    return CliRunner().invoke(figures, [*given, f"--output={folder}/figures.md"])


@pytest.mark.usefixtures("empty_picture")
def test_finished_results_become_the_page(tmp_path: Path) -> None:
    write_run(tmp_path)
    assert write_page(tmp_path).exception is None
    page = (tmp_path / "figures.md").read_text()
    assert page.count("| posts/s | 2,000 | 3,000 | 3,000 | 3 |\n") == 2
    assert page.count("| `kill` | leader | 5.0 | 5.0 | 5.0 | 1 |\n") == 2
    assert "\n| crowd | 1 s |\n" in page
    assert "Measured on 2026-01-01, with 2 faults" in page


@pytest.mark.usefixtures("empty_picture")
def test_a_failed_run_gives_no_page(tmp_path: Path) -> None:
    write_run(tmp_path)
    append(tmp_path / "history/follower-1.jsonl", [{"t": 9, "e": "got", "p": 1 << 40, "a": "w0", "x": "r/w0/400"}])
    assert "has failed" in str(write_page(tmp_path).exception)
    assert not (tmp_path / "figures.md").exists()
