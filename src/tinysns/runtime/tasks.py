"""Background tasks with a name and an owner. If one crashes, the process crashes (ARCHITECTURE.md, G7)."""

import asyncio
import contextlib
import contextvars
import logging
import weakref
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

from tinysns.runtime.time_limit import TimeLimit

log = logging.getLogger(__name__)

T = TypeVar("T")

CANCEL_AGAIN_SECONDS = 0.05
MAX_ADOPTED_SECONDS = 1.0  # they need a millisecond, unless a server has stopped reading
HELD_ADOPTED_SECONDS = 0.05  # applies instead if the program holds them, so that no event shows their end
# EX_SOFTWARE in sysexits.h. The process ended after an internal error or a disk error, and must be started again.
EXIT_CRASH = 70


def start_task(name: str, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """Return a task that begins in the next turn of the loop.

    `create_task` uses the program's task factory. An eager one would run `work` in the middle of the caller's step.
    """
    return asyncio.Task(work, loop=asyncio.get_running_loop(), name=name)


class _Mark:
    """A task inherits the context of its creator. So a mark in that context lives as long as the last such task."""


_mark = contextvars.ContextVar[_Mark]("mark")


class Tasks:
    """The background tasks of one process. `on_crash` gets each exception that a task does not handle."""

    def __init__(self, on_crash: Callable[[BaseException], None]) -> None:
        self._on_crash = on_crash
        self._running: dict[asyncio.Task[Any], None] = {}
        self._mark = _Mark()
        self._are_adopted_held = False

    def start(self, name: str, work: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
        """Run `work` in a task until it ends, fails or is cancelled by `stop`."""
        task = start_task(name, work)
        self._running[task] = None
        task.add_done_callback(self._ended)
        return task

    def adopt(self, begin: Callable[[], T]) -> T:
        """Return `begin()`, such as a gRPC call. `stop` waits until the tasks that it causes are freed."""
        context = contextvars.copy_context()
        context.run(_mark.set, self._mark)
        adopted = context.run(begin)
        if isinstance(adopted, asyncio.Task):
            adopted.add_done_callback(self._adopted_ended)
        return adopted

    def let_end(self, task: asyncio.Task[Any]) -> None:
        """Keep `stop` from cancelling a task that is about to end by itself."""
        self._running.pop(task, None)

    def _adopted_ended(self, task: asyncio.Task[Any]) -> None:
        """Only a program that cancels all tasks, as `asyncio.run` does, cancels this one. It holds them all."""
        self._are_adopted_held |= task.cancelled()

    def _ended(self, task: asyncio.Task[Any]) -> None:
        self._running.pop(task, None)
        if task.cancelled():
            with contextlib.suppress(asyncio.CancelledError):
                task.result()  # the task drops its traceback, and with it all local variables
        elif (error := task.exception()) is not None:
            log.critical("task %s failed: %r", task.get_name(), error, exc_info=error)
            self._on_crash(error)

    async def stop(self) -> None:
        """Cancel all running tasks, and wait until they have ended. Wait up to MAX_ADOPTED_SECONDS for adopted ones."""
        while self._running:
            await cancel(*self._running)
            await asyncio.sleep(0)  # `_ended` runs in the next turn
        mark, self._mark = weakref.ref(self._mark), _Mark()
        await _until_freed(mark, HELD_ADOPTED_SECONDS if self._are_adopted_held else MAX_ADOPTED_SECONDS)


async def _until_freed(mark: "weakref.ref[_Mark]", seconds: float) -> None:
    loop, freed = asyncio.get_running_loop(), asyncio.Event()
    if (alive := mark()) is None:
        return
    on_freed = weakref.finalize(alive, loop.call_soon_threadsafe, freed.set)
    del alive
    try:
        with contextlib.suppress(TimeoutError):
            async with TimeLimit(seconds):
                await freed.wait()
    finally:
        on_freed.detach()


async def cancel(*tasks: asyncio.Task[Any]) -> None:
    """Cancel tasks until they have ended. Their errors stay in them.

    One cancellation is not enough. gRPC drops it if a two-way stream fails to open at that moment, and a loop that
    opens the stream again would then run forever.
    """
    while running := [task for task in tasks if task.cancel()]:
        await asyncio.wait(running, timeout=CANCEL_AGAIN_SECONDS)


async def result_of(shared: asyncio.Future[T]) -> T:
    """Wait for a future that must outlast a cancellation of the caller.

    From Python 3.14 on, `asyncio.shield` would log each later error of that future, even one that is handled.
    """
    if not shared.done():
        await asyncio.wait((shared,))
    return shared.result()


async def readable(descriptor: int) -> None:
    """Wait for data on a pipe or terminal, or for the end of the process of a pidfd."""
    loop, ready = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(descriptor, ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_reader(descriptor)
