"""A follower: follows all authors before they post, and records each delivery."""

import asyncio
from collections.abc import Sequence
from contextlib import aclosing

from chaos.history import Recorder
from chaos.traffic.orders import CLIENT_LIMITS, Orders
from tinysns.client import Client, SnsError

_SILENT_SECONDS = 60.0  # without a post for so long, the missing ones will not come; a slow follower gets more time


async def follow(
    routers: Sequence[str],
    user: str,
    authors: Sequence[str],
    recorder: Recorder,
    orders: Orders,
    only: Sequence[str] = (),
) -> None:
    """Read until the position that the runner names at the end. Raises SnsError, Abandoned.

    `only`: the masters to read from, until the runner names another one (`on`).
    """
    async with Client(routers, limits=CLIENT_LIMITS) as client:
        session = client.session()
        await session.login(user)
        for author in authors:
            await session.follow(user, author)
        seen = _Seen()
        reading = asyncio.ensure_future(_read(client, user, recorder, seen, only))
        orders.send("ready")
        try:
            while (order := await orders.next())[0] != "until":
                if order[0] == "on":
                    reading.cancel()
                    await _ended(reading)
                    reading = asyncio.ensure_future(_read(client, user, recorder, seen, (order[1],)))
                    orders.send("moved")
            last = int(order[1])
            await seen.reached(last, reading)
        except TimeoutError:
            recorder.write("late", last=last, seen=seen.position)  # the checks find out what is missing
        finally:
            reading.cancel()
            await asyncio.gather(reading, return_exceptions=True)


async def _ended(reading: "asyncio.Future[None]") -> None:
    """Wait for the end of a cancelled task. Raises SnsError if it had failed before."""
    (result,) = await asyncio.gather(reading, return_exceptions=True)
    if isinstance(result, Exception):
        raise result


class _Seen:
    """The last position that the follower has received."""

    def __init__(self) -> None:
        self.position = 0
        self._moved = asyncio.Event()

    def advance(self, position: int) -> None:
        self.position = max(self.position, position)
        self._moved.set()

    async def reached(self, position: int, reading: "asyncio.Future[None]") -> None:
        """Wait until this position is reached. Raises SnsError if the reading ends, TimeoutError if no post comes."""
        while self.position < position:
            self._moved.clear()
            moved = asyncio.ensure_future(self._moved.wait())
            done, _ = await asyncio.wait((moved, reading), timeout=_SILENT_SECONDS, return_when=asyncio.FIRST_COMPLETED)
            moved.cancel()
            if not done:
                raise TimeoutError
            if reading.done():
                raise reading.exception() or SnsError("the timeline ended unexpectedly")


async def _read(client: Client, user: str, recorder: Recorder, seen: _Seen, only: Sequence[str]) -> None:
    async with aclosing(client.timeline_batches(user, seen.position, only=only)) as batches:
        async for batch in batches:
            for post in batch:
                recorder.write("got", p=post.position, a=post.author, x=post.text)
                seen.advance(post.position)
