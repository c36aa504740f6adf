"""Runs an object in a helper process, so that it does not share an interpreter with the runner.

    with Helper("the baseline server", BareServer) as server:
        address = server.call(BareServer.listen)

Arguments and results are pickled. The process ends with its connection, so it does not outlive a runner that crashes.
"""

import asyncio
import contextlib
import multiprocessing
import os
import shutil
import subprocess
import sys
import traceback
from collections.abc import Awaitable, Callable
from multiprocessing.connection import Connection
from typing import IO, Any, Generic, Self, TypeVar, TypeVarTuple

from chaos.cannot_run import CannotRun

_ANSWER_SECONDS = 300.0  # even on a busy machine, only a process that hangs takes longer

_Object = TypeVar("_Object", covariant=True)
_Result = TypeVar("_Result")
_Arguments = TypeVarTuple("_Arguments")


def with_death_signal(name: str, *command: str) -> tuple[str, ...]:
    """Return a command whose process receives this signal when the runner ends."""
    setpriv = shutil.which("setpriv")
    return (setpriv, "--pdeathsig", name, "--", *command) if setpriv else command


class Helper(Generic[_Object]):
    """A process with the object that `create` returns. `seconds`: the time limit of each call; None: no limit."""

    def __init__(
        self,
        name: str,
        create: Callable[[], _Object],
        *,
        stderr: IO[str] | None = None,
        seconds: float | None = _ANSWER_SECONDS,
    ) -> None:
        self.name, self._seconds = name, seconds
        self.connection, theirs = multiprocessing.Pipe()
        # A stopped process must continue, or it would never notice that the runner has ended.
        command = with_death_signal("CONT", sys.executable, "-m", __name__)
        with theirs:  # in a session of its own, it does not receive Ctrl-C
            self.process = subprocess.Popen(command, stdin=theirs.fileno(), stderr=stderr, start_new_session=True)
            self.connection.send(create)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self.connection.close()

    def call(self, method: Callable[[_Object, *_Arguments], Awaitable[_Result]], *arguments: *_Arguments) -> _Result:
        """Call a method of the object, and return its result. Raises CannotRun."""
        return self.submit(method, *arguments)()

    def submit(
        self, method: Callable[[_Object, *_Arguments], Awaitable[_Result]], *arguments: *_Arguments
    ) -> Callable[[], _Result]:
        """Begin a call. Return a function that waits for the result; use it before the next call."""
        with contextlib.suppress(OSError):  # the process has ended, which `_result` reports
            self.connection.send((method.__name__, arguments))
        return self._result

    def _result(self) -> Any:
        try:
            if not self.connection.poll(self._seconds):
                self.kill()
                raise CannotRun(f"{self.name} did not answer within {self._seconds:.0f} s; see `sns status`")
            result = self.connection.recv()
        except (EOFError, OSError):
            raise CannotRun(f"{self.name} ended early, with exit status {self.process.wait()}") from None
        if isinstance(result, CannotRun):
            raise type(result)(f"{self.name} {result}")
        return result


async def _serve(runner: "Connection[Any, Any]") -> None:
    """Create the object, and answer calls. Each runs in a task, so that the end of the runner is noticed at once."""
    target, calls = runner.recv()(), set()

    async def answer(method: str, arguments: tuple[object, ...]) -> None:
        try:
            runner.send(await getattr(target, method)(*arguments))
        except CannotRun as e:
            runner.send(e)
        except Exception as e:  # the runner reports it
            traceback.print_exc()
            runner.send(CannotRun(f"could not {method}: {str(e) or repr(e)}"))

    while True:
        call = asyncio.create_task(answer(*await asyncio.to_thread(runner.recv)))
        calls.add(call)
        call.add_done_callback(calls.discard)


if __name__ == "__main__":
    try:
        from uvloop import run
    except ModuleNotFoundError:  # pip installs it only on Linux
        from asyncio import run  # type: ignore[assignment]  # it has other optional arguments
    try:
        run(_serve(Connection(sys.stdin.fileno())))
    except (EOFError, ConnectionError):  # the runner has ended
        os._exit(0)  # at a normal exit, a gRPC server prints errors about the closed event loop
