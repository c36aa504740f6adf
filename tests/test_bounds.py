"""docs/grpc.md has the limits that clients meet, and the units allow them."""

import re
from pathlib import Path

from tinysns.domain import names, writes
from tinysns.rpc import budget, channels, raw, server
from tinysns.rpc.server import MAX_CONNECTIONS
from tinysns.service.timelines import feed
from tinysns.storage import ticks

ROOT = Path(__file__).parents[1]


def test_the_limits_of_clients_have_the_values_of_the_code() -> None:
    section = (ROOT / "docs/grpc.md").read_text().partition("## Limits")[2]
    assert dict(re.findall(r"(?m)^\| (.+) \| (\d.*) \|$", section)) == {
        "a message to a server, which must not be compressed": f"{budget.MAX_RECEIVED_BYTES >> 20} MiB",
        "a reply to `List`": f"{channels.MAX_MESSAGE_BYTES >> 20} MiB",
        "texts in one `Post`": f"{names.MAX_BATCH_POSTS:,}",
        "their size together": f"{names.MAX_BATCH_BYTES >> 10:,} KiB",
        "commands in one message of `Writes`": f"{channels.MAX_MESSAGE_COMMANDS}",
        "unacknowledged writes of a session": f"{writes.SESSION_WINDOW}",
        "time for which a key or an unused session is kept": f"{ticks.KEPT_TICKS * ticks.TICK_SECONDS // 3600:g} h",
        "open calls on a port": f"{server.MAX_CALLS:,}",
        "waiting calls of one method on a port": f"{server.MAX_WAITING_CALLS:,}",
        "calls of one connection that wait for [memory](how-it-works.md#load-shedding)": (
            f"{budget.MAX_WAITING_CLAIMS:,}"
        ),
        "time until a master [accepts a call](how-it-works.md#load-shedding)": f"{budget.MAX_WAIT_SECONDS} s",
        "timelines on a master": f"{feed.MAX_TIMELINES:,}",
        "timelines on a stream": f"{feed.MAX_STREAM_TIMELINES:,}",
        "time until the first message of a stream": f"{raw.FIRST_MESSAGE_SECONDS:g} s",
        "shortest time between keepalive pings": f"{server.MIN_PING_SECONDS:g} s",
    }


def test_units_have_the_descriptors_for_all_connections() -> None:
    units = [path.read_text() for path in ROOT.glob("roles/*/templates/*.service.j2")]
    limits = [int(limit) for unit in units for limit in re.findall(r"^LimitNOFILE=(\d+)$", unit, re.MULTILINE)]
    assert len(limits) == len(units) > 0
    assert 3 * min(limits) // 4 >= 2 * MAX_CONNECTIONS, "two ports for clients share three quarters"
