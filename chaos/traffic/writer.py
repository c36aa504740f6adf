"""A writer: an author who posts every few milliseconds, and records each attempt and its result."""

import asyncio
import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from chaos.history import Recorder, Result, text_of
from chaos.traffic.orders import CLIENT_LIMITS, Abandoned, Orders
from tinysns.client import Client, Definite, Indefinite, SnsError, Unreachable
from tinysns.domain.writes import Answer, Outcome, Post

_LOOK_SECONDS = 1.0  # interval at which a blocked writer checks whether it must stop


@dataclass(frozen=True, slots=True)
class Pace:
    """How fast a writer posts."""

    every_ms: float = 5.0  # also the resolution of the measured downtime
    window: int = 64  # most posts in flight; at this limit, the writer waits
    steady: bool = False  # posts that are late are sent later, not left out


async def write(routers: Sequence[str], run: str, author: str, pace: Pace, recorder: Recorder, orders: Orders) -> None:
    """Log in, post from `go` until `stop`, and wait for the last answers. Raises SnsError, Abandoned.

    At a steady pace, also send all posts that were due before `stop`.
    """
    async with Client(routers, limits=CLIENT_LIMITS) as client:
        session = client.session(pace.window)
        await session.login(author)
        orders.send("ready")
        await orders.wait_for("go")
        loop, end = asyncio.get_running_loop(), math.inf

        def on_stop(stopped: "asyncio.Future[str]") -> None:
            nonlocal end
            in_order = not stopped.cancelled() and stopped.exception() is None
            end = loop.time() if pace.steady and in_order else 0.0

        stop = asyncio.ensure_future(orders.wait_for("stop"))
        stop.add_done_callback(on_stop)
        interval_seconds = pace.every_ms / 1000
        number, due = 0, loop.time()
        while due < end:
            try:
                await session.room(_LOOK_SECONDS)  # posts that have passed their deadline still count as in flight
            except Unreachable:
                continue
            number += 1
            recorder.write("invoke", n=number, due=int(due * 1e9))
            future = session.submit(Post(author, (text_of(run, author, number),)))
            future.add_done_callback(partial(_record, recorder, number))
            due += interval_seconds
            if not pace.steady:
                due = max(due, loop.time())
            await asyncio.wait((stop,), timeout=due - loop.time())
        await session.drain()
        if isinstance(error := stop.exception(), Abandoned):
            raise error


def _record(recorder: Recorder, number: int, future: "asyncio.Future[Answer]") -> None:
    error = future.exception() if not future.cancelled() else Indefinite("cancelled")
    if error is None:
        answer = future.result()
        if answer.outcome is Outcome.DONE:
            recorder.write(Result.OK, n=number, p=answer.position)
        else:
            recorder.write(Result.FAIL, n=number, why=answer.outcome.name)
    elif isinstance(error, Definite):
        recorder.write(Result.FAIL, n=number, why=str(error))
    elif isinstance(error, SnsError):
        recorder.write(Result.UNKNOWN, n=number, why=str(error))
    else:
        raise error
