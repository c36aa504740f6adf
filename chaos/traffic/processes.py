"""Starts and controls the client processes of a run."""

import contextlib
import itertools
import selectors
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from chaos.cannot_run import CannotRun
from chaos.helpers import with_death_signal
from chaos.traffic.writer import Pace

# A busy machine needs many seconds to start all clients. Only a client that hangs takes longer than this.
_READY_SECONDS = 120.0
_END_SECONDS = 300.0


@dataclass(frozen=True, slots=True)
class Load:
    """How many clients there are, and the pace of the writers."""

    writers: int = 3
    followers: int = 3
    pace: Pace = field(default_factory=Pace)
    mixers: int = 0  # follow and unfollow the writers all the time
    visitors: int = 0  # read all the time, and log in again and again as new clients
    course_families: tuple[str, ...] = ()  # one course client for each

    def __str__(self) -> str:
        return f"--writers {self.writers} --followers {self.followers} --every-ms {self.pace.every_ms:g}"


class ClientProcess:
    """One client process. It does not receive Ctrl-C from the terminal, because the runner stops it."""

    def __init__(self, name: str, arguments: Sequence[str], errors: Path) -> None:
        self.name, self._errors = name, errors
        with errors.open("w") as stderr:
            self._process = subprocess.Popen(
                # A stopped client must continue, or it would never notice that the runner has ended.
                with_death_signal("CONT", sys.executable, "-m", "chaos.traffic", *arguments),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=stderr,
                start_new_session=True,
                text=True,
            )

    @property
    def pid(self) -> int:
        return self._process.pid

    def wait_ready(self, seconds: float, word: str = "ready") -> None:
        """Wait until the client answers `word`. Raises CannotRun if it ends before, or after `seconds`."""
        output = self._process.stdout
        assert output is not None
        with selectors.DefaultSelector() as selector:
            selector.register(output, selectors.EVENT_READ)
            if not selector.select(seconds):
                raise CannotRun(
                    f"{self.name} was not ready within {seconds:.0f} s; is the service up? see `sns status`"
                )
        if output.readline().strip() != word:
            raise CannotRun(f"{self.name} could not start: {self.last_error()}")

    def send(self, words: str) -> None:
        """Send an order. If the client has ended, ignore that: its history shows it."""
        with contextlib.suppress(BrokenPipeError):
            assert self._process.stdin is not None
            self._process.stdin.write(words + "\n")
            self._process.stdin.flush()

    def send_signal(self, number: int) -> None:
        self._process.send_signal(number)

    def hang_up(self) -> None:
        """Close the client's standard input."""
        if self._process.stdin:
            with contextlib.suppress(BrokenPipeError):
                self._process.stdin.close()

    def wait_end(self, seconds: float) -> str:
        """Wait for the end of the process. Return "", or a sentence if it failed."""
        try:
            status = self._process.wait(seconds)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
            return f"{self.name} did not end within {seconds:.0f} s and was killed"
        return f"{self.name} ended early: {self.last_error()}" if status else ""

    def kill(self) -> None:
        if self._process.poll() is None:
            self._process.kill()
        self._process.wait()
        self.hang_up()
        if self._process.stdout:
            self._process.stdout.close()

    def last_error(self) -> str:
        """Return the last line of its standard error."""
        lines = self._errors.read_text(errors="replace").strip().splitlines()
        return lines[-1] if lines else "no error message"


