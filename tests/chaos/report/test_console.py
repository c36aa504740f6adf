"""The console prints the checks, one table with a row for each fault, and the verdict."""

import io
import re
from dataclasses import replace
from pathlib import Path

import pytest
from rich.console import Console

from chaos.measures.recovery import Outcome
from chaos.measures.waits import Client
from chaos.report import build
from chaos.report.console import show
from chaos.report.contents import Run
from chaos.report.rows import NO_FAULT, Figure, Row
from chaos.report.summary import summary
from chaos.report.tables import faults_of
from tests.chaos.factories import PLAN, RECORD, SEEN, append, write_run
from tests.chaos.lasting_run import simulate_lasting
from tests.chaos.runs import unpack
from tests.chaos.simulated_run import simulate

pytestmark = pytest.mark.usefixtures("empty_picture")

PROBLEM = "the master of h2 ended; its last lines:\n[/red] [bold]x[/bold] :smile: <b>\n  KeyError: 7"


def printed(run: Run) -> str:
    console = Console(file=io.StringIO(), width=80, highlight=False, record=True)
    show(console, run)
    return console.export_text()


def table(run: Run) -> list[list[str]]:
    """Return the cells of each line below the only rule."""
    _, below = re.split(r"\n─+\n", printed(run))
    return [re.split(r"\s{2,}", line.strip()) for line in below.partition("\n\n")[0].splitlines()]


def test_a_run_with_kills_a_lasting_fault_and_a_crowd_has_checks_one_table_and_the_verdict(tmp_path: Path) -> None:
    recorded = build(unpack("current", tmp_path))
    run = replace(recorded, record=replace(recorded.record, idle_cores=0))  # which causes a warning
    checks, _, verdict = printed(run).split("\n\n")
    assert all(line.startswith(("held  ", "not checked  ")) for line in checks.splitlines())
    assert verdict.splitlines() == [run.warning, f"report: {run.folder}/report.html", *summary(run)]
    lines = table(run)
    assert [line[0] for line in lines if len(line) > 2 or line[0] in ("Downtime", "Longest wait")] == [
        *("Downtime", "kill of leader", "kill of router", "kill of slave", "no fault", "baseline"),
        *("Longest wait", "pause of leader", "no fault"),
    ]
    kinds = (Client.WRITES, Client.TIMELINE, Client.COURSE)
    for name, measure in (("kill of leader", "downtime_ms"), ("pause of leader", "longest_wait_ms")):
        row = run.rows[name]
        assert [name, "1", *(str(getattr(row, measure)[kind]) for kind in kinds), str(row.crowd_ms["last"])] in lines
    assert lines.count(["1 x disconnected"]) == 1


def test_the_headline_names_the_worst_fault_before_the_kill_of_the_leader(tmp_path: Path) -> None:
    run = build(unpack("current", tmp_path))
    waits = ((figure.max, name) for name, row in faults_of(run.rows).items() for figure in row.longest_wait_ms.values())
    ms, worst = max(waits)
    assert worst != "kill of leader"
    assert re.fullmatch(rf"The worst fault was {worst}: .* {ms:,} ms\. After a kill of the leader, .*", summary(run)[1])


def test_a_run_with_only_kills_has_only_downtimes(tmp_path: Path) -> None:
    simulate(tmp_path)
    assert [line[0] for line in table(build(tmp_path))[:4]] == ["Downtime", "kill of leader", "no fault", "baseline"]
    assert "Longest wait" not in printed(build(tmp_path))


def test_a_run_with_only_lasting_faults_has_only_longest_waits(tmp_path: Path) -> None:
    simulate_lasting(tmp_path)
    names = [line[0] for line in table(build(tmp_path))[:3]]
    assert names == ["Longest wait", "partition of leader", "no fault"]


def test_a_run_with_short_faults_says_once_that_recovery_was_not_judged(tmp_path: Path) -> None:
    simulate_lasting(tmp_path, windows=2)
    for text in (printed(build(tmp_path)), (tmp_path / "report.html").read_text()):
        assert text.count("not judged") == 1
        assert "too short to tell" not in text


def test_the_widest_rows_fit_into_80_columns_without_a_cut_word_or_figure() -> None:
    figure = Figure(124_588, 124_841, 12)
    recovery = {kind: {Outcome.RECOVERED: 12} for kind in Client} | {Client.COURSE: {Outcome.NOT_RECOVERED: 12}}
    row = Row(12, 12, 12, {}, dict.fromkeys(Client, figure), recovery, {"last": figure})
    run = Run(Path(), PLAN, RECORD, SEEN)
    vars(run)["rows"] = {"drop-incoming of standby": row, NO_FAULT: replace(row, recovery={})}
    text = printed(run).split("\n\n")[1]
    assert max(map(len, text.splitlines())) <= 80
    words = text.split()
    assert words.count("124,588") == words.count("(124,841)") == 8
    assert {"drop-incoming", "disconnected", "recovered", "router's"} <= {*words}


def test_a_run_without_figures_has_no_table() -> None:
    text = printed(Run(Path(), PLAN, replace(RECORD, faults=(), windows=()), SEEN))
    assert "─" not in text
    assert "\n\n\n" not in text
    assert "\nNo verdict: " in text
    assert "1 master at log entry" in " ".join(text.split())


def test_a_problem_keeps_its_lines_and_is_never_markup(tmp_path: Path) -> None:
    write_run(tmp_path)
    fault = {"window": 2, "kind": "kill", "target": "slave", "host": "h2", "asked_ns": 5, "problem": PROBLEM}
    append(tmp_path / "run.jsonl", [{"t": 9, "e": "fault", **fault}])
    checks, _, verdict = printed(build(tmp_path)).partition("\nFailed: ")
    indented = PROBLEM.replace("\n", "\n    ")
    assert f"\n    {indented}\n" in checks.partition("broken  ")[2]
    assert indented in verdict.partition("\n  - ")[2]
    escaped = PROBLEM.replace("<b>", "&lt;b&gt;")
    assert f'<div class="bad problem">{escaped}</div></td>' in (tmp_path / "report.html").read_text()
