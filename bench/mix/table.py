"""The results of the mix, as a table and as a chart."""

from collections.abc import Mapping
from pathlib import Path

from bench.mix.measures import LOADS
from bench.results import Entry, Results, number
from bench.tables import paragraphs, table
from chaos.report.plots import COLOURS, new_figure

_HEADINGS = ("load", "requests/s", "responses/s", "pages, ms", "posts, ms", "deliveries, ms", "CPU per response, ms")
_LABELS = {"half again": "back to half"}  # the names of LOADS are also keys in mix.json


def markdown(measures: Mapping[str, Entry]) -> str:
    rows = []
    for load in LOADS:
        offered, answers, cpu = (number(measures[f"{load}/{name}"].p50) for name in ("offered", "answers", "cpu"))
        waits = (_waits(measures[f"{load}/{name}"]) for name in ("pages", "posts", "deliveries"))
        rows.append((_LABELS.get(load, load), offered, answers, *waits, cpu))
    failed = max(measures[f"{load}/failed writes and timelines"].max for load in LOADS)
    capacity = measures["capacity"]
    return paragraphs(
        f"Capacity is {number(capacity.p50)} requests/s (runs: {capacity.runs})."
        " Latencies are the median (p99; maximum) of served requests.",
        table(_HEADINGS, rows, numeric=True),
        f"{f'Up to {failed:g} writes or timelines' if failed else 'No write or timeline'} failed in a phase."
        f" Page latency recovered {measures['recovery'].p50:g} s after the load dropped.",
    )


def _waits(entry: Entry) -> str:
    return f"{number(entry.p50)} ({number(entry.p99)}; {number(entry.max)})" if entry.runs else "none"


def draw(results: Results, file: Path) -> None:
    figure = new_figure(6, 3)
    axes = figure.subplots()
    lines = ("this version", results.measures, "router"), (results.commit[:8], results.theirs, "leader")
    for label, measures, colour in lines if results.theirs else lines[:1]:
        capacity = measures["capacity"].p50
        points = [(measures[f"{load}/offered"].p50, measures[f"{load}/answers"].p50) for load in [*LOADS][:-1]]
        axes.plot(*zip(*sorted([(capacity, capacity), *points]), strict=True), "o-", color=COLOURS[colour], label=label)
    axes.set(xlabel="offered load, requests/s", ylabel="throughput, responses/s", xlim=(0, None), ylim=(0, None))
    axes.legend(frameon=False)
    figure.savefig(file, metadata={"Date": None})
