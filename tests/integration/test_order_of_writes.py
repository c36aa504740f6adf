"""All writes of a user object take effect in the order of the calls, before and after a rise of the level."""

import asyncio
from collections.abc import Callable

import pytest

from tests.storage.logs import lower_level
from tinysns.client import Client
from tinysns.domain import levels
from tinysns.local.local_cluster import LocalCluster
from tinysns.operators import members

pytestmark = pytest.mark.cluster


async def check_order(client: Client, name: str) -> None:
    user, many = client.user(name), [f"{n:4000}" for n in range(50)]  # more than `post_all` sends at once
    _, position = await asyncio.gather(user.register("first token", new=True), user.post("to delete"))
    results = await asyncio.gather(
        user.post("a", key="k"),
        user.post("b"),
        user.delete_post(position),
        user.register("second token"),
        user.delete_post(position),
        user.post_all(many),
        user.post("c", key="k"),
        user.post("d"),
    )
    assert (results[2], results[4]) == (True, False)
    assert [post.text for post in (await user.author_page(limit=99, forwards=True)).posts] == [*"ab", *many, *"cd"]
    assert await user.history() == [], "reads have the new token"


async def test_writes_of_all_kinds_keep_their_order_at_each_level(make_service: Callable[..., LocalCluster]) -> None:
    service = make_service(1)
    service.create()
    lower_level(service.folder / "h1/data/state", levels.ONE_LIMIT)
    service.start()
    await service.ready()
    async with service.client() as client:
        await check_order(client, "ann")
        await members.raise_level([service.router], 120, service.to_master)
        await check_order(client, "cy")
