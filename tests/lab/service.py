"""The deployed service as tests see it: its hosts over SSH, its processes and clients through `inside.py`."""

import contextlib
import json
import os
import secrets
import selectors
import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Self

import msgspec
from tinylab import settings, ssh

from chaos.measures.downtime import longest_ns
from tests.lab.inside import Traffic
from tinysns.operators.states import MasterState, RouterState, SlaveState
from tinysns.operators.status import ClusterStatus

REPOSITORY = Path(__file__).resolve().parents[2]
LAB = str(REPOSITORY / "lab/hosts")
HOSTS = ("h1", "h2", "h3", "h4")
SLAVE, ROUTER = "tinysns-slave", "tinysns-router"
DATA = "/srv/data"
# Posts per second of a load. What the masters do for the usual ones would take half of two cores from a playbook.
USUAL, FEW = 50, 4
FLOOD = 0  # as many log entries as it can

_ANSWER_SECONDS = 600.0


class Failed(Exception):
    """A command, or a request to the service, did not do what it should; str() says everything."""


@dataclass(frozen=True)
class Seen:
    """All processes at one moment, by the names of their hosts."""

    status: ClusterStatus
    hosts: Sequence[str]

    @property
    def router(self) -> RouterState:
        return self.status.routers[0]

    def master(self, host: str) -> MasterState:
        return self.status.masters[self.hosts.index(host)]

    def slave(self, host: str) -> SlaveState:
        return self.status.slaves[self.hosts.index(host)]

    @property
    def leader(self) -> str:
        """The name of its host; empty while there is none."""
        leader = self.status.leader
        return leader.name if leader is not None and leader.serving else ""

    @property
    def term(self) -> int:
        """The newest that any master knows."""
        return max(master.term for master in self.status.masters)


