"""Notify a user interface when the service keeps its user waiting, and when the wait is over.

A failover is too short to cause a notice. All waits that are too long at the same time share one.
Answers arrive one by one after an outage. So after `over`, the remaining waits count from zero.
A program that takes no notices gets a warning in its log instead.
"""

import asyncio
import logging
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from typing import Self

log = logging.getLogger("tinysns.client")

WARNING_SECONDS = 5.0  # longer than the failover of a crowd, and shorter than the default deadline


@dataclass(frozen=True, slots=True)
class Wait:
    """A notice: a call or timeline waits for the service or, if `over` is true, no long wait is left."""

    what: str  # for people: "a write", "the timeline of 'bob'"
    seconds: float  # length of the wait until now
    reason: str  # the error of the last try; empty if there was none
    over: bool


def ignore_wait(_: Wait) -> None:
    """An `on_wait` for programs that report outages in another way."""


class Waits:
    """The waits of one client. `on_wait` gets the notices on the event loop, and must not block."""

    def __init__(self, on_wait: Callable[[Wait], None] | None, after_seconds: float) -> None:
        self._on_wait, self._after_seconds = on_wait, after_seconds
        self._since = OrderedDict[Waiting, float]()  # the oldest first
        self._notice: Wait | None = None
        self._began = 0.0  # of the wait in `_notice`
        self._notice_ended_at = 0.0
        self._timer: asyncio.TimerHandle | None = None
        self._loop: asyncio.AbstractEventLoop | None = None  # of the last wait that began

    @classmethod
    def logged(cls, notice_seconds: float, problem: Callable[[], str]) -> Self:
        """Return waits that log a warning instead of a notice. `problem`: returns why no master is available."""

        def warn(wait: Wait) -> None:
            if not wait.over:
                reason = problem() or wait.reason or "no answer"
                log.warning("%s has waited for %.0f s (%s); see `sns status`", wait.what, wait.seconds, reason)

        return cls(warn, max(notice_seconds, WARNING_SECONDS))

    def waiting(self, what: str) -> "Waiting":
        """Return a `Waiting` for a call or timeline. It does not wait yet."""
        return Waiting(self, what)

    def note(self, waiting: "Waiting") -> None:
        """Record that this wait has begun, has begun again or has ended."""
        if self._on_wait is not None:
            self._since.pop(waiting, None)
            if waiting.has_begun:
                loop = asyncio.get_running_loop()
                if loop is not self._loop:  # a program can try to connect again, on another loop
                    self._loop, self._timer = loop, None
                self._since[waiting] = loop.time()
            self._check(self._on_wait, self._timer)

    def _check(self, on_wait: Callable[[Wait], None], timer: asyncio.TimerHandle | None = None) -> None:
        """Send the notice that is due. `timer`: the one that still runs."""
        loop, notice, self._timer = self._loop, self._notice, timer
        if loop is None or loop.is_closed():  # the garbage collector ends the waits of a client that was not closed
            return
        oldest, since = next(iter(self._since.items()), (None, 0.0))
        counted_seconds = loop.time() - max(since, self._notice_ended_at)
        if oldest is not None and counted_seconds >= self._after_seconds:
            if notice is None:
                self._began, self._notice = since, Wait(oldest.what, loop.time() - since, oldest.reason, over=False)
                _notify(on_wait, self._notice)
            return
        if oldest is not None and timer is None:
            self._timer = loop.call_later(self._after_seconds - counted_seconds, self._check, on_wait)
        if notice is not None:
            self._notice, self._notice_ended_at = None, loop.time()
            _notify(on_wait, Wait(notice.what, loop.time() - self._began, notice.reason, over=True))


def _notify(on_wait: Callable[[Wait], None], wait: Wait) -> None:
    try:
        on_wait(wait)
    except Exception:  # the program's function can run in the task of a stream, whose crash would end the client
        log.exception("on_wait has failed")


class Waiting:
    """The wait of one call or timeline. As a context manager, it waits until the end of the block."""

    def __init__(self, waits: Waits, what: str) -> None:
        self._waits, self.what = waits, what
        self.reason, self.has_begun = "", False
        self.tried: tuple[str, ...] = ()
        """the addresses of the masters that got the request of a read"""

    def note_try(self, address: str) -> None:
        if address not in self.tried:
            self.tried += (address,)

    def begin(self) -> None:
        """Start to wait, or start again after a message has arrived."""
        self.reason, self.has_begun = "", True
        self._waits.note(self)

    def end(self) -> None:
        if self.has_begun:
            self.has_begun = False
            self._waits.note(self)

    def __enter__(self) -> Self:
        self.begin()
        return self

    def __exit__(self, *_: object) -> None:
        self.end()
