"""Controls the course clients of a run. The first one follows the probe, and each later one its predecessor."""

from itertools import pairwise

from chaos.records.history import read_course, read_writer
from chaos.records.load import Load
from chaos.traffic.course_clients import EVERY_MS, CourseClient
from chaos.traffic.launcher import ClientProcess, Launcher, problems_of
from chaos.traffic.probe import Probe

_MEASURED_CLIENTS = 2  # the others receive too few posts for a measure


class CourseChain:
    """One course client for each interface of the load."""

    def __init__(self, launcher: Launcher, load: Load, probe: ClientProcess[Probe] | None) -> None:
        self._probe = probe
        self.clients: list[ClientProcess[CourseClient]] = []
        for number, family in enumerate(load.course_families, 1):
            every_ms = load.course_every_ms if number == 1 else EVERY_MS
            self.clients.append(launcher.launch("course", number, CourseClient, family, every_ms))

    def follow(self) -> None:
        """Link the chain, once the probe and all course clients have logged in. Raises CannotRun."""
        author = self._probe.user if self._probe else None
        for index, client in enumerate(self.clients):
            if author:
                client.call(CourseClient.follow, author, index < _MEASURED_CLIENTS)
            author = client.user

    def catch_up(self) -> list[str]:
        """Wait until each client has the last post of its author, who must have stopped. Return what went wrong."""
        if not self.clients:
            return []
        of_probe = read_writer(self._probe.history).acknowledged if self._probe else ()
        calls = [self.clients[0].submit(CourseClient.catch_up, max((write.number for write in of_probe), default=0))]
        for author, client in pairwise(self.clients):
            calls.append(client.submit(CourseClient.catch_up, read_course(author.history).typed))
        return problems_of(calls)