class Inside:
    """One process of `inside.py`; a context manager."""

    def __init__(self, hosts: Sequence[str]) -> None:
        self._hosts = hosts

    def __enter__(self) -> Self:
        command = [LAB, "exec", sys.executable, "-m", "tests.lab.inside", *self._hosts]
        self._process = subprocess.Popen(
            command, cwd=REPOSITORY, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._process.kill()
        self._process.communicate()

    def ask(self, request: str, **arguments: str | int) -> object:
        """Raises Failed."""
        stdin, stdout = self._process.stdin, self._process.stdout
        assert stdin is not None
        assert stdout is not None
        stdin.write(json.dumps([request, arguments]) + "\n")
        stdin.flush()
        with selectors.DefaultSelector() as selector:
            selector.register(stdout, selectors.EVENT_READ)
            if not selector.select(_ANSWER_SECONDS):
                raise Failed(f"{request}: no answer within {_ANSWER_SECONDS:g} s")
        line = stdout.readline()
        if not line:
            raise Failed(f"{request}: {LAB} exec ended with status {self._process.wait()}")
        answer = json.loads(line)
        if "error" in answer:
            raise Failed(f"{request}: {answer['error']}")
        return answer["result"]


@dataclass(frozen=True)
class Load:
    """Real clients at work: a writer that posts all the time, and a follower."""

    run: str
    posts_per_second: int
    _inside: Inside

    def traffic(self) -> Traffic:
        return msgspec.convert(self._inside.ask("traffic"), Traffic)

    def end(self) -> Traffic:
        return msgspec.convert(self._inside.ask("end"), Traffic)

    def goes_on(self, seconds: int = 1) -> None:
        """Waits until as many more posts are acknowledged as it makes in so much time, and as many received."""
        before, posts = self.traffic(), seconds * (self.posts_per_second or USUAL)

        def enough() -> bool:
            now = self.traffic()
            acknowledged = len(now.acknowledged) >= len(before.acknowledged) + posts
            return acknowledged and len(now.received) >= len(before.received) + posts

        wait_until(enough, lambda: f"no {posts} posts more; the clients say {self.traffic().failures}")

    @contextlib.contextmanager
    def undisturbed(self) -> Iterator[None]:
        """Require that writes continue during the block. The limit is a part of its duration, for slow machines."""
        began_ns = time.monotonic_ns()
        yield
        ended_ns = time.monotonic_ns()
        self.goes_on()
        pause, duration = longest_ns(self.traffic().acknowledged_ns, began_ns, ended_ns), ended_ns - began_ns
        assert pause < duration / 3, f"no write was acknowledged for {pause / 1e9:.1f} of {duration / 1e9:.1f} s"


def wait_until(condition: Callable[[], bool], what: Callable[[], str], seconds: float = 300.0) -> None:
    """Looks often, for no event tells from here, but leaves the machine to those who are waited for most of the time.

    Raises Failed with `what` at the deadline.
    """
    end = time.monotonic() + seconds
    while True:
        began = time.monotonic()
        if condition():
            return
        now = time.monotonic()
        if now > end:
            raise Failed(f"not within {seconds:g} s: {what()}")
        time.sleep(min(max(0.05, 3 * (now - began)), 0.5))


class Service:
    """What a test may do to the deployed service, and see of it; a context manager.

    `hosts`: those with a master, in the order of their node ids. The first has the router.
    """

    def __init__(self, hosts: Sequence[str] = HOSTS) -> None:
        self.hosts, self._inside = hosts, Inside(hosts)

    def __enter__(self) -> Self:
        self._inside.__enter__()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._inside.__exit__(kind, error, traceback)

    # -- looking -----------------------------------------------------------------------------------------------------

    def look(self) -> Seen:
        return Seen(msgspec.convert(self._inside.ask("status"), ClusterStatus), self.hosts)

    def until(self, condition: Callable[[Seen], bool], what: str, seconds: float = 300.0) -> Seen:
        """What was seen when the condition was met. Raises Failed, with all that is not well, at the deadline."""
        seen: list[Seen] = []

        def met() -> bool:
            seen[:] = [self.look()]
            return condition(seen[0])

        wait_until(met, lambda: f"{what}; {'; '.join(seen[0].status.problems()) or 'all is well'}", seconds)
        return seen[0]

    def leader(self) -> str:
        """The host of the Available master."""
        return self.until(lambda seen: seen.leader != "", "a master leads").leader

    def standby(self) -> str:
        """The last host whose master stands by."""
        leader = self.leader()
        return next(host for host in reversed(self.hosts) if host != leader)

    def healthy(self, seconds: float = 300.0) -> Seen:
        """Waits until all is well. Raises Failed with the status and the journals."""
        try:
            return self.until(lambda seen: not seen.status.problems(), "all processes are well", seconds)
        except Failed as e:
            raise Failed(f"{e}\n{self.explain()}") from None

    def explain(self) -> str:
        """`sns status`, and the journals of all hosts."""
        status = run(*ssh_to(self.hosts[-1]), "sns status 2>&1", check=False)
        journal = f"journalctl --unit={SLAVE} --unit={ROUTER} --lines=30 --no-pager --output=short-precise"
        journals = [f"--- {host}\n{run(*ssh_to(host), journal, check=False)}" for host in self.hosts]
        return "\n".join([status, *journals])

    def digests(self) -> list[tuple[int, str]]:
        """(applied index, SHA-256) of each master."""
        return msgspec.convert(self._inside.ask("digests"), list[tuple[int, str]])

    def history(self, host: str, load: Load) -> list[str]:
        """What a new client reads from the master of this host."""
        return msgspec.convert(self._inside.ask("history", master=host, run=load.run), list[str])

    # -- doing -------------------------------------------------------------------------------------------------------

    def on(self, host: str, script: str) -> str:
        """What a shell command printed there. Raises Failed."""
        return run(*ssh_to(host), script)

    def as_root(self, host: str, *lines: str) -> None:
        """Run a script that ends at its first error. Raises Failed."""
        self.on(host, shlex.join(("sudo", "sh", "-euc", "\n".join(lines))))

    def on_all(self, script: str, stdin: Path = Path("/dev/null")) -> None:
        """The same on all hosts at once. Raises Failed."""
        with ThreadPoolExecutor(len(self.hosts)) as pool:
            list(pool.map(lambda host: run(*ssh_to(host), script, stdin=stdin), self.hosts))

    def signal(self, host: str, pid: int, name: str) -> None:
        self.on(host, f"sudo kill -{name} {pid}")

    def kill_unit(self, host: str, unit: str) -> None:
        """SIGKILLs its main process only."""
        self.on(host, f"sudo systemctl kill --kill-whom=main -s KILL {unit}")

    def keep_the_leader(self) -> None:
        """Restart the masters with long timeouts. With the defaults, a busy machine may rightly replace its leader."""
        timeouts = "election_ms = 5000\nsuspect_ms = 5000\ndisk_stall_ms = 60000"
        self.on_all(f"echo '{timeouts}' | sudo tee -a /etc/tinysns/master.toml && sudo systemctl restart {SLAVE}")

    def power_cut(self, *hosts: str) -> None:
        run(LAB, "power-cut", *hosts)

    def boot(self, *hosts: str) -> None:
        run(LAB, "boot", *hosts)

    @contextlib.contextmanager
    def changed(self, host: str, do: str, undo: str) -> Iterator[None]:
        """Change a host with scripts of root, for the time of the block."""
        try:
            self.as_root(host, do)
            yield
        finally:
            self.as_root(host, undo)

    @contextlib.contextmanager
    def clients(self, *, reads_from: str = "", posts_per_second: int = USUAL) -> Iterator[Load]:
        """Clients at work, whose outcome nobody judges; they end with the block.

        `reads_from`: the only master that the follower may read from.
        """
        with Inside(self.hosts) as inside:
            load = Load(f"run{secrets.token_hex(4)}", posts_per_second, inside)
            inside.ask("begin", run=load.run, reads_from=reads_from, posts_per_second=posts_per_second)
            load.goes_on()
            yield load

    @contextlib.contextmanager
    def load(self, *, reads_from: str = "", posts_per_second: int = USUAL) -> Iterator[Load]:
        """Clients at work. At the end of the block they carry on a moment, all becomes well, and nothing was lost."""
        with self.clients(reads_from=reads_from, posts_per_second=posts_per_second) as load:
            yield load
            load.goes_on()
            self.healthy()
            self.nothing_is_lost(load)

    def nothing_is_lost(self, load: Load) -> None:
        """Every acknowledged post is there once and in order: for the follower, and for a new client of each master."""
        traffic = load.end()
        assert traffic.failures == []
        assert traffic.received == traffic.acknowledged
        for host in self.hosts:
            assert self.history(host, load) == traffic.acknowledged, f"a new client of {host} reads something else"
        found: list[tuple[int, str]] = []

        def at_one_position() -> bool:
            found[:] = self.digests()
            return len({applied_index for applied_index, _ in found}) == 1

        wait_until(at_one_position, lambda: f"all masters at one position: {found}")
        assert len(set(found)) == 1, f"equal positions, different states: {found}"


def ssh_to(host: str) -> list[str]:
    """Return the command that `lab/hosts ssh` would run. Starting that script takes ten times as long as ssh."""
    lab = settings.from_environment(os.environ)
    return ssh.command(lab, lab.host(host), [])


def run(*command: str, check: bool = True, seconds: float = 600.0, stdin: Path = Path("/dev/null")) -> str:
    """Its output, without a terminal. Raises Failed if it fails and that is checked."""
    try:
        with stdin.open("rb") as input_:
            done = subprocess.run(
                command, cwd=REPOSITORY, stdin=input_, capture_output=True, text=True, timeout=seconds, check=False
            )
    except subprocess.TimeoutExpired:
        raise Failed(f"`{' '.join(command)}` did not end within {seconds:g} s") from None
    if check and done.returncode:
        raise Failed(f"`{' '.join(command)}` ended with status {done.returncode}: {done.stdout}{done.stderr}")
    return done.stdout + (done.stderr if not check else "")
