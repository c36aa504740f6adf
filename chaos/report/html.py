"""Writes report.html, the report for people. It is one file that works offline."""

import os
import shlex
import sys
from dataclasses import asdict
from functools import partial
from pathlib import Path

from markupsafe import Markup

from chaos.checks.verdict import CheckedFault, Verdict, Word
from chaos.faults import FAULTS
from chaos.journal import JournalEntry
from chaos.plan import fault_name
from chaos.record import FaultRecord
from chaos.report.contents import CLIENTS, COURSE, Run, checks, duration, longest_wait, waits_ms
from chaos.report.leadership import leaderships
from chaos.report.plots import COLOURS, timeline
from chaos.report.rendering import render_page

_MAX_LINES = 60  # of the journals, for each fault
_LONG_NS = 30_000_000_000  # of the journals, after a fault that did not end


def write_html(run: Run) -> None:
    """Write report.html from the records of the run. The template escapes all text."""
    svg, values = timeline(run)
    html = render_page(
        "chaos.report",
        "report.html.j2",
        run=run,
        sentence=_sentence(run.verdict),
        checks=checks(run),
        clients=CLIENTS,
        course=COURSE,
        duration=duration,
        longest_wait=longest_wait,
        waits_ms=waits_ms,
        why=partial(_why, run),
        repeat=repeat_command(run),
        meanings={fault.kind: fault.__doc__ for fault in FAULTS.values()},
        around=partial(_around, run),
        fault_name=fault_name,
        colours=COLOURS,
        timeline=Markup(svg),
        values=asdict(values),
    )
    (run.folder / "report.html").write_text(html, encoding="utf-8")


def _sentence(verdict: Verdict) -> str:
    """Return the result in one sentence."""
    faults = "one fault" if len(verdict.faults) == 1 else f"{len(verdict.faults)} faults"
    match verdict.word:
        case Word.PASS:
            return f"Passed: {faults}, and no acknowledged post was lost."
        case Word.FAIL:
            return "Failed: the service broke a guarantee."
        case Word.TOO_SLOW:
            return "Too slow: no acknowledged post was lost, but clients waited longer than the budget allows."
        case Word.NO_VERDICT:
            return "No verdict: this run collected too little data."


def _why(run: Run, checked: CheckedFault) -> str:
    """Return what happened during the wait of the writers, or why that is unknown."""
    fault, end_ns = checked.fault, checked.fault.recovered_ns or checked.window.end_ns
    elected = [one.host for one in leaderships(run.record) if fault.asked_ns < one.since_ns <= end_ns]
    if phases := checked.phases:
        steps = (
            *([f"masters noticed the fault after {duration(phases.noticed)}"] * (phases.noticed < phases.elected)),
            f"{elected[-1] if elected else 'a new leader'} was elected after {duration(phases.elected)}",
            f"writers continued after {duration(phases.first_answer)}",
        )
        return f"Failover: {', '.join(steps)}."
    if not elected:
        return "No new leader was elected."
    if not run.record.journal.between(fault.asked_ns, end_ns):
        return f"{elected[-1]} was elected. The steps are unknown, because the journals of the hosts are missing."
    return f"{elected[-1]} was elected, but outside the longest wait of the writers. That wait had another cause."


def repeat_command(run: Run) -> str:
    """Return the command that repeats a run, for a shell in the current folder."""
    record, program = run.record, _nearby(Path(sys.executable).with_name("sns-chaos"))
    words = ["sns-chaos" if program.is_absolute() else str(program), "run"]
    words += ["--local"] if record.local else ["--inventory", str(_nearby(Path(record.inventory)))]
    if not record.local and Path(record.inventory).match("inventory/lab*.yml"):  # its hosts have their own network
        lab = [f"LAB_PREFIX={prefix}"] if (prefix := os.environ.get("LAB_PREFIX")) else []
        words = [*lab, "lab/hosts", "exec", *words]
    return shlex.join([*words, "--plan", str(_nearby(run.folder / "plan.json")), *record.load.split()])


def _nearby(path: Path) -> Path:
    """Return the path relative to the current folder, if it is inside of it."""
    return path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path


def _around(run: Run, fault: FaultRecord) -> list[JournalEntry]:
    """Return the lines of the journals from the fault until the cluster was healthy."""
    return run.record.journal.between(fault.asked_ns, fault.recovered_ns or fault.asked_ns + _LONG_NS)[:_MAX_LINES]
