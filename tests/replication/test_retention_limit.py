"""The cluster keeps posts by the highest limit in the settings of its voters."""

import asyncio
import itertools
from pathlib import Path

import pytest

from tests.replication.cluster import Cluster, Member, running
from tests.storage.logs import entry, item_entry, state_at
from tests.waiting import until
from tinysns.domain import levels
from tinysns.domain.writes import Command, Login, Post
from tinysns.replication import survey
from tinysns.replication.retention_limit import RetentionLimit
from tinysns.runtime.settings import Consensus
from tinysns.storage.entries import LevelRise
from tinysns.storage.lookups import Lookups
from tinysns.storage.retention import Expiry

pytestmark = pytest.mark.parametrize("level", [levels.REMOVALS, levels.NEWEST])
_sessions = itertools.count(1)


@pytest.fixture(autouse=True)
def _frequent_surveys(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(survey, "SHORT_PAUSE_SECONDS", 0.05)


async def post(member: Member, count: int) -> None:
    session = next(_sessions)
    for number, write in enumerate((Login("ann"), *[Post("ann", ("x",))] * count), 1):
        await member.write(session, number, write)


def kept(member: Member) -> int:
    lookups = Lookups(member.state)
    try:
        with lookups.view() as view:
            query = "SELECT count(*) FROM posts WHERE position > ?"
            return view.database.execute(query, (view.gone_position(),)).fetchone()[0]
    finally:
        lookups.close()


async def restart(cluster: Cluster, node: int, limit: int) -> Member:
    cluster.retention_posts = limit
    await cluster.members[node].kill()
    await cluster.members[node].start()
    await cluster.settled()
    return cluster.members[node]


async def in_force(cluster: Cluster, limit: int) -> None:
    def everywhere() -> bool:
        return all((m.state.limit_posts, m.replica.retention.keep_posts) == (limit, limit) for m in cluster.alive)

    await until(everywhere, f"all members have the limit {limit}")


@pytest.mark.parametrize("others", [0, 100])
async def test_the_limit_of_one_host_deletes_no_post(tmp_path: Path, level: int, others: int) -> None:
    async with running(tmp_path, retention_posts=others, level=level) as cluster:
        await in_force(cluster, others)
        await post(await cluster.settled(), 20)
        strict = await restart(cluster, 1, limit=2)
        await post(strict, 10)
        await cluster.lead(1)
        await until(lambda: strict.replica.retention._all_answered, "h1 has asked the others")
        await post(strict, 10)
        await cluster.members[3].kill()
        await post(strict, 10)
        await cluster.equal()
        assert kept(strict) == 50


async def test_a_higher_limit_on_one_host_applies_from_its_first_post(tmp_path: Path, level: int) -> None:
    async with running(tmp_path, retention_posts=2, level=level) as cluster:
        await in_force(cluster, 2)
        generous = await restart(cluster, 1, limit=100)
        await post(generous, 10)
        assert (kept(generous), generous.state.limit_posts) == (10, 100)


async def test_posts_in_flight_do_not_make_an_unknown_limit_a_new_one(tmp_path: Path, level: int) -> None:
    with state_at(levels.OLDEST) as state:
        settings = Cluster(tmp_path, 3, Consensus(), 1, retention_posts=50).settings(1)
        carried = RetentionLimit(settings, None, state).keep_posts  # before the first survey
        late = [Command(1, 1, Login("ann")), Command(1, 2, Post("ann", ("x",) * 80), keep_posts=carried)]
        rise = [item_entry(2, LevelRise(level, 50))] if level == levels.NEWEST else []
        state.apply([item_entry(1, state.plan_expiry(50)), *rise, entry(3, *late)], 3)
        assert state.plan_expiry(50) == Expiry(50, 0, 0)


async def test_a_lower_limit_comes_into_force_while_posts_are_in_flight(tmp_path: Path, level: int) -> None:
    """These posts carry the earlier limit, and raise the new one again."""
    async with running(tmp_path, level=level) as cluster:
        await post(await cluster.settled(), 20)
        for node in (1, 2):
            await restart(cluster, node, limit=5)

        is_done = asyncio.Event()

        async def keep_posting(member: Member) -> None:
            while not is_done.is_set():
                await post(member, 10)

        async with asyncio.TaskGroup() as tasks:
            for node in (1, 2):
                tasks.create_task(keep_posting(cluster.members[node]))
            try:
                await restart(cluster, 3, limit=5)
                await in_force(cluster, 5)
            finally:
                is_done.set()

        async def settles() -> bool:
            await post(cluster.members[1], 10)
            return 5 <= kept(cluster.members[1]) <= 10

        await in_force(cluster, 5)
        await until(settles, "the marks follow the new limit")
        await cluster.equal()
