"""A time limit for code that runs in the tasks of other programs.

In Python 3.11.2, which Debian 12 has, `asyncio.timeout` raises CancelledError in place of TimeoutError if its task has
an earlier request to cancel (CPython gh-102780). A task has one while it cleans up, or after a TaskGroup has failed.
"""

import asyncio
from types import TracebackType


class TimeLimit:
    """Works as `asyncio.timeout`, whatever has happened to the task before."""

    def __init__(self, seconds: float | None) -> None:
        self._timeout = asyncio.timeout(seconds)
        self._earlier_requests = 0

    async def __aenter__(self) -> asyncio.Timeout:
        self._earlier_requests = _requests_to_cancel()
        return await self._timeout.__aenter__()

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._timeout.__aexit__(kind, error, traceback)
        is_interrupted = kind is asyncio.CancelledError and self._timeout.expired()
        if is_interrupted and _requests_to_cancel() <= self._earlier_requests:
            raise TimeoutError from error


def _requests_to_cancel() -> int:
    task = asyncio.current_task()
    return task.cancelling() if task else 0
