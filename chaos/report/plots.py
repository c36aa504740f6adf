"""Draws the time line of a run: leaders, the waits of clients, throughput, and each fault with its downtime."""

import io
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

import matplotlib.ticker
import numpy
from matplotlib.axes import Axes
from matplotlib.figure import Figure

from chaos.measures.downtime import NEVER, NS_PER_MS, Wait
from chaos.measures.waits import Client, acknowledgements, deliveries
from chaos.report.contents import Run, duration

COLOURS = {"leader": "#c0392b", "standby": "#d68910", "reader": "#117a65", "slave": "#7d3c98", "router": "#2471a3"}
_OTHER = "#566573"
_MIN_WAIT_MS = 1.0
_MAX_NAMES = 24  # of faults; more would overlap, and the page also shows them under the pointer
_MAX_LEVEL_NAMES = 8  # more are slanted
_MAX_LABELS = 12  # of downtimes; more would overlap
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
    seen, end = run.seen, _end_seconds(run)
    step = max(_MIN_SECONDS, end / _MOMENTS)  # long runs get longer steps, so that the page stays small
    writes, received = _Moments(run, step, end), _Moments(run, step, end)
    for writer in (*seen.writers, *seen.probes):
        writes.add(acknowledgements(writer))
    for follower in seen.followers:
        received.add(deliveries(seen.writers, follower))
    posts = [round(count / step) for count in writes.counts]
    figure = new_figure(11, 4.2)
    leads, waits, rate = figure.subplots(3, 1, sharex=True, height_ratios=(1.3, 4, 1.3))
    terms = _leaders(leads, run, end)
    _rate(rate, posts, step)
    received.draw(waits, "a follower's longest wait", "#5499c7")
    writes.draw(waits, "a writer's longest wait", "#212f3c")
    _downtimes(waits, run)
    faults = _faults(figure, run)
    for axes in figure.axes:
        axes.set_xlim(0, end)
        axes.grid(True, axis="y", color="#e5e8e8", linewidth=0.6)
        axes.set_axisbelow(True)
    rate.set_xlabel("seconds since the clients started")
    figure.legend(loc="outside lower right", ncols=3, frameon=False, handletextpad=0.1)
    file = io.StringIO()
    figure.savefig(file, format="svg", transparent=True, dpi=150, metadata={"Date": None})
    text, place = file.getvalue(), rate.get_position()  # final only after drawing
    waits_ms = writes.longest_ms, received.longest_ms
    values = Values(round(place.x0, 4), round(place.x1, 4), end, step, posts, *waits_ms, faults, terms)
    return text[text.index("<svg") :], values


def new_figure(width_inches: float, height_inches: float) -> Figure:
    """Return an empty picture in the style of all reports."""
    matplotlib.rc("svg", fonttype="none", hashsalt="chaos")
    matplotlib.rc("font", family="sans-serif", size=9)
    matplotlib.rc("axes.spines", top=False, right=False)
    return Figure((width_inches, height_inches), layout="constrained")


def _end_seconds(run: Run) -> float:
    end_ns = run.record.ended_ns or max((write.answered_ns for write in run.seen.acknowledged), default=0)
    return run.seconds(end_ns) if end_ns else 1.0


class _Moments:
    """The waits of one kind of client, reduced to a few values for each step of time."""

    def __init__(self, run: Run, step: float, end: float) -> None:
        self._began_ns, self._step, count = run.record.began_ns, step, int(end / step) + 1
        self.counts = [0] * count  # of the waits that ended in it
        self.longest_ms = [0.0] * count  # of those that overlap it
        self._begun_ms = [0.0] * count  # the longest of those that began in it

    def add(self, waits: Iterable[Wait]) -> None:
        step_ns, count = round(self._step * 1e9), len(self.counts)
        for began_ns, ended_ns in waits:
            first, last = max(0, began_ns - self._began_ns) // step_ns, max(0, ended_ns - self._began_ns) // step_ns
            if first >= count or ended_ns == NEVER:
                break
            ms = round((ended_ns - began_ns) / NS_PER_MS, 1)
            self._begun_ms[first] = max(self._begun_ms[first], ms)
            for n in range(first, min(last + 1, count)):
                self.longest_ms[n] = max(self.longest_ms[n], ms)
            if last < count:
                self.counts[last] += 1

    def draw(self, axes: Axes, label: str, colour: str) -> None:
        dots = [((n + 0.5) * self._step, max(ms, _MIN_WAIT_MS)) for n, ms in enumerate(self._begun_ms) if ms]
        seconds, waits_ms = [at for at, _ in dots], [ms for _, ms in dots]
        axes.scatter(seconds, waits_ms, s=7, linewidths=0, color=colour, label=label, rasterized=True)


