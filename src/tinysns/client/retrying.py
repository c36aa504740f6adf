"""Send a read to one master after the other, until one answers."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import TypeVar

import grpc

from tinysns.client.links import answer_of, cancelled_from_outside
from tinysns.client.masters import Backoff, Masters
from tinysns.client.timeline import final_error
from tinysns.client.waits import Waiting

Q = TypeVar("Q")
A = TypeVar("A")


async def read(
    masters: Masters,
    waiting: Waiting,
    method: Callable[[grpc.aio.Channel], grpc.aio.UnaryUnaryMultiCallable[Q, A]],
    request: Q,
    try_seconds: float,
) -> A:
    """Return the first answer. This never gives up, so the caller must set a deadline.

    `try_seconds`: silence after which a master must answer a health check, or the next one is tried.
    Raise Definite if all masters would return the same error; its cause is the error of the master.
    """
    backoff = Backoff(masters)
    link = await masters.pick()
    while True:
        try:
            return await answer_of(method(link.channel)(request), link, try_seconds * backoff.timeout_factor)
        except grpc.aio.AioRpcError as e:
            if error := final_error(e):
                raise error from e
            waiting.reason = f"{link.address}: {e.details() or e.code().name}"
        except TimeoutError:
            waiting.reason = f"{link.address} does not answer"
            link.probe()
        except asyncio.CancelledError:
            if cancelled_from_outside():
                raise
        await backoff.before_next()
        link = await masters.pick(link.address)
