"""A running command, on a channel of paramiko or in a child process. No read of its output waits without a limit."""

import contextlib
import os
import queue
import signal
import subprocess
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import IO

import paramiko

LOST = -1  # in place of an exit status
_SSH_FAILED = 255  # the exit status of ssh for its own errors
_END_SECONDS = 10.0  # for a command to end after its standard input has


class Running(ABC):
    """`output` and `errors` yield lines. They raise TimeoutError once `seconds` have passed since the start."""

    def __init__(self, output: Iterable[bytes], errors: Iterable[bytes], seconds: float) -> None:
        self._deadline = time.monotonic() + seconds
        self.output = self._lines(output)
        self.errors = self._lines(errors)

    @property
    def seconds_left(self) -> float:
        return max(0.0, self._deadline - time.monotonic())

    @abstractmethod
    def send(self, text: str) -> None:
        """Write to its standard input. If it has ended, do nothing: its output has the reason."""

    @abstractmethod
    def end_input(self) -> None: ...

    @abstractmethod
    def wait(self, seconds: float | None = None) -> int:
        """Return its exit status, or LOST if the connection ends or the time passes first."""

    @abstractmethod
    def close(self) -> None:
        """End its standard input, and free its channel or process."""

    def _lines(self, stream: Iterable[bytes]) -> Iterator[str]:
        """Read in a thread, which ends with the stream. An unread stream would block the other one."""
        lines = queue.SimpleQueue[str]()

        def read() -> None:
            with contextlib.suppress(OSError, EOFError):  # `wait` reports a lost connection
                for line in stream:
                    lines.put(line.decode(errors="replace"))
            lines.put("")

        def next_line() -> str:
            with contextlib.suppress(queue.Empty):
                if seconds := self.seconds_left:
                    return lines.get(timeout=seconds)
            raise TimeoutError

        threading.Thread(target=read, name="output of a command", daemon=True).start()
        return iter(next_line, "")


class OnChannel(Running):
    def __init__(self, channel: paramiko.Channel, line: str, seconds: float) -> None:
        self._channel = channel
        super().__init__(channel.makefile("rb"), channel.makefile_stderr("rb"), seconds)
        with time_limit(seconds, channel.get_transport().close):
            channel.exec_command(line)

    def send(self, text: str) -> None:
        with contextlib.suppress(OSError, EOFError):
            self._channel.sendall(text.encode())

    def end_input(self) -> None:
        with contextlib.suppress(OSError, EOFError):  # the connection is lost
            self._channel.shutdown_write()

    def wait(self, seconds: float | None = None) -> int:
        return self._channel.recv_exit_status() if self._channel.status_event.wait(seconds) else LOST

    def close(self) -> None:
        with contextlib.suppress(OSError, EOFError):  # the connection is lost
            self._channel.close()


class InProcess(Running):
    """The process has a session of its own, so Ctrl-C does not reach it."""

    def __init__(self, command: Sequence[str], variables: Mapping[str, str], seconds: float) -> None:
        pipe, environment = subprocess.PIPE, {**os.environ, **variables}
        process = subprocess.Popen(
            command, stdin=pipe, stdout=pipe, stderr=pipe, env=environment, start_new_session=True
        )
        assert process.stdin is not None
        self._process, self._input = process, process.stdin
        super().__init__(_read_and_close(process.stdout), _read_and_close(process.stderr), seconds)

    def send(self, text: str) -> None:
        with contextlib.suppress(BrokenPipeError):
            self._input.write(text.encode())
            self._input.flush()

    def end_input(self) -> None:
        with contextlib.suppress(BrokenPipeError):
            self._input.close()

    def wait(self, seconds: float | None = None) -> int:
        try:
            status = self._process.wait(seconds)
        except subprocess.TimeoutExpired:
            return LOST
        return LOST if status == _SSH_FAILED else status

    def close(self) -> None:
        self.end_input()
        self.wait(min(_END_SECONDS, self.seconds_left))
        if self._process.poll() is None:
            with contextlib.suppress(ProcessLookupError, PermissionError):  # it has just ended, or belongs to root
                os.killpg(self._process.pid, signal.SIGKILL)
            self.wait(_END_SECONDS)


def _read_and_close(pipe: IO[bytes] | None) -> Iterator[bytes]:
    assert pipe is not None
    with pipe:
        yield from pipe


@contextlib.contextmanager
def time_limit(seconds: float, on_timeout: Callable[[], object]) -> Iterator[None]:
    """Limit a call of paramiko that has no timeout. `on_timeout` must make that call return."""
    timer = threading.Timer(seconds, on_timeout)
    timer.daemon = True
    timer.start()
    try:
        yield
    finally:
        timer.cancel()
