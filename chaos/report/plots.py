"""Draws the time line of a run: leaders, the waits of clients, throughput, and each fault with its longest wait."""

import io
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

import matplotlib.ticker
import numpy
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from chaos.checks.verdict import CheckedFault
from chaos.report.contents import Run, duration, longest_wait
from chaos.report.leadership import leaderships

COLOURS = {"available": "#c0392b", "standby": "#d68910", "reader": "#117a65", "slave": "#7d3c98", "router": "#2471a3"}
_OTHER = "#566573"
_MIN_GAP_MS = 1.0
_MAX_NAMES = 24  # of faults; more would overlap, and the page also shows them under the pointer
_MAX_LEVEL_NAMES = 8  # more are slanted
_MAX_LABELS = 12  # of longest waits; more would overlap
_MAX_POINTS = 4000  # of one client: its longest gaps, to keep the picture small
_MOMENTS = 800  # about the width of the picture in pixels
_MIN_SECONDS = 0.1


@dataclass(frozen=True, slots=True)
class Values:
    """The values that the page shows for the moment under the pointer. Times are in seconds."""

    left: float  # where in the width of the picture (0 to 1) the time line begins
    right: float
    seconds: float  # the length of the time line
    step: float  # the next three lists have one value for each step
    posts: list[int]  # acknowledged, per second
    writes_ms: list[float]  # the longest wait of a writer that overlaps the step
    deliveries_ms: list[float]  # the longest wait of a follower that overlaps the step
    faults: list[tuple[float, float, str]]  # (begin, end, name)
    leaders: list[tuple[float, float, str]]  # (since, until, host)


def timeline(run: Run) -> tuple[str, Values]:
    """Draw the picture, and return its <svg> element and its values."""
    acknowledged = [[*map(run.seconds, writer.answered_ns)] for writer in run.seen.writers]
    deliveries = [[*map(run.seconds, follower.received_ns)] for follower in run.seen.followers]
    end = max((times[-1] for times in (*acknowledged, *deliveries) if times), default=1.0)
    step = max(_MIN_SECONDS, end / _MOMENTS)  # long runs get longer steps, so that the page stays small
    moments = int(end / step) + 1
    counts = numpy.bincount(_moments([at for times in acknowledged for at in times], step), minlength=moments)
    posts = [round(count / step) for count in counts]
    figure = new_figure(11, 4.8)
    leads, waits, rate = figure.subplots(3, 1, sharex=True, height_ratios=(1.3, 4, 1.3))
    terms = _leaders(leads, run, end)
    _rate(rate, posts, step)
    _gaps(waits, deliveries, "a follower's wait", "#5499c7")
    _gaps(waits, acknowledged, "a writer's wait", "#212f3c")
    _longest_waits(waits, run)
    faults = [_fault(figure, run, checked) for checked in run.verdict.faults]
    for axes in figure.axes:
        axes.set_xlim(0, end)
        axes.grid(True, axis="y", color="#e5e8e8", linewidth=0.6)
        axes.set_axisbelow(True)
    rate.set_xlabel("seconds since the clients began")
    figure.legend(loc="outside lower right", ncols=3, frameon=False, handletextpad=0.1)
    file = io.StringIO()
    figure.savefig(file, format="svg", transparent=True, dpi=150, metadata={"Date": None})
    text, place = file.getvalue(), rate.get_position()  # final only after drawing
    waits_ms = _longest_ms(acknowledged, step, moments), _longest_ms(deliveries, step, moments)
    values = Values(round(place.x0, 4), round(place.x1, 4), end, step, posts, *waits_ms, faults, terms)
    return text[text.index("<svg") :], values


def new_figure(width_inches: float, height_inches: float) -> Figure:
    """Return an empty picture in the style of all reports."""
    matplotlib.rc("svg", fonttype="none", hashsalt="chaos")
    matplotlib.rc("font", family="sans-serif", size=9)
    matplotlib.rc("axes.spines", top=False, right=False)
    return Figure((width_inches, height_inches), layout="constrained")


