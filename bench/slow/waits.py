"""Records the waits of clients, and computes when they have recovered from a fault.

A client makes one call after the other. A call is *late* if it fails, or takes more than FACTOR times the client's
median before the fault. Single late calls also occur without a fault. So a client *suffers* only while late calls, with
their pauses, fill more than a third of a second. It has *recovered* when it suffers for the last time.
"""

import asyncio
import contextlib
import statistics
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias

import grpc

from tinysns.client import SnsError

FACTOR = 3
PAUSE_SECONDS = 0.05
_WINDOW_SECONDS = 1.0
_MAX_LATE_SHARE = 1 / 3
_BEFORE_SECONDS = 3.0
_LAST_SHARE = 0.2  # of the fault's time: a client that suffers in it has not recovered

Row: TypeAlias = dict[str, str]
"""The cells of a case, by their headings."""
Probe: TypeAlias = Callable[[], Awaitable[object]]
"""Makes one call of a client."""
Fault: TypeAlias = contextlib.AbstractAsyncContextManager[object]
"""Its block begins when the fault has its full strength."""


@dataclass(frozen=True, slots=True)
class Call:
    began: float
    ended: float
    has_failed: bool = False

    @property
    def seconds(self) -> float:
        return self.ended - self.began


@dataclass(frozen=True, slots=True)
class Waits:
    """The calls of each client around a fault. The fault grows between `began` and `full_at`."""

    calls: Mapping[str, Sequence[Call]]
    began: float
    full_at: float
    ended: float

    def _recovered(self, allowed_seconds: float = 0) -> str:
        """Return the seconds from `full_at` until all clients have recovered, or "never"; and the last clients."""
        until = {name: self._suffers_until(calls, allowed_seconds) for name, calls in self.calls.items()}
        if still := [name for name, at in until.items() if at > self._last_part_at]:
            return f"never ({', '.join(still)})"
        name = max(until, key=until.__getitem__)
        return f"{until[name] - self.full_at:.1f} ({name})" if until[name] > self.full_at else "0"

    def row(self) -> Row:
        row = {"recovered, s": self._recovered(), "under 100 ms, s": self._recovered(0.1)}
        for name, calls in self.calls.items():
            last = [call.seconds for call in calls if call.ended > self._last_part_at] or [calls[-1].seconds]
            longest = max(call.seconds for call in calls if call.ended > self.began)
            waits = (self._usual_seconds(calls), statistics.median(last), longest)
            row[f"{name}, ms"] = " / ".join(f"{1000 * seconds:,.{int(seconds < 0.01)}f}" for seconds in waits)
        return row | {"failed calls": str(sum(call.has_failed for calls in self.calls.values() for call in calls))}

    @property
    def _last_part_at(self) -> float:
        return self.ended - _LAST_SHARE * (self.ended - self.full_at)

    def _usual_seconds(self, calls: Sequence[Call]) -> float:
        return statistics.median(call.seconds for call in calls if call.began < self.began)

    def _suffers_until(self, calls: Sequence[Call], allowed_seconds: float) -> float:
        limit = max(allowed_seconds, FACTOR * self._usual_seconds(calls))
        late = [call for call in calls if call.has_failed or call.seconds > limit]
        for last in reversed(late):
            since = last.ended - _WINDOW_SECONDS
            recent = (call for call in late if since < call.ended <= last.ended)
            filled = sum(call.ended - max(since, call.began - PAUSE_SECONDS) for call in recent)
            if filled > _MAX_LATE_SHARE * _WINDOW_SECONDS:
                return last.ended
        return self.began


async def measure(probes: Mapping[str, Probe], fault: Fault, seconds: float) -> Waits:
    """Repeat each probe, first without the fault, and then for `seconds` with it."""
    calls: dict[str, list[Call]] = {name: [] for name in probes}
    async with contextlib.AsyncExitStack() as outlasting:
        async with background(*(_repeat(probe, calls[name]) for name, probe in probes.items())):
            await asyncio.sleep(_BEFORE_SECONDS)
            began = time.monotonic()
            await outlasting.enter_async_context(fault)
            full_at = time.monotonic()
            await asyncio.sleep(seconds)
        return Waits(calls, began, full_at, time.monotonic())


@contextlib.asynccontextmanager
async def background(*jobs: Coroutine[None, None, object]) -> AsyncIterator[None]:
    """Run the jobs during the block. An error in one of them ends the block."""
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(job) for job in jobs]
        yield
        for task in tasks:
            task.cancel()


async def _repeat(probe: Probe, calls: list[Call]) -> None:
    while True:
        began = time.monotonic()
        has_failed = False
        try:
            await probe()
        except (SnsError, grpc.aio.AioRpcError, asyncio.InvalidStateError):  # the last: a write to an ended stream
            has_failed = True
        finally:  # a call that is open at the end counts with its wait until then
            calls.append(Call(began, time.monotonic(), has_failed))
        await asyncio.sleep(PAUSE_SECONDS)
