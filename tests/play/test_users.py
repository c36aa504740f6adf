"""The page shows what other programs do with its two users."""

from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from tests.waiting import until
from tinysns.local.local_cluster import LocalCluster
from tinysns.play.users import FOLLOWER, WRITER, Users
from tinysns.runtime.tasks import Tasks


@pytest.mark.cluster
async def test_a_deleted_post_leaves_the_page_and_an_unfollow_is_explained(tmp_path: Path) -> None:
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

            await client.session().unfollow(FOLLOWER, WRITER)
            users.post("for nobody")
            await until(lambda: "sns follow bob ann" in users.problems.get(WRITER, ""), "the page names the remedy")
            await client.session().follow(FOLLOWER, WRITER)
            users.post("again")
            await until(lambda: users.posts[-1].text == "again" and not users.problems, "the notice has left")
    assert crashes == []
