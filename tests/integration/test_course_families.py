"""Each family of the course's clients, from its proto files alone: from the routing call to a timeline that works."""

import os
import signal
from collections.abc import Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass, replace
from typing import Any

import pytest

from tests.course_replies import REPLIES, UNFOLLOW
from tests.direct import plain_channel
from tests.integration.course_clients import EDITION2026, MESSENGER, SNS, Interface, User, ask
from tests.integration.course_scenarios import users
from tinysns.local.local_cluster import LocalCluster, until

pytestmark = [pytest.mark.cluster, pytest.mark.tier("main")]

# Only clients that log in twice notice this setting.
CLUSTER = {"hosts": 3, "settings": {kind: {"single_login": True} for kind in ("master", "router")}}


@dataclass(frozen=True)
class Family:
    """The routing call and the interface of a family of course clients."""

    name: str
    interface: Interface
    dialect: str
    path: str = ""
    """of the routing call; empty: they take the address that they know for the server's"""
    address: Callable[..., str] = lambda reply: reply.msg
    """in the reply"""


def endpoint(place: int) -> Callable[[Any], str]:
    """One of the addresses in a list."""
    return lambda reply: reply.msg.split(",")[place]


def server(reply: Any) -> str:
    """The address in a ServerInfo."""
    return f"{reply.hostname}:{reply.port}"


FAMILIES = (
    Family("snsRoute", SNS, "spring2019", "/tsnsr.snsRoute/GetAvailable"),
    Family("SNSRouter", SNS, "spring2019", "/csce438.SNSRouter/GetConnectInfo", endpoint(0)),
    Family(
        "SNSRouter 2", SNS, "spring2019", "/csce438.SNSRouter/GetConnectInfo", lambda reply: reply.msg.split(",")[1]
    ),
    Family("coordinator", replace(SNS, first="INIT"), "spring2019", "/csce438.CoordService/GetServer", server),
    Family(
        "coordinator 662",
        replace(SNS, package="csce662", first=""),
        "fall2023",
        "/csce662.CoordService/GetServer",
        server,
    ),
    Family("master", MESSENGER, "hw2", "/hw2.MasterServer/ConnectionPoint", lambda reply: reply.location),
    Family("2026", EDITION2026, "2026"),
    Family("hw4", replace(MESSENGER, package="hw4"), "hw2"),
    Family("Unfollow", replace(SNS, unfollow="Unfollow", first="conn-establish"), "spring2019"),
)


@pytest.mark.parametrize("where", ["router", "backup router"])
@pytest.mark.parametrize("family", FAMILIES, ids=lambda family: family.name)
async def test_each_family_gets_from_its_routing_call_to_a_timeline(
    service: LocalCluster, family: Family, where: str
) -> None:
    asked = service.router if where == "router" else next(iter(service.backup_routers.values()))
    address = await routed(family, asked)
    assert address in service.routers, "a router that proxies"
    number = 1000 * (FAMILIES.index(family) + 1) + len(where)
    ann, bob = str(number), str(number + 1)  # some families have numbers for names
    words = REPLIES[family.dialect]
    async with users(family.interface, address, ann, bob) as (author, follower):
        assert await author.login() == words["known"].format(ann)
        assert await follower.follow(ann) == words["followed"]
        assert {ann, bob} <= set((await follower.list())[0])
        async with author.timeline() as writing, follower.timeline() as reading:
            await writing.type("one", "two")
            assert await reading.read(2) == [(ann, "one"), (ann, "two")]
        if family.interface.unfollow == "Unfollow":
            words = UNFOLLOW
        assert await follower.unfollow(ann) == words["unfollowed"]
        assert await follower.unfollow(ann) == words["unfollow not followed"]


async def test_timelines_of_all_families_survive_the_death_of_the_leader(service: LocalCluster) -> None:
    async with AsyncExitStack() as stack:
        open_timelines = []
        for number, family in enumerate(FAMILIES):
            ann, bob = str(90_000 + 2 * number), str(90_001 + 2 * number)
            address = await routed(family, service.router)
            author, follower = await stack.enter_async_context(users(family.interface, address, ann, bob))
            await follower.follow(ann)
            writing = await stack.enter_async_context(author.timeline())
            reading = await stack.enter_async_context(follower.timeline())
            open_timelines.append((ann, writing, reading))
        os.kill(service.master_pid(await service.leader()), signal.SIGKILL)
        for _, writing, _ in open_timelines:
            await writing.type("one", "two")
        for ann, _, reading in open_timelines:
            assert await reading.read(2) == [(ann, "one"), (ann, "two")]
    await service.ready()


async def test_the_server_that_was_given_answers_a_ping(service: LocalCluster) -> None:
    for address in (*service.routers, *service.masters.values()):
        async with plain_channel(address) as channel:
            await ask(channel, "/csce438.SNSService/Ping")


async def test_users_of_all_families_see_each_other(service: LocalCluster) -> None:
    async with users(SNS, service.router, "author") as (author,), AsyncExitStack() as stack:
        readings = []
        for number, family in enumerate(FAMILIES):
            (follower,) = await stack.enter_async_context(users(family.interface, service.router, f"follower{number}"))
            await follower.follow(author.name)
            readings.append(await stack.enter_async_context(follower.timeline()))
        writing = await stack.enter_async_context(author.timeline())
        await writing.type("to all")
        for reading in readings:
            assert await reading.read(1) == [(author.name, "to all")]


async def test_a_user_with_a_timeline_on_one_router_cannot_log_in_on_another(service: LocalCluster) -> None:
    others = (*service.backup_routers.values(), service.masters[await service.leader()])
    async with users(SNS, service.router, "once") as (first,), AsyncExitStack() as stack:
        async with first.timeline():
            for address in others:
                second = User(SNS, address, "once")
                stack.push_async_callback(second.close)
                assert await second.login() == "Invalid Username"

        async def let_in() -> bool:
            return await first.login() == "Welcome Back once"

        await until(let_in, "the timeline is closed")


async def routed(family: Family, router: str) -> str:
    if not family.path:
        return router
    async with plain_channel(router) as channel:
        return family.address(await ask(channel, family.path))
