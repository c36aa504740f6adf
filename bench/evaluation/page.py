"""Writes the page of the evaluation, its picture, and its measures as JSON."""

import os
import tempfile
from collections.abc import Sequence
from pathlib import Path

from bench.checkout import ROOT
from bench.results import Measure, Results, entries
from bench.tables import of_report
from chaos.measures.percentiles import summarise
from chaos.records.history import Histories
from chaos.records.kinds import Target
from chaos.records.load import Load, Pace
from chaos.report.contents import Run
from chaos.report.plots import COLOURS, new_figure
from chaos.report.rendering import render_page
from chaos.report.tables import downtimes

PAGE, PICTURE, MEASURES = "evaluation.md", "evaluation-timeline.svg", "evaluation.json"
RECORDS = Path("build/evaluation")  # `latest` there is the chaos run, with its report
TARGETS = (Target.LEADER, Target.SLAVE, Target.ROUTER)
LOAD = Load(writers=1, followers=1, pace=Pace(every_ms=50), course_families=("csce438", "hw2"))


def write_page(folder: Path, measures: Sequence[Measure], kills: Run, command: str) -> Path:
    """Write the three files, and return the path of the page. If this fails, the old files stay."""
    page = render_page(
        "bench.evaluation",
        "evaluation.md.j2",
        command=command,
        measures={measure.name: summarise(measure.values) for measure in measures},
        run=kills,
        record=kills.record,
        verdict=kills.verdict,
        downtimes=of_report(downtimes(kills.rows)),
        every_ms=LOAD.pace.every_ms,
        course_every_ms=LOAD.course_every_ms,
        picture=PICTURE,
        docs=os.path.relpath(ROOT / "docs", folder),
    )
    with tempfile.TemporaryDirectory(dir=folder) as unfinished:
        _draw(Path(unfinished, PICTURE), kills)
        Path(unfinished, PAGE).write_text(page, encoding="utf-8")
        Results(entries(measures)).write(Path(unfinished, MEASURES))
        for file in sorted(Path(unfinished).iterdir()):
            file.replace(folder / file.name)
    return folder / PAGE


def _journeys_ns(seen: Histories) -> dict[str, list[tuple[int, int]]]:
    """Return when each post was sent and when its follower received it, by the kind of client."""
    author, follower = seen.courses
    typed_ns = dict(author.typed_ns)
    arrivals_ns = {delivery.text: delivery.at_ns for delivery in seen.followers[0].deliveries}
    return {
        "course clients": [(typed_ns[number], at_ns) for number, at_ns in follower.received_ns],
        "Python clients": [(write.invoked_ns, arrivals_ns[write.text]) for write in seen.acknowledged],
    }


def _draw(path: Path, kills: Run) -> None:
    """Draw how long each post took, with a line for each kill."""
    figure, journeys, began_ns = new_figure(10, 4.5), _journeys_ns(kills.seen), kills.record.began_ns
    rows = figure.subplots(len(journeys), 1, sharex=True, sharey=True)
    for axes, (name, posts) in zip(rows, journeys.items(), strict=True):
        seconds = [(sent_ns - began_ns) / 1e9 for sent_ns, _ in posts]
        took_ms = [(received_ns - sent_ns) / 1e6 for sent_ns, received_ns in posts]
        axes.scatter(seconds, took_ms, s=2, linewidths=0, color="#34495e", rasterized=True)
        lines = {
            f"{fault.target} killed": axes.axvline(
                (fault.asked_ns - began_ns) / 1e9, color=COLOURS[fault.target], linewidth=1
            )
            for fault in kills.record.faults
        }
        axes.set_yscale("log")
        axes.yaxis.set_major_formatter("{x:g}")
        axes.set_title(name, loc="left", fontsize=9)
        axes.set_ylabel("delivery latency, ms")
    rows[0].legend(lines.values(), lines, frameon=False, ncols=len(lines), loc="lower right", bbox_to_anchor=(1, 0.97))
    rows[-1].set_xlabel("seconds")
    figure.savefig(path, dpi=72, metadata={"Date": None})  # keeps the bitmap of the dots small
