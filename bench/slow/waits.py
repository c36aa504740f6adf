"""Records the waits of clients around a fault, and turns them into a row of the table.

A client makes one call after the other. chaos/measures/recovery.py decides whether and when it has recovered.
"""

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeAlias

import grpc

from chaos.measures.downtime import NEVER, Wait, longest_ms, usual_ms
from chaos.measures.recovery import Outcome, Recovery, last_third_ns
from tinysns.client import SnsError

PAUSE_SECONDS = 0.05
_BEFORE_SECONDS = 3.0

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


@dataclass(frozen=True, slots=True)
class Waits:
    """The calls of each client around a fault. The fault grows between `began` and `full_at`."""

    calls: Mapping[str, Sequence[Call]]
    began: float
    full_at: float
    ended: float

    def row(self) -> Row:
        row = {"recovered, s": self._recovered(), "under 100 ms, s": self._recovered(allowed_ms=100)}
        for name, calls in self.calls.items():
            usual = self._recovery(calls)
            longest = longest_ms(_waits(calls), _ns(self.began), _ns(self.ended))
            row[f"{name}, ms"] = " / ".join(map(_figure, (usual.before_ms, usual.last_third_ms, longest)))
        return row | {"failed calls": str(sum(call.has_failed for calls in self.calls.values() for call in calls))}

    def _recovered(self, allowed_ms: float = 0) -> str:
        """Return the seconds from `full_at` until all clients have recovered, or "never"; and the last clients."""
        found = {name: self._recovery(calls, allowed_ms) for name, calls in self.calls.items()}
        if never := [name for name, one in found.items() if one.outcome is Outcome.NOT_RECOVERED]:
            return f"never ({', '.join(never)})"
        if any(one.outcome is Outcome.TOO_SHORT for one in found.values()):
            return Outcome.TOO_SHORT
        since_ns = _ns(self.full_at)
        at_ns, name = max((one.holds_from_ns(_waits(self.calls[name]), since_ns), name) for name, one in found.items())
        seconds = round((at_ns - since_ns) / 1e9, 1)
        return f"{seconds} ({name})" if seconds else "0"

    def _recovery(self, calls: Sequence[Call], allowed_ms: float = 0) -> Recovery:
        seconds = self.ended - self.full_at
        before_ms = usual_ms(_waits(calls), _ns(calls[0].began), _ns(self.began))
        last_third_ms = usual_ms(_waits(calls), *last_third_ns(_ns(self.full_at), seconds))
        return Recovery(before_ms, last_third_ms, seconds, allowed_ms)


def _waits(calls: Sequence[Call]) -> Iterator[Wait]:
    """Yield the waits of a client. After a failed call, it waits until a later one succeeds."""
    began_ns = None
    for call in calls:
        if began_ns is None:
            began_ns = _ns(call.began)
        if not call.has_failed:
            yield Wait(began_ns, _ns(call.ended))
            began_ns = None
    if began_ns is not None:
        yield Wait(began_ns, NEVER)


def _ns(seconds: float) -> int:
    return round(seconds * 1e9)


def _figure(ms: float | None) -> str:
    return "–" if ms is None else f"{ms:,.{int(ms < 10)}f}"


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
