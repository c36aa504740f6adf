"""The sizes and results of a run, and their Markdown: a table, and the list of its conditions."""

import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from typing import TypeAlias

from bench.peers.system import TEXT_BYTES, TRY_SECONDS
from chaos.checks.percentiles import summarise

Samples: TypeAlias = dict[str, list[float]]


@dataclass(frozen=True, slots=True)
class Plan:
    """The sizes of a run. With these, all systems together take less than five minutes on two quiet cores."""

    writers: int = 64
    subscribers: int = 500
    every_seconds: float = 0.005  # between two posts of a single writer
    samples: int = 3
    sample_seconds: float = 1.0
    single_seconds: float = 2.0  # without clients, and then with a single writer
    silent_seconds: float = 10.0  # the longest interval between heartbeats to a subscriber
    faults: int = 10  # of each kind, at most
    faults_seconds: float = 10.0  # after this time, no further fault of a kind begins


QUICK = Plan(writers=4, subscribers=6, samples=1, sample_seconds=0.2, single_seconds=0.2, silent_seconds=0.2, faults=1)


@dataclass(slots=True)
class Column:
    """What was measured on one system."""

    title: str
    conditions: str
    samples: Samples = field(default_factory=dict)


@dataclass(slots=True)
class Results:
    plan: Plan
    cores: int
    columns: dict[str, Column] = field(default_factory=dict)  # by the names of --system
    omissions: list[str] = field(default_factory=list)  # a sentence for each missing system or failed workload


_HEADLINES = {
    "kill_ms": "writer's downtime, leader killed, ms",
    "stop_ms": "writer's downtime, leader stopped, ms",
    "course_stop_ms": "course client's downtime, leader stopped, ms",
    "posts_per_second": "{writers} unbatched writers, posts/s",
    "silent_percent": "{subscribers} silent subscribers, CPU, % of a core",
    "deliveries_per_cpu_second": "{subscribers} subscribers, deliveries per CPU-second",
    "idle_percent": "no clients, CPU, % of a core",
}
_DETAILS = {
    "writers_cpu_ms": "{writers} unbatched writers, CPU per post, ms",
    "writers_client_percent": "{writers} unbatched writers, their own CPU, % of a core",
    "acknowledged_ms": "one writer, until a post is acknowledged, ms",
    "delivered_ms": "one writer, until a subscriber has a post, ms",
    "single_cpu_ms": "one writer and one subscriber, CPU per post, ms",
    "memory_mib": "one writer and one subscriber, memory (PSS), MiB",
}


def markdown(results: Results) -> str:
    return f"{table(results)}\n\n{conditions(results)}"


def table(results: Results, *, headline: bool = False) -> str:
    """Return a column for each system, and a row for each measured figure. `headline`: only the main figures."""
    columns = [column for column in results.columns.values() if column.samples]
    labels = _HEADLINES if headline else _HEADLINES | _DETAILS
    rows = {
        label.format_map(asdict(results.plan)): [_cell(column.samples.get(name, ())) for column in columns]
        for name, label in labels.items()
    }
    if not headline:
        rows["all faults, posts lost / duplicated / acknowledged"] = [_counts(column.samples) for column in columns]
    lines = [_line("median (maximum; samples)", [column.title for column in columns]), "|---|" + "--:|" * len(columns)]
    return "\n".join(lines + [_line(label, cells) for label, cells in rows.items() if any(cells)])


def conditions(results: Results) -> str:
    """Return a list of the conditions under which the figures were measured."""
    plan = results.plan
    items = [
        f"Each system has three nodes on 127.0.0.1, which share {results.cores} CPU cores and one disk with the "
        f"clients. A post has {TEXT_BYTES} bytes. Each system is set to fsync its log. "
        "CPU time and memory are those of all server processes.",
        "All clients use Python with asyncio and uvloop. The unbatched writers share one process and one client, "
        "and each has one post in flight. If that process takes most of a core, it limits the rate: compare the CPU "
        "per post. Each subscriber has a client of its own.",
        f"A single writer posts every {1000 * plan.every_seconds:g} ms. Its downtime is the longest time between two "
        "acknowledgements, from the SIGKILL or SIGSTOP until all nodes are healthy again. A sample is one fault. "
        f"The samples of a rate are successive spans of about {plan.sample_seconds:g} s on one cluster.",
        f"During faults, the writers of etcd and NATS retry on all nodes at once after about {1000 * TRY_SECONDS:g} "
        "ms, over open connections. A transaction or a message id prevents duplicates. A killed node starts again "
        "when writes continue. Tuned systems run only the workloads that their timers affect.",
        *(f"**{column.title}:** {column.conditions}" for column in results.columns.values()),
        *results.omissions,
    ]
    return "\n".join(textwrap.fill(f"- {item}", 120, subsequent_indent="  ", break_on_hyphens=False) for item in items)


def _line(label: str, cells: Sequence[str]) -> str:
    return f"| {' | '.join([label, *(cell or '–' for cell in cells)])} |"


def _cell(samples: Sequence[float]) -> str:
    if len(samples) < 2:
        return "".join(map(_number, samples))
    summary = summarise(samples)
    return f"{_number(summary.p50)} ({_number(summary.max)}; {summary.runs})"


def _counts(samples: Mapping[str, Sequence[float]]) -> str:
    return " / ".join(f"{sum(samples[name]):,.0f}" for name in ("lost", "duplicated", "posts") if name in samples)


def _number(value: float) -> str:
    return f"{value:,.{0 if value >= 10 else 1 if value >= 1 else 2}f}"
