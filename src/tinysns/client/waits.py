"""Notify a user interface when the service keeps its user waiting, and when the wait is over.

A failover takes milliseconds, and causes no notice. A longer outage causes one, however many calls and timelines wait.
"""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from typing import Self


@dataclass(frozen=True, slots=True)
class Wait:
    """A notice: a call or timeline waits for the service or, if `over` is true, none does."""

    what: str  # for people: "a write", "the timeline of 'bob'"
    seconds: float  # length of the wait until now
    reason: str  # the error of the last try; empty if there was none
    over: bool


class Waits:
    """The waits of one client. `on_wait` gets the notices on the event loop, and must not block or raise."""

    def __init__(self, on_wait: Callable[[Wait], None] | None, after_seconds: float) -> None:
        self._on_wait = on_wait
        self._after_seconds = after_seconds
        self._long: dict[Waiting, float] = {}  # start of each long wait
        self._notice: Wait | None = None
        self._began = 0.0

    def waiting(self, what: str) -> "Waiting":
        """Return a `Waiting` for a call or timeline. It does not wait yet."""
        return Waiting(self, what, self._after_seconds)

    def add(self, waiting: "Waiting", since: float, now: float) -> None:
        """Add a long wait. The first one causes a notice."""
        self._long[waiting] = since
        if self._notice is None:
            self._began = since
            self._notice = Wait(waiting.what, now - since, waiting.reason, over=False)
            self._notify(self._notice)

    def remove(self, waiting: "Waiting", now: float) -> None:
        """Remove a wait that is over. The end of the last long one causes a notice."""
        if self._long.pop(waiting, None) is not None and not self._long and self._notice is not None:
            notice, self._notice = self._notice, None
            self._notify(Wait(notice.what, now - self._began, notice.reason, over=True))

    def _notify(self, wait: Wait) -> None:
        if self._on_wait:
            self._on_wait(wait)


class Waiting:
    """The wait of one call or timeline. As a context manager, it waits until the end of the block."""

    def __init__(self, waits: Waits, what: str, after_seconds: float) -> None:
        self.what = what
        self.reason = ""
        self._waits = waits
        self._after_seconds = after_seconds
        self._since: float | None = None  # None: it does not wait
        self._timer: asyncio.TimerHandle | None = None

    @cached_property
    def _loop(self) -> asyncio.AbstractEventLoop:
        """The loop of the first use. A program can create its sessions before its loop runs."""
        return asyncio.get_running_loop()

    @property
    def has_begun(self) -> bool:
        return self._since is not None

    def begin(self) -> None:
        """Start to wait, or start again after a message has arrived."""
        self._since = self._loop.time()
        self._waits.remove(self, self._since)
        self.reason = ""
        # Messages can arrive fast, so do not create a timer for each. An existing one checks `_since` when it is due.
        if self._timer is None:
            self._timer = self._loop.call_later(self._after_seconds, self._check)

    def end(self) -> None:
        self._since = None
        self._waits.remove(self, self._loop.time())

    def __enter__(self) -> Self:
        self.begin()
        return self

    def __exit__(self, *_: object) -> None:
        self.end()
        if self._timer:
            self._timer.cancel()
            self._timer = None

    def _check(self) -> None:
        self._timer = None
        if self._since is None:
            return
        now = self._loop.time()
        left_seconds = self._since + self._after_seconds - now
        if left_seconds <= 0:
            self._waits.add(self, self._since, now)
        else:
            self._timer = self._loop.call_later(left_seconds, self._check)
