"""Measures throughput: each author keeps 8 batches of 64 posts in flight. Then all masters are read and compared."""

import asyncio
import random
import string
import time
from collections.abc import Sequence
from contextlib import ExitStack, aclosing
from functools import partial
from statistics import median
from typing import NamedTuple

from bench import accounting
from bench.cluster.context import BenchContext, unique_name
from bench.measured import of_masters
from bench.results import Lost
from chaos.errors import CannotRun
from chaos.hosts.inventory import Inventory
from chaos.traffic.helpers import Helper
from tinysns.client import Client
from tinysns.client.low_level import history_batches, writes_of
from tinysns.domain.writes import Answer, Outcome, Post

BATCH = 64
_IN_FLIGHT = 8
_WARM_PART = 0.1  # of the batches, which are posted but not counted
_TEXT_BYTES = 100
_POOL = 4000  # different random texts, because the log would compress repeated ones
_OVERLOAD_AUTHORS = 4
_OVERLOAD_SECONDS = 60


class Posted(NamedTuple):
    """The result of one author."""

    rate: float  # posts/s
    wait_ms: float  # median time until the answer to a batch


def posts_per_second(session: BenchContext) -> None:
    """Add the rate and the CPU time per post of one run.

    The number of posts is fixed, so that the data of compared clusters grows equally. The CPU time includes reading all
    posts. It depends little on the load of the machine.
    """
    pids = session.cluster.pids()
    with accounting.watching(pids) as span:
        ((rate, _),) = post(session, session.effort.batches)
    session.sink.add("posts_per_second", "posts/s", [rate])
    if pids:
        cpu = {name: 1000 * ms for name, ms in span.cpu_ms_per(session.effort.batches * BATCH).items()}
        session.sink.add("cpu_us_per_post_in_batches", "µs", [of_masters(cpu)], parts=cpu)


def overload(session: BenchContext) -> None:
    """Post for about a minute with four authors, although one already fills the cluster.

    Add the rate, the waits, and how the masters coped. Raises Lost if a post was lost.
    """
    cluster = session.cluster
    ((best, alone_ms),) = post(session, session.effort.batches)
    before = cluster.wait_healthy()
    found = post(session, int(best * _OVERLOAD_SECONDS / _OVERLOAD_AUTHORS / BATCH), _OVERLOAD_AUTHORS)
    after = cluster.wait_healthy()
    for name, unit, value in (
        ("overload_rate", "x best", sum(one.rate for one in found) / best),
        ("overload_wait", "x one author", max(one.wait_ms for one in found) / alone_ms),
        ("overload_leader_changes", "", after.term - before.term),
        ("overload_masters_restarted", "", after.restarts_since(before)),
        ("overload_largest_master", "MiB", max(master.resident_bytes for master in after.masters) / 2**20),
    ):
        session.sink.add(name, unit, [value])


def post(session: BenchContext, batches: int, authors: int = 1) -> list[Posted]:
    """Post batches from several authors at once, one process each. Raises Lost if a master shows other posts."""
    with ExitStack() as stack:
        results = []
        for _ in range(authors):
            client = stack.enter_context(Helper(unique_name("batches"), _BatchAuthor, seconds=None))
            results.append(client.submit(_BatchAuthor.post, client.name, batches, session.cluster.inventory))
        session.posts += authors * batches * BATCH
        return [wait() for wait in results]


class _BatchAuthor:
    async def post(self, author: str, batches: int, inventory: Inventory) -> Posted:
        follower = f"{author}-follower"
        letters = string.ascii_letters + string.digits + " "
        pool = ["".join(random.choices(letters, k=_TEXT_BYTES)) for _ in range(_POOL)]
        texts = [f"{n:08d} {pool[n % len(pool)]}"[:_TEXT_BYTES] for n in range(batches * BATCH)]
        times: list[float] = []
        waits: list[float] = []
        outcomes: set[str] = set()

        def answered(began: float, future: "asyncio.Future[Answer]") -> None:
            times.append(time.monotonic())
            waits.append(times[-1] - began)
            error = future.exception()
            outcomes.add(str(error) if error else future.result().outcome.name)

        async with Client(inventory.router_addresses) as client:
            session = client.session(_IN_FLIGHT)
            for user in (author, follower):
                await session.login(user)
            await session.follow(follower, author)
            for n in range(batches):
                await writes_of(session).room(60)
                batch = tuple(texts[n * BATCH : (n + 1) * BATCH])
                writes_of(session).submit(Post(author, batch), 60).add_done_callback(
                    partial(answered, time.monotonic())
                )
            await writes_of(session).drain()
            if outcomes != {Outcome.DONE.name}:
                raise CannotRun(f"received the answers {', '.join(sorted(outcomes))}")
            for host in inventory.masters:
                if wrong := await _compare(client, follower, host.master, texts):
                    raise Lost(f"found that {wrong}")
        warm = int(len(times) * _WARM_PART)
        rate = (len(times) - 1 - warm) * BATCH / (times[-1] - times[warm])
        return Posted(rate, 1000 * median(waits))


async def _compare(client: Client, follower: str, master: str, texts: Sequence[str]) -> str:
    """Return "", or what is wrong with the timeline of this master."""
    seen, last = 0, 0
    async with aclosing(history_batches(client, follower, only=(master,))) as history:
        async for batch in history:
            for post in batch:
                if post.position <= last:
                    return f"{master} shows position {post.position} after {last}"
                if seen >= len(texts) or post.text != texts[seen]:
                    expected = texts[seen][:8] if seen < len(texts) else "nothing"
                    return f"{master} shows {post.text[:8]} where {expected} was posted (lost, duplicated or reordered)"
                seen, last = seen + 1, post.position
    return "" if seen == len(texts) else f"{len(texts) - seen} of {len(texts)} acknowledged posts are lost at {master}"
