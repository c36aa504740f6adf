"""Writes report.html, the report for people. It is one file that works offline."""

import contextlib
import os
import re
import shlex
import sys
from dataclasses import asdict
from datetime import UTC, datetime
from functools import partial
from pathlib import Path

from markupsafe import Markup, escape

from chaos.measures import recovery
from chaos.measures.costs import CheckedFault
from chaos.measures.waits import Client
from chaos.records.journal import JournalEntry
from chaos.records.kinds import kind_of
from chaos.records.record import FaultRecord
from chaos.records.streams import Slices
from chaos.records.text import readable
from chaos.report import tables
from chaos.report.contents import Run, duration
from chaos.report.guarantees import checks
from chaos.report.plots import COLOURS, timeline
from chaos.report.rendering import render_parts
from chaos.report.summary import summary

_MAX_LINES = 60  # of the journals, for each fault
_LONG_NS = 30_000_000_000  # of the journals, after a fault that did not end
_FIGURE = re.compile(r"(waited |took )?([\d,.]+ m?s)\b")  # bold after one of these words


def write_html(run: Run) -> None:
    """Write report.html from the records of the run. The template escapes all text."""
    svg, values = timeline(run) if run.record.began_ns else ("", None)
    parts = render_parts(
        "chaos.report",
        "report.html.j2",
        run=run,
        summary=summary(run),
        bold_figures=_bold_figures,
        checks=checks(run),
        net_gaps={gap.fault.window: gap for budget in run.verdict.budgets for gap in budget.gaps},
        tables=tables,
        Client=Client,
        recovery=recovery,
        duration=duration,
        why=partial(_why, run),
        time_of_day=partial(time_of_day, run.record.started),
        repeat=repeat_command(run),
        kind_of=kind_of,
        around=partial(_around, Slices(run.record.journal, lambda entry: (entry.at_ns, entry.at_ns))),
        faults={fault.label: fault for fault in run.record.faults},
        colours=COLOURS,
        timeline=Markup(svg),
        values=asdict(values) if values else None,
    )
    with (run.folder / "report.html").open("w", encoding="utf-8") as file:
        file.writelines(map(readable, parts))


def _bold_figures(sentence: str) -> Markup:
    def mark(found: re.Match[str]) -> str:
        return f"{found[1]}<b>{found[2]}</b>" if found[1] else f"<span>{found[2]}</span>"

    return Markup(_FIGURE.sub(mark, str(escape(sentence))))


def _why(run: Run, checked: CheckedFault) -> str:
    """Return the steps of the failover after this fault, or that it had none."""
    if not (elected := [one.host for one in run.elections_after(checked)]):
        return "This fault caused no election."
    later = f" Later elections: {', '.join(elected[1:])}." if elected[1:] else ""
    if not (steps := checked.steps):
        return f"{elected[0]} was elected. The steps are unknown, because the journal of that host is missing.{later}"
    parts = [f"masters noticed the fault after {duration(steps.noticed)}"] if steps.noticed < steps.elected else []
    parts.append(f"{elected[0]} was elected after {duration(steps.elected)}")
    if steps.acknowledged is not None:
        parts.append(f"a new post was acknowledged after {duration(steps.acknowledged)}")
    return f"Failover: {', '.join(parts)}.{later}"


def time_of_day(started: str, fault: FaultRecord) -> str:
    """Return the time of a fault as `sns logs` shows it on the fault's host, and the zone. Empty if it is unknown.

    If the record lacks the host's zone, use the one of `started`, never that of the machine that writes the page.
    """
    with contextlib.suppress(ValueError):  # the record has no time
        if fault.time_of_day:
            at = datetime.fromisoformat(fault.time_of_day)
        else:
            zone = datetime.fromisoformat(started).tzinfo if started else UTC
            at = datetime.fromtimestamp(float(fault.host_clock), zone)
        return f"{at:%Y-%m-%d %H:%M:%S}.{at.microsecond // 1000:03} {at:%z}"
    return ""


def repeat_command(run: Run) -> str:
    """Return the command that repeats a run, for a shell in the current folder."""
    record, program = run.record, _nearby(Path(sys.executable).with_name("sns-chaos"))
    words = ["sns-chaos" if program.is_absolute() else str(program), "run"]
    words += ["--local"] if record.local else ["--inventory", str(_nearby(Path(record.inventory)))]
    words += shlex.split(record.access)
    if not record.local and Path(record.inventory).match("inventory/lab*.yml"):  # its hosts have their own network
        lab = [f"LAB_PREFIX={prefix}"] if (prefix := os.environ.get("LAB_PREFIX")) else []
        sudo = ["sudo"] if "SUDO_USER" in os.environ else []
        words = [*sudo, *lab, "lab/hosts", "exec", *words]
    return shlex.join([*words, "--plan", str(_nearby(run.folder / "plan.json")), *record.load.split()])


def _nearby(path: Path) -> Path:
    """Return the path relative to the current folder, if it is inside of it."""
    return path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path


def _around(journal: Slices[JournalEntry], fault: FaultRecord) -> list[JournalEntry]:
    """Return the lines of the journals from the fault until the cluster was healthy."""
    begin_ns, end_ns = fault.asked_ns, fault.recovered_ns or fault.asked_ns + _LONG_NS
    lines = (entry for entry in journal.between(begin_ns, end_ns) if begin_ns <= entry.at_ns <= end_ns)
    return sorted(lines, key=lambda entry: entry.at_ns)[:_MAX_LINES]
