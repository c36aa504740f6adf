"""Pipelined writes and batched reads, for `sns`, the playground, the chaos runner and the benchmarks.

The manual does not show these functions, so any release can change them.
"""

from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing

from tinysns.client._reads.timeline import batches_of
from tinysns.client.client import Client
from tinysns.client.results import TimelinePost
from tinysns.client.session import Session
from tinysns.client.user import User
from tinysns.client.write_queue import WriteQueue
from tinysns.domain.pace import MASTER_HEARTBEAT_SECONDS

HEARTBEAT_MS = round(1000 * MASTER_HEARTBEAT_SECONDS)


def writes_of(writer: User | Session) -> WriteQueue:
    return writer._writes


async def timeline_batches(
    client: Client,
    user: str,
    after_position: int | None = 0,
    *,
    newest: int = 0,
    only: Sequence[str] = (),
    heartbeat_ms: int = HEARTBEAT_MS,
) -> AsyncGenerator[list[TimelinePost]]:
    """Yield the posts of `Client.timeline` in batches as they arrive, which is faster.

    An empty batch means that there are no more posts at the moment. One comes after each `heartbeat_ms` without posts;
    0: never.
    """
    subscription = client._subscribe(user, after_position, newest, only)
    async with aclosing(batches_of(subscription, heartbeat_ms / 1000 or None)) as batches:
        async for batch in batches:
            yield batch


def history_batches(
    client: Client, user: str, after_position: int | None = 0, *, newest: int = 0, only: Sequence[str] = ()
) -> AsyncGenerator[list[TimelinePost]]:
    """Yield the posts of `Client.history` in batches as they arrive. No batch is empty."""
    return client._history_batches(user, after_position, newest, only)
