"""`sns play` as a user starts it, who is not root."""

import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Self

from tests.waiting import wait_until
from tinysns.local import keeper

USER_ID = 65534  # nobody
_SNS = ("-m", "tinysns.cli")
_UNDISTURBED_SNS = (str(Path(__file__).with_name("undisturbed_sns.py")),)


def as_user(*command: str) -> tuple[str, ...]:
    """Run a command as USER_ID, who may read all files, because the checkout can be in /root.

    Other users than root, and root in a container, cannot grant that. They run the command themselves.
    """
    may_read = "--inh-caps +dac_read_search --ambient-caps +dac_read_search"
    setpriv = f"setpriv --reuid {USER_ID} --regid {USER_ID} --clear-groups {may_read}"
    is_allowed = subprocess.run(("sh", "-c", f"{setpriv} true"), capture_output=True).returncode == 0
    return (*setpriv.split(), *command) if is_allowed else command


class Playground:
    """Runs from `with` on, and is killed at the end of the block.

    `commands`: what it tells its user to type. `router`, `master`: the addresses that it prints, without TLS.
    `undisturbed`: whether its elections are slow. A test that reads the leader and then acts on it needs that.
    """

    def __init__(self, *options: str, python: str | Path = sys.executable, undisturbed: bool = False) -> None:
        command = as_user(str(python), "-P", *(_UNDISTURBED_SNS if undisturbed else _SNS), "play", *options)
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        assert self.process.stdout is not None
        self.output = ""
        for line in self.process.stdout:
            self.output += line
            if "Ctrl-C" in line:
                break
        commands = self.output.partition("in other terminals:")[2].splitlines()
        self.commands = [line.strip() for line in commands if re.match(r"  \S", line)]
        self.router, _, self.master = re.findall(r"  (127\.0\.0\.1:\d+)  ", self.output)
        self.address = next((word for word in self.output.split() if word.startswith("http://")), "")
        self.folder = Path(self.commands[-1].partition("$(cat ")[2].partition(")")[0]).parent

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def type(self, command: str) -> str:
        """In another terminal of the same user."""
        environment = os.environ | {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
        done = subprocess.run(as_user("sh", "-c", command), capture_output=True, text=True, env=environment)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def left(self) -> list[object]:
        """Processes and files."""
        return [*keeper._processes(str(self.folder)), *([self.folder] if self.folder.exists() else [])]

    def wait_until_nothing_is_left(self) -> None:
        wait_until(lambda: not self.left(), lambda: f"the end of {self.left()}", pause_seconds=0.05)


@contextmanager
def watch(playground: Playground) -> Iterator[str]:
    """Run `sns watch` for this playground. Yields the address of its page."""
    command = as_user(sys.executable, *_SNS, "watch")
    environment = os.environ | {"SNS_CONFIG": str(playground.folder / "h1/client.toml")}
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as process:
        assert process.stdout is not None
        try:
            yield next(line.strip() for line in process.stdout if "http://" in line)
        finally:
            process.send_signal(signal.SIGINT)
            assert process.wait(60) == 130
