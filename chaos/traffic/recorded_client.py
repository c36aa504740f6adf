"""What all clients of a run share. The runner calls `prepare`, `start` and `finish`, in this order."""

import asyncio
import contextlib
import gc
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from chaos.lines import Recorder
from tinysns.client import SnsError
from tinysns.runtime import tasks


@dataclass
class RecordedClient(ABC):
    """One user, who records all calls and their results in the file `history`."""

    history: Path
    routers: Sequence[str]
    run: str
    user: str

    def __post_init__(self) -> None:
        self.record = Recorder(self.history).write
        self.connections = contextlib.AsyncExitStack()
        self.stopped = asyncio.get_running_loop().create_future()  # its result: the time of `stop`

    @abstractmethod
    async def prepare(self) -> None:
        """Connect and log in."""

    @abstractmethod
    async def work(self) -> None:
        """Use the service until `stopped` is done, then wait for the last answers."""

    async def start(self) -> None:
        gc.freeze()  # a full garbage collection of all imported modules would look like a pause of the service
        self.working = asyncio.create_task(self._work_and_record_end())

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
