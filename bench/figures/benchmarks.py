"""Turns the results of benchmarks into blocks. A row with a bold name also goes into the README."""

import math
import shutil
from collections.abc import Iterator

from bench.crowd.rows import ROWS, label_of, result_of
from bench.figures.pages import FIGURES, README, SCALING, Block
from bench.figures.results import Result
from bench.peers import table as peers_table
from bench.results import Results
from bench.scale import table as scale_table
from bench.tables import cell, paragraphs, table

_MEASURES = {
    "leader_kill_write_downtime": "Downtime of a writer when the leader is killed",
    "leader_kill_timeline_downtime": "Downtime of its follower",
    "sham_downtime": "Downtime of that writer without a fault",
    "floor_kill_downtime": "Baseline: downtime when its server is killed and a spare is ready",
    "post_acknowledged_ms": "Time until a post is acknowledged, at 100 posts/s",
    "post_to_follower_ms": "Time until a post reaches a follower on another master, at 100 posts/s",
    "post_to_follower_ms_500": "Time until a post reaches a follower on another master, at 500 posts/s",
    "floor_echo": "Baseline: a round trip to its server",
    "floor_fsync": "Baseline: one small write to the disk",
    "posts_per_second": "Acknowledged posts, in batches of 64",
    "cpu_ms_per_post_100": "CPU time of all masters for a post, at 100 posts/s",
    "cpu_ms_per_post_500": "CPU time of all masters for a post, at 500 posts/s",
    "new_client": "First login of a new client",
    "new_client_without_router": "First login of a new client, while the router is stopped",
    "restart_to_serving_ms": "Time until a killed standby serves again",
    "idle_cpu_percent": "CPU time of all nine processes, without clients",
    "idle_master_mib": "Memory of an idle master",
    "deploy_fresh": "A deploy to new hosts",
    "deploy_second": "A deploy that changes nothing",
}
_HEADLINES = ("post_to_follower_ms", "posts_per_second")
_CROWD_HEADLINES = ("kill", "large_memory")


def peers(result: Result) -> Iterator[Block]:
    yield Block(FIGURES, "peers", paragraphs(str(result.stamp), peers_table.markdown(result.results)))
    yield Block(README, "peers", peers_table.comparison(result.results, headline=True))


def loopback(result: Result) -> Iterator[Block]:
    yield Block(FIGURES, "loopback", _summary(result, _HEADLINES))


def lab(result: Result) -> Iterator[Block]:
    yield Block(FIGURES, "lab", _summary(result, ()))


def _summary(result: Result, headlines: tuple[str, ...]) -> str:
    rows = [
        (f"**{meaning}**" if name in headlines else meaning, cell(entry), f"{entry.runs:,}")
        for name, meaning in _MEASURES.items()
        if (entry := result.results.measures.get(name))
    ]
    if not rows:
        raise KeyError("no known measure")
    return paragraphs(str(result.stamp), table(("measure", "result", "samples"), rows))


def crowd(*results: Result) -> Iterator[Block]:
    yield Block(FIGURES, "crowd", paragraphs(*map(_crowd_table, results)))


def million(result: Result) -> Iterator[Block]:
    yield Block(FIGURES, "million", _crowd_table(result))


def _crowd_table(result: Result) -> str:
    found, rows = result.results, []
    for row in ROWS:
        if row in found.measures:
            label = label_of(row, found.settings)
            rows.append((f"**{label}**" if row in _CROWD_HEADLINES else label, result_of(row, found.measures[row])))
    if not rows:
        raise KeyError("no known measure")
    return paragraphs(str(result.stamp), table(("measure", "result"), rows))


def scale(result: Result) -> Iterator[Block]:
    found = result.results
    most, cores = max(scale_table.by_readers(found, "pages")), found.settings["cores"]
    shutil.copyfile(result.file.with_suffix(".svg"), SCALING.with_suffix(".svg"))
    chart = "![Deliveries and pages per second, by the number of readers](scaling.svg)"
    yield Block(SCALING, "scale", paragraphs(str(result.stamp), chart, scale_table.markdown(found)))
    yield Block(SCALING, "sizing", _sizing(found))
    factors = (found.measures[f"{load}/{most}"].p50 / found.measures[f"{load}/1"].p50 for load in scale_table.LOADS)
    name = f"**Deliveries and pages per second with {most} readers, against one (each with {cores:g} cores)**"
    rows = [(name, f"{' and '.join(f'{factor:.1f}' for factor in factors)} times as many")]
    yield Block(FIGURES, "scale", paragraphs(str(result.stamp), table(("measure", "result"), rows)))


def _sizing(found: Results) -> str:
    """Return the costs, and an example that computes with them as they are shown."""
    delivery, page = (float(f"{found.measures[f'{load}/1'].parts['readers ms']:.2g}") for load in scale_table.LOADS)
    *_, with_most_readers = scale_table.by_readers(found, "post").values()
    post = {role: float(f"{ms:.2g}") for role, ms in with_most_readers.parts.items()}
    costs = (
        ("a delivery", f"{delivery:g} ms", "one reader"),
        ("a page", f"{page:g} ms", "one reader"),
        ("a single post", f"{post['reader']:g} ms", "every reader"),
        ("a single post", f"{post['standby']:g} ms", "every standby"),
        ("a single post", f"{post['leader']:g} ms", "the leader"),
    )
    deliveries, pages, posts = round(2 * delivery, 2), round(page / 2, 2), round(post["reader"] / 10, 2)
    readers = math.ceil((deliveries + pages) / (0.5 - posts))
    return paragraphs(
        table(("work", "CPU time", "on"), costs),
        "Take a million users, with 20,000 of them online. They write 100 posts and read 500 pages a second.\n"
        "Each post reaches 20 open timelines.",
        f"1. Deliveries take 2,000 * {delivery:g} ms = {deliveries:g} cores."
        f" Pages take 500 * {page:g} ms = {pages:g} cores.\n"
        f"2. Each reader spends 100 * {post['reader']:g} ms = {posts:g} cores on posts."
        f" Of half a core, {0.5 - posts:g} remain.\n"
        f"3. For {deliveries + pages:g} cores, you need {readers} readers, and one for failures."
        f" With three voters, that makes {readers + 4} hosts.",
    )
