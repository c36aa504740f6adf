"""Share one result between concurrent callers, if it is large and the same for all."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Generic, TypeVar

from tinysns.runtime.tasks import result_of, start_task

T = TypeVar("T")


class SingleFlight(Generic[T]):
    """The results of `make`, which runs once at a time. Callers that arrive while it runs share the next result. So a
    result is never older than the call."""

    def __init__(self, make: Callable[[], Awaitable[T]]) -> None:
        self._make = make
        self._one_at_a_time = asyncio.Lock()
        self._next: asyncio.Future[T] | None = None

    async def get(self) -> T:
        """Return the next result. Raise what `make` raises."""
        if self._next is None:
            self._next = start_task("make a shared result", self._make_next())
        return await result_of(self._next)

    async def _make_next(self) -> T:
        async with self._one_at_a_time:
            self._next = None
            return await self._make()
