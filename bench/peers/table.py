"""The sizes of a run, and its Markdown: a table, and its conditions. Measures are called "SYSTEM/NAME"."""

import textwrap
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import TypeAlias

from bench.peers.system import TRY_SECONDS
from bench.results import Entry, Results, number
from bench.tables import paragraphs, table
from bench.writers import TEXT_BYTES

Samples: TypeAlias = dict[str, list[float]]  # of one system, by the name of the measure
_Columns: TypeAlias = dict[str, dict[str, Entry]]  # by the title of the system, then by the name of the measure


@dataclass(frozen=True, slots=True)
class Plan:
    """The sizes of a run. With these, all systems together take about ten minutes on two quiet cores."""

    writers: int = 64
    subscribers: int = 500
    every_seconds: float = 0.005  # between two posts of a single writer
    samples: int = 3  # the rounds of a workload that measures a rate
    rounds: int = 1  # of the other workloads
    sample_seconds: float = 3.0
    idle_seconds: float = 10.0
    single_seconds: float = 2.0
    silent_seconds: float = 35.0  # covers the longest interval between heartbeats to a subscriber; in one round only
    faults: int = 10  # of each kind, at most
    faults_seconds: float = 10.0  # after this time, no further fault of a kind begins


QUICK = Plan(4, 6, samples=1, sample_seconds=0.2, idle_seconds=0.2, single_seconds=0.2, silent_seconds=0.2, faults=1)


TITLES = {
    "tiny": "Tiny SNS",
    "tiny-tuned": "Tiny SNS, tuned",
    "tiny-stub": "Tiny SNS, stub",
    "theirs": "Tiny SNS, other commit",
    "etcd": "etcd",
    "etcd-tls": "etcd with TLS",
    "etcd-tuned": "etcd, tuned",
    "nats": "NATS JetStream",
}
COUNTS = ("lost", "duplicated", "posts")  # their samples are added up
_ROWS = {
    "kill_ms": "writer's downtime, leader killed, ms",
    "sham_ms": "writer's downtime, no fault, ms",
    "stop_ms": "writer's longest wait, leader hangs, ms",
    "course_stop_ms": "course client's longest wait, leader hangs, ms",
    "posts_per_second": "{writers} unbatched writers, posts/s",
    "percent_of_etcd": "{writers} unbatched writers, % of etcd in the same round",
    "silent_percent": "{subscribers} idle subscribers, CPU, % of a core",
    "deliveries_per_cpu_second": "{subscribers} subscribers, deliveries per CPU-second",
    "idle_percent": "no clients, CPU, % of a core",
    "writers_cpu_ms": "{writers} unbatched writers, CPU per post, ms",
    "writers_client_percent": "{writers} unbatched writers, client CPU, % of a core",
    "acknowledged_ms": "one writer, write latency, ms",
    "delivered_ms": "one writer, delivery latency, ms",
    "single_cpu_ms": "one writer, CPU per post, ms",
    "memory_mib": "one writer, memory (PSS), MiB",
}


def markdown(results: Results) -> str:
    return paragraphs(comparison(results), _bullets(results.notes))


def comparison(results: Results) -> str:
    """Return a column for each system, and a row for each measured figure."""
    columns = {title: found for system, title in TITLES.items() if (found := results.group(system))}
    rows = _rows(results, columns)
    counts = ([f"{column[name].p50:,.0f}" for name in COUNTS if name in column] for column in columns.values())
    rows["all faults, posts lost/duplicated/acknowledged"] = [*map("/".join, counts)]
    return _table("median (maximum; samples)", columns, rows)


def versions(results: Results) -> str:
    """Return the first sentence of each note on a system. It gives the version and the settings, or a failure."""
    of_systems = [note for note in results.notes if note.startswith("**")]
    return _bullets(note.partition(". ")[0].removesuffix(".") + "." for note in of_systems)


def _rows(results: Results, columns: _Columns) -> dict[str, list[str]]:
    """Return the cells of each row, by its label. A cell is empty if its system lacks the measure."""
    return {
        label.format_map(results.settings): [_cell(one[name]) if name in one else "" for one in columns.values()]
        for name, label in _ROWS.items()
    }


def _table(corner: str, columns: _Columns, rows: Mapping[str, list[str]]) -> str:
    filled = ([label, *(cell or "–" for cell in cells)] for label, cells in rows.items() if any(cells))
    return table((corner, *columns), filled, numeric=True)


def _bullets(notes: Iterable[str]) -> str:
    return "\n".join(textwrap.fill(f"- {note}", 120, subsequent_indent="  ", break_on_hyphens=False) for note in notes)


def conditions(plan: Plan, cores: int) -> list[str]:
    """Return the conditions under which all systems are measured."""
    return [
        f"Each system has three nodes on 127.0.0.1, which share {cores} CPU cores and one disk with the "
        f"clients. A post has {TEXT_BYTES} bytes. Each system is set to fsync its log. "
        "CPU time and memory are those of all server processes.",
        "All clients use Python with asyncio and uvloop. The unbatched writers share one process and one client, "
        "and each has one post in flight. If that process takes most of a core, it limits the rate: compare the CPU "
        "per post. Each subscriber has a client of its own.",
        "Downtime is measured as in a chaos test: from the SIGKILL or signal 0 until the first later post is "
        "acknowledged. That writer has one post in flight. For a leader that hangs, the figure is the longest wait for "
        "one post, between the SIGSTOP and the time when all nodes are healthy again. A sample is one fault. "
        f"In the rows with one writer, it posts every {1000 * plan.every_seconds:g} ms to one subscriber. "
        f"Each sample of a rate takes about {plan.sample_seconds:g} s on a new cluster, and the systems take turns.",
        f"During faults, the writers of etcd and NATS retry on all nodes at once after about {1000 * TRY_SECONDS:g} "
        "ms, over open connections. A transaction or a message id prevents duplicates. A killed node starts again "
        "when writes continue. Tuned systems run only the workloads that their timers affect.",
    ]


def _cell(entry: Entry) -> str:
    return f"{number(entry.p50)} ({number(entry.max)}; {entry.runs})" if entry.runs > 1 else number(entry.p50)