def _fault(figure: Figure, run: Run, checked: CheckedFault) -> tuple[float, float, str]:
    """Draw a line at the fault, and a shade until the cluster had recovered. Return both times, and its name."""
    fault = checked.fault
    at, back = run.seconds(fault.asked_ns), run.seconds(fault.recovered_ns or checked.window.end_ns)
    name, colour = fault.label, COLOURS.get(fault.target, _OTHER)
    for axes in figure.axes:
        axes.axvspan(at, back, color=colour, alpha=0.10, linewidth=0)
        axes.axvline(at, color=colour, linewidth=1)
    if (count := len(run.verdict.faults)) <= _MAX_NAMES:
        above, angle = figure.axes[0].get_xaxis_transform(), 0 if count <= _MAX_LEVEL_NAMES else 45
        label = figure.axes[0].text(at, 1.05, f"{name}\non {fault.host}", transform=above, color=colour)
        label.set(rotation=angle, fontsize=7 if angle else 9)
    return round(at, 2), round(back, 2), f"{name} on {fault.host}"


def _rate(axes: Axes, posts: Sequence[int], step: float) -> None:
    seconds = numpy.arange(len(posts)) * step
    axes.fill_between(seconds, posts, step="post", color="#aed6c1", linewidth=0)
    axes.step(seconds, posts, where="post", color="#1e8449", linewidth=0.7)
    axes.set_ylim(bottom=0)
    axes.set_ylabel("posts/s")


def _leaders(axes: Axes, run: Run, end: float) -> list[tuple[float, float, str]]:
    """Draw a bar for each leader. Return (since, until, host) for each one."""
    hosts = run.record.masters
    terms = [
        (round(run.seconds(one.since_ns), 3), round(run.seconds(one.until_ns), 3) if one.until_ns else end, one.host)
        for one in leaderships(run.record)
    ]
    for since, until, host in terms:
        axes.hlines(hosts.index(host), since, until, color="#1e8449", linewidth=5)
    axes.set_yticks(range(len(hosts)), hosts)
    axes.set_ylim(max(1, len(hosts)) - 0.5, -0.5)
    axes.set_ylabel("leader")
    return terms


def _gaps(axes: Axes, clients: Sequence[Sequence[float]], label: str, colour: str) -> None:
    """Draw a dot at the start of each wait."""
    shown: list[tuple[float, float]] = []
    for times in clients:
        gaps = ((a, (b - a) * 1000) for a, b in pairwise(times))
        shown += sorted((gap for gap in gaps if gap[1] >= _MIN_GAP_MS), key=lambda gap: -gap[1])[:_MAX_POINTS]
    seconds, waits_ms = [at for at, _ in shown], [gap for _, gap in shown]
    axes.scatter(seconds, waits_ms, s=7, linewidths=0, color=colour, label=label, rasterized=True)


def _longest_waits(axes: Axes, run: Run) -> None:
    """Mark the longest wait of any client at each fault. If there are many faults, label only the longest wait."""
    faults = sorted(run.verdict.faults, key=lambda checked: -longest_wait(checked)[1])
    marks = [(run.seconds(checked.fault.asked_ns), longest_wait(checked)[1]) for checked in faults]
    colours = [COLOURS.get(checked.fault.target, _OTHER) for checked in faults]
    axes.scatter([at for at, _ in marks], [ms for _, ms in marks], s=45, marker="D", color=colours, zorder=3)
    axes.scatter([], [], s=30, marker="D", color=_OTHER, label="the longest wait of any client after a fault")
    for (at, ms), colour in zip(marks if len(marks) <= _MAX_LABELS else marks[:1], colours, strict=False):
        axes.annotate(duration(ms), (at, ms), xytext=(6, 4), textcoords="offset points", color=colour, weight="bold")
    axes.set_yscale("log")
    axes.set_ylim(_MIN_GAP_MS, 2 * max(axes.get_ylim()[1], 50))  # with room for the labels
    axes.yaxis.set_major_formatter(matplotlib.ticker.StrMethodFormatter("{x:,.0f}"))
    axes.yaxis.set_minor_formatter(matplotlib.ticker.NullFormatter())
    axes.set_ylabel("wait, ms (logarithmic)")


def _moments(times: Sequence[float], step: float) -> "numpy.ndarray[tuple[int], numpy.dtype[numpy.int64]]":
    return (numpy.asarray(times) / step).astype(numpy.int64)


def _longest_ms(clients: Sequence[Sequence[float]], step: float, moments: int) -> list[float]:
    longest = numpy.zeros(moments)
    for times in clients:
        waits, at = numpy.diff(times) * 1000, _moments(times, step)
        numpy.maximum.at(longest, at[1:], waits)
        for n in numpy.flatnonzero(numpy.diff(at)):  # a wait that began in an earlier step
            longest[at[n] : at[n + 1]] = numpy.maximum(longest[at[n] : at[n + 1]], waits[n])
    return [round(float(wait), 1) for wait in longest]
