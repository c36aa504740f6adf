"""Runs the runner's own gRPC calls on one event loop, because gRPC keeps using the first one until the process ends."""

import asyncio
from collections.abc import Coroutine
from functools import cache
from typing import Any, TypeVar

Answer = TypeVar("Answer")


@cache
def _runner() -> asyncio.Runner:
    return asyncio.Runner()


def complete(work: Coroutine[Any, Any, Answer]) -> Answer:
    """Run `work` to its end, and return its result. Only one thread at a time may call this."""
    return _runner().run(work)
