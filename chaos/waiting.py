"""How the runner waits: for its own gRPC calls, and for changes that no event reports."""

import asyncio
import time
from collections.abc import Callable, Coroutine
from functools import cache
from typing import Any, TypeVar

_AGAIN_SECONDS = 0.25
Answer = TypeVar("Answer")


class NotYet(Exception):
    """A condition is not met. str() says what is missing."""


@cache
def _runner() -> asyncio.Runner:
    """Return the one event loop of this process, because gRPC keeps using the first one."""
    return asyncio.Runner()


def complete(work: Coroutine[Any, Any, Answer]) -> Answer:
    """Run `work` to its end, and return its result. Only one thread at a time may call this."""
    return _runner().run(work)


def retry(
    attempt: Callable[[], Answer],
    seconds: float,
    error: type[Exception] = NotYet,
    clock: Callable[[], float] = time.monotonic,
) -> Answer:
    """Repeat `attempt` while it raises `error`, and return its result. Raises NotYet after `seconds` of `clock`."""
    end = clock() + seconds
    while True:
        try:
            return attempt()
        except error as e:
            if clock() + _AGAIN_SECONDS > end:
                raise NotYet(f"after {seconds:g} s: {e}") from e
        time.sleep(_AGAIN_SECONDS)
