"""`make figures` writes each part into its blocks of the pages, and the README agrees with the page of figures."""

import json
import os
import re
import shlex
import shutil
from dataclasses import asdict, replace
from pathlib import Path

import pytest
from click.testing import CliRunner, Result
from packaging.version import Version

from bench.crowd.rows import ROWS
from bench.crowd.sizes import Sizes
from bench.figures.command import command
from bench.figures.pages import CHAOS, FIGURES, README, read_block
from bench.figures.parts import PARTS
from bench.figures.results import stamp_now
from bench.figures.runs import MIN_FAULT_SECONDS
from bench.mix.measures import of_phases
from bench.mix.users import Call, Kind, Phase
from bench.peers.table import Plan
from bench.results import Measure, Results, entries, single
from chaos.faults import FAULTS
from chaos.records.plan import read_plan
from chaos.report import build
from tests.chaos.factories import MS, append, write_run
from tests.chaos.lasting_run import simulate_lasting
from tests.chaos.simulated_run import SHAM_NS, SIGNAL_NS, simulate
from tests.integration import previous_release
from tinysns import __version__

pytestmark = pytest.mark.git

ROOT = Path(__file__).parents[2]
README_BLOCKS = ["hour"]


@pytest.fixture
def checkout(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The current folder, with copies of the pages, a README with empty blocks, and a lab that is not running."""
    for page in (FIGURES, CHAOS):
        (tmp_path / page).parent.mkdir(exist_ok=True)
        shutil.copy(ROOT / page, tmp_path / page)
    monkeypatch.chdir(tmp_path)
    README.write_text("".join(f"<!-- figures: {name} -->\n<!-- end -->\n" for name in README_BLOCKS))
    set_lab_status("lab: not up")
    return tmp_path


def set_lab_status(line: str) -> None:
    script = Path("lab/hosts")
    script.parent.mkdir(exist_ok=True)
    script.write_text(f"#!/bin/sh\necho {shlex.quote(line)}\n")
    script.chmod(0o755)


def write_crowd(folder: Path) -> None:
    measures = [single("no_fault", 0.25, "s", {"clients' CPU s": 0.12}), single("large_memory", 65, "MiB")]
    Results(entries(measures), asdict(Sizes())).write(folder / "crowd.json")


def run(*arguments: str) -> Result:
    return CliRunner().invoke(command, arguments)


def outside_of(blocks: str, page: Path) -> str:
    return re.sub(rf"(?s)<!-- figures: ({blocks}) -->.*?<!-- end -->", "", page.read_text())


def numbers(text: str) -> set[str]:
    return set(re.findall(r"\d(?:[\d,.]*\d)?", text))


def assert_readme_agrees() -> None:
    assert re.findall(r"<!-- figures: (\w+) -->", README.read_text()) == README_BLOCKS
    for name in README_BLOCKS:
        assert numbers(read_block(README, name)) <= numbers(read_block(FIGURES, name))
    first_screen = outside_of(r"\w+", README).partition("<img")[0]
    assert not numbers(first_screen)


def test_every_figure_of_the_readme_is_in_the_page_of_figures(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    assert_readme_agrees()


@pytest.mark.parametrize("part", PARTS)
def test_no_block_is_older_than_the_last_release(part: str) -> None:
    last_release = Version(previous_release.VERSION if Version(__version__).is_prerelease else __version__)
    block = read_block(ROOT / (CHAOS if part == "example" else FIGURES), part)
    versions = re.findall(r"^\*?Version ([\w.]+)", block, re.MULTILINE)
    advice = f'measure it again with `make figures FIGURES="--only {part}"`'
    assert versions, f"the block names no version; {advice}"
    assert min(map(Version, versions)) >= last_release, advice


@pytest.mark.usefixtures("empty_picture")
def test_the_report_of_an_earlier_release_keeps_its_version(checkout: Path) -> None:
    simulate(checkout)
    build(checkout)
    report = json.loads(Path("report.json").read_text())
    Path("report.json").write_text(json.dumps(report | {"release": "0.8.0"}))
    assert run("--hour", ".").exception is None
    assert "*Version 0.8.0," in read_block(FIGURES, "hour")


def test_a_part_rewrites_only_its_block_and_names_its_machine_there(checkout: Path) -> None:
    write_crowd(checkout)
    before = outside_of("crowd", FIGURES), README.read_text()
    assert run("--crowd", "crowd.json").exception is None
    assert (outside_of("crowd", FIGURES), README.read_text()) == before
    assert "no fault | 0.25 s; client CPU: 0.12 s |" in read_block(FIGURES, "crowd")
    assert "MiB" not in read_block(FIGURES, "crowd"), "the memory of a master belongs to another part"
    assert stamp_now("").machine in read_block(FIGURES, "crowd")


def test_the_sizing_example_uses_the_costs_without_a_quota(checkout: Path) -> None:
    limited = [single(f"{load}/1", 50, "1/s", {"readers ms": 4}) for load in ("deliveries", "pages")]
    posts = [single(f"post/{n}", 2, "ms", {"leader": 2, "standby": 1, "reader": 0.5}) for n in (0, 8)]
    found = entries([*limited, *posts, single("deliveries_cpu_ms", 0.1, "ms"), single("pages_cpu_ms", 1.5, "ms")])
    Results(found, {"cores": 0.2, "is_limited": True, "clients": 10}).write(checkout / "scale.json")
    (checkout / "scale.svg").touch()
    assert run("--scale", ".").exception is None
    assert "Deliveries take 0.2 cores, and pages 0.75." in read_block(FIGURES, "scale")


def test_the_mix_counts_late_answers_and_finds_the_end_of_long_waits(checkout: Path) -> None:
    def phase(began: float, slow_seconds: float) -> Phase:
        starts = [began + n / 10 for n in range(90)]
        calls = [Call(Kind.AUTHOR_PAGE, at, at + (0.5 if at < began + slow_seconds else 0.01), False) for at in starts]
        return Phase(began, began + 9, 180, 0.18, [*calls, Call(Kind.POST, began, began + 8, True)])

    phases = [phase(0, 0), phase(9, 0), phase(18, 0), phase(27, 2)]
    costs = [single("capacity", 20, ""), single("newest_20", 2, "ms"), single("newest_2000", 21.8, "ms")]
    Results(entries([*costs, *of_phases(phases, 20)])).write(checkout / "mix.json")
    (checkout / "mix.svg").touch()
    assert run("--mix", ".").exception is None
    assert "| twice | 20 | 10 | 10 (10; 10) | none | none | 2 |" in read_block(FIGURES, "mix")
    assert "Up to 1 writes or timelines failed" in read_block(FIGURES, "mix")
    assert "latency recovered 2 s after" in read_block(FIGURES, "mix")
    assert "each further 100 add 50 %" in read_block(FIGURES, "mix")


@pytest.mark.usefixtures("empty_picture")
def test_finished_results_reach_the_page_and_the_readme(checkout: Path) -> None:
    simulate(checkout)
    acknowledged = build(checkout).verdict.delivered.acknowledged
    peers = [Measure("etcd/kill_ms", "", [1000, 1234, 2000]), single("etcd/memory_mib", 54, "")]
    notes = ["All clients use Python.", "**etcd:** Version 3.4.23 without TLS. A post is a put."]
    Results(entries(peers), asdict(Plan()), notes).write(checkout / "peers.json")
    ours = [single("kill", 2.5, "s"), *(Measure(row, "", [], failed="late") for row in ROWS if row != "kill")]
    Results(entries(ours), asdict(Sizes()), options="--only large").write(checkout / "crowd.json")
    assert run(*(f"--{part}=." for part in ("peers", "hour", "crowd", "million"))).exception is None
    page, readme = FIGURES.read_text(), README.read_text()
    assert "| kill of leader | 1 | 50 | 51 | 51 |\n" in page
    assert "| 1,234 (2,000; 3) |" in page
    assert read_block(FIGURES, "peers").endswith("|\n\n- **etcd:** Version 3.4.23 without TLS.")
    assert "leader killed | 2.5 s |" in page
    assert [read_block(FIGURES, part).count("| failed: late |") for part in ("crowd", "million")] == [8, 4]
    assert 'make bench-crowd BENCH="--only large"' in page
    assert all(f"| {figure} |" in readme for figure in (f"0 of {acknowledged:,}", "50 ms"))
    assert "no fault" in readme
    assert_readme_agrees()


@pytest.mark.parametrize("targets", [("leader", "leader"), ("leader", "standby", "leader")])
@pytest.mark.usefixtures("empty_picture")
def test_the_table_of_faults_refuses_a_row_of_one_sample(checkout: Path, targets: tuple[str, ...]) -> None:
    simulate(checkout, targets, kind="pause")
    build(checkout)
    found = run("--faults", ".")
    if "standby" in targets:
        assert "pause of standby has fewer than two samples" in found.output
        assert FIGURES.read_text() == (ROOT / FIGURES).read_text()
    else:
        assert re.search(r"hangs .*\(\*pause\*\) \| 2 (\| 5\d \(5\d\) ){3}", read_block(FIGURES, "faults"))


@pytest.mark.usefixtures("empty_picture")
def test_the_table_of_faults_refuses_short_faults(checkout: Path) -> None:
    simulate_lasting(checkout, windows=2)
    build(checkout)
    assert "--window-seconds 60" in run("--faults", ".").output


@pytest.mark.usefixtures("empty_picture")
def test_the_table_of_faults_has_one_column_with_the_fewest_recoveries(checkout: Path) -> None:
    simulate_lasting(checkout, windows=3)
    build(checkout)
    report = json.loads(Path("report.json").read_text())
    report["plan"]["window_seconds"] = 60
    recovery = {"writes": {"recovered": 3}, "timeline": {"not recovered": 2, "recovered": 1}}
    report["downtime"]["partition of leader"]["recovery"] = recovery
    Path("report.json").write_text(json.dumps(report))
    assert run("--faults", ".").exception is None
    block = read_block(FIGURES, "faults")
    assert (block.count("recovered"), re.findall(r"\| (\d of \d) \|\n", block)) == (1, ["1 of 3"])


def test_the_run_for_the_table_of_faults_has_three_long_samples_of_each_kind() -> None:
    plan = read_plan(ROOT / PARTS["faults"].options.split()[1])
    names = [(step.kind, step.target) for step in plan.steps]
    assert {kind for kind, _ in FAULTS} - {kind for kind, _ in names} == {"kill", "delay"}  # `delay` needs netem
    assert min(step.lasts for step in plan.steps) * plan.window_seconds >= MIN_FAULT_SECONDS
    assert min(map(names.count, names)) >= 3


@pytest.mark.usefixtures("empty_picture")
def test_a_run_that_broke_a_guarantee_changes_no_page(checkout: Path) -> None:
    write_run(checkout)
    append(checkout / "history/follower-1.jsonl", [{"t": 9, "e": "got", "p": 1 << 40, "a": "w0", "x": "r/w0/400"}])
    build(checkout)
    found = run("--hour", ".")
    assert found.exception is not None
    assert "its figures are invalid" in found.output
    assert FIGURES.read_text() == (ROOT / FIGURES).read_text()


@pytest.mark.parametrize(("part", "sham_ms", "problem"), [("hour", 60, "too busy"), ("example", 0, "warning")])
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
    write_crowd(checkout)
    monkeypatch.setitem(PARTS, "peers", replace(PARTS["peers"], target="false"))
    copy = replace(PARTS["crowd"], target="install -D", options="crowd.json build/bench/crowd.json")
    monkeypatch.setitem(PARTS, "crowd", copy)
    assert 'FIGURES="--only peers"' in str(run("--only", "peers", "--only", "crowd").exception)
    written = FIGURES.read_text()
    assert "no fault | 0.25 s" in written
    assert f"    {copy.command}\n" in written
    shutil.copy(ROOT / FIGURES, FIGURES)
    assert run("--again").exception is None
    assert FIGURES.read_text() == written


@pytest.mark.parametrize(("faults", "is_kept"), [([], False), ([{}], True)])
def test_a_chaos_run_without_faults_replaces_no_kept_measurement(
    checkout: Path, monkeypatch: pytest.MonkeyPatch, faults: list[object], is_kept: bool
) -> None:
    report = checkout / "report.json"
    report.write_text(json.dumps({"faults": faults}))
    os.utime(report, (2**32, 2**32))  # as if the command had written it
    monkeypatch.setitem(PARTS, "hour", replace(PARTS["hour"], target="false", result=report, needs_lab=False))
    monkeypatch.setattr("bench.figures.command._lab_is_running", lambda: False)
    assert ("pass --hour" in run("--only", "hour").output) == is_kept


@pytest.mark.usefixtures("checkout")
def test_parts_on_loopback_refuse_to_run_beside_the_lab() -> None:
    set_lab_status("h1  management 10.66.0.11  service 10.67.0.11  answers")
    assert "lab/hosts down" in str(run("--only", "peers").exception)
