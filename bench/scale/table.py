"""The results of the benchmark, as tables and as a chart."""

from pathlib import Path

from bench.results import Entry, Results
from bench.tables import paragraphs, table
from chaos.report.plots import COLOURS, new_figure

LOADS = ("deliveries", "pages")
_LIMIT_SECONDS = 3.0


def by_readers(results: Results, name: str) -> dict[int, Entry]:
    """Return the measures of a load or of "post", by the rising number of readers."""
    found = results.group(name)
    return {readers: found[str(readers)] for readers in sorted(map(int, found))}


def method(results: Results) -> str:
    cores = results.settings["cores"]
    limit = f"A cgroup limits each master to {cores:g} cores."
    if not results.settings["is_limited"]:
        limit = f"Without cgroups, rates are computed from CPU times, for masters with {cores:g} cores each."
    return f"{limit} {results.settings['clients']:,} clients are connected."


def markdown(results: Results) -> str:
    rows, posts = [], []
    for load in LOADS:
        for readers, one in by_readers(results, load).items():
            factor = f"{one.p50 / results.measures[f'{load}/1'].p50:.2f}x"
            wait = f"{one.parts['p99 s']:.2f}{' (over the limit)' if one.parts['p99 s'] > _LIMIT_SECONDS else ''}"
            costs = f"{one.parts['readers ms']:.3f}", f"{one.parts['leader ms']:.3f}"
            rows.append([load, str(readers), f"{one.p50:,.0f}", factor, wait, *costs])
    for readers, one in by_readers(results, "post").items():
        factor = f"{one.p50 / results.measures['post/0'].p50:.2f}x"
        others = (f"{one.parts[role]:.2f}" if role in one.parts else "" for role in ("standby", "reader"))
        posts.append(["single posts", str(readers), f"{one.p50:.2f}", factor, *others])
    of_reads = ("load", "readers", "per second", "against 1 reader", "p99, s", "readers' CPU, ms", "leader's CPU, ms")
    of_posts = ("CPU for a post", "readers", "leader, ms", "against no reader", "a standby, ms", "a reader, ms")
    delivery, page = (results.measures[f"{load}_cpu_ms"].p50 for load in LOADS)
    return paragraphs(
        f"{method(results)} The latency limit is {_LIMIT_SECONDS:g} s.",
        table(of_reads, rows, numeric=True),
        f"Without a limit, a delivery costs a reader {delivery:.3f} ms of CPU time, and a page {page:.3f} ms.",
        table(of_posts, posts, numeric=True),
    )


def draw(results: Results, file: Path) -> None:
    figure, cores = new_figure(8, 2.8), results.settings["cores"]
    for axes, load in zip(figure.subplots(1, 2), LOADS, strict=True):
        counts, rates = zip(*((readers, one.p50) for readers, one in by_readers(results, load).items()), strict=True)
        bars = axes.bar(counts, rates, width=0.6, color=COLOURS["router"])
        axes.bar_label(bars, [f"{rate:,.0f}" for rate in rates], label_type="center", color="white")
        axes.plot(counts, [rates[0] * n for n in counts], "--", color="grey", label="in proportion to the readers")
        axes.set(title=f"{load} per second", xticks=counts, xlabel=f"readers with {cores:g} cores each")
        axes.legend(frameon=False, loc="upper left")
    figure.savefig(file, metadata={"Date": None})
