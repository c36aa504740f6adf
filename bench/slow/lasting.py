"""Measures a writer, a follower, list calls and course clients, while the master that they use has a lasting fault.

Clients use a standby only under the policy `balanced`. There, the course clients have a timeline on each master, and
their router chooses the master for their posts.
"""

import asyncio
import contextlib
import itertools
import re
import time
from collections.abc import Callable
from pathlib import Path
from typing import Literal

from bench.slow import faults, waits
from bench.slow.waits import Fault, Probe, Row
from chaos.errors import CannotRun
from tinysns.client import Client, Limits, Unreachable
from tinysns.local.local_cluster import LocalCluster
from tinysns.operators.status import cluster_status, master_state, transfer_leadership
from tinysns.rpc.channels import open_channel
from tinysns.wire.csce438.sns_pb2 import Message

_STATUS_SECONDS = 0.5
_SETUP_SECONDS = 120.0
_LIMITS = Limits(connect_seconds=_SETUP_SECONDS)


class _Status:
    """Polls what `sns status` shows."""

    def __init__(self, cluster: LocalCluster, host: str) -> None:
        self._cluster = cluster
        self._host = host
        self._terms = set[int]()
        self._refusing = set[str]()
        self._refusals = 0
        self._named_at: list[float] = []

    async def watch(self) -> None:
        while True:
            with contextlib.suppress(Unreachable):  # on a very busy machine
                await self._look()
            await asyncio.sleep(_STATUS_SECONDS)

    async def _look(self) -> None:
        status = await cluster_status(self._cluster.routers)
        answering = [master for master in status.masters if not master.unreachable]
        self._terms |= {master.term for master in answering}
        refusing = {master.name for master in answering if not master.serving}
        self._refusals += len(refusing - self._refusing)
        self._refusing = refusing
        if any(re.search(rf"\b{self._host}\b", problem) for problem in status.problems()):
            self._named_at.append(time.monotonic())

    def row(self, found: waits.Waits) -> Row:
        named = (f"{at - found.full_at:.1f}" for at in self._named_at if at > found.began)
        return {
            "elections": str(max(self._terms) - min(self._terms)),
            "refusals": str(self._refusals),
            "named, s": next(named, "never"),
        }


async def measure(
    fault: Callable[[LocalCluster, str], Fault],
    folder: Path,
    seconds: float,
    *,
    target: Literal["leader", "standby", "leader with the router"] = "leader",
    can_be_cut: bool = False,
) -> Row:
    policy = "balanced" if target == "standby" else "available"
    first = "h1" if target == "leader with the router" else ""
    async with (
        faults.running(folder, policy=policy, can_be_cut=can_be_cut, first=first) as cluster,
        contextlib.AsyncExitStack() as stack,
    ):
        async with asyncio.timeout(_SETUP_SECONDS):
            host = await _choose(cluster, target)
            probes = await _library_probes(stack, cluster, host) | {"course": await _course_probe(stack, cluster, host)}
            await _check_use(cluster, host, probes)
        status = _Status(cluster, host)
        async with waits.background(status.watch()):
            found = await waits.measure(probes, fault(cluster, host), seconds)
        return found.row() | status.row(found)


async def _choose(cluster: LocalCluster, target: str) -> str:
    leader = await cluster.leader()
    while target == "leader with the router" and leader != "h1":
        await transfer_leadership(cluster.masters[leader], cluster.to_master)
        leader = await cluster.leader()
    return next(name for name in cluster.names[1:] if name != leader) if target == "standby" else leader


async def _library_probes(stack: contextlib.AsyncExitStack, cluster: LocalCluster, host: str) -> dict[str, Probe]:
    async def connect() -> Client:
        while (client := await cluster.client(_LIMITS).connect()).route.primary != cluster.client_masters[host]:
            await client.close()
        await stack.enter_async_context(client)
        await client.wait_until_ready()
        return client

    writer, author, follower = [(await connect()).user(name) for name in ("wes", "ann", "bob")]
    lister = await connect()
    for user in (writer, author, follower):
        await user.login()
    await follower.follow("ann")
    timeline = await stack.enter_async_context(follower.timeline())
    texts = map(str, itertools.count())

    async def deliver() -> None:
        await author.post(text := next(texts))
        while (await anext(timeline)).text != text:  # a failed post may still arrive
            pass

    return {"writer": lambda: writer.post("hello"), "follower": deliver, "list": lambda: lister.list("bob")}


async def _course_probe(stack: contextlib.AsyncExitStack, cluster: LocalCluster, host: str) -> Probe:
    names = [f"course{n}" for n in range(1 + len(cluster.names))]
    async with cluster.client() as client:
        for name in names:
            await client.user(name).login()
        for name in names[1:]:
            await client.user(name).follow(names[0])
    channel = await stack.enter_async_context(open_channel(cluster.hosts[faults.course_host(cluster, host)].router))
    timeline = channel.stream_stream("/csce438.SNSService/Timeline", Message.SerializeToString, Message.FromString)
    author = timeline(metadata=(("username", names[0]),))
    await author.initial_metadata()
    await asyncio.sleep(1)  # the first call makes the router connect to the masters
    followers = [timeline(metadata=(("username", name),)) for name in names[1:]]
    for follower in followers:
        await follower.initial_metadata()

    async def deliver() -> None:
        await author.write(Message(username=names[0], msg="hello\n"))
        for follower in followers:
            if not isinstance(await follower.read(), Message):
                raise Unreachable("the router has ended a timeline")

    return deliver


async def _check_use(cluster: LocalCluster, host: str, probes: dict[str, Probe]) -> None:
    """Raise CannotRun unless each client uses the master of this host. Else, the fault would not reach it."""

    async def served(name: str) -> int:
        master = await master_state(cluster.masters[host])
        calls = {"writer": master.local_writes + master.forwarded_writes, "list": master.local_reads}
        return calls.get(name, master.posts_delivered)

    for name, probe in probes.items():
        before = await served(name)
        for _ in range(5):
            await probe()
        if await served(name) == before:
            raise CannotRun(f"the client `{name}` does not use {host} before the fault; try again on an idle machine")
