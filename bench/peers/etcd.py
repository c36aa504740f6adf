"""etcd: a post is a put of a new key, and a subscriber watches the prefix of the author.

The clients call etcd's gRPC stubs directly, which takes less CPU time than the wrappers of aetcd.
"""

import contextlib
import subprocess
import sys
from collections.abc import Callable, Iterator, Sequence
from functools import cached_property, partial
from importlib.metadata import version
from pathlib import Path
from typing import Any

import grpc
from aetcd import rpc

from bench.peers import system
from bench.peers.system import HOST, NODES, PeerCluster, PeerCrowd, PeerWriter
from bench.writers import WAIT_SECONDS, text_of
from chaos.errors import CannotRun
from tinysns.local.local_cluster import until
from tinysns.local.local_settings import certificate
from tinysns.local.ports import free_ports
from tinysns.rpc.tls import MASTER, client_credentials, named

# With pre-vote, the default since etcd 3.5, a node that returns causes no second election.
_TUNED = ("--election-timeout=50", "--heartbeat-interval=10", "--pre-vote=true")
_OPTIONS = (
    ("grpc.use_local_subchannel_pool", 1),  # otherwise, all channels of a process share one connection
    ("grpc.enable_retries", 0),  # they cost the client CPU time for each call
    ("grpc.http2.bdp_probe", 0),  # with the next one, as in the client of Tiny SNS: the pings cost the server CPU time
    ("grpc.http2.lookahead_bytes", 4 * 2**20),
    ("grpc.enable_http_proxy", 0),
    ("grpc.max_receive_message_length", -1),
)
_HOLDER = f"etcd.{MASTER}"  # the name in the certificate of all nodes


class Etcd(PeerCluster):
    _ca: Path | None = None  # None: clients do not use TLS

    @cached_property
    def _program(self) -> str:
        return system.find_program("etcd", "`make bench-peers` unpacks Debian's package")

    @cached_property
    def ports(self) -> list[int]:
        return free_ports(len(NODES))

    @cached_property
    def _peer_urls(self) -> list[str]:
        return [f"http://{HOST}:{port}" for port in free_ports(len(NODES))]

    def conditions(self) -> str:
        found = system.version_of(self._program)
        if self.tuned:
            return f"With `{' '.join(_TUNED)}`. Otherwise like etcd."
        return (
            f"Version {found} with default settings, without TLS. A post is a put, and a subscriber is a watch. "
            f"The client is grpcio {version('grpcio')} with the stubs of aetcd {version('aetcd')}."
        )

    def command(self, node: int) -> Sequence[str]:
        scheme = "https" if self._ca else "http"
        clients, peers = f"{scheme}://{HOST}:{self.ports[node]}", self._peer_urls[node]
        return (
            self._program,
            f"--name=n{node}",
            f"--data-dir=n{node}",
            f"--listen-client-urls={clients}",
            f"--advertise-client-urls={clients}",
            f"--listen-peer-urls={peers}",
            f"--initial-advertise-peer-urls={peers}",
            "--initial-cluster=" + ",".join(f"n{n}={self._peer_urls[n]}" for n in NODES),
            *(_TUNED if self.tuned else ()),
        )

    async def prepare(self, authors: Sequence[str], subscribers: int) -> None:
        """Keys and watches need no preparation."""

    async def leader(self) -> int:
        statuses: list[Any] = []

        async def agreed() -> bool:
            try:
                statuses[:] = [await status_of(port, self._ca) for port in self.ports]
            except grpc.aio.AioRpcError:
                return False
            return statuses[0].leader != 0 and all(status.leader == statuses[0].leader for status in statuses)

        await until(agreed, "all nodes of etcd serve under one leader", WAIT_SECONDS)
        return [status.header.member_id for status in statuses].index(statuses[0].leader)

    def writer(self, *, faults: bool) -> "EtcdWriter":
        return EtcdWriter(self.ports, faults, self._ca)

    def crowd(self, author: str, first: int) -> Callable[[], PeerCrowd]:
        return partial(Watches, self.ports, first, self._ca)


class EtcdWithTls(Etcd):
    """etcd with TLS on its ports for clients, and with a certificate like that of a master."""

    def __init__(self, folder: Path, tuned: bool) -> None:
        super().__init__(folder, tuned)
        self._ca, self._certificate, self._key = certificate(folder, _HOLDER)

    def conditions(self) -> str:
        return (
            f"Version {system.version_of(self._program)} with TLS for its clients, but not between its nodes. "
            "It runs only the workload with many subscribers. Otherwise like etcd."
        )

    def command(self, node: int) -> Sequence[str]:
        return (*super().command(node), f"--cert-file={self._certificate}", f"--key-file={self._key}")

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        command = (sys.executable, "-P", "-m", "tinysns.local.authority", self._certificate.parent, _HOLDER)
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode:
            raise CannotRun(f"cannot make a certificate for etcd: {done.stderr.strip()[-300:]}")
        with super().running():
            yield


class EtcdWriter(PeerWriter):
    def __init__(self, ports: Sequence[int], faults: bool, ca: Path | None) -> None:
        super().__init__(ports, faults)
        self._ca = ca
        self._stubs: dict[int, Any] = {}

    async def open(self, node: int) -> None:
        channel = channel_to(self.ports[node], self._ca)  # a new one: the old one may wait before it connects again
        await channel.channel_ready()
        self._stubs[node] = rpc.KVStub(channel)

    async def send(self, node: int, author: str, number: int) -> None:
        put = rpc.PutRequest(key=f"{author}/{number:08d}".encode(), value=text_of(author, number).encode())
        if not self.faults:
            await self._stubs[node].Put(put)
            return
        # A stopped node would run a plain put when it continues, and subscribers would receive the post twice.
        is_new = rpc.Compare(key=put.key, target=rpc.Compare.CREATE, result=rpc.Compare.EQUAL, create_revision=0)
        await self._stubs[node].Txn(rpc.TxnRequest(compare=[is_new], success=[rpc.RequestOp(request_put=put)]))


class Watches(PeerCrowd):
    def __init__(self, ports: Sequence[int], first: int, ca: Path | None) -> None:
        super().__init__(ports, first)
        self._ca = ca

    async def _read(self, index: int, cursor: int) -> None:
        first, end = f"{self._tag}/".encode(), f"{self._tag}0".encode()  # "0" is the character after "/"
        create = rpc.WatchCreateRequest(key=first, range_end=end, start_revision=1)
        async with channel_to(self._port(index), self._ca) as channel:
            call = rpc.WatchStub(channel).Watch(wait_for_ready=True)
            await call.write(rpc.WatchRequest(create_request=create))
            async for response in call:
                for event in response.events:
                    self._receive(index, event.kv.value.decode())


def channel_to(port: int, ca: Path | None = None) -> grpc.aio.Channel:
    """Return a channel to a node. With a `ca`, it uses TLS."""
    target = f"ipv4:{HOST}:{port}"
    if ca:
        return grpc.aio.secure_channel(target, client_credentials(ca), (*_OPTIONS, named(MASTER)))
    return grpc.aio.insecure_channel(target, _OPTIONS)


async def status_of(port: int, ca: Path | None = None) -> Any:
    """Return the status of a node once it has caught up, which a linearizable read proves."""
    async with channel_to(port, ca) as channel:
        await rpc.KVStub(channel).Range(rpc.RangeRequest(key=b"health"), timeout=1)
        return await rpc.MaintenanceStub(channel).Status(rpc.StatusRequest(), timeout=1)
