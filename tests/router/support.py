"""Routers in the process of a test, and the reports of masters to them."""

from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from random import Random
from typing import Any

from tinysns.local.ports import free_ports
from tinysns.router.policy import Routing
from tinysns.router.server import RoutingServer
from tinysns.rpc.channels import SMALL_WINDOWS, open_channel
from tinysns.runtime.settings import Member, RouterSettings
from tinysns.wire.v1 import router_pb2, router_pb2_grpc


def free_address() -> str:
    return f"127.0.0.1:{free_ports(1)[0]}"


def members(addresses: int | Sequence[str], readers: int = 0) -> tuple[Member, ...]:
    """Return h1, h2 ... at these addresses, or so many from 10.0.0.1:3011 on. The last `readers` have no vote."""
    if isinstance(addresses, int):
        addresses = [f"10.0.0.{n}:3011" for n in range(1, addresses + 1)]
    voters = len(addresses) - readers
    return tuple(Member(f"h{n}", n, a, a, a, votes=n <= voters) for n, a in enumerate(addresses, start=1))


def settings(masters: int | Sequence[str] = 4, readers: int = 0, **changes: Any) -> RouterSettings:
    listen = free_address()
    usual = {"name": "h1", "listen": listen, "routers": (listen, "10.0.0.9:3010"), "silence_seconds": 600.0}
    return RouterSettings(**usual | {"members": members(masters, readers)} | changes)


def new_routing(masters: int | Sequence[str], seed: int = 1, **changes: Any) -> Routing:
    return Routing(settings(masters, **changes), Random(seed))


def report(routing: Routing, rank: int, *, leader: int = 1, term: int = 1, lost: str = "", streams: int = 0) -> None:
    """Record a report of the master with this rank. `leader`: a rank. `lost`: the name of a peer that it has lost."""
    addresses = {member.node: member.address for member in routing.settings.members}
    state = router_pb2.MasterState(name=f"h{rank}", incarnation=1, serving=True, term=term, open_streams=streams)
    state.leader = addresses[leader]
    if lost:
        state.lost_peers.add(name=lost, incarnation=1)
    routing.record(router_pb2.Message(text=addresses[rank], state=state), rank)


class Router(RoutingServer):
    """A real router, with a channel to it."""

    def __init__(self, settings: RouterSettings) -> None:
        self.crashes: list[BaseException] = []
        super().__init__(settings, self.crashes.append)
        self.address = settings.listen
        self.channel = open_channel(self.address, SMALL_WINDOWS)
        self.stub = router_pb2_grpc.RouterStub(self.channel)


@asynccontextmanager
async def running(masters: int | Sequence[str] = 4, **changes: Any) -> AsyncIterator[Router]:
    router = Router(settings(masters, **changes))
    await router.start()
    try:
        yield router
    finally:
        await router.channel.close()
        await router.stop()
    assert not router.crashes
