"""Draws the time line of a run: leaders, throughput, the waits of writers and followers, and all faults."""

import io
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

import matplotlib

matplotlib.use("svg")  # no display

import numpy
from matplotlib import pyplot
from matplotlib.axes import Axes

from chaos.checks.verdict import Verdict
from chaos.report.contents import Run
from chaos.report.values import Values, leaders, step_seconds, values

COLOURS = {"available": "#c0392b", "standby": "#d68910", "slave": "#7d3c98", "router": "#2471a3"}
_OTHER = "#566573"
_LEAST_GAP_MS = 1.0
_MOST_NAMES = 24  # of faults; more would overlap, and the page also shows them under the pointer
_MOST_POINTS = 4000  # of one client: its longest gaps, to keep the picture small


@dataclass(frozen=True, slots=True)
class Picture:
    """An <svg> element, and where in its width (0 to 1) the time line begins and ends."""

    svg: str
    left: float
    right: float
    seconds: float  # the length of the time line
    values: Values


def timeline(run: Run, verdict: Verdict) -> Picture:
    """Draw the picture, and return it with its values."""
    pyplot.rcParams.update(
        {"svg.fonttype": "none", "font.family": "sans-serif", "font.size": 9, "svg.hashsalt": "chaos"}
    )
    figure, (leads, rate, writes, timelines) = pyplot.subplots(
        4, 1, sharex=True, figsize=(12, 8.4), height_ratios=(1, 2, 3, 3), layout="constrained"
    )
    acknowledged = [sorted(run.seconds(w.answered_ns) for w in writer.acknowledged) for writer in run.writers]
    deliveries = [[run.seconds(d.at_ns) for d in reader.deliveries] for reader in run.readers if reader.live]
    end = max((times[-1] for times in (*acknowledged, *deliveries) if times), default=1.0)
    _leaders(leads, run, end)
    _rate(rate, [at for times in acknowledged for at in times], end)
    _gaps(writes, acknowledged, "between two acknowledgements\nof one writer, ms")
    _gaps(timelines, deliveries, "between two deliveries\nto one follower, ms")
    for axes in (leads, rate, writes, timelines):
        _faults(axes, run, verdict)
        axes.set_xlim(0, end)
        axes.grid(True, axis="y", color="#e5e8e8", linewidth=0.6)
        axes.set_axisbelow(True)
        axes.spines[["top", "right"]].set_visible(False)
    if len(verdict.faults) <= _MOST_NAMES:
        _names(leads, run, verdict)
    timelines.set_xlabel("seconds since the clients began")
    file = io.StringIO()
    figure.savefig(file, format="svg", transparent=True, metadata={"Date": None})
    place = rate.get_position()  # final only after drawing
    pyplot.close(figure)
    text = file.getvalue()
    return Picture(
        svg=text[text.index("<svg") :],
        left=round(place.x0, 4),
        right=round(place.x1, 4),
        seconds=end,
        values=values(run, verdict, acknowledged, deliveries, end),
    )


def _leaders(axes: Axes, run: Run, end: float) -> None:
    terms, hosts = leaders(run), run.record.masters
    ends = [since for since, _ in terms[1:]] + [end]
    for (since, host), until in zip(terms, ends, strict=False):
        axes.hlines(hosts.index(host), since, until, color="#1e8449", linewidth=4)
    axes.set_yticks(range(len(hosts)), hosts)
    axes.set_ylim(max(1, len(hosts)) - 0.5, -0.5)
    axes.set_ylabel("leader")


def _rate(axes: Axes, acknowledged: Sequence[float], end: float) -> None:
    step = step_seconds(end)
    bins = numpy.arange(0, end + step, step)
    counts, edges = numpy.histogram(numpy.asarray(acknowledged), bins=bins)
    axes.fill_between(edges[:-1], counts / step, step="post", color="#aed6c1", linewidth=0)
    axes.step(edges[:-1], counts / step, where="post", color="#1e8449", linewidth=0.7)
    axes.set_ylim(bottom=0)
    axes.set_ylabel("acknowledged\nposts/s")


def _gaps(axes: Axes, clients: Sequence[Sequence[float]], label: str) -> None:
    for times in clients:
        gaps = ((b, (b - a) * 1000) for a, b in pairwise(times))
        shown = sorted((gap for gap in gaps if gap[1] >= _LEAST_GAP_MS), key=lambda gap: -gap[1])[:_MOST_POINTS]
        axes.scatter(
            [at for at, _ in shown], [gap for _, gap in shown], s=3, alpha=0.45, linewidths=0, color="#34495e",
            rasterized=True,
        )  # fmt: skip
    axes.set_yscale("log")
    axes.set_ylim(bottom=_LEAST_GAP_MS)
    axes.yaxis.set_major_formatter(matplotlib.ticker.FormatStrFormatter("%g"))
    axes.yaxis.set_minor_formatter(matplotlib.ticker.NullFormatter())
    axes.set_ylabel(label)


def _faults(axes: Axes, run: Run, verdict: Verdict) -> None:
    """Draw a line at each fault, and a shade until the cluster had recovered."""
    for checked in verdict.faults:
        fault = checked.fault
        at, colour = run.seconds(fault.asked_ns), COLOURS.get(fault.target, _OTHER)
        back = run.seconds(fault.recovered_ns or checked.window.end_ns)
        axes.axvspan(at, back, color=colour, alpha=0.10, linewidth=0)
        axes.axvline(at, color=colour, linewidth=1)


def _names(axes: Axes, run: Run, verdict: Verdict) -> None:
    for checked in verdict.faults:
        fault = checked.fault
        axes.annotate(
            f"{fault.kind} {fault.target}\n{fault.host}",
            (run.seconds(fault.asked_ns), 1.02),
            xycoords=("data", "axes fraction"),
            fontsize=7,
            rotation=40,
            color=COLOURS.get(fault.target, _OTHER),
            annotation_clip=False,
        )
