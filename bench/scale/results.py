"""The results of the benchmark, as tables and as a chart."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from chaos.report.plots import COLOURS, new_figure

LIMIT_SECONDS = 3.0


@dataclass(frozen=True, slots=True)
class Served:
    """What the cluster has served under a full load."""

    per_second: float
    p99_seconds: float
    cpu_ms: float  # of all readers, for one delivery or page
    leader_cpu_ms: float


@dataclass(frozen=True, slots=True)
class Results:
    cores: float  # of each master
    is_limited: bool  # false: `per_second` is computed from the CPU time of the busiest master
    clients: int
    served: Mapping[str, Mapping[int, Served]]  # by "deliveries" or "pages", and by the number of readers
    post_cpu_ms: Mapping[int, Mapping[str, float]]  # by the number of readers, and by "leader", "standby" or "reader"

    @property
    def method(self) -> str:
        if self.is_limited:
            return f"A cgroup limits each master to {self.cores:g} cores."
        return f"Without cgroups, rates are computed from CPU times, for masters with {self.cores:g} cores each."


def markdown(results: Results) -> str:
    rows = [["load", "readers", "per second", "against 1 reader", "p99, s", "readers' CPU, ms", "leader's CPU, ms"]]
    for load, by_readers in results.served.items():
        for readers, one in sorted(by_readers.items()):
            factor = f"{one.per_second / by_readers[1].per_second:.2f}x"
            wait = f"{one.p99_seconds:.2f}{' (over the limit)' if one.p99_seconds > LIMIT_SECONDS else ''}"
            costs = f"{one.cpu_ms:.3f}", f"{one.leader_cpu_ms:.3f}"
            rows.append([load, str(readers), f"{one.per_second:,.0f}", factor, wait, *costs])
    posts = [["CPU for a post", "readers", "leader, ms", "against no reader", "a standby, ms", "a reader, ms"]]
    for readers, ms in sorted(results.post_cpu_ms.items()):
        factor = f"{ms['leader'] / results.post_cpu_ms[0]['leader']:.2f}x"
        others = (f"{ms[role]:.2f}" if role in ms else "" for role in ("standby", "reader"))
        posts.append(["single posts", str(readers), f"{ms['leader']:.2f}", factor, *others])
    heading = f"{results.method} {results.clients:,} clients are connected. The latency limit is {LIMIT_SECONDS:g} s."
    return "\n\n".join((heading, _table(rows), _table(posts)))


def draw(results: Results, file: Path) -> None:
    figure = new_figure(8, 2.8)
    for axes, (load, by_readers) in zip(figure.subplots(1, 2), results.served.items(), strict=True):
        counts = sorted(by_readers)
        rates = [by_readers[readers].per_second for readers in counts]
        bars = axes.bar(counts, rates, width=0.6, color=COLOURS["router"])
        axes.bar_label(bars, [f"{rate:,.0f}" for rate in rates], label_type="center", color="white")
        axes.plot(counts, [rates[0] * n for n in counts], "--", color="grey", label="in proportion to the readers")
        axes.set(title=f"{load} per second", xticks=counts, xlabel=f"readers with {results.cores:g} cores each")
        axes.legend(frameon=False, loc="upper left")
    figure.savefig(file, metadata={"Date": None})


def _table(rows: Sequence[Sequence[str]]) -> str:
    lines = [rows[0], ["---", *["--:"] * (len(rows[0]) - 1)], *rows[1:]]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)
