"""Seeded runs: masters are killed, hung and restarted, messages get lost, and yet everything arrives once."""

import asyncio
import random

import pytest

from tests.client.double import Cluster
from tinysns.client import Client, Limits, Session
from tinysns.domain.writes import Follow, Login, Outcome, Post

pytestmark = pytest.mark.seconds

AUTHORS, FOLLOWERS = ("ada", "bob"), ("follower", "other")
POSTS_EACH = 600
# A busy machine needs long for so many problems, and no write may fail.
PATIENT = Limits(deadline_seconds=120.0, connect_seconds=60.0)


@pytest.mark.parametrize("seed", range(6))
async def test_all_posts_arrive_once_and_in_order_despite_faults(seed: int) -> None:
    chance = random.Random(seed)
    async with Cluster(seed, routers=2) as cluster, Client(cluster.router_addresses, limits=PATIENT) as client:
        cluster.write(*map(Login, AUTHORS + FOLLOWERS), *(Follow(r, author) for r in FOLLOWERS for author in AUTHORS))
        cluster.unruly = True
        cluster.faults = {"lose the command": 0.01, "lose the answer": 0.01, "refuse": 0.01, "be late": 0.01}
        problems = asyncio.create_task(_problem(cluster, chance))
        reading = [asyncio.create_task(_read(client, follower)) for follower in FOLLOWERS]
        try:
            await asyncio.gather(
                *(_write(client.session(window=chance.choice((1, 8, 64))), a, chance) for a in AUTHORS)
            )
            received = await asyncio.wait_for(asyncio.gather(*reading), 120)
        finally:
            for task in (problems, *reading):
                task.cancel()
            await asyncio.gather(problems, *reading, return_exceptions=True)
        written = cluster.posted
        assert len(written) == len(AUTHORS) * POSTS_EACH
        for texts in received:
            assert texts == written
        for author in AUTHORS:
            assert [t for t in written if t.startswith(author)] == [f"{author} {n}" for n in range(POSTS_EACH)]


async def _write(session: Session, author: str, chance: random.Random) -> None:
    answers, n = [], 0
    while n < POSTS_EACH:
        size = min(chance.randint(1, 4), POSTS_EACH - n)
        await session.room()
        answers.append(session.submit(Post(author, tuple(f"{author} {i}" for i in range(n, n + size)))))
        n += size
        await asyncio.sleep(0.002)  # the pace of the load, so that it lasts as long as the problems
    assert {(await a).outcome for a in answers} == {Outcome.DONE}


async def _read(client: Client, follower: str) -> list[str]:
    texts: list[str] = []
    async for post in client.timeline(follower):
        texts.append(post.text)
        if len(texts) == len(AUTHORS) * POSTS_EACH:
            break
    return texts


async def _problem(cluster: Cluster, chance: random.Random) -> None:
    """Inject faults into one master or router at a time. Elect another leader if the leader is unhealthy."""
    while True:
        victim = chance.choice([cluster.leader, *cluster.masters, *cluster.routers])
        if chance.random() < 0.5:
            await victim.kill()
        else:
            victim.hang()
        await asyncio.sleep(chance.uniform(0, 0.05))
        if not cluster.leader.well:
            cluster.elect()
        await asyncio.sleep(chance.uniform(0.1, 0.4))
        victim.resume()
        if not victim.alive:
            await victim.start()
        await asyncio.sleep(chance.uniform(0.02, 0.2))
