"""Writes report.html, the report for people. It is one file that works offline."""

from dataclasses import asdict
from functools import partial

from markupsafe import Markup

from chaos.checks.verdict import Verdict, Word
from chaos.faults import FAULTS
from chaos.journal import JournalEntry
from chaos.record import FaultRecord
from chaos.report.contents import Run, checks
from chaos.report.plots import COLOURS, timeline
from chaos.report.rendering import render_page

_MAX_MS = 10_000  # longer waits are shown in seconds
_MAX_LINES = 60  # of the journals, for each fault
_LONG_NS = 30_000_000_000  # of the journals, after a fault that did not end
_VICTIMS = {
    "available": "the leader",
    "standby": "a standby",
    "reader": "a reader host",
    "slave": "a slave",
    "router": "the router",
}


def write_html(run: Run) -> None:
    """Write report.html from the records of the run. The template escapes all text."""
    svg, values = timeline(run)
    html = render_page(
        "chaos.report",
        "report.html.j2",
        run=run,
        sentence=_sentence(run.verdict),
        checks=checks(run),
        waited=_waited(run.verdict),
        meanings={fault.kind: fault.__doc__ for fault in FAULTS.values()},
        around=partial(_around, run),
        victims=_VICTIMS,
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


def _waited(verdict: Verdict) -> str:
    """Return the longest wait of any client, as text."""
    longest_ms = max((checked.longest_ms for checked in verdict.faults), default=0)
    return f"{longest_ms:,.0f} ms" if longest_ms < _MAX_MS else f"{longest_ms / 1000:,.1f} s"


def _around(run: Run, fault: FaultRecord) -> list[JournalEntry]:
    """Return the lines of the journals from the fault until the cluster was healthy."""
    return run.record.journal.between(fault.asked_ns, fault.recovered_ns or fault.asked_ns + _LONG_NS)[:_MAX_LINES]
