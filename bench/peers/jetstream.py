"""NATS JetStream: one stream with three replicas and a subject for each author. A subscriber is an ordered consumer."""

import contextlib
import re
from collections.abc import Callable, Sequence
from functools import cached_property, partial
from importlib.metadata import version

import nats
from nats.aio.client import Client
from nats.js import JetStreamContext, api

from bench.peers import system
from bench.peers.system import HOST, NODES, PeerCluster, PeerCrowd, PeerWriter
from bench.writers import WAIT_SECONDS, text_of
from chaos.errors import CannotRun
from tinysns.local.local_cluster import until
from tinysns.local.ports import free_ports

_STREAM = "posts"
_REMEDY = "install version 2.10 or newer, which has `sync_interval: always`"
_NOT_YET = (nats.errors.Error, OSError)  # while nodes start or elect
_SETTINGS = """
server_name: n{node}
listen: {host}:{port}
jetstream {{ store_dir: n{node}, sync_interval: always }}
cluster {{ name: bench, listen: {host}:{route}, no_advertise: true, routes: [{others}] }}
"""


class JetStream(PeerCluster):
    @cached_property
    def _program(self) -> str:
        return system.find_program("nats-server", _REMEDY)

    @cached_property
    def _ports(self) -> list[int]:
        return free_ports(len(NODES))

    @cached_property
    def _routes(self) -> list[int]:
        return free_ports(len(NODES))

    def conditions(self) -> str:
        found = system.version_of(self._program)
        if [*map(int, re.findall(r"\d+", found))] < [2, 10]:
            raise CannotRun(f"nats-server has version {found}; {_REMEDY}")
        return (
            f"Version {found} with `sync_interval: always`, without TLS. It has no setting for its election timeout. "
            "One file stream with three replicas has all posts, and a subscriber is an ordered consumer. "
            f"The client is nats-py {version('nats-py')}."
        )

    def command(self, node: int) -> Sequence[str]:
        others = ", ".join(f"nats://{HOST}:{self._routes[n]}" for n in NODES if n != node)
        text = _SETTINGS.format(node=node, host=HOST, port=self._ports[node], route=self._routes[node], others=others)
        (self.folder / f"n{node}.conf").write_text(text)
        return self._program, "--config", f"n{node}.conf"

    async def prepare(self, authors: Sequence[str], subscribers: int) -> None:
        stream = api.StreamConfig(_STREAM, subjects=["posts.*"], num_replicas=len(NODES), storage=api.StorageType.FILE)

        async def created() -> bool:
            with contextlib.suppress(*_NOT_YET):
                async with await _connect(self._ports[0]) as connection:
                    await connection.jetstream(timeout=1).add_stream(stream)
                    return True
            return False

        await until(created, "NATS creates the stream", WAIT_SECONDS)

    async def leader(self) -> int:
        leaders: set[str | None] = set()

        async def agreed() -> bool:
            leaders.clear()
            with contextlib.suppress(*_NOT_YET):
                leaders.update([await _leader_if_current(port) for port in self._ports])
            return len(leaders) == 1 and None not in leaders

        await until(agreed, "all replicas of the stream are current under one leader", WAIT_SECONDS)
        return [f"n{node}" for node in NODES].index(str(leaders.pop()))

    def writer(self, *, faults: bool) -> "Publisher":
        return Publisher(self._ports, faults)

    def crowd(self, author: str, first: int) -> Callable[[], PeerCrowd]:
        return partial(Consumers, self._ports, first)


class Publisher(PeerWriter):
    def __init__(self, ports: Sequence[int], faults: bool) -> None:
        super().__init__(ports, faults)
        self._connections: dict[int, Client] = {}
        self._streams: dict[int, JetStreamContext] = {}

    async def open(self, node: int) -> None:
        if node not in self._connections or not self._connections[node].is_connected:
            self._connections[node] = await _connect(self.ports[node])
            self._streams[node] = self._connections[node].jetstream(timeout=WAIT_SECONDS)

    async def send(self, node: int, author: str, number: int) -> None:
        headers = {"Nats-Msg-Id": f"{author}/{number}"} if self.faults else None  # the stream drops a repeated id
        await self._streams[node].publish(f"posts.{author}", text_of(author, number).encode(), headers=headers)


class Consumers(PeerCrowd):
    async def _read(self, index: int, cursor: int) -> None:
        stream, subscriptions = (await _connect(self._port(index))).jetstream(), []

        async def subscribed() -> bool:
            with contextlib.suppress(*_NOT_YET):
                subject = f"posts.{self._tag}"
                subscriptions.append(await stream.subscribe(subject, stream=_STREAM, ordered_consumer=True))
            return bool(subscriptions)

        await until(subscribed, "NATS creates a consumer", WAIT_SECONDS)
        while True:
            self._receive(index, (await subscriptions[0].next_msg(timeout=None)).data.decode())


async def _connect(port: int) -> Client:
    """Connect to this node only. Raises one of _NOT_YET."""

    async def ignore(error: Exception) -> None:
        """The library would log each lost connection."""

    address = f"nats://{HOST}:{port}"
    return await nats.connect(
        address, allow_reconnect=False, max_reconnect_attempts=1, reconnect_time_wait=0.05, error_cb=ignore
    )


async def _leader_if_current(port: int) -> str | None:
    """Ask through this node for the stream's leader. Return None unless both other replicas have caught up."""
    async with await _connect(port) as connection:
        cluster = (await connection.jetstream(timeout=1).stream_info(_STREAM)).cluster
    if cluster is None or [bool(peer.current and not peer.offline) for peer in cluster.replicas or ()] != [True, True]:
        return None
    return cluster.leader
