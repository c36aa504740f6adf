"""Writes docs/evaluation.md and its pictures."""

import tempfile
from collections.abc import Mapping, Sequence
from datetime import date
from pathlib import Path

import numpy
from matplotlib import pyplot

from chaos.bench.measure import Measure
from chaos.checks.percentiles import summarise
from chaos.evaluation.experiment import KillRecord, PostTimes
from chaos.evaluation.latencies import Figures
from chaos.report.markdown import render_page
from chaos.report.plots import COLOURS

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
    with tempfile.TemporaryDirectory(dir=folder) as unfinished:
        _write(Path(unfinished), found, seen, kills, floors, facts)
        for file in sorted(Path(unfinished).iterdir()):
            file.replace(folder / file.name)
    return folder / PAGE


def _write(
    folder: Path,
    found: Sequence[Figures],
    seen: Sequence[PostTimes],
    kills: Sequence[KillRecord],
    floors: Sequence[Measure],
    facts: Mapping[str, object],
) -> None:
    pyplot.rcParams.update({"svg.fonttype": "none", "font.size": 9, "svg.hashsalt": "evaluation"})
    _draw_timeline(folder / TIMELINE, seen, kills)
    _draw_silences(folder / SILENCES, found)
    page = render_page(
        "chaos.evaluation",
        "evaluation.md.j2",
        found=found,
        kills=kills,
        floors={floor.name: summarise(floor.values) for floor in floors},
        day=date.today(),
        timeline=TIMELINE,
        silences=SILENCES,
        **facts,
    )
    (folder / PAGE).write_text(page, encoding="utf-8")


def _draw_timeline(path: Path, seen: Sequence[PostTimes], kills: Sequence[KillRecord]) -> None:
    """Draw how long each post took, for each setup."""
    figure, rows = pyplot.subplots(len(seen), 1, sharex=True, sharey=True, figsize=(10, 8), layout="constrained")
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
        axes.spines[["top", "right"]].set_visible(False)
    rows[len(rows) // 2].set_ylabel("from typing to the follower, ms")
    rows[-1].set_xlabel("seconds")
    figure.savefig(path, dpi=72, metadata={"Date": None})  # keeps the bitmap of the dots small
    pyplot.close(figure)


def _draw_silences(path: Path, found: Sequence[Figures]) -> None:
    """Draw the median of a follower's longest silences, by setup and target."""
    figure, axes = pyplot.subplots(figsize=(10, 3.2), layout="constrained")
    places, width = numpy.arange(len(found)), 0.25
    for n, target in enumerate(silences.target for silences in found[0].silences):
        heights = [one.silences[n].ms.p50 for one in found]
        axes.bar(places + (n - 1) * width, heights, width, color=COLOURS[target], label=f"{target} killed")
    axes.set_xticks(places, [one.name for one in found])
    axes.set_ylabel("longest silence, ms")
    axes.spines[["top", "right"]].set_visible(False)
    axes.legend(frameon=False, ncols=3, loc="upper left", bbox_to_anchor=(0, 1.2))
    figure.savefig(path, metadata={"Date": None})
    pyplot.close(figure)
