"""Writes of course clients take effect once. The gateway has the sessions and retries that these clients lack.

Through a standby, the router or a backup router the death of the leader is not seen: every reply is the one that
belongs to a write executed once ("Follow Successful", not "Already Following"), and every timeline stays open.
"""

import asyncio
import contextlib
import itertools
from collections.abc import AsyncIterator

import pytest

from tests.client.model import Model
from tests.integration.checks import check_masters
from tests.integration.course_clients import SNS, Stream, User
from tests.integration.crashes import CRASHABLE, PlannedCrash
from tinysns.domain.writes import Command, Follow, Login, Post, Unfollow, Write
from tinysns.local.local_cluster import LocalCluster

pytestmark = pytest.mark.cluster

USERS = 8
POSTS = 60
TYPING_SECONDS = 0.001  # for each line. A stream packs what comes at once into one write: here there are to be several
CLUSTER = CRASHABLE


def address_of(service: LocalCluster, through: str, leader: str) -> str:
    follower = next(name for name in reversed(service.names) if name != leader)
    return {
        "standby": service.masters[follower],
        "router": service.router,
        "backup": service.backup_routers["h2"],
    }[through]


@contextlib.asynccontextmanager
async def user_at(address: str, name: str) -> AsyncIterator[User]:
    user = User(SNS, address, name)
    try:
        yield user
    finally:
        await user.close()


@pytest.mark.parametrize(
    ("through", "point", "kind"),
    [
        *itertools.product(["standby", "router"], ["committed"], [Login, Follow, Unfollow]),
        ("router", "applied", Follow),
        ("backup", "proposed", Unfollow),
    ],
)
async def test_unary_calls_get_their_replies_although_the_leader_dies(
    service: LocalCluster, tag: str, through: str, point: str, kind: type[Write]
) -> None:
    """Eight users at once, each with one call after the other; the leader dies with a call of one of them."""
    leader = await service.leader()
    address, target = address_of(service, through, leader), f"{tag}target"
    names = [f"{tag}user{n}" for n in range(USERS)]
    marked = {Login: Login(names[3]), Follow: Follow(names[3], target), Unfollow: Unfollow(names[3], target)}[kind]
    async with user_at(address, target) as first:
        assert await first.login() == "Login Successful!"
    async with PlannedCrash(service, leader, point, marked) as crash:
        replies = await asyncio.gather(*(whole_life(address, name, target) for name in names))
        await crash.wait()
    assert replies == USERS * [["Login Successful!", "Follow Successful", "UnFollow Successful", "Follow Successful"]]
    await check_masters(
        service, model_of(Login(target), *(Login(n) for n in names), *(Follow(n, target) for n in names)), tag
    )


async def whole_life(address: str, name: str, target: str) -> list[str]:
    async with user_at(address, name) as user:
        return [
            await user.login(),
            await user.follow(target),
            await user.unfollow(target),
            await user.follow(target),
        ]


@pytest.mark.parametrize(
    ("through", "point"),
    [
        ("standby", "committed"),
        ("standby", "applied"),
        ("router", "proposed"),
        ("router", "committed"),
        ("router", "applied"),
        ("backup", "applied"),
    ],
)
async def test_a_timeline_stays_open_and_all_its_posts_are_stored(
    service: LocalCluster, tag: str, through: str, point: str
) -> None:
    leader, author, fan, lines = await ready_to_post(service, tag)
    marked = Post(author, (f"{lines[POSTS // 2]}\n",))
    address = address_of(service, through, leader)
    async with (
        user_at(address, author) as user,
        user_at(address, fan) as follower,
        PlannedCrash(service, leader, point, marked) as crash,
        user.timeline() as typing,
        follower.timeline() as reading,
    ):
        await type_slowly(typing, lines)
        assert await reading.read(POSTS) == [(author, line) for line in lines]
        await crash.wait()
    await check_masters(service, model_of(*setting(author, fan), *posts(author, lines)), tag)


async def ready_to_post(service: LocalCluster, tag: str) -> tuple[str, str, str, list[str]]:
    """The leader, an author, its only follower, and what it will post."""
    author, fan = f"{tag}author", f"{tag}fan"
    async with service.client() as client:
        session = client.session()
        for write in setting(author, fan):
            await session._writes.room()
            session._writes.submit(write)
        await session._writes.drain()
    return await service.leader(), author, fan, [f"{tag} {n}" for n in range(POSTS)]


async def type_slowly(stream: Stream, lines: list[str]) -> None:
    for line in lines:
        await stream.type(line)
        await asyncio.sleep(TYPING_SECONDS)


def setting(author: str, fan: str) -> list[Write]:
    return [Login(author), Login(fan), Follow(fan, author)]


def posts(author: str, lines: list[str]) -> list[Write]:
    return [Post(author, (f"{line}\n",)) for line in lines]


def model_of(*writes: Write) -> Model:
    """Return the state after these writes, each executed once and in order."""
    model = Model()
    for number, write in enumerate(writes, start=1):
        model.apply(Command(1, number, write))
    return model
