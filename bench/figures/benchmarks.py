"""Turns the results of benchmarks into blocks. Each block shows only the quantities of its part (parts.py)."""

import math
import shutil
from collections.abc import Iterator, Sequence

from bench.crowd.rows import label_of, result_of
from bench.figures.pages import FIGURES, Block
from bench.figures.results import Result
from bench.mix import table as mix_table
from bench.peers import table as peers_table
from bench.results import Results
from bench.scale import table as scale_table
from bench.tables import paragraphs, table

_CROWD_ROWS = ("no_fault", "kill", "stop", "standby", "no_router", "course", "idle", "catch_up", "written")
_MILLION_ROWS = ("large_memory", "large_calls", "large_backup", "large_rebuild")
_CHART = "scaling.svg"
_MIX_CHART = "mix.svg"


def peers(result: Result) -> Iterator[Block]:
    found = result.results
    text = paragraphs(result.stamp.heading, peers_table.comparison(found), peers_table.versions(found))
    yield Block(FIGURES, "peers", text)


def mix(result: Result) -> Iterator[Block]:
    found = result.results.measures
    chart = f"![Throughput by offered load]({_MIX_CHART})"
    few_ms, many_ms = found["newest_20"].p50, found["newest_2000"].p50
    share = (many_ms - few_ms) / (2000 - 20) * 100 / few_ms
    follows = f"Compared with 20 follows, each further 100 add {100 * share:.0f} % to the time of a page."
    yield Block(FIGURES, "mix", paragraphs(result.stamp.heading, mix_table.markdown(found), chart, follows))
    shutil.copyfile(result.file.with_suffix(".svg"), FIGURES.with_name(_MIX_CHART))


def crowd(*results: Result) -> Iterator[Block]:
    yield Block(FIGURES, "crowd", paragraphs(*(_crowd_table(result, _CROWD_ROWS) for result in results)))


def million(result: Result) -> Iterator[Block]:
    yield Block(FIGURES, "million", _crowd_table(result, _MILLION_ROWS))


def comparison(result: Result) -> Iterator[Block]:
    yield Block(FIGURES, "comparison", _crowd_table(result, ("comparison", "detection")))


def _crowd_table(result: Result, names: Sequence[str]) -> str:
    found = result.results
    measured = [name for name in names if name in found.measures]
    if not measured:
        raise KeyError("no known measure")
    rows = [(label_of(name, found.settings), result_of(name, found.measures[name])) for name in measured]
    return paragraphs(result.stamp.heading, table(("measure", "result"), rows))


def scale(result: Result) -> Iterator[Block]:
    found = result.results
    chart = f"![Read throughput by number of read replicas]({_CHART})"
    text = paragraphs(result.stamp.heading, scale_table.method(found), chart, _sizing(found))
    shutil.copyfile(result.file.with_suffix(".svg"), FIGURES.with_name(_CHART))
    yield Block(FIGURES, "scale", text)


def _sizing(found: Results) -> str:
    """Return the costs, and an example that computes with them as they are shown."""
    delivery, page = (float(f"{found.measures[f'{load}_cpu_ms'].p50:.2g}") for load in scale_table.LOADS)
    by_readers = scale_table.by_readers(found, "post")
    most = max(by_readers)
    post = {role: float(f"{ms:.2g}") for role, ms in by_readers[most].parts.items()}
    costs = (
        ("a delivery", f"{delivery:g}", "one master"),
        ("a page", f"{page:g}", "one master"),
        ("a single post", f"{post['reader']:g}", "every read replica"),
        ("a single post", f"{post['standby']:g}", "every standby"),
        ("a single post", f"{post['leader']:g}", f"the leader of {most} replicas; {by_readers[0].p50:.2g} without any"),
    )
    deliveries, pages, posts = round(2 * delivery, 2), round(page / 2, 2), round(post["standby"] / 10, 2)
    readers = math.ceil((deliveries + pages) / (0.5 - posts))
    return paragraphs(
        table(("work", "unthrottled CPU, ms", "on"), costs),
        "For example, at 2,000 deliveries, 500 pages and 100 posts per second:",
        f"1. Deliveries take {deliveries:g} cores, and pages {pages:g}.\n"
        f"2. Posts take {posts:g} cores on each standby or replica, leaving {0.5 - posts:g} of half a core.\n"
        f"3. For {deliveries + pages:g} cores, you need {readers} of these."
        f" Adding the leader and one spare makes {readers + 2} hosts.",
    )
