"""Starts each client of a run in its own process, and calls several of them at once."""

from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import TypeVar

from chaos.errors import CannotRun
from chaos.traffic.helpers import Helper
from chaos.traffic.recorded_client import RecordedClient

_Client = TypeVar("_Client", bound=RecordedClient, covariant=True)


class ClientProcess(Helper[_Client]):
    """The process of the client that is logged in as `user`, and records its calls in `history`."""

    def __init__(self, name: str, create: Callable[[], _Client], user: str, history: Path) -> None:
        self.user = user
        self.history = history
        with history.with_suffix(".stderr").open("w") as stderr:
            super().__init__(name, create, stderr=stderr)


@dataclass
class Launcher:
    folder: Path  # the run directory
    run: str
    routers: Sequence[str]
    launched: list[ClientProcess[RecordedClient]] = field(default_factory=list)

    def launch(
        self, kind: str, number: int, client: Callable[..., _Client], *fields: object, user: str = ""
    ) -> ClientProcess[_Client]:
        """Start a client with the history KIND-NUMBER. `fields`: those that its class adds to RecordedClient."""
        user = user or f"{self.run}-{kind[0]}{number}"
        history = self.history(f"{kind}-{number}")
        create = partial(client, history, self.routers, self.run, user, *fields)
        process = ClientProcess(f"{kind} {number}", create, user, history)
        self.launched.append(process)
        return process

    def history(self, name: str) -> Path:
        return self.folder / "history" / f"{name}.jsonl"


def call_all(clients: Iterable[Helper[RecordedClient]], method: Callable[[RecordedClient], Awaitable[None]]) -> None:
    """Call a method of all clients at the same time. Raises CannotRun."""
    for wait in [client.submit(method) for client in clients]:
        wait()


def problems_of(calls: Sequence[Callable[[], None]]) -> list[str]:
    """Wait for all calls, and return a sentence for each one that has failed."""
    problems = []
    for wait in calls:
        try:
            wait()
        except CannotRun as e:
            problems.append(str(e))
    return problems
