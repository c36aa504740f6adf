"""Measures the timelines of course clients (csce438), on the port of the router and on that of the leader."""

import asyncio
import time

import grpc

from bench.cluster.context import BenchContext, unique_name
from bench.results import Lost
from chaos.errors import CannotRun
from chaos.traffic.course_clients import CourseUser
from chaos.waiting import complete
from tinysns.rpc.channels import open_channel

_PAUSE_SECONDS = 0.01
_BURST_FACTOR = 20  # a burst has so many times the single posts
_MAX_SECONDS = 600.0


def course_streams(session: BenchContext) -> None:
    """Add the latency of single posts to a follower, and the rate of a burst. Raises Lost, CannotRun."""
    ports = {"router": session.cluster.inventory.router_addresses[0], "master": session.cluster.leader().address}
    for name, address in ports.items():
        try:
            waits_ms, rate = complete(_measure(address, unique_name("course"), session.effort.baseline_echoes))
        except grpc.aio.AioRpcError as e:
            raise CannotRun(f"a course client of {address} failed: {e.details()}") from e
        except TimeoutError as e:
            raise CannotRun(f"a course client of {address} did not finish within {_MAX_SECONDS:g} s") from e
        session.sink.add(f"course_{name}_post_ms", "ms", waits_ms)
        session.sink.add(f"course_{name}_posts_per_second", "posts/s", [rate])


async def _measure(address: str, name: str, singles: int) -> tuple[list[float], float]:
    async with asyncio.timeout(_MAX_SECONDS), open_channel(address) as channel:
        author, follower = CourseUser(channel, name), CourseUser(channel, f"{name}-follower")
        await author.log_in()
        await follower.log_in()
        await follower.follow(name)
        posting, reading = await author.open_timeline(), await follower.open_timeline()

        async def post(numbers: range) -> None:
            for n in numbers:
                await author.post(posting, str(n))

        async def read(numbers: range) -> None:
            for n in numbers:
                if getattr(await reading.read(), "msg", "").strip() != str(n):
                    raise Lost(f"{follower.name} did not receive post {n} next")

        async def seconds_for(numbers: range) -> float:
            began = time.monotonic()
            await asyncio.gather(post(numbers), read(numbers))
            return time.monotonic() - began

        waits_ms = []
        for n in range(singles):
            waits_ms.append(1000 * await seconds_for(range(n, n + 1)))
            await asyncio.sleep(_PAUSE_SECONDS)
        burst = range(singles, singles * (1 + _BURST_FACTOR))
        return waits_ms, len(burst) / await seconds_for(burst)
