"""What all clients of a run share. The runner calls `prepare`, `start` and `finish`, in this order."""

import asyncio
import contextlib
import gc
from abc import ABC, abstractmethod
from collections.abc import Coroutine, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from chaos.errors import Trouble, cannot_write, is_disk_full
from chaos.records.lines import Field, Recorder
from chaos.traffic.helpers import give_up
from tinysns.client import SnsError
from tinysns.runtime import tasks

QUICK_SECONDS = 0.001  # between an answer and the next post, around a fault
SILENT_SECONDS = 60.0  # without a post for so long, the missing ones will not come; a slow follower gets more time


@dataclass
class RecordedClient(ABC):
    """One user, who records all calls and their results in the file `history`."""

    history: Path
    routers: Sequence[str]
    run: str
    user: str

    def __post_init__(self) -> None:
        self._recorder = Recorder(self.history)
        self.connections = contextlib.AsyncExitStack()
        self.stopped = asyncio.get_running_loop().create_future()  # its result: the time of `stop`

    @abstractmethod
    async def prepare(self) -> None:
        """Connect and log in."""

    @abstractmethod
    async def work(self) -> None:
        """Use the service until `stopped` is done, then wait for the last answers."""

    def record(self, event: str, **fields: Field) -> None:
        """Write an event, or end the process: a gap in the history would look like a failure of the service."""
        try:
            self._recorder.write(event, **fields)
        except Trouble as e:
            give_up(e)
            raise

    def start_task(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        """Start a task whose failure ends the process. An SnsError stays in the task, because it is a result."""
        task = asyncio.create_task(work)
        task.add_done_callback(self._on_task_done)
        return task

    async def start(self) -> None:
        gc.freeze()  # a full garbage collection of all imported modules would look like a pause of the service
        self.working = self.start_task(self._work_and_record_end())

    async def stop(self) -> None:
        """Begin no more calls."""
        if not self.stopped.done():
            self.stopped.set_result(asyncio.get_running_loop().time())

    async def finish(self) -> None:
        """Stop, and wait until the history is complete. Raises SnsError if the client has ended early."""
        await self.stop()
        await self.working

    async def pause(self, seconds: float) -> None:
        """Keep the pace, but return at `stop`."""
        await asyncio.wait((self.stopped,), timeout=seconds)

    def _on_task_done(self, task: asyncio.Task[None]) -> None:
        if task.cancelled() or (error := task.exception()) is None or isinstance(error, SnsError):
            return
        trouble = Trouble(
            f"failed unexpectedly, please report it with {self.history.with_suffix('.stderr')}: {error!r}"
        )
        trouble.__cause__ = error
        give_up(cannot_write(self.history.parent, error) if is_disk_full(error) else trouble)

    async def _work_and_record_end(self) -> None:
        try:
            async with self.connections:
                await self.work()
        except (SnsError, asyncio.CancelledError) as e:
            self.record("end", problem=str(e) or "the runner ended before this client")
            raise
        self.record("end", problem="")


async def cancel(task: asyncio.Task[None]) -> None:
    """Cancel a task, and wait for its end. If it has failed before, raise its error."""
    await tasks.cancel(task)
    if not task.cancelled():
        task.result()