class Traffic:
    """All clients of a run. Use as a context manager, which kills those that still run at its end."""

    def __init__(
        self,
        folder: Path,
        run: str,
        routers: Sequence[str],
        load: Load,
        followed_on: Sequence[str] = (),
        masters: Sequence[str] = (),
    ) -> None:
        """`followed_on`: the masters ("address:port") that followers read from, in turn; empty: any.

        `masters`: the masters that mixers ask.
        """
        self.folder, self._run, self._load = folder, run, load
        self._masters = [word for master in masters for word in ("--master", master)]
        self._routers = [word for router in routers for word in ("--router", router)]
        self._only = [["--only", master] for master in followed_on] or [[]]
        self.authors = [f"{run}-w{n}" for n in range(1, load.writers + 1)]
        self.users = [f"{run}-f{n}" for n in range(1, load.followers + 1)]
        self.mixers = [f"{run}-m{n}" for n in range(1, load.mixers + 1)]
        self.course_authors = [f"{run}-c{n}" for n in range(1, len(load.course_families) + 1)]
        self._all: list[ClientProcess] = []
        self._writers: list[ClientProcess] = []
        self._course: list[ClientProcess] = []
        self._mixers: list[ClientProcess] = []  # and visitors
        self._followers: list[ClientProcess] = []

    def __enter__(self) -> "Traffic":
        (self.folder / "history").mkdir(parents=True, exist_ok=True)
        return self

    def __exit__(self, *_: object) -> None:
        for client in self._all:
            client.kill()

    def prepare(self) -> None:
        """Start all clients: authors log in, and followers follow them. Raises CannotRun."""
        pace = self._load.pace
        for n, author in enumerate(self.authors, 1):
            options = ["--run", self._run, "--author", author]
            options += ["--every-ms", str(pace.every_ms), "--window", str(pace.window)]
            options += ["--steady"] if pace.steady else []
            self._writers.append(self._start("writer", n, options))
        for n, (author, family) in enumerate(zip(self.course_authors, self._load.course_families, strict=True), 1):
            options = ["--run", self._run, "--author", author, "--family", family]
            self._course.append(self._start("course", n, options))
        self._wait_ready((*self._writers, *self._course))
        authors = [word for author in self.authors for word in ("--author", author)]
        for n, user in enumerate(self.mixers, 1):
            self._mixers.append(self._start("mixer", n, ("--user", user, *authors, *self._masters)))
        for n in range(1, self._load.visitors + 1):
            self._mixers.append(self._start("visitor", n, ("--user", f"{self._run}-v{n}")))
        authors += [word for author in self.course_authors for word in ("--author", author)]
        for n, (user, only) in enumerate(zip(self.users, itertools.cycle(self._only), strict=False), 1):
            self._followers.append(self._start("follower", n, ("--user", user, *authors, *only)))
        self._wait_ready((*self._mixers, *self._followers))

    def start(self) -> None:
        """Let all clients but the followers begin."""
        for client in (*self._writers, *self._course, *self._mixers):
            client.send("go")

    @property
    def names(self) -> list[str]:
        """The names of the clients' histories: "writer-1", ..."""
        return [client.name.replace(" ", "-") for client in self._all]

    def pids(self) -> dict[str, int]:
        """Return the pids of all clients by name: "writer 1", ..., "follower 1", ..."""
        return {client.name: client.pid for client in self._all}

    def add_stopped_reader(self, n: int, router: str) -> ClientProcess:
        """Start a course client that follows the first writer. Return once its timeline is open. Raises CannotRun."""
        options = ("--user", f"{self._run}-s{n}", "--author", self.authors[0])
        reader = self._start("stopped", n, options, routers=("--router", router))
        reader.wait_ready(_READY_SECONDS)
        return reader

    def move_followers(self, master: str) -> None:
        """Let the followers continue at another master ("address:port"), after their last post. Raises CannotRun."""
        for follower in self._followers:
            follower.send(f"on {master}")
            follower.wait_ready(_READY_SECONDS, "moved")

    def stop_writers(self) -> list[str]:
        """Stop all clients that write, and wait for their last answers. Return what went wrong.

        The writers end last, so a follower that has their last post has all posts.
        """
        for client in (*self._course, *self._mixers):
            client.send("stop")
        problems = _wait_end(self._mixers)
        for writer in self._writers:
            writer.send("stop")
        return problems + _wait_end(self._writers)

    def stop_followers(self, last_position: int) -> list[str]:
        """End the followers once they have reached that position, then the course clients. Return what went wrong."""
        for follower in self._followers:
            follower.send(f"until {last_position}")
        problems = _wait_end(self._followers)
        for client in self._course:
            client.send("leave")
        return problems + _wait_end(self._course)

    def abandon(self) -> list[str]:
        """Close the standard input of all clients, as the runner's death would. Return what went wrong."""
        for client in self._all:
            client.hang_up()
        return _wait_end(self._all)

    def _start(self, kind: str, n: int, options: Sequence[str], routers: Sequence[str] = ()) -> ClientProcess:
        history = self.folder / "history" / f"{kind}-{n}.jsonl"
        arguments = (kind, *(routers or self._routers), *options, "--history", str(history))
        self._all.append(ClientProcess(f"{kind} {n}", arguments, history.with_suffix(".stderr")))
        return self._all[-1]

    def _wait_ready(self, clients: Sequence[ClientProcess]) -> None:
        end = time.monotonic() + _READY_SECONDS
        for client in clients:
            client.wait_ready(max(0.1, end - time.monotonic()))


def _wait_end(clients: Sequence[ClientProcess]) -> list[str]:
    end = time.monotonic() + _END_SECONDS
    return [problem for client in clients if (problem := client.wait_end(max(0.1, end - time.monotonic())))]
