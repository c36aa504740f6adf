"""The results of the benchmark, as tables and as a chart."""

from pathlib import Path

from bench.results import Entry, Results
from bench.scale.measures import DELIVERY_QUOTA_SHARE, VOTERS, WORKERS
from bench.scale.workers import CALLERS, CLIENTS
from bench.tables import paragraphs, table
from chaos.report.plots import new_figure

LOADS = ("deliveries", "pages")


def by_readers(results: Results, name: str) -> dict[int, Entry]:
    """Return the measures of a load or of "post", by the rising number of readers."""
    found = results.group(name)
    return {readers: found[str(readers)] for readers in sorted(map(int, found))}


def method(results: Results) -> str:
    cores = results.settings["cores"]
    quota = f"{cores:g} cores for pages, and {DELIVERY_QUOTA_SHARE * cores:g} for deliveries"
    limit = f"A cgroup limits each master to {quota}."
    if not results.settings["is_limited"]:
        limit = (
            f"Without cgroups, rates are computed from the CPU time of the busiest master, as if it had {quota}."
            " They are too low wherever the unlimited replicas keep up, because the voters then stay idle."
        )
    crowd = f"Only the crowd of {results.settings['clients']:,} clients has open timelines."
    return f"{limit} {CALLERS} callers read the pages.\n{crowd}"


def markdown(results: Results) -> str:
    delivery, page = (results.measures[f"{load}_cpu_ms"].p50 for load in LOADS)
    return paragraphs(
        method(results),
        _throughput(results),
        f"Unthrottled, a delivery costs the masters {delivery:.3f} ms of CPU time, and a page {page:.3f} ms.",
        _posts(results),
    )


def _throughput(results: Results) -> str:
    rows = []
    for load in (WORKERS, *LOADS):
        found = by_readers(results, load)
        for readers, one in found.items():
            theirs = results.theirs.get(f"{load}/{readers}")
            cells = {
                "load": f"{load} of the crowd" if load in LOADS else load,
                "replicas": str(readers),
                "per second (range; runs)": f"{one.p50:,.0f} ({one.min:,.0f} to {one.max:,.0f}; {one.runs})",
                "compared with one host fewer": f"{one.p50 / found[readers - 1].p50:.2f}x" if readers else "",
                "p99, s": f"{one.parts['p99 s']:.2f}",
                "masters' CPU, ms": f"{one.parts['masters ms']:.2f}",
                "quotas used": f"{one.parts['quota used']:.0%}",
                "load generator, cores": f"{one.parts['generator cores']:.2f}",
            }
            if results.commit:
                cells[f"per second in {results.commit[:12]}"] = f"{theirs.p50:,.0f}" if theirs else ""
            rows.append(cells)
    return table([*rows[0]], ([*cells.values()] for cells in rows), numeric=True)


def _posts(results: Results) -> str:
    rows = []
    for readers, one in by_readers(results, "post").items():
        factor = f"{one.p50 / results.measures['post/0'].p50:.2f}x"
        others = (f"{one.parts[role]:.2f}" if role in one.parts else "" for role in ("standby", "reader"))
        rows.append(["single posts", str(readers), f"{one.p50:.2f}", factor, *others])
    headings = ("CPU per post", "replicas", "leader, ms", "compared with no replica", "a standby, ms", "a replica, ms")
    return table(headings, rows, numeric=True)


def draw(results: Results, file: Path) -> None:
    figure, crowd = new_figure(8, 2.8), f"{results.settings['clients']:,} clients"
    lines = {"deliveries": {crowd: "deliveries"}, "pages": {crowd: "pages", f"{CLIENTS} clients": WORKERS}}
    for axes, (title, loads) in zip(figure.subplots(1, 2), lines.items(), strict=True):
        for label, load in loads.items():
            rates = {readers: one.p50 for readers, one in by_readers(results, load).items()}
            axes.plot([*rates], [*rates.values()], "o-", label=label)
        proportional = [rates[0] * (VOTERS + readers) / VOTERS for readers in rates]
        axes.plot([*rates], proportional, "--", color="grey", label="linear scaling")
        axes.set(title=f"{title} per second", xticks=[*rates], xlabel=f"read replicas added to {VOTERS} voters")
        axes.set_ylim(0, 1.05 * axes.get_ylim()[1])
        axes.legend(frameon=False, loc="lower right")
    figure.savefig(file, metadata={"Date": None})
