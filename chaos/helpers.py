"""Starts helper processes, which end with the runner and answer it through pipes."""

import contextlib
import shutil
import subprocess
import sys
from collections.abc import Sequence

from chaos.cannot_run import CannotRun

_END_SECONDS = 15.0


def with_death_signal(name: str, *command: str) -> tuple[str, ...]:
    """Return a command whose process receives this signal when the runner ends."""
    setpriv = shutil.which("setpriv")
    return (setpriv, "--pdeathsig", name, "--", *command) if setpriv else command


def start(command: Sequence[str], *, talks: bool = False) -> "subprocess.Popen[str]":
    """Start a process in a session of its own, so that Ctrl-C reaches only the runner. Raises CannotRun.

    If the runner is killed, the kernel sends the process SIGTERM. `talks`: connect its input and output, for `ask`.
    """
    pipe = subprocess.PIPE if talks else subprocess.DEVNULL
    try:
        return subprocess.Popen(
            with_death_signal("TERM", *command), stdin=pipe, stdout=pipe, start_new_session=True, text=True
        )
    except OSError as e:
        raise CannotRun(f"cannot execute {command[0]}: {e.strerror}") from e


def start_module(module: str, *arguments: str) -> "subprocess.Popen[str]":
    """Start a Python module of this checkout, for use with `ask`."""
    return start((sys.executable, "-m", module, *arguments), talks=True)


def ask(process: "subprocess.Popen[str]", words: str = "") -> str:
    """Send `words`, if any, and return the next line of output. Raises CannotRun if the process has ended."""
    assert process.stdin is not None
    assert process.stdout is not None
    with contextlib.suppress(BrokenPipeError):
        if words:
            process.stdin.write(words + "\n")
            process.stdin.flush()
    if not (line := process.stdout.readline()):
        raise CannotRun(f"a helper process ended early (exit status {process.wait()}); see above")
    return line.strip()


def end(processes: Sequence["subprocess.Popen[str]"]) -> None:
    """Send SIGTERM to all, and SIGKILL to those that do not end."""
    for process in processes:
        process.terminate()
    for process in processes:
        try:
            process.wait(_END_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
        for pipe in (process.stdin, process.stdout):
            if pipe:
                with contextlib.suppress(BrokenPipeError):
                    pipe.close()
