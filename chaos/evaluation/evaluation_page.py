"""Writes docs/evaluation.md and its pictures."""

import tempfile
from collections.abc import Sequence
from datetime import date
from pathlib import Path

import numpy

from chaos.bench.measure import Measure
from chaos.checks.percentiles import summarise
from chaos.evaluation.experiment import KillRecord, PostTimes
from chaos.evaluation.latencies import Figures
from chaos.report.plots import COLOURS, new_figure
from chaos.report.rendering import render_page

PAGE, TIMELINE, SILENCES = "evaluation.md", "evaluation-timeline.svg", "evaluation-silences.svg"


def write_report(
    folder: Path,
    found: Sequence[Figures],
    seen: Sequence[PostTimes],
    kills: Sequence[KillRecord],
    floors: Sequence[Measure],
    **facts: object,
) -> Path:
    """Write the page and its pictures, and return its path. If this fails, the old files stay.

    `facts`: more values for the template.
    """
    facts |= {"day": date.today(), "floors": {floor.name: summarise(floor.values) for floor in floors}}
    page = render_page(
        "chaos.evaluation", "evaluation.md.j2", found=found, kills=kills, timeline=TIMELINE, silences=SILENCES, **facts
    )
    with tempfile.TemporaryDirectory(dir=folder) as unfinished:
        _draw_timeline(Path(unfinished, TIMELINE), seen, kills)
        _draw_silences(Path(unfinished, SILENCES), found)
        Path(unfinished, PAGE).write_text(page, encoding="utf-8")
        for file in sorted(Path(unfinished).iterdir()):
            file.replace(folder / file.name)
    return folder / PAGE


def _draw_timeline(path: Path, seen: Sequence[PostTimes], kills: Sequence[KillRecord]) -> None:
    """Draw how long each post took, for each setup."""
    figure = new_figure(10, 8)
    rows = figure.subplots(len(seen), 1, sharex=True, sharey=True)
    for axes, one in zip(rows, seen, strict=True):
        numbers = sorted(one.received)
        typed = [one.typed[number] for number in numbers]
        axes.scatter(
            typed,
            [(one.received[number] - at) * 1000 for number, at in zip(numbers, typed, strict=True)],
            s=2, linewidths=0, color="#34495e", rasterized=True,
        )  # fmt: skip
        for kill in kills:
            axes.axvline(kill.at, color=COLOURS[kill.target], linewidth=1)
        axes.set_yscale("log")
        axes.yaxis.set_major_formatter("{x:g}")
        axes.set_title(one.setup.name, loc="left", fontsize=9)
    rows[len(rows) // 2].set_ylabel("from typing to the follower, ms")
    rows[-1].set_xlabel("seconds")
    figure.savefig(path, dpi=72, metadata={"Date": None})  # keeps the bitmap of the dots small


def _draw_silences(path: Path, found: Sequence[Figures]) -> None:
    """Draw the median of a follower's longest silences, by setup and target."""
    figure = new_figure(10, 3.2)
    axes = figure.subplots()
    places, width = numpy.arange(len(found)), 0.25
    for n, target in enumerate(silences.target for silences in found[0].silences):
        heights = [one.silences[n].ms.p50 for one in found]
        axes.bar(places + (n - 1) * width, heights, width, color=COLOURS[target], label=f"{target} killed")
    axes.set_xticks(places, [one.name for one in found])
    axes.set_ylabel("longest silence, ms")
    axes.legend(frameon=False, ncols=3, loc="upper left", bbox_to_anchor=(0, 1.2))
    figure.savefig(path, metadata={"Date": None})
