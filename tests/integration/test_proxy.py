"""Course clients use a router as their server, while the processes behind it are killed.

They are made from the proto files alone, and heed neither what becomes of a write nor the end of a stream.
"""

import asyncio
import os
import signal
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from tests.integration.checks import digests_agree
from tests.integration.course_clients import CALL_SECONDS, MESSENGER, SNS, Interface, Stream, User
from tinysns.local.local_cluster import LocalCluster, until

pytestmark = pytest.mark.cluster

WRITERS = 8
WORDS = {SNS: ("Follow Successful", "UnFollow Successful"), MESSENGER: ("Join Successful", "Leave Successful")}
LINES = 60
TYPING_SECONDS = 0.01
BURST = 10_000
CLUSTER = {"hosts": 3, "settings": {"slave": {"silence_seconds": 4.0}}}


@asynccontextmanager
async def user(interface: Interface, address: str, name: str) -> AsyncIterator[User]:
    """Logged in."""
    user = User(interface, address, name)
    try:
        await user.login()
        yield user
    finally:
        await user.close()


@asynccontextmanager
async def author_and_follower(author_at: str, follower_at: str, tag: str) -> AsyncIterator[tuple[User, User]]:
    """One follows the other."""
    async with (
        user(SNS, author_at, f"{tag}author") as author,
        user(MESSENGER, follower_at, f"{tag}follower") as follower,
    ):
        await follower.follow(author.name)
        yield author, follower


async def kill(service: LocalCluster, what: str, spared: str) -> None:
    """`spared`: the host whose slave must live, since its backup router is the test's own."""
    leader = await service.leader()
    other = next(name for name in reversed(service.names) if name not in (leader, spared))
    match what:
        case "available":
            service.kill_master(leader)
        case "standby":
            service.kill_master(other)
        case "slave of available":
            service.kill(other if leader == spared else leader)
        case "router":  # one of them: `other` has a backup router in it
            service.kill("router" if spared else other)


async def all_of(stream: Stream, author: User, lines: list[str]) -> None:
    """The stream shows these lines, and nothing in between."""
    assert await stream.read(len(lines)) == [(author.name, line) for line in lines]


@pytest.mark.parametrize("where", ["router", "backup"])
@pytest.mark.parametrize("what", ["available", "standby", "slave of available", "router"])
async def test_users_see_each_line_once_and_in_order_through_any_kill(
    service: LocalCluster, tag: str, where: str, what: str
) -> None:
    spared = "" if where == "router" else "h2"
    address = service.router if where == "router" else service.backup_routers["h2"]
    async with author_and_follower(address, address, tag) as (author, follower):
        early = [f"{tag}early {n}" for n in range(25)]
        await author.post(*early, seen_by=follower)
        async with author.timeline() as typing, follower.timeline() as reading:
            assert await reading.read(20) == [(author.name, line) for line in reversed(early[5:])]
            lines = [f"{tag}{n}" for n in range(LINES)]
            blindly = asyncio.create_task(typing.type_blindly(*lines, pause_seconds=TYPING_SECONDS))
            await all_of(reading, author, lines[: LINES // 3])
            await kill(service, what, spared)
            await blindly
            await all_of(reading, author, lines[LINES // 3 :])
            service.start()
            await typing.type_blindly(f"{tag}last")  # the streams are the same as in the beginning
            await all_of(reading, author, [f"{tag}last"])


async def test_a_burst_of_posts_is_stored_once_and_in_order_through_two_kills(service: LocalCluster, tag: str) -> None:
    lines = [f"{tag}{n}" for n in range(BURST)]
    async with author_and_follower(service.router, service.backup_routers["h2"], tag) as (author, follower):
        async with author.timeline() as typing, follower.timeline() as reading:
            for half in (lines[: BURST // 2], lines[BURST // 2 :]):
                blindly = asyncio.create_task(typing.type_blindly(*half))
                await all_of(reading, author, half[:1])  # the others are on their way
                seen = asyncio.create_task(all_of(reading, author, half[1:]))
                await kill(service, "available", "h2")
                await blindly
                if half[-1] == lines[-1]:
                    await typing.call.done_writing()
                await seen
        async with service.client() as client:
            assert [post.text for post in await client.history(follower.name)] == [f"{line}\n" for line in lines]


async def test_a_client_that_has_ended_its_side_reads_on_through_a_kill(service: LocalCluster, tag: str) -> None:
    async with author_and_follower(service.router, service.router, tag) as (author, follower):
        await author.follow(follower.name)
        await author.post("one", "two", seen_by=follower)
        async with author.timeline() as typing, follower.timeline() as reading:
            await reading.type("my last one")
            await reading.call.done_writing()
            assert await typing.read(1) == [(follower.name, "my last one")]
            assert await reading.read(2) == [(author.name, "two"), (author.name, "one")]
            await kill(service, "available", "")
            await typing.type_blindly("three")
            assert await reading.read(1) == [(author.name, "three")]


class Writers:
    """Users who log in, follow and unfollow without a pause; each reply tells whether a write was executed twice."""

    def __init__(self, service: LocalCluster, tag: str) -> None:
        self._service, self._tag = service, tag
        self.calls = 0
        self._stopping = False

    async def __aenter__(self) -> "Writers":
        async with user(SNS, self._service.router, f"{self._tag}target"):
            pass
        self._tasks = [asyncio.ensure_future(self._write(number)) for number in range(WRITERS)]
        return self

    async def __aexit__(self, *_: object) -> None:
        self._stopping = True
        async with asyncio.timeout(CALL_SECONDS):
            await asyncio.gather(*self._tasks)

    async def goes_on(self, calls: int = 100) -> None:
        goal = self.calls + calls

        async def reached() -> bool:
            for task in self._tasks:
                if task.done():
                    task.result()
            return self.calls >= goal

        await until(reached, f"{calls} more calls were answered")

    async def _write(self, number: int) -> None:
        """Send a write, through varying interfaces and routers."""
        interface = (SNS, MESSENGER)[number % 2]
        router = self._service.routers[number % len(self._service.routers)]
        async with user(interface, router, f"{self._tag}user{number}") as writer:
            followed, left = WORDS[interface]
            while not self._stopping:
                assert await writer.follow(f"{self._tag}target") == followed
                assert await writer.unfollow(f"{self._tag}target") == left
                self.calls += 2
                await asyncio.sleep(0.003)


async def test_unary_calls_take_effect_once_through_kills_of_the_leader(service: LocalCluster, tag: str) -> None:
    async with Writers(service, tag) as writers:
        await writers.goes_on()
        for _ in range(3):
            service.kill_master(await service.leader())
            await writers.goes_on()
    await service.leader()
    await digests_agree(service)


async def test_unary_calls_and_timelines_continue_when_the_leader_hangs(service: LocalCluster, tag: str) -> None:
    async with (
        Writers(service, tag) as writers,
        author_and_follower(service.router, service.router, tag) as (author, follower),
        author.timeline() as typing,
        follower.timeline() as reading,
    ):
        await writers.goes_on()
        os.kill(service.master_pid(await service.leader()), signal.SIGSTOP)
        lines = [f"{n}" for n in range(20)]
        await typing.type_blindly(*lines)
        await all_of(reading, author, lines)
        await writers.goes_on()
    await service.leader()  # its slave replaces the master
