"""Faults of one member. Each function undoes its fault before it returns."""

import asyncio
import contextlib
import random
import threading
from collections.abc import Awaitable, Callable, Iterator

from tests.replication.cluster import Cluster, Member


async def kill(cluster: Cluster, chance: random.Random, member: Member) -> None:
    await member.kill()
    await asyncio.sleep(chance.uniform(0, 0.5))
    await member.start()


async def kill_the_leader(cluster: Cluster, chance: random.Random, member: Member) -> None:
    await kill(cluster, chance, cluster.leader or member)


async def die_before_answering(cluster: Cluster, chance: random.Random, member: Member) -> None:
    """The proposed write is in the log, or even applied, but was not acknowledged."""
    member = cluster.leader or member
    point = chance.choice(("committed", "applied"))
    await dies_at(member, point, 0.3)
    await asyncio.sleep(chance.uniform(0, 0.2))
    await member.start()


async def drop_links(cluster: Cluster, chance: random.Random, member: Member) -> None:
    for _ in range(chance.randint(1, 4)):
        cluster.network.drop(member.node, chance.choice([n for n in cluster.nodes if n != member.node]))
        await asyncio.sleep(chance.uniform(0, 0.05))


async def isolate(cluster: Cluster, chance: random.Random, member: Member) -> None:
    cluster.network.isolate(member.node)
    await asyncio.sleep(chance.uniform(0, 0.8))
    cluster.network.heal(member.node)


async def transfer(cluster: Cluster, chance: random.Random, member: Member) -> None:
    with contextlib.suppress(TimeoutError):  # no member could take over
        await (cluster.leader or member).replica.transfer_leadership(0.5)


async def stall(cluster: Cluster, chance: random.Random, member: Member) -> None:
    with hanging_database(member):
        await asyncio.sleep(chance.uniform(0, 0.5))


@contextlib.contextmanager
def hanging_database(member: Member) -> Iterator[None]:
    """Stall the database, so that committed entries wait to be applied."""
    state, apply, release = member.state, member.state.apply, threading.Event()
    member.replica._applier.disk_is_good = False  # otherwise the event loop would wait, and block this test

    def held(*arguments, **options):
        release.wait()
        return apply(*arguments, **options)

    state.apply = held
    try:
        yield
    finally:
        state.apply = apply
        release.set()
    member.replica._applier.disk_is_good = True


class Killed(Exception):
    """Raised to end a member at once, as a kill would."""


Fault = Callable[[Cluster, random.Random, Member], Awaitable[None]]
FAULTS: tuple[Fault, ...] = (kill, kill_the_leader, die_before_answering, drop_links, isolate, transfer, stall)


async def dies_at(member: Member, point: str, seconds: float) -> None:
    """Kill this member when its next entries are "committed" or "applied", before any client gets an answer.

    If no entry arrives in time, kill it anyway.
    """
    apply, dead, loop = member.state.apply, asyncio.Event(), asyncio.get_running_loop()

    def die(*arguments, **options):
        if point == "applied":
            apply(*arguments, **options)
        member.up = False
        loop.call_soon_threadsafe(dead.set)
        raise Killed

    member.state.apply = die
    with contextlib.suppress(TimeoutError):  # it had nothing to do: an ordinary kill
        await asyncio.wait_for(dead.wait(), seconds)
    await member.kill()
