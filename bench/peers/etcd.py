"""etcd: a post is a put of a new key, and a subscriber watches the prefix of the author.

The clients call etcd's gRPC stubs directly, which takes less CPU time than the wrappers of aetcd.
"""

from collections.abc import Callable, Sequence
from functools import cached_property, partial
from importlib.metadata import version
from typing import Any

import grpc
from aetcd import rpc

from bench.peers import system
from bench.peers.system import HOST, NODES, PeerCluster, PeerCrowd, PeerWriter
from bench.writers import WAIT_SECONDS, text_of
from tinysns.local.local_cluster import until
from tinysns.local.ports import free_ports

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


class Etcd(PeerCluster):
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
        clients, peers = f"http://{HOST}:{self.ports[node]}", self._peer_urls[node]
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
                statuses[:] = [await status_of(port) for port in self.ports]
            except grpc.aio.AioRpcError:
                return False
            return statuses[0].leader != 0 and all(status.leader == statuses[0].leader for status in statuses)

        await until(agreed, "all nodes of etcd serve under one leader", WAIT_SECONDS)
        return [status.header.member_id for status in statuses].index(statuses[0].leader)

    def writer(self, *, faults: bool) -> "EtcdWriter":
        return EtcdWriter(self.ports, faults)

    def crowd(self, author: str, first: int) -> Callable[[], PeerCrowd]:
        return partial(Watches, self.ports, first)


class EtcdWriter(PeerWriter):
    def __init__(self, ports: Sequence[int], faults: bool) -> None:
        super().__init__(ports, faults)
        self._stubs: dict[int, Any] = {}

    async def open(self, node: int) -> None:
        channel = channel_to(self.ports[node])  # a new one: the old one may wait before it connects again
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
    async def _read(self, index: int, cursor: int) -> None:
        first, end = f"{self._tag}/".encode(), f"{self._tag}0".encode()  # "0" is the character after "/"
        create = rpc.WatchCreateRequest(key=first, range_end=end, start_revision=1)
        async with channel_to(self._port(index)) as channel:
            call = rpc.WatchStub(channel).Watch(wait_for_ready=True)
            await call.write(rpc.WatchRequest(create_request=create))
            async for response in call:
                for event in response.events:
                    self._receive(index, event.kv.value.decode())


def channel_to(port: int) -> grpc.aio.Channel:
    return grpc.aio.insecure_channel(f"ipv4:{HOST}:{port}", _OPTIONS)


async def status_of(port: int) -> Any:
    """Return the status of a node once it has caught up, which a linearizable read proves."""
    async with channel_to(port) as channel:
        await rpc.KVStub(channel).Range(rpc.RangeRequest(key=b"health"), timeout=1)
        return await rpc.MaintenanceStub(channel).Status(rpc.StatusRequest(), timeout=1)
