"""Verify the page checksums of this member's database in the background, so that no corrupt page waits for a reader.

The scan reads through the kernel's cache, so it sees what a query would see.
"""

import asyncio
import functools
import random
import time

from tinysns.replication.applier import Applier
from tinysns.storage.checksums import SCAN_PAGES
from tinysns.storage.state import StateMachine

CPU_SHARE = 0.006  # of a core
MIN_PASS_SECONDS = 10.0
_MAX_STEP_SECONDS = 0.1  # the next checkpoint waits for a step, also if that waits for the disk
_MAX_PAUSE_SECONDS = 2.0  # a longer pause earns no longer step


class Scanner:
    """Call `step` from the task that writes checkpoints, so that no page is written while it is read."""

    def __init__(self, state: StateMachine, applier: Applier) -> None:
        self._state, self._applier = state, applier
        self._page = random.randrange(state.page_count)  # a master that is killed often also reaches every page
        self._stepped_at = time.monotonic()
        self._cpu_seconds = self._pages = 0.0  # what the scan may use; negative if the last step has used more

    async def step(self) -> None:
        """Scan for the time since the last call. Raise Unreadable."""
        now = time.monotonic()
        seconds, self._stepped_at = min(now - self._stepped_at, _MAX_PAUSE_SECONDS), now
        self._cpu_seconds = min(0, self._cpu_seconds) + CPU_SHARE * seconds
        if not self._state.has_checksums or self._cpu_seconds <= 0:
            return
        if (first := await asyncio.to_thread(self._scan, seconds)) is not None:
            await self._applier.beside(functools.partial(self._state.confirm_wrong_page, first))

    def _scan(self, seconds: float) -> int | None:
        """Return the first of the pages among which one has a wrong checksum."""
        count, end = self._state.page_count, time.monotonic() + _MAX_STEP_SECONDS
        self._pages = min(0, self._pages) + max(count, SCAN_PAGES) * seconds / MIN_PASS_SECONDS
        while self._pages > 0 and self._cpu_seconds > 0 and time.monotonic() < end:
            first, began = self._page if self._page < count else 0, time.thread_time()
            if self._state.has_wrong_page(first):
                return first
            self._page = first + SCAN_PAGES
            self._pages -= min(SCAN_PAGES, count - first)
            self._cpu_seconds -= time.thread_time() - began
        return None
