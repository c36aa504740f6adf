"""Starts and controls the client processes of a run."""

import itertools
import math
from collections import defaultdict
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Self, TypeVar

from chaos.errors import CannotRun
from chaos.records.history import history_files, read_course, read_receiver, read_writer
from chaos.records.load import Load
from chaos.traffic.course_clients import EVERY_MS, CourseClient, StoppedFollower
from chaos.traffic.crowd import AUTHOR_PACE, CLIENTS_PER_PROCESS, CrowdAuthor, CrowdClients
from chaos.traffic.helpers import Helper
from chaos.traffic.library_clients import LiveFollower, Mixer, PacedWriter, Visitor, reread
from chaos.traffic.probe import Probe
from chaos.traffic.recorded_client import RecordedClient
from chaos.waiting import complete

_Client = TypeVar("_Client", bound=RecordedClient)
_MEASURED_COURSE_CLIENTS = 2  # the others receive too few posts for a measure


@dataclass
class Traffic:
    """All clients of a run. Use as a context manager, which kills their processes at its end."""

    folder: Path
    run: str
    routers: Sequence[str]
    load: Load
    followed_on: Sequence[str] = ()  # the masters ("address:port") that followers read from, in turn; empty: any
    masters: Sequence[str] = ()  # the masters that mixers and the first writer read from

    def __enter__(self) -> Self:
        (self.folder / "history").mkdir(parents=True, exist_ok=True)
        self.clients: dict[str, Helper[RecordedClient]] = {}  # by the name of the history: "writer-1", ...
        self._users = defaultdict[str, list[str]](list)  # by kind of client
        return self

    def __exit__(self, *_: object) -> None:
        for client in self.clients.values():
            client.kill()

    def prepare(self) -> None:
        """Start all processes: authors log in, followers follow them, and the crowd reads. Raises CannotRun."""
        load = self.load
        self._writers = [
            self._add("writer", PacedWriter, load.pace, () if n else self.masters) for n in range(load.writers)
        ]
        intervals_ms = itertools.chain((load.course_every_ms,), itertools.repeat(EVERY_MS))
        self._course = [
            self._add("course", CourseClient, family, every_ms)
            for family, every_ms in zip(load.course_families, intervals_ms, strict=False)
        ]
        self._probes = [self._add("probe", Probe)] if load.probe else []
        self._crowd_authors = [self._add("author", CrowdAuthor, AUTHOR_PACE)] if load.crowd else []
        _call_all((*self._writers, *self._course, *self._probes, *self._crowd_authors), RecordedClient.prepare)
        followed = (next(iter(self._users["probe"]), ""), *self._users["course"])
        for n, (follower, author) in enumerate(zip(self._course, followed, strict=False)):
            if author:
                follower.call(CourseClient.follow, author, n < _MEASURED_COURSE_CLIENTS)
        mixers = [self._add("mixer", Mixer, self._users["writer"], self.masters) for _ in range(load.mixers)]
        visitors = [self._add("visitor", Visitor) for _ in range(load.visitors)]
        self._others: list[Helper[RecordedClient]] = [*mixers, *visitors, *self._probes]
        self._authors = [user for kind in ("writer", "course", "probe", "author") for user in self._users[kind]]
        masters = itertools.cycle(self.followed_on)
        self._followers = [
            self._add("follower", LiveFollower, self._authors, next(masters, "")) for _ in range(load.followers)
        ]
        self._live = [self._add("live", LiveFollower, (), "", user=user) for user in self._users["mixer"]]
        _call_all((*mixers, *visitors, *self._followers, *self._live), RecordedClient.prepare)
        processes = math.ceil(load.crowd / CLIENTS_PER_PROCESS)
        counts = (len(range(n, load.crowd, processes)) for n in range(processes))
        self._crowd = [self._add("crowd", CrowdClients, self._users["author"][0], count) for count in counts]
        _call_all(self._crowd, RecordedClient.prepare)
        _call_all((*self._crowd_authors, *self._crowd), RecordedClient.start)  # here, because it can take long

    def start(self) -> None:
        clients = (*self._followers, *self._live, *self._writers, *self._course, *self._others)
        _call_all(clients, RecordedClient.start)

    def set_probe_quick(self, is_quick: bool) -> None:
        """Let the probe post at the pace that a measure needs, or rest. Raises CannotRun."""
        for probe in self._probes:
            probe.call(Probe.set_quick, is_quick)

    def post_to_crowd(self) -> None:
        """Send the crowd a post now. With the regular ones alone, a wait under a second could go unnoticed."""
        for author in self._crowd_authors:
            author.call(CrowdAuthor.hurry)

    def pids(self) -> dict[str, int]:
        """Return the pids of all clients by name: "writer 1", ..., "follower 1", ..."""
        return {client.name: client.process.pid for client in self.clients.values()}

    def add_stopped_follower(self, router: str) -> Helper[StoppedFollower]:
        """Start a course client that follows the first writer. Return once its timeline is open. Raises CannotRun."""
        follower = self._add("stopped", StoppedFollower, router, self._users["writer"][0])
        follower.call(StoppedFollower.prepare)
        follower.call(StoppedFollower.start)
        return follower

    def finish(self) -> list[str]:
        """Let all clients complete their histories. Return what went wrong.

        The writers stop after all other authors, so a follower that has their last post has all posts.
        """
        problems = _problems([client.submit(RecordedClient.stop) for client in self._course])
        problems += _problems([client.submit(RecordedClient.finish) for client in self._others])
        lasts = zip(self._course, self._last_numbers(), strict=False)
        problems += _problems([client.submit(CourseClient.catch_up, last) for client, last in lasts])
        problems += _problems(
            [client.submit(RecordedClient.finish) for client in (*self._writers, *self._crowd_authors)]
        )
        last, last_of_crowd = self._last_position("writer", "author"), self._last_position("author")
        reading = [client.submit(LiveFollower.finish, last) for client in self._followers]
        problems += _problems(reading + [client.submit(CrowdClients.finish, last_of_crowd) for client in self._crowd])
        problems += _problems([client.submit(RecordedClient.finish) for client in self._course])
        return problems + list(self._finish_mixers())

    def reread(self, host: str, master: str) -> str:
        """Read the whole timeline of the first follower from the master of a host. Return "", or why that failed."""
        return self._reread(f"reread-{host}", self._users["follower"][0], master, self._authors)

    def history(self, name: str) -> Path:
        return self.folder / "history" / f"{name}.jsonl"

    def _finish_mixers(self) -> Iterator[str]:
        """Read the stored timeline of each mixer, and let its open one reach the same post. Yield what went wrong."""
        for n, (user, live) in enumerate(zip(self._users["mixer"], self._live, strict=True), 1):
            if problem := self._reread(f"mixed-{n}", user, ""):
                yield problem
            stored = read_receiver(self.history(f"mixed-{n}")).deliveries
            last = max((delivery.position for delivery in stored), default=0)
            yield from _problems([live.submit(LiveFollower.finish, last)])

    def _last_numbers(self) -> Iterator[int]:
        """Yield for each course client the number of the last post of the author that it follows."""
        yield max((write.number for write in read_writer(self.history("probe-1")).acknowledged), default=0)
        for n in range(1, len(self._course)):
            yield read_course(self.history(f"course-{n}")).typed

    def _last_position(self, *kinds: str) -> int:
        """Return the position of the last acknowledged post of these writers."""
        writers = map(read_writer, history_files(self.folder, *kinds))
        return max((write.position for writer in writers for write in writer.acknowledged), default=0)

    def _reread(self, name: str, user: str, master: str, authors: Sequence[str] = ()) -> str:
        problem = complete(reread(self.history(name), self.routers, user, master, authors))
        return (
            f"{name} could not read {f'the master {master}' if master else 'any master'}: {problem}" if problem else ""
        )

    def _add(self, kind: str, client: Callable[..., _Client], *fields: object, user: str = "") -> Helper[_Client]:
        """Start the next client of this kind. `fields`: those that its class adds to RecordedClient."""
        n = len(self._users[kind]) + 1
        initial = "cr" if kind == "crowd" else kind[0]  # course clients have "c"
        user, history = user or f"{self.run}-{initial}{n}", self.history(f"{kind}-{n}")
        self._users[kind].append(user)
        create = partial(client, history, self.routers, self.run, user, *fields)
        with history.with_suffix(".stderr").open("w") as stderr:
            helper = Helper(f"{kind} {n}", create, stderr=stderr)
        self.clients[history.stem] = helper
        return helper


def _call_all(clients: Iterable[Helper[RecordedClient]], method: Callable[[RecordedClient], Awaitable[None]]) -> None:
    """Call a method of all clients at the same time. Raises CannotRun."""
    for wait in [client.submit(method) for client in clients]:
        wait()


def _problems(calls: Sequence[Callable[[], None]]) -> list[str]:
    """Wait for all calls, and return a sentence for each one that has failed."""
    problems = []
    for wait in calls:
        try:
            wait()
        except CannotRun as e:
            problems.append(str(e))
    return problems
