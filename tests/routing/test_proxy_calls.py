"""Unary calls of course clients on a router: a master answers them whatever dies, and each takes effect once."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

import grpc
import pytest
from google.protobuf.descriptor import ServiceDescriptor

from tests.routing.proxying import HOLD_SECONDS, World, running
from tests.waiting import until
from tinysns.client import links
from tinysns.routing import proxy
from tinysns.rpc.failures import info
from tinysns.wire.csce438 import sns_pb2
from tinysns.wire.csce438.sns_pb2 import Reply, Request
from tinysns.wire.hw2 import messenger_pb2

NEW, KNOWN = "Login Successful!", "Welcome Back {}"


@pytest.fixture
async def world(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[World]:
    monkeypatch.setattr(proxy, "_TRY_SECONDS", 60.0)  # a busy machine is slow, and that is no second try
    async with running() as world:
        yield world


@pytest.fixture
async def impatient(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[World]:
    monkeypatch.setattr(proxy, "_TRY_SECONDS", 0.1)
    async with running() as world:
        yield world


async def ask(world: World, method: str, user: str, *arguments: str, seconds: float | None = 60) -> str:
    """`method`: of csce438.SNSService, if no service is named."""
    path = f"/{method}" if "/" in method else f"/csce438.SNSService/{method}"
    request = Request(username=user, arguments=arguments).SerializeToString()
    return Reply.FromString(await world.router.channel.unary_unary(path)(request, timeout=seconds)).msg


async def failure(world: World, method: str, seconds: float | None = 60) -> grpc.aio.AioRpcError:
    with pytest.raises(grpc.aio.AioRpcError) as failed:
        await ask(world, method, "new", seconds=seconds)
    return failed.value


@pytest.mark.parametrize(
    "service",
    [
        sns_pb2.DESCRIPTOR.services_by_name["SNSService"],
        messenger_pb2.DESCRIPTOR.services_by_name["MessengerServer"],
    ],
)
async def test_no_method_of_the_interfaces_is_forgotten(world: World, service: ServiceDescriptor) -> None:
    for method in service.methods:
        call = world.router.channel.unary_stream(f"/{service.full_name}/{method.name}")(b"")
        with contextlib.suppress(grpc.aio.AioRpcError):  # that is no opening of a timeline
            async for _ in call:
                pass
        assert await call.code() is not grpc.StatusCode.UNIMPLEMENTED, method.full_name


async def test_each_interface_is_answered_in_its_own_words(world: World) -> None:
    assert await ask(world, "Follow", "ann", "reader") == "Follow Successful"
    again = await ask(world, "hw2.MessengerServer/Join", "ann", "reader")
    assert again == "Join Failed -- Already Following User"
    assert await ask(world, "csce662.SNSService/Follow", "ann", "reader") == "FAILURE_ALREADY_EXISTS"


async def test_sessions_are_used_again_and_never_by_two_calls_at_once(world: World) -> None:
    before = len(world.cluster.model.sessions)
    for n in range(3):
        users = [f"user{n}.{i}" for i in range(20)]
        assert await asyncio.gather(*(ask(world, "Login", user) for user in users)) == [NEW] * 20
    assert len(world.cluster.model.sessions) - before <= 20


@pytest.mark.parametrize("fault", ["lose the answer", "lose the command", "refuse", "be full"])
async def test_a_write_that_meets_a_fault_is_tried_again_and_takes_effect_once(impatient: World, fault: str) -> None:
    impatient.cluster.faults = {fault: 0.5}
    for n in range(10):
        assert await ask(impatient, "Login", f"user{n}") == NEW


async def test_a_call_goes_on_when_its_master_dies(world: World) -> None:
    first = world.cluster.masters[0]
    first.hang()
    writing = asyncio.create_task(ask(world, "Login", "new"))
    reading = asyncio.create_task(ask(world, "List", "ann"))
    await until(lambda: first.streams and first.course_reads)
    await first.kill()
    assert await writing == NEW
    await reading
    assert world.cluster.masters[1].course_reads == 1


async def test_a_master_that_hangs_costs_a_try_and_no_call(impatient: World, monkeypatch: pytest.MonkeyPatch) -> None:
    async def silent(*_: object) -> bool:
        return False

    monkeypatch.setattr(links, "answers", silent)
    impatient.cluster.masters[0].hang()
    assert await ask(impatient, "Login", "new") == NEW
    await ask(impatient, "List", "ann")


async def test_a_read_that_takes_long_is_made_once(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    """A master that lives and computes a long list is not asked for it again, and neither is the next one."""
    monkeypatch.setattr(proxy, "_READ_SECONDS", 0.02)
    monkeypatch.setattr(links, "_ALIVE_SECONDS", 60.0)  # it lives, however slow this machine is
    first = world.cluster.masters[0]
    first.answers_reads.clear()
    reading = asyncio.create_task(ask(world, "List", "ann"))
    await until(lambda: first.course_reads)
    await asyncio.sleep(0.2)
    first.answers_reads.set()
    await reading
    assert [master.course_reads for master in world.cluster.masters] == [1, 0, 0]


async def test_a_call_waits_for_a_master_that_comes_back(world: World) -> None:
    await world.kill_all()
    calling = asyncio.create_task(ask(world, "Login", "new"))
    await asyncio.sleep(0.1)
    await world.cluster.masters[1].start()
    assert await calling == NEW


async def test_a_forgotten_session_costs_no_call(world: World) -> None:
    for user in ("one", "two"):
        assert await ask(world, "Login", user) == NEW
        world.cluster.forgotten.update(world.cluster.model.sessions)


async def test_the_error_of_a_master_is_passed_on(world: World) -> None:
    world.cluster.masters[0].course_error = (grpc.StatusCode.NOT_FOUND, "UNKNOWN_USER", "there is no user 'new'")
    error = await failure(world, "List")
    assert (error.code(), info(error), error.details()) == (
        grpc.StatusCode.NOT_FOUND,
        ("UNKNOWN_USER", True),
        "there is no user 'new'",
    )


@pytest.mark.parametrize(
    ("method", "sent", "had_no_effect"), [("List", True, True), ("Login", True, False), ("Login", False, True)]
)
async def test_a_call_without_a_deadline_ends_after_the_hold_time_and_says_whether_it_may_have_had_an_effect(
    world: World, method: str, sent: bool, had_no_effect: bool
) -> None:
    for master in world.cluster.masters:
        if sent:
            master.refusing = "no contact with a leader"
        else:
            await master.kill()
    begin = asyncio.get_running_loop().time()
    error = await failure(world, method, seconds=None)
    assert (error.code(), info(error)) == (grpc.StatusCode.UNAVAILABLE, ("NO_MASTER", had_no_effect))
    assert ("no contact with a leader" in (error.details() or "")) is sent
    assert asyncio.get_running_loop().time() - begin >= HOLD_SECONDS - 0.1


async def test_nothing_goes_on_for_a_call_that_is_over(world: World) -> None:
    for master in world.cluster.masters:
        master.hang()
    calling = world.router.channel.unary_unary("/csce438.SNSService/Login")(Request(username="new").SerializeToString())
    await until(lambda: world.cluster.masters[0].streams)
    calling.cancel()
    await until(lambda: not any(link.calls for link in world.router.proxy._masters._links.values()))
    for master in world.cluster.masters:
        master.resume()
    assert await ask(world, "Login", "other") == NEW


async def test_a_single_login_is_decided_by_the_master_that_leads() -> None:
    async with running(single_login=True) as world:
        first, second, _ = world.cluster.masters
        second.reading.add("ann")
        assert await ask(world, "Login", "ann") == KNOWN.format("ann")
        first.reading.add("ann")
        assert await ask(world, "Login", "ann") == "Invalid Username"
        world.cluster.is_older = True
        assert await ask(world, "Login", "ann") == KNOWN.format("ann"), "a master of an older release cannot tell"
