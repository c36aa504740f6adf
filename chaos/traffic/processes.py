"""Takes all clients of a run through its three phases, `prepare`, `start` and `finish`, in the order that they need.

probe, writers     post                                           probe.py, library_clients.py
course clients     post, and each follows one other author        course_chain.py
crowd              has an author of its own                       crowd.py
followers          follow all of these authors                    library_clients.py
mixers             follow and unfollow the writers                mixers.py
visitors           read lists, and log in as new clients          library_clients.py
stopped follower   joins during the run, and is suspended         suspension.py
"""

import itertools
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from chaos.records.history import read_writer
from chaos.records.load import Load
from chaos.traffic.course_chain import CourseChain
from chaos.traffic.course_clients import StoppedFollower
from chaos.traffic.crowd import Crowd, CrowdAuthor
from chaos.traffic.launcher import ClientProcess, Launcher, call_all, problems_of
from chaos.traffic.library_clients import LiveFollower, PacedWriter, Visitor, read_old_posts, reread
from chaos.traffic.mixers import Mixers
from chaos.traffic.probe import Probe
from chaos.traffic.recorded_client import RecordedClient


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
        self._launcher = Launcher(self.folder, self.run, self.routers)
        return self

    def __exit__(self, *_: object) -> None:
        for client in self._launcher.launched:
            client.kill()

    @property
    def clients(self) -> dict[str, ClientProcess[RecordedClient]]:
        """All processes, by the name of their history: "writer-1", ..."""
        return {client.history.stem: client for client in self._launcher.launched}

    def prepare(self) -> None:
        """Start all processes: authors log in, followers follow them, and the crowd reads. Raises CannotRun."""
        self._prepare_authors()
        self._course.follow()
        self._prepare_readers()
        if self._crowd:
            self._crowd.gather()  # not in `start`, because it can take long

    def start(self) -> None:
        readers = (*self._followers, *self._mixers.timelines)
        call_all((*readers, *self._writers, *self._course.clients, *self._side_clients), RecordedClient.start)

    def finish(self) -> list[str]:
        """Let all clients complete their histories. Return what went wrong.

        The writers stop after all other authors, so a follower that has their last post has all posts.
        """
        problems = problems_of([client.submit(RecordedClient.stop) for client in self._course.clients])
        problems += problems_of([client.submit(RecordedClient.finish) for client in self._side_clients])
        problems += self._course.catch_up()

        writers = (*self._writers, self._crowd.author) if self._crowd else self._writers
        problems += problems_of([writer.submit(RecordedClient.finish) for writer in writers])
        positions = (write.position for writer in writers for write in read_writer(writer.history).acknowledged)
        last = max(positions, default=0)
        problems += problems_of([follower.submit(LiveFollower.finish, last) for follower in self._followers])

        if self._crowd:
            problems += self._crowd.finish()
        problems += problems_of([client.submit(RecordedClient.finish) for client in self._course.clients])
        problems += self._mixers.finish_timelines()
        return problems

    def set_probe_quick(self, is_quick: bool) -> None:
        """Let the probe post at the pace that a measure needs, or rest. Raises CannotRun."""
        if self._probe:
            self._probe.call(Probe.set_quick, is_quick)

    def count_acknowledged(self) -> int:
        """Return how many posts of the writers and the probe were acknowledged so far. Raises CannotRun."""
        of_probe = self._probe.call(Probe.count_acknowledged) if self._probe else 0
        return of_probe + sum(writer.call(PacedWriter.count_acknowledged) for writer in self._writers)

    def post_to_crowd(self) -> None:
        """Send the crowd a post now. With the regular ones alone, a wait under a second could go unnoticed."""
        if self._crowd:
            self._crowd.author.call(CrowdAuthor.hurry)

    def pids(self) -> dict[str, int]:
        """Return the pids of all clients by name: "writer 1", ..., "follower 1", ..."""
        return {client.name: client.process.pid for client in self._launcher.launched}

    def add_stopped_follower(self, number: int, router: str) -> ClientProcess[StoppedFollower]:
        """Start a course client that follows the first writer. Return once its timeline is open. Raises CannotRun."""
        follower = self._launcher.launch("stopped", number, StoppedFollower, router, self._writers[0].user)
        follower.call(StoppedFollower.prepare)
        follower.call(StoppedFollower.start)
        return follower

    def reread(self, host: str, master: str) -> str:
        """Read the whole timeline of the first follower from the master of a host. Return "", or why that failed."""
        return reread(self.history(f"reread-{host}"), self.routers, self._followers[0].user, master, self._authors)

    def read_old_posts(self, window: int, master: str) -> None:
        """Read the timeline of the first follower from one master, from its start until that master fails."""
        read_old_posts(self.history(f"old-{window}"), self.routers, self._followers[0].user, master, self._authors)

    def history(self, name: str) -> Path:
        return self._launcher.history(name)

    @property
    def _side_clients(self) -> list[ClientProcess[RecordedClient]]:
        """The clients that finish before the writers, without waiting for anybody's posts."""
        return [*self._mixers.clients, *self._visitors, *([self._probe] if self._probe else [])]

    def _prepare_authors(self) -> None:
        launcher, load = self._launcher, self.load
        self._writers = [
            launcher.launch("writer", number, PacedWriter, load.pace, self.masters if number == 1 else ())
            for number in range(1, load.writers + 1)
        ]
        self._probe = launcher.launch("probe", 1, Probe) if load.probe else None
        self._course = CourseChain(launcher, load, self._probe)
        self._crowd = Crowd(launcher, load.crowd) if load.crowd else None

        authors: list[ClientProcess[RecordedClient]] = [*self._writers, *self._course.clients]
        if self._probe:
            authors.append(self._probe)
        if self._crowd:
            authors.append(self._crowd.author)
        call_all(authors, RecordedClient.prepare)
        self._authors = [author.user for author in authors]

    def _prepare_readers(self) -> None:
        launcher, load = self._launcher, self.load
        self._mixers = Mixers(launcher, load.mixers, [writer.user for writer in self._writers], self.masters)
        self._visitors = [launcher.launch("visitor", number, Visitor) for number in range(1, load.visitors + 1)]
        masters = itertools.cycle(self.followed_on)
        self._followers = [
            launcher.launch("follower", number, LiveFollower, self._authors, next(masters, ""))
            for number in range(1, load.followers + 1)
        ]
        readers = (*self._mixers.clients, *self._mixers.timelines, *self._visitors, *self._followers)
        call_all(readers, RecordedClient.prepare)
