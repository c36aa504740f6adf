"""The rows of the benchmark, in words."""

from collections.abc import Mapping

from bench.results import Entry, number
from bench.tables import cell

CLIENTS_CPU = "clients' CPU s"  # a part of each "next post"; all clients share one process

# The label of a row, with fields of Sizes, and its result, with the `value` and the parts of its measure.
# "Delivery" is the time from the fault until the last client has the next post.
ROWS = {
    "idle": ("Extra CPU of all servers for {crowd} idle Python clients", "{value} % of a core"),
    "no_fault": ("Delivery to {crowd} Python clients, no fault", "{value} s"),
    "kill": ("Delivery to {crowd} Python clients, leader killed", "{value} s"),
    "stop": ("Delivery to {crowd} Python clients, leader hangs", "{value} s"),
    "standby": ("Delivery to {crowd} Python clients, standby killed", "{value} s"),
    "no_router": ("Delivery to {crowd} Python clients, leader killed 5 s after the router", "{value} s"),
    "course": ("Delivery to {course_clients} course clients, leader killed", "{value} s"),
    "catch_up": ("Extra memory while {course_clients} timelines catch up", "{value} MiB"),
    "written": ("Bytes written to SQLite per 100-byte post, with 64 writers", "{value}"),
    "comparison": (
        "Comparing the masters' data with {users} users, of 10 posts and 20 follows each",
        "{value} s; the busiest idle master uses {CPU %} % of a core in all, and {MiB} MiB more",
    ),
    "detection": ("From deleting a row that was just compared until its master rejects clients", "{value} s"),
    "corruption": (
        "From flipping a bit in a cold page, with {users} users, until its master exits",
        "{value} s, and {repair s} s more until it serves repaired data",
    ),
    "large_memory": ("Memory of a master with {large_users} users", "{value} MiB"),
    "large_calls": ("CPU per request, compared with {users} users", "at most {value} times as much"),
    "large_backup": ("A backup", "{value} s for {follows} follows and {posts} posts"),
    "large_rebuild": ("Rebuilding a master from an empty disk", "{value} s, with at most {peak MiB} MiB of memory"),
}


def label_of(row: str, sizes: Mapping[str, float]) -> str:
    return ROWS[row][0].format_map({name: f"{size:,}" for name, size in sizes.items()})


def result_of(row: str, entry: Entry) -> str:
    values = {name: number(value) for name, value in (entry.parts | {"value": entry.p50}).items()}
    clients = f"; client CPU: {values[CLIENTS_CPU]} s" if CLIENTS_CPU in values else ""
    return cell(entry) if entry.failed else ROWS[row][1].format_map(values) + clients
