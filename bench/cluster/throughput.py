"""Measures throughput: an author keeps 8 batches of 64 posts in flight. Then all masters are read and compared."""

import asyncio
import random
import string
import time
from collections.abc import Sequence
from contextlib import aclosing

from bench.cluster.context import BenchContext, unique_name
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


def posts_per_second(session: BenchContext) -> None:
    """Add the rate of one run. Raises Lost if a master shows other posts."""
    with Helper(unique_name("batches"), _BatchAuthor, seconds=None) as client:
        rate = client.call(_BatchAuthor.post, client.name, session.effort.batches, session.cluster.inventory)
    session.sink.add("posts_per_second", "posts/s", [rate])


class _BatchAuthor:
    async def post(self, author: str, batches: int, inventory: Inventory) -> float:
        follower = f"{author}-follower"
        letters = string.ascii_letters + string.digits + " "
        pool = ["".join(random.choices(letters, k=_TEXT_BYTES)) for _ in range(_POOL)]
        texts = [f"{n:08d} {pool[n % len(pool)]}"[:_TEXT_BYTES] for n in range(batches * BATCH)]
        times: list[float] = []
        outcomes: set[str] = set()

        def answered(future: "asyncio.Future[Answer]") -> None:
            times.append(time.monotonic())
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
                writes_of(session).submit(Post(author, batch), 60).add_done_callback(answered)
            await writes_of(session).drain()
            if outcomes != {Outcome.DONE.name}:
                raise CannotRun(f"received the answers {', '.join(sorted(outcomes))}")
            for host in inventory.masters:
                if wrong := await _compare(client, follower, host.master, texts):
                    raise Lost(f"found that {wrong}")
        warm = int(len(times) * _WARM_PART)
        return (len(times) - 1 - warm) * BATCH / (times[-1] - times[warm])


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
