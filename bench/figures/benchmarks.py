"""Turns the results of benchmarks into blocks. A row with a bold name also goes into the README."""

import math
import shutil
from collections.abc import Iterator, Mapping
from typing import Any

import msgspec

from bench.figures.pages import FIGURES, README, SCALING, Block, number, paragraphs, table
from bench.figures.results import Result
from bench.peers import table as peers_table
from bench.scale import results as scale_results

_MIN_SAMPLES_FOR_P99 = 100
_MEASURES = {
    "leader_kill_write_gap": "Downtime of a writer that posts every 5 ms, when the leader is killed",
    "leader_kill_timeline_gap": "Downtime of its follower",
    "floor_kill": "Baseline: downtime when its server is killed and a spare is ready",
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
_NEXT_POST = "have the next post, when the leader"
# The name of a row, with fields of Sizes, and its result, with the `value` and the details of its Figure.
_CROWD_ROWS = {
    "idle": ("CPU time that {readers} idle Python clients add to all servers", "{value} % of a core"),
    "kill": (f"**Time until {{readers}} Python clients {_NEXT_POST} is killed**", "{value} s"),
    "stop": (f"Time until {{readers}} Python clients {_NEXT_POST} is stopped", "{value} s"),
    "course": (f"Time until {{course_readers}} course clients {_NEXT_POST} is killed", "{value} s"),
    "many": (
        f"Time until {{many_readers}} plain clients {_NEXT_POST} is killed",
        "{s} s; the baseline connects them in {baseline s} s",
    ),
    "newest_20": ("CPU time for the newest 20 posts, following 20 users", "{value} ms; baseline: {baseline ms} ms"),
    "newest_2000": ("CPU time for the newest 20 posts, following 2,000 users", "{value} ms"),
    "delivery": ("CPU time for a delivery to one of {readers} plain clients", "{µs} µs; baseline: {baseline µs} µs"),
    "memory": ("Memory of a master with {state_users} users", "{value} MiB; without users: {empty MiB} MiB"),
    "start": ("Start of a master with {state_users} users", "{s} s; without users: {empty s} s"),
    "large_memory": ("**Memory of a master with {large_users} users**", "{value} MiB"),
    "large_calls": ("CPU time of a call, against {users} users", "at most {value} times as much"),
    "large_kill": (f"Time until {{readers}} plain clients {_NEXT_POST} is killed", "{value} s"),
    "large_backup": ("A backup", "{value} s for {follows} follows and {posts} posts"),
    "large_rebuild": ("Rebuild of a master on an empty disk", "{value} s, with at most {peak MiB} MiB of memory"),
}


def peers(result: Result) -> Iterator[Block]:
    found = msgspec.convert(result.content, peers_table.Results)
    yield Block(FIGURES, "peers", paragraphs(str(result.stamp), peers_table.markdown(found)))
    yield Block(README, "peers", peers_table.table(found, headline=True))


def loopback(result: Result) -> Iterator[Block]:
    yield Block(FIGURES, "loopback", _summary(result, _HEADLINES))


def lab(result: Result) -> Iterator[Block]:
    yield Block(FIGURES, "lab", _summary(result, ()))


def _summary(result: Result, headlines: tuple[str, ...]) -> str:
    rows = [
        (f"**{meaning}**" if name in headlines else meaning, _samples(entry), f"{entry['runs']:,}")
        for name, meaning in _MEASURES.items()
        if (entry := result.content.get(name))
    ]
    if not rows:
        raise KeyError("no known measure")
    return paragraphs(str(result.stamp), table(("measure", "result", "samples"), rows))


def _samples(entry: Mapping[str, Any]) -> str:
    unit = entry["unit"].replace("% of core", "% of a core")
    if entry["runs"] == 1:
        return f"{number(entry['p50'])} {unit}"
    name, high = ("p99", entry["p99"]) if entry["runs"] >= _MIN_SAMPLES_FOR_P99 else ("maximum", entry["max"])
    return f"{number(entry['p50'])} {unit} (median), {number(high)} ({name})"


def crowd(*results: Result) -> Iterator[Block]:
    yield Block(FIGURES, "crowd", paragraphs(*map(_crowd_table, results)))


def million(result: Result) -> Iterator[Block]:
    yield Block(FIGURES, "million", _crowd_table(result))


def _crowd_table(result: Result) -> str:
    sizes = {name: f"{size:,}" for name, size in result.content["sizes"].items()}
    ours, *_ = result.content["results"].values()
    figures, rows = {figure["row"]: figure for figure in ours}, []
    for row, (name, text) in _CROWD_ROWS.items():
        if not (figure := figures.get(row)):
            continue
        if figure["value"] is None:
            rows.append((name.format_map(sizes), f"failed: {figure['unit']}"))
        else:
            values = {key: number(value) for key, value in (figure["details"] | {"value": figure["value"]}).items()}
            rows.append((name.format_map(sizes), text.format_map(values)))
    return paragraphs(str(result.stamp), table(("measure", "result"), rows))


def scale(result: Result) -> Iterator[Block]:
    found = msgspec.convert(result.content, scale_results.Results, str_keys=True)
    shutil.copyfile(result.file.with_suffix(".svg"), SCALING.with_suffix(".svg"))
    chart = "![Deliveries and pages per second, by the number of readers](scaling.svg)"
    yield Block(SCALING, "scale", paragraphs(str(result.stamp), chart, scale_results.markdown(found)))
    yield Block(SCALING, "sizing", _sizing(found))
    most = max(found.served["pages"])
    factors = (f"{served[most].per_second / served[1].per_second:.1f}" for served in found.served.values())
    name = f"**Deliveries and pages per second with {most} readers, against one (each with {found.cores:g} cores)**"
    rows = [(name, f"{' and '.join(factors)} times as many")]
    yield Block(FIGURES, "scale", paragraphs(str(result.stamp), table(("measure", "result"), rows)))


def _sizing(found: scale_results.Results) -> str:
    """Return the costs, and an example that computes with them as they are shown."""
    delivery, page = (float(f"{found.served[load][1].cpu_ms:.2g}") for load in ("deliveries", "pages"))
    post = {role: float(f"{ms:.2g}") for role, ms in found.post_cpu_ms[max(found.post_cpu_ms)].items()}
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
