"""The page shows what other programs do with its two users."""

import asyncio
from collections.abc import Awaitable
from contextlib import AsyncExitStack
from pathlib import Path
from unittest import mock

import pytest

from tests.waiting import until
from tinysns.domain.writes import Answer
from tinysns.local.local_cluster import LocalCluster
from tinysns.play.users import FOLLOWER, WRITER, Users
from tinysns.runtime.tasks import Tasks


@pytest.mark.cluster
async def test_a_post_has_one_row_until_it_is_deleted_and_an_unfollow_is_explained(tmp_path: Path) -> None:
    crashes: list[BaseException] = []
    with LocalCluster(tmp_path, 1) as cluster:
        cluster.start()
        await cluster.ready()
        async with cluster.client() as client, AsyncExitStack() as stack:
            tasks = Tasks(crashes.append)
            stack.push_async_callback(tasks.stop)
            users = Users(client, tasks, lambda: None)
            await users.enter()
            users.post("stays")
            users.post("goes")
            await until(lambda: len(users.posts) == 2, "both posts have arrived")
            await client.user(WRITER).delete_post(users.position)
            await until(lambda: [post.text for post in users.posts] == ["stays"], "the deleted post has left")
            assert not users.problems

            acknowledged, measure = asyncio.Event(), users._measure

            async def measure_late(write: Awaitable[Answer]) -> Answer:
                await acknowledged.wait()
                return await measure(write)

            with mock.patch.object(users, "_measure", measure_late):
                users.post("early")
                users.post("early")
                assert len(users.waiting) == 2
                await until(lambda: len(users.posts) == 3, "both posts arrive before their acknowledgements")
                assert users.waiting == []
                assert all(post.sent_at for post in users.posts)
                acknowledged.set()

            await client.session().unfollow(FOLLOWER, WRITER)
            users.post("for nobody")
            await until(lambda: "sns follow bob ann" in users.problems.get(WRITER, ""), "the page names the remedy")
            await client.session().follow(FOLLOWER, WRITER)
            users.post("again")
            await until(lambda: users.posts[-1].text == "again" and not users.problems, "the notice has left")
    assert crashes == []
