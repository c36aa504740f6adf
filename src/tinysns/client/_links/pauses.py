"""The back-off of one link, once for all calls, sessions and timelines.

After a failure, the link takes no new work of that kind until a pause is over and a probe has ended. The work goes to
another link, or waits in masters.py. Kinds pause apart, because a master that is full of timelines still takes writes.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from enum import Enum, auto

from tinysns.client._links import timing
from tinysns.client._links.backoff import Backoff
from tinysns.runtime.tasks import Tasks
from tinysns.runtime.time_limit import TimeLimit


class Work(Enum):
    WRITE = auto()
    READ = auto()
    TIMELINE = auto()
    DELETION = auto()  # a call of DeletePost can need all members, so it fails while reads work
    PROBE = auto()


class Pauses:
    """The kinds of work that one link does not take at the moment.

    `probe`: returns when the master has answered or refused a probe.
    `on_end`: called at the end of each pause.
    """

    def __init__(self, tasks: Tasks, probe: Callable[[], Awaitable[None]], on_end: Callable[[], None]) -> None:
        self._tasks = tasks
        self._probe = probe
        self._on_end = on_end
        self._running: dict[Work, asyncio.Task[None]] = {}
        self._backoffs: dict[Work, Backoff] = {}
        self._hurried = asyncio.Event()
        self.asked = set[Work]()
        """The work for which an overloaded master has set the pause. Other masters must not get it instead."""

    def __contains__(self, work: Work) -> bool:
        return work in self._running

    def begin(self, work: Work, crowd_seconds: float, asked_seconds: float = 0.0) -> None:
        """Pause this work, unless it is paused: a thousand calls that fail together count as one failure."""
        if work in self._running:
            return
        if asked_seconds:
            self.asked.add(work)
            pause = self._pause(work, asked_seconds, asyncio.Event())
        else:
            backoff = self._backoffs.setdefault(work, Backoff(timing.CALL_PAUSES_SECONDS))
            pause = self._pause(work, backoff.failed(crowd_seconds), self._hurried)
        self._running[work] = self._tasks.start("pause a link", pause)

    def note_success(self, work: Work) -> None:
        if self._backoffs:
            self._backoffs.pop(work, None)

    def hurry(self) -> None:
        """Probe at once, except where the master has set the pause."""
        self._hurried.set()
        self._hurried = asyncio.Event()

    def close(self) -> None:
        for task in self._running.values():
            task.cancel()

    async def _pause(self, work: Work, seconds: float, hurried: asyncio.Event) -> None:
        with contextlib.suppress(TimeoutError):
            async with TimeLimit(seconds):
                await hurried.wait()
        if work in self.asked:
            self.asked.remove(work)
        else:
            await self._probe()
        del self._running[work]
        self._on_end()
