"""Writes with keys wait in the same queue as all others."""

import asyncio

from tests.client.double import Cluster
from tests.waiting import until
from tinysns.client import Session


async def test_a_post_with_a_key_keeps_its_place_and_the_session_of_release_0_4_0(
    cluster: Cluster, session: Session
) -> None:
    texts = [str(n) for n in range(9)]
    await asyncio.gather(*(session.post("ada", text, key="" if int(text) % 3 else "k") for text in texts))
    assert 0xABDEF10118D5251E in cluster.model.sessions
    assert [post.text for post in cluster.model.posts] == texts


async def test_an_abandoned_post_with_a_key_comes_before_the_next_write(cluster: Cluster, session: Session) -> None:
    cluster.fault = lambda: "refuse"
    first = asyncio.create_task(session.post("ada", "first", key="k"))
    await until(lambda: cluster.refused)
    first.cancel()
    await asyncio.wait([first])
    cluster.fault = lambda: ""
    await session.post("ada", "second")
    assert [post.text for post in cluster.model.posts] == ["first", "second"]