def _faults(figure: Figure, run: Run) -> list[tuple[float, float, str]]:
    """Draw a line at each fault, and a shade until the cluster had recovered. Return both times, and its name."""
    found = run.verdict.faults
    entries = [run.entry(checked) for checked in found]
    begins = [entry.at_seconds for entry in entries]
    ends = [run.seconds(checked.end_ns) for checked in found]
    colours = [COLOURS.get(checked.fault.target, _OTHER) for checked in found]
    for axes in figure.axes if found else ():
        spans, height = [(at, back - at) for at, back in zip(begins, ends, strict=True)], axes.get_xaxis_transform()
        limits = axes.get_ylim()
        axes.broken_barh(spans, (0, 1), facecolors=colours, alpha=0.10, linewidth=0, transform=height)
        axes.vlines(begins, 0, 1, colors=colours, linewidth=1, transform=height)
        axes.set_ylim(limits)
    above, angle = figure.axes[0].get_xaxis_transform(), 0 if len(found) <= _MAX_LEVEL_NAMES else 45
    for entry, at, colour in zip(entries, begins, colours, strict=True) if len(found) <= _MAX_NAMES else ():
        name = entry.name.replace(" on ", "\non ")
        figure.axes[0].text(at, 1.05, name, transform=above, color=colour, rotation=angle, fontsize=7 if angle else 9)
    return [(entry.at_seconds, round(back, 3), entry.name) for entry, back in zip(entries, ends, strict=True)]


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
        for one in run.leaderships
    ]
    rows = [hosts.index(host) for _, _, host in terms]
    axes.hlines(rows, [since for since, _, _ in terms], [until for _, until, _ in terms], color="#1e8449", linewidth=5)
    axes.set_yticks(range(len(hosts)), hosts)
    axes.set_ylim(max(1, len(hosts)) - 0.5, -0.5)
    axes.set_ylabel("leader")
    return terms


def _downtimes(axes: Axes, run: Run) -> None:
    """Mark the writers' time of each fault, as the table counts it. Among many faults, label only the longest."""
    measured = (checked for checked in run.verdict.faults if Client.WRITES in checked.cost_ms)
    faults = sorted(measured, key=lambda checked: -checked.cost_ms[Client.WRITES])
    marks = [(run.entry(checked).at_seconds, checked.cost_ms[Client.WRITES]) for checked in faults]
    colours = [COLOURS.get(checked.fault.target, _OTHER) for checked in faults]
    axes.scatter([at for at, _ in marks], [ms for _, ms in marks], s=45, marker="D", color=colours, zorder=3)
    if marks:
        axes.scatter([], [], s=30, marker="D", color=_OTHER, label="writers' figure in the table")
    for (at, ms), colour in zip(marks if len(marks) <= _MAX_LABELS else marks[:1], colours, strict=False):
        label = axes.annotate(duration(ms), (at, ms), xytext=(7, 4), textcoords="offset points", color=colour)
        label.set(weight="bold", bbox={"facecolor": "white", "alpha": 0.8, "linewidth": 0, "pad": 1})
    axes.set_yscale("log")
    axes.set_ylim(_MIN_WAIT_MS, 2 * max(axes.get_ylim()[1], 50))  # with room for the labels
    axes.yaxis.set_major_formatter(matplotlib.ticker.StrMethodFormatter("{x:,.0f}"))
    axes.yaxis.set_minor_formatter(matplotlib.ticker.NullFormatter())
    axes.set_ylabel("latency, ms (log scale)")
