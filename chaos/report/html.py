"""Writes report.html, the report for people. It is one file that works offline."""

import json
from dataclasses import asdict
from functools import partial
from importlib.resources import files

import jinja2
from markupsafe import Markup

from chaos.checks.percentiles import summarise
from chaos.checks.verdict import Verdict, Word
from chaos.faults import FAULTS
from chaos.journal import JournalEntry
from chaos.record import FaultRecord
from chaos.report.contents import Run, checks, downtimes
from chaos.report.plots import COLOURS, Picture, timeline

_MOST_MS = 10_000  # longer waits are shown in seconds
_MOST_LINES = 60  # of the journals, for each fault
_LONG_NS = 30_000_000_000  # of the journals, after a fault that did not end
_VICTIMS = {"available": "the leader", "standby": "a standby", "slave": "a slave", "router": "the router"}


def write_html(run: Run, verdict: Verdict) -> None:
    """Write report.html from the records of the run. The template escapes all text."""
    environment = jinja2.Environment(
        autoescape=True, undefined=jinja2.StrictUndefined, trim_blocks=True, lstrip_blocks=True
    )
    template = environment.from_string((files("chaos.report") / "report.html.j2").read_text(encoding="utf-8"))
    picture = timeline(run, verdict)
    html = template.render(
        run=run,
        record=run.record,
        plan=run.plan,
        verdict=verdict,
        sentence=_sentence(verdict),
        downtimes=downtimes(run, verdict),
        checks=checks(run, verdict),
        calm=summarise([checked.calm_ms for checked in verdict.faults]) if verdict.faults else None,
        waited=_waited(verdict),
        visible=run.visible,
        meaning=_meaning,
        around=partial(_around, run),
        victims=_VICTIMS,
        colours=COLOURS,
        timeline=Markup(picture.svg),
        values=_script_data(picture),
    )
    (run.folder / "report.html").write_text(html, encoding="utf-8")


def _script_data(picture: Picture) -> Markup:
    """Return the data for the page's script. `<` is escaped, so that no name can end the script element."""
    place = {"left": picture.left, "right": picture.right, "seconds": picture.seconds}
    data = json.dumps(place | asdict(picture.values), separators=(",", ":"))
    return Markup(data.replace("<", "\\u003c"))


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
    return f"{longest_ms:,.0f} ms" if longest_ms < _MOST_MS else f"{longest_ms / 1000:,.1f} s"


def _meaning(kind: str, target: str) -> str:
    """Return what a fault does; empty if this version does not have it."""
    return type(FAULTS[kind, target]).__doc__ or "" if (kind, target) in FAULTS else ""


def _around(run: Run, fault: FaultRecord) -> list[JournalEntry]:
    """Return the lines of the journals from the fault until the cluster was healthy."""
    return run.record.journal.between(fault.asked_ns, fault.recovered_ns or fault.asked_ns + _LONG_NS)[:_MOST_LINES]
