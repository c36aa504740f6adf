"""Runs authors and followers on two hosts, kills processes at the same time, and collects the records."""

import json
import shlex
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from importlib.resources import files
from typing import Any

from chaos.cannot_run import CannotRun
from chaos.cluster import ClusterView
from chaos.evaluation.talker import LATE_SECONDS, OURS
from chaos.faults import FAULTS
from chaos.inventory import Inventory
from chaos.preflight import check_healthy
from chaos.remotes import Remote, Remotes, Running
from chaos.waiting import complete
from tinysns.client import Client

TARGETS = ("available", "slave", "router")
_BARE_PORT = 3999
_SOON_SECONDS = 1.0  # until all clients have received the start time
_HEALTHY_SECONDS = 30.0
FAULT_FREE_SECONDS = 20.0  # before the first kill


@dataclass(frozen=True, slots=True)
class ClientSetup:
    """An interface, and the addresses that its clients use."""

    name: str
    interface: str
    authors_go_to: tuple[str, ...]
    followers_go_to: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class PostTimes:
    """The records of one author and one follower: seconds since the start, by the number of the post."""

    setup: ClientSetup
    typed: dict[int, float]
    acknowledged: dict[int, float]
    received: dict[int, float]


@dataclass(frozen=True, slots=True)
class KillRecord:
    """The kill of one process. `at`: seconds since the start."""

    target: str
    at: float


class Evaluation:
    """Runs clients on the hosts of a cluster."""

    def __init__(self, remotes: Remotes, on_progress: Callable[[str], None]) -> None:
        self._remotes, self._inventory, self._on_progress = remotes, remotes.inventory, on_progress
        cluster = check_healthy(self._inventory, _HEALTHY_SECONDS)
        self.setups = _setups(self._inventory, cluster)

    def talk(
        self, setups: Sequence[ClientSetup], seconds: float, every_ms: float, kills: int = 0
    ) -> tuple[list[PostTimes], list[KillRecord]]:
        """Run one author and one follower for each setup, all at the same time. Raises CannotRun, RemoteError.

        `kills`: how often to kill each target, at equal distances after `FAULT_FREE_SECONDS`.
        """
        users = [(f"eval-{time.time_ns()}-a{n}", f"eval-{time.time_ns()}-f{n}") for n, _ in enumerate(setups)]
        complete(_log_in(self._inventory, users))
        with ExitStack() as stack:
            follows_on, writes_on = (self._inventory.masters * 2)[-2:]  # the router is on the first host
            bare = _start(self._remotes[self._inventory.masters[0].name], "serve", _bare_address(self._inventory))
            stack.callback(bare.close)
            clients = []
            for setup, (author, follower) in zip(setups, users, strict=True):
                for role, host, user, addresses in (
                    ("follower", follows_on, follower, setup.followers_go_to),
                    ("author", writes_on, author, setup.authors_go_to),
                ):
                    clients.append(_start(self._remotes[host.name], role, setup.interface, user, *addresses))
                    stack.callback(clients[-1].close)
            begin = time.time() + _SOON_SECONDS
            for client in clients:
                client.send(f"{begin} {seconds} {every_ms}\n")
            killed = list(self._kill(begin, seconds, kills)) if kills else []
            time.sleep(max(0.0, begin + seconds + LATE_SECONDS - time.time()))  # until the clients have ended
            answers = [_answer(client) for client in clients]
        return list(map(_seen, setups, answers[::2], answers[1::2])), killed

    def _kill(self, begin: float, seconds: float, times: int) -> Iterator[KillRecord]:
        """Kill the targets in turn, and yield each kill. Before each one, wait until the cluster is healthy.

        If the time is over, leave out the remaining kills.
        """
        targets = TARGETS * times
        distance = (seconds - FAULT_FREE_SECONDS) / len(targets)
        for n, target in enumerate(targets):
            time.sleep(max(0.0, begin + FAULT_FREE_SECONDS + n * distance - time.time()))  # until the next kill is due
            cluster = check_healthy(self._inventory, _HEALTHY_SECONDS)
            if time.time() > begin + seconds - LATE_SECONDS:
                return
            fault = FAULTS["kill", target]
            victim = fault.choose(cluster, n / len(targets))
            at = time.time()
            fault.inject(self._remotes, victim)
            self._on_progress(f"{at - begin:.1f} s: killed the {target} on {victim.host}")
            yield KillRecord(target, at - begin)


def _answer(client: Running) -> Any:
    try:
        return json.loads(next(client.output))
    except (StopIteration, TimeoutError) as e:
        raise CannotRun("a client on a host has ended, or sent no result in time") from e


def _setups(inventory: Inventory, cluster: ClusterView) -> list[ClientSetup]:
    leader = cluster.available
    assert leader is not None  # the cluster is healthy
    masters = (leader.address, *(host.master for host in inventory.masters if host.name != leader.name))
    routers, others = inventory.router_addresses, (*masters[1:], masters[0])
    return [
        ClientSetup("csce438, through the router", "csce438", routers, routers),
        ClientSetup("csce438, on a master", "csce438", masters, others),
        ClientSetup("hw2 (2017), through the router", "hw2", routers, routers),
        ClientSetup("Python client", OURS, routers, routers),
        ClientSetup("baseline server", "csce438", (_bare_address(inventory),), (_bare_address(inventory),)),
    ]


def _bare_address(inventory: Inventory) -> str:
    return f"{inventory.masters[0].service_ip}:{_BARE_PORT}"


def _start(remote: Remote, *words: str) -> Running:
    """Start talker.py on a host, with the Python packages of the release there."""
    environment = remote.run("systemctl show -P Environment tinysns-slave").split()
    release = [word for word in environment if word.startswith("PYTHONPATH=")]
    program = (files("chaos.evaluation") / "talker.py").read_text(encoding="utf-8")
    return remote.start(shlex.join(("env", *release, remote.host.python, "-c", program, *words)), "ready")


async def _log_in(inventory: Inventory, pairs: Sequence[tuple[str, str]]) -> None:
    """Create all authors and followers, and let each follower follow its author."""
    async with Client(inventory.router_addresses) as client:
        session = client.session()
        for author, follower in pairs:
            await session.login(author)
            await session.login(follower)
            await session.follow(follower, author)


def _seen(setup: ClientSetup, received: list[tuple[int, float]], typed: list[tuple[float, float | None]]) -> PostTimes:
    return PostTimes(
        setup=setup,
        typed={number: at / 1000 for number, (at, _) in enumerate(typed)},
        acknowledged={number: at / 1000 for number, (_, at) in enumerate(typed) if at is not None},
        received={number: at / 1000 for number, at in received},
    )
