"""Runs an object in a helper process, so that it does not share an interpreter with the runner.

    with Helper("the baseline server", BaselineServer) as server:
        address = server.call(BaselineServer.listen)

Arguments and results are pickled. The process ends with its connection, so it does not outlive a runner that crashes.
It also ends if its object calls `give_up`. A `Watch` notices that between calls.
"""

import asyncio
import contextlib
import multiprocessing
import os
import shutil
import subprocess
import sys
import time
import traceback
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass
from functools import partial
from multiprocessing.connection import Connection
from typing import IO, Any, Generic, Self, TypeVar, TypeVarTuple

from chaos.errors import CannotRun, Trouble

_ANSWER_SECONDS = 300.0  # even on a busy machine, only a process that hangs takes longer
_WATCH_SECONDS = 0.25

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
        self._errors = stderr.name if stderr else "its error output"
        self._trouble: Trouble | None = None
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

    def check(self) -> None:
        """Raise Trouble if the process has ended, unless `kill` has ended it. Use this only between calls."""
        if not self.connection.closed and self.process.poll() is not None:
            self._result()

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
        if self._trouble:
            raise self._trouble
        try:
            if not self.connection.poll(self._seconds):
                self.kill()
                raise CannotRun(f"{self.name} did not answer within {self._seconds:.0f} s; see `sns status`")
            result = self.connection.recv()
        except (EOFError, OSError):
            remedy = f"see {self._errors}, and check this machine's free memory"
            result = Trouble(f"ended early, with exit status {self.process.wait()}; {remedy}")
        if isinstance(result, Trouble):
            self._trouble = type(result)(f"{self.name} {result}")
            raise self._trouble
        if isinstance(result, CannotRun):
            raise type(result)(f"{self.name} {result}")
        return result


@dataclass(frozen=True, slots=True)
class Watch:
    """Watches the processes that `helpers` returns. Its methods raise Trouble once one of them has ended."""

    helpers: Callable[[], Iterable[Helper[object]]] = tuple

    def check(self) -> None:
        for helper in self.helpers():
            helper.check()

    def sleep(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while (left := end - time.monotonic()) > 0:
            time.sleep(min(left, _WATCH_SECONDS))
            self.check()


def give_up(trouble: Trouble) -> None:
    """End this helper process at once, and send the runner the reason. In another process, only log it."""
    asyncio.get_running_loop().call_exception_handler({"message": str(trouble), "exception": trouble})


def _on_error(runner: "Connection[Any, Any]", loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    if isinstance(trouble := context.get("exception"), Trouble):
        _print_traceback(trouble)
        with contextlib.suppress(OSError):  # the runner has ended
            runner.send(trouble)
        os._exit(1)
    loop.default_exception_handler(context)


def _print_traceback(error: BaseException) -> None:
    with contextlib.suppress(OSError):  # with a full disk, the runner must still get its answer
        traceback.print_exception(error)


async def _serve(runner: "Connection[Any, Any]") -> None:
    """Create the object, and answer calls. Each runs in a task, so that the end of the runner is noticed at once."""
    asyncio.get_running_loop().set_exception_handler(partial(_on_error, runner))
    try:
        target, calls = runner.recv()(), set()
    except Trouble as e:
        give_up(e)

    async def answer(method: str, arguments: tuple[object, ...]) -> None:
        try:
            runner.send(await getattr(target, method)(*arguments))
        except CannotRun as e:
            runner.send(e)
        except Exception as e:  # the runner reports it
            _print_traceback(e)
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
