"""The sessions of one client share a stream, and each still writes exactly once and in order."""

import asyncio

import pytest

from tests.client.conftest import patient
from tests.client.double import Cluster
from tinysns.client import Client

SESSIONS, POSTS = 8, 10


@patient
@pytest.mark.parametrize(("is_older", "streams"), [(False, 2), (True, SESSIONS)])
async def test_sessions_share_a_stream_unless_the_master_is_older(
    cluster: Cluster, client: Client, is_older: bool, streams: int
) -> None:
    cluster.is_older = is_older
    sessions = [client.session() for _ in range(SESSIONS)]
    await asyncio.gather(*(session.login(f"user{n}") for n, session in enumerate(sessions)))
    assert sum(master.streams for master in cluster.masters) == streams


@patient
async def test_all_sessions_continue_after_a_kill_of_their_master(cluster: Cluster, client: Client) -> None:
    session, users = client.session(), [f"user{n}" for n in range(SESSIONS)]
    await asyncio.gather(*map(session.login, ["reader", *users]))
    await asyncio.gather(*(session.follow("reader", user) for user in users))
    first = cluster.leader

    async def post(user: str) -> None:
        own = client.session()
        for number in range(POSTS):
            await own.post(user, str(number))
            if (user, number) == (users[0], POSTS // 2):
                await first.kill()

    await asyncio.gather(*map(post, users))
    history = await client.history("reader")
    for user in users:
        assert [post.text for post in history if post.author == user] == [str(number) for number in range(POSTS)]
