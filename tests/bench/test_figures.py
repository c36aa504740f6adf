"""`make figures` writes each part into its blocks of the pages, and the README agrees with the page of figures."""

import re
import shlex
import shutil
from dataclasses import asdict, replace
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from bench.crowd.rows import ROWS
from bench.crowd.sizes import Sizes
from bench.figures.command import command
from bench.figures.pages import CHAOS, FIGURES, README, SCALING, headlines
from bench.figures.parts import PARTS
from bench.peers.table import Plan
from bench.results import Measure, Results, entries, single
from chaos.report import build
from tests.chaos.factories import MS, append, write_run
from tests.chaos.simulated_run import SHAM_NS, SIGNAL_NS, simulate

ROOT = Path(__file__).parents[2]


@pytest.fixture
def checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The current folder, with copies of the pages, and a lab that is not running."""
    for page in (README, FIGURES, SCALING, CHAOS):
        (tmp_path / page).parent.mkdir(exist_ok=True)
        shutil.copy(ROOT / page, tmp_path / page)
    monkeypatch.chdir(tmp_path)
    set_lab_status("lab: not up")
    return tmp_path


def set_lab_status(line: str) -> None:
    script = Path("lab/hosts")
    script.parent.mkdir(exist_ok=True)
    script.write_text(f"#!/bin/sh\necho {shlex.quote(line)}\n")
    script.chmod(0o755)


def write_summary(folder: Path, measures: list[Measure]) -> None:
    Results(entries(measures)).write(folder / "summary.json")


def run(*arguments: str) -> Result:
    return CliRunner().invoke(command, arguments)


def outside_of(block: str, page: Path) -> str:
    return re.sub(rf"(?s)<!-- figures: {block} -->.*?<!-- end -->", "", page.read_text())


def assert_readme_agrees() -> None:
    section = README.read_text().partition("\n## Figures\n")[2].partition("\n## ")[0]
    assert f"\n\n{headlines().text}\n\n" in section
    page = FIGURES.read_text().replace("**", "")
    assert [row for row in re.findall(r"(?m)^\| .*", section) if row not in page] == []
    assert not re.findall(r"\d", re.sub(r"(?s)<!-- figures: .*?<!-- end -->", "", section))


def test_every_figure_of_the_readme_is_in_the_page_of_figures(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    assert_readme_agrees()


def test_a_part_rewrites_only_its_block_and_the_headlines(checkout: Path) -> None:
    measures = [Measure("posts_per_second", "posts/s", [1000, 2000, 3000]), Measure("idle_master_mib", "MiB", [65])]
    write_summary(checkout, measures)
    before = outside_of("loopback", FIGURES), outside_of("headlines", README)
    assert run("--loopback", "summary.json").exception is None
    assert (outside_of("loopback", FIGURES), outside_of("headlines", README)) == before
    assert "| Memory of an idle master | 65 MiB | 1 |" in FIGURES.read_text()
    assert "| Acknowledged posts, in batches of 64 | 2,000 posts/s (median), 3,000 (maximum) |" in README.read_text()
    assert_readme_agrees()


@pytest.mark.usefixtures("empty_picture")
def test_finished_results_reach_the_page_and_the_readme(checkout: Path) -> None:
    simulate(checkout)
    acknowledged = build(checkout).verdict.delivered.acknowledged
    write_summary(checkout, [Measure("new_client", "ms", [16])])
    Results(entries([single("etcd/kill_ms", 1234, "")]), asdict(Plan())).write(checkout / "peers.json")
    ours = [single("kill", 2.5, "s"), *(Measure(row, "", [], failed="late") for row in ROWS if row != "kill")]
    Results(entries(ours), asdict(Sizes()), options="--large").write(checkout / "crowd.json")
    assert run(*(f"--{part}=." for part in ("peers", "bench", "faults", "hour", "crowd"))).exception is None
    page, readme = FIGURES.read_text(), README.read_text()
    assert page.count("| `kill` of leader | 1 | 50 | 51 | 51 | 50 |\n") == 2
    assert page.count("| failed: late |") == len(ROWS) - 1
    assert 'make bench-crowd BENCH="--large"' in page
    assert "| First login of a new client | 16 ms | 1 |" in page
    assert all(f"| {figure} |" in readme for figure in ("1,234", "2.5 s", f"0 of {acknowledged}"))
    assert_readme_agrees()


@pytest.mark.usefixtures("empty_picture")
def test_a_run_that_broke_a_guarantee_changes_no_page(checkout: Path) -> None:
    write_run(checkout)
    append(checkout / "history/follower-1.jsonl", [{"t": 9, "e": "got", "p": 1 << 40, "a": "w0", "x": "r/w0/400"}])
    build(checkout)
    found = run("--hour", ".")
    assert found.exception is not None
    assert "its figures are invalid" in found.output
    assert FIGURES.read_text() == (ROOT / FIGURES).read_text()


@pytest.mark.parametrize(
    ("part", "sham_ms", "problem"), [("hour", 60, "too busy"), ("example", 0, "warning"), ("evaluation", 0, "warning")]
)
@pytest.mark.usefixtures("empty_picture")
def test_a_run_on_a_busy_machine_changes_no_page(checkout: Path, part: str, sham_ms: int, problem: str) -> None:
    simulate(checkout, stalls=[(SHAM_NS, sham_ms * MS), (SIGNAL_NS, 50 * MS)], idle_cores=0.1)
    build(checkout)
    before = {page: page.read_text() for page in Path("docs").iterdir()}
    found = run(f"--{part}", ".")
    assert found.exception is not None
    assert problem in found.output
    assert {page: page.read_text() for page in Path("docs").iterdir()} == before


def test_a_failed_part_loses_no_other_result(checkout: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write_summary(checkout, [Measure("new_client", "ms", [4321])])
    monkeypatch.setitem(PARTS, "peers", replace(PARTS["peers"], target="false"))
    copy = replace(PARTS["loopback"], target="install -D", options="summary.json build/bench/summary.json")
    monkeypatch.setitem(PARTS, "loopback", copy)
    assert 'FIGURES="--only peers"' in str(run("--only", "peers", "--only", "loopback").exception)
    written = FIGURES.read_text()
    assert "| 4,321 ms |" in written
    assert f"    {copy.command}\n\nMeasured on " in written
    shutil.copy(ROOT / FIGURES, FIGURES)
    assert run("--again").exception is None
    assert FIGURES.read_text() == written


@pytest.mark.usefixtures("checkout")
def test_parts_on_loopback_refuse_to_run_beside_the_lab() -> None:
    set_lab_status("h1  management 10.66.0.11  service 10.67.0.11  answers")
    assert "lab/hosts down" in str(run("--only", "peers").exception)
