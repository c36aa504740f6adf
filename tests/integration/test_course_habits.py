"""Course clients check no status. These habits could cut them off silently, at a router, backup router or master."""

import asyncio
import itertools
import signal
import sys
from asyncio.subprocess import PIPE
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import grpc
import pytest

from tests.course_replies import REPLIES
from tests.direct import plain_channel
from tests.integration.course_clients import (
    CALL_SECONDS,
    EDITION2026,
    HALF_LETTER,
    MESSENGER,
    PROTO,
    SNS,
    Interface,
    User,
    ask,
)
from tests.integration.course_scenarios import reply_table, users
from tinysns.local.local_cluster import LocalCluster
from tinysns.rpc.server import VANISHED_SECONDS

pytestmark = pytest.mark.cluster

CLUSTER = {"hosts": 3}
LINES = [f"{n:0250}" for n in range(2000)]
_numbers = itertools.count()


def addresses(service: LocalCluster) -> dict[str, str]:
    return {"router": service.router, "backup router": service.backup_routers["h2"], "master": service.masters["h3"]}


@pytest.fixture(params=["router", "backup router", "master"])
def address(request: pytest.FixtureRequest, service: LocalCluster) -> str:
    return addresses(service)[request.param]


@asynccontextmanager
async def friends(address: str, interface: Interface = SNS) -> AsyncIterator[tuple[User, User]]:
    """Log in two new users that follow each other."""
    n = next(_numbers)
    async with users(interface, address, f"ann{n}", f"bob{n}") as (ann, bob):
        await ann.follow(bob.name)
        await bob.follow(ann.name)
        yield ann, bob


def by(user: User, *lines: str) -> list[tuple[str, str]]:
    return [(user.name, line) for line in lines]


async def test_a_stopped_client_reads_everything_and_posts_again(service: LocalCluster) -> None:
    async def stop_and_continue(address: str) -> None:
        async with friends(address) as (ann, bob), ann.timeline() as stream:
            command = (sys.executable, "-m", "tests.integration.terminal_client", address, bob.name)
            client = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE, cwd=PROTO.parent)
            try:
                assert await client.stdout.readline() == b"open\n"
                client.send_signal(signal.SIGSTOP)
                await stream.type_blindly(*LINES)
                await asyncio.sleep(1.5 * VANISHED_SECONDS)
                client.send_signal(signal.SIGCONT)
                for line in LINES:
                    assert await asyncio.wait_for(client.stdout.readline(), CALL_SECONDS) == f"{line}\n".encode()
                client.stdin.write(b"back\n")
                assert await stream.read(1) == by(bob, "back")
            finally:
                client.kill()
                await client.wait()

    async with asyncio.TaskGroup() as group:
        for address in addresses(service).values():
            group.create_task(stop_and_continue(address))


@pytest.mark.parametrize("greeting", [None, "", "Set Stream"])
async def test_the_user_in_the_metadata_opens_the_timeline_at_once(address: str, greeting: str | None) -> None:
    async with friends(address, EDITION2026) as (ann, bob), ann.timeline() as other:
        await ann.post("backlog", seen_by=bob)
        stream = bob.stream(metadata=(("username", bob.name),))
        assert await stream.read(1) == by(ann, "backlog")
        await other.type_blindly("live")
        assert await stream.read(1) == by(ann, "live")
        if greeting is not None:
            await stream.write(greeting)
        await stream.type_blindly("first")
        await stream.write("without a name\n", user="")
        assert await other.read(2) == by(bob, "first", "without a name")


async def test_a_first_line_that_was_cut_is_not_mistaken_for_a_greeting(address: str) -> None:
    async with friends(address) as (ann, bob), ann.timeline() as other:
        stream = bob.stream(metadata=(("username", bob.name),))
        await stream.write("x" * 254 + HALF_LETTER)
        await stream.type_blindly("rest")
        assert (await other.call.read()).msg == "x" * 254 + "\ufffd"
        assert await other.read(1) == by(bob, "rest")


@pytest.mark.parametrize(("interface", "dialect"), [(SNS, "spring2019"), (MESSENGER, "hw2"), (EDITION2026, "2026")])
async def test_a_truncated_character_is_replaced_in_every_field(
    address: str, interface: Interface, dialect: str
) -> None:
    cut = f"café caf{HALF_LETTER}"
    async with friends(address, interface) as (ann, bob), bob.timeline() as reading:
        writing = ann.stream()
        await writing.write(cut)  # the greeting
        await writing.type_blindly(cut, "next")
        assert await reading.read(2) == by(ann, "café caf\ufffd", "next")
        assert await ann.follow(cut) == REPLIES[dialect]["follow unknown"]
        assert ann.name in getattr(await ann.call("List", cut), interface.users)
    async with users(interface, address, cut) as (invalid,):
        assert await invalid.login() == REPLIES[dialect]["login refused"]


async def test_the_edition_of_2026_gets_its_replies(address: str) -> None:
    await reply_table(EDITION2026, "2026", address, f"year{next(_numbers)}.")
    async with plain_channel(address) as channel:
        assert (await ask(channel, "/csce_dsc.SNSService/Heartbeat")).ByteSize() == 0


async def test_a_client_that_ends_its_side_keeps_all_lines_and_a_late_follower_gets_them(address: str) -> None:
    async with friends(address) as (ann, bob), bob.timeline() as reading, ann.timeline() as writing:
        await writing.type_blindly(*LINES)
        await writing.call.done_writing()
        assert await reading.read(len(LINES)) == by(ann, *LINES)


async def test_a_client_that_hangs_up_at_once_can_lose_only_its_last_lines(address: str) -> None:
    async with friends(address) as (ann, bob), bob.timeline() as reading:
        async with ann.timeline() as writing:
            await writing.type_blindly(*LINES)
        on_the_way = 2 * 64 * 1024 // len(LINES[0])
        assert await reading.read(len(LINES) - on_the_way) == by(ann, *LINES[:-on_the_way])


async def test_a_deadline_ends_the_timeline_and_nothing_else(address: str) -> None:
    async with friends(address) as (ann, bob), bob.timeline() as reading:
        metadata = (("username", ann.name),)
        assert (await ann.stream(timeout=0.2, metadata=metadata).failure()).code() is grpc.StatusCode.DEADLINE_EXCEEDED
        writing = ann.stream(timeout=CALL_SECONDS, metadata=metadata)
        await writing.type_blindly("in time")
        assert await reading.read(1) == by(ann, "in time")


@pytest.mark.parametrize(("process", "port"), [("h2", "backup router"), ("router", "router")])
async def test_a_timeline_ends_with_the_process_that_owns_its_port(
    service: LocalCluster, process: str, port: str
) -> None:
    async with friends(addresses(service)[port]) as (ann, _), ann.timeline() as stream:
        service.kill(process)
        assert (await stream.failure()).code() is grpc.StatusCode.UNAVAILABLE
