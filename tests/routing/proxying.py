"""A router with its course gateway on loopback. The masters are doubles that refuse, hang, die and lose answers."""

import asyncio
import contextlib
import itertools
from collections.abc import AsyncIterator, Sequence
from random import Random
from typing import Any

from tests.client.double import Cluster, Master
from tests.routing.members import members
from tinysns.course.gateway import Gateway
from tinysns.course.texts import SPRING2019
from tinysns.local.ports import free_ports
from tinysns.routing import servicer
from tinysns.routing.proxy import Proxy
from tinysns.rpc.channels import SMALL_WINDOWS, open_channel
from tinysns.rpc.server import Server
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1 import router_pb2
from tinysns.wire.v1 import sns_pb2 as own_pb2

HOLD_SECONDS = 0.8


class Router:
    """Part of this process. It knows these masters; the first one leads."""

    def __init__(self, policy: str = "available", *, single_login: bool = False) -> None:
        self._policy, self._single_login = policy, single_login
        self.crashes: list[BaseException] = []
        self.tasks = Tasks(self.crashes.append)
        self.server = Server(SMALL_WINDOWS)

    async def start(self, masters: Sequence[Master]) -> None:
        """Returns once it is connected to all masters."""
        self.masters = masters
        me, known = servicer.RouterIdentity("h1", (), self._policy, 0), members([m.address for m in masters])
        self.routing = servicer.Routing(me, known, 60.0, Random(1))
        sessions = itertools.count(101)
        self.proxy = Proxy(self.routing, self.tasks, lambda: next(sessions))
        self.gateway = Gateway(self.proxy, self.tasks, SPRING2019, HOLD_SECONDS, single_login=self._single_login)
        self.server.handlers.add_generic_rpc_handlers(self.gateway.handlers())
        address = f"127.0.0.1:{free_ports(1)[0]}"
        await self.server.start([address], self.gateway.names)
        for master in masters:
            self.say(master)
        await self.proxy.connect()
        async with asyncio.timeout(60):
            while not all(self.proxy._masters.ready(m.address) for m in masters):
                await self.proxy._masters.changed(1.0)
        self.channel = open_channel(address, SMALL_WINDOWS)

    async def stop(self) -> None:
        await self.channel.close()
        await self.server.stop(0)
        await self.tasks.stop()
        assert not self.crashes

    def say(self, master: Master, **more: int) -> None:
        """The master reports to the router."""
        state = router_pb2.MasterState(incarnation=1, serving=True, term=1, **more)
        state.rank = self.masters.index(master) + 1
        state.name = f"h{state.rank}"
        state.leader = self.masters[0].address
        self.routing.record(router_pb2.Message(text=master.address, state=state), state.rank)


class World:
    """Three masters on one model, a router in front of them, and `reader`, who follows `ann`."""

    def __init__(self, cluster: Cluster, router: Router) -> None:
        self.cluster, self.router = cluster, router
        self._session = 0
        self.write(login=own_pb2.Login(user="ann"))
        self.write(login=own_pb2.Login(user="reader"))
        self.write(follow=own_pb2.Follow(user="reader", target="ann"))

    def write(self, **write: Any) -> None:
        """By somebody else."""
        self._session += 1
        self.cluster.model.apply(own_pb2.Command(session=self._session, number=1, **write))

    def post(self, *texts: str) -> None:
        self.write(post=own_pb2.Post(author="ann", texts=texts))

    @property
    def posted(self) -> list[str]:
        return [post.text for post in self.cluster.model.posts]

    async def kill_all(self) -> None:
        for master in self.cluster.masters:
            await master.kill()

    async def start_all(self) -> None:
        for master in self.cluster.masters:
            await master.start()

    @contextlib.asynccontextmanager
    async def kills(self) -> AsyncIterator[None]:
        """One master after the other, each back before the next one dies."""

        over = asyncio.Event()

        async def kill() -> None:
            while not over.is_set():
                for master in self.cluster.masters:
                    await asyncio.sleep(0.05)
                    await master.kill()
                    await asyncio.sleep(0.05)
                    await master.start()

        killing = asyncio.create_task(kill())
        try:
            yield
        finally:
            over.set()
            await killing  # all are up then


@contextlib.asynccontextmanager
async def running(policy: str = "available", seed: int = 0, *, single_login: bool = False) -> AsyncIterator[World]:
    router = Router(policy, single_login=single_login)
    async with Cluster(seed) as cluster:
        await router.start(cluster.masters)
        try:
            yield World(cluster, router)
        finally:
            await router.stop()
