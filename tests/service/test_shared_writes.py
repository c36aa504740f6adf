"""tinysns.v1.Sns.Writes and its client: many sessions on one stream."""

import asyncio
from collections.abc import AsyncIterator

import grpc
import pytest

from tests.service.support import Member, fails, round_trips
from tests.waiting import until
from tinysns.client._links.write_stream import SharedCall, SharingUnsupported, WriteCalls
from tinysns.rpc.channels import MAX_MESSAGE_COMMANDS, open_channel
from tinysns.rpc.failures import info
from tinysns.runtime.tasks import Tasks
from tinysns.service import write_stream
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2 import Answer, Command, Commands, Login, Post


@pytest.fixture
async def tasks() -> AsyncIterator[Tasks]:
    crashes: list[BaseException] = []
    started = Tasks(crashes.append)
    yield started
    await started.stop()
    assert not crashes


def shared_calls(channel: grpc.aio.Channel, tasks: Tasks, count: int) -> list[SharedCall]:
    calls = WriteCalls(channel, tasks)
    first, *others = (calls.open("") for _ in range(count + 1))
    first.cancel()
    assert all(isinstance(call, SharedCall) for call in others)
    return others


def login(session: int, number: int = 1) -> Command:
    return Command(session=session, number=number, login=Login(user=f"user{session}"))


async def answers(call: SharedCall, count: int) -> list[Answer]:
    found: list[Answer] = []
    async with asyncio.timeout(60):
        while len(found) < count:
            found += (await anext(call)).answers
    return found


async def test_each_session_gets_its_own_answers(master: Member, tasks: Tasks) -> None:
    calls = shared_calls(master.channel, tasks, MAX_MESSAGE_COMMANDS)
    commands = (login, lambda session: login(session, 2), lambda session: Command(session=session, number=3))
    outcomes = (sns_pb2.DONE, sns_pb2.WELCOME_BACK, sns_pb2.INVALID)
    for session, call in enumerate(calls, 1):
        for command in commands[: 1 + session % 3]:
            await call.write(command(session))
    for session, call in enumerate(calls, 1):
        expected = list(enumerate(outcomes[: 1 + session % 3], 1))
        assert [(a.number, a.outcome) for a in await answers(call, len(expected))] == expected


async def test_a_cancelled_call_leaves_the_answers_of_the_others_intact(master: Member, tasks: Tasks) -> None:
    sent, unsent, staying = shared_calls(master.channel, tasks, 3)
    master.submitter.stop_applying()
    await sent.write(login(1))
    await until(lambda: master.submitter.waits == 1)
    await unsent.write(login(2))
    await staying.write(Command(session=3, number=1, post=Post(author="user2", texts=["x"])))
    sent.cancel()
    unsent.cancel()
    master.submitter.go_on()
    assert [answer.outcome for answer in await answers(staying, 1)] == [sns_pb2.UNKNOWN_USER]
    with pytest.raises(asyncio.CancelledError):
        await anext(sent)


async def test_a_short_write_does_not_wait_for_all_long_writes_of_another_session(master: Member, tasks: Tasks) -> None:
    await master.login("ann")
    long, short = shared_calls(master.channel, tasks, 2)

    async def send_long() -> None:
        for number in range(1, 9):
            await long.write(Command(session=1, number=number, post=Post(author="ann", texts=["x" * 50_000] * 4)))

    await asyncio.gather(send_long(), short.write(login(2)))
    (answer,) = await answers(short, 1)
    assert answer.position < (await answers(long, 8))[1].position


async def test_the_error_of_the_stream_reaches_every_call(master: Member, tasks: Tasks) -> None:
    calls = shared_calls(master.channel, tasks, 2)
    master.submitter.refuse("the disk is full")
    await calls[0].write(login(1))
    for call in calls:
        with pytest.raises(grpc.aio.AioRpcError, match="the disk is full") as raised:
            await answers(call, 1)
        assert info(raised.value) == ("NOT_SERVING", False)


async def test_sessions_get_streams_of_their_own_from_a_master_without_writes(tasks: Tasks) -> None:
    server = grpc.aio.server()
    port = server.add_insecure_port("127.0.0.1:0")
    await server.start()
    async with open_channel(f"127.0.0.1:{port}") as channel:
        calls = WriteCalls(channel, tasks)
        _, shared = calls.open(""), calls.open("")
        with pytest.raises(SharingUnsupported):
            await answers(shared, 1)
        assert not any(isinstance(calls.open(""), SharedCall) for _ in range(2))
    await server.stop(0)


async def test_a_session_with_a_token_shares_no_stream(master: Member, tasks: Tasks) -> None:
    calls = WriteCalls(master.channel, tasks)
    assert [isinstance(calls.open(token), SharedCall) for token in ("", "", "secret")] == [False, True, False]


@pytest.mark.parametrize("count", [0, MAX_MESSAGE_COMMANDS + 1])
async def test_a_message_with_no_or_too_many_commands_is_refused(master: Member, count: int) -> None:
    call = master.sns.Writes(timeout=60)
    await call.write(Commands(commands=[login(1)] * count))
    await fails(call, "INVALID_ARGUMENT", f"not {count}")


async def test_a_full_stream_is_not_read(master: Member, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(write_stream, "MAX_SHARED_WRITES", 4)
    master.submitter.stop_applying()
    call = master.sns.Writes(timeout=60)
    for session in range(1, 9, 2):
        await call.write(Commands(commands=[login(session), login(session + 1)]))
    await call.done_writing()
    await until(lambda: master.submitter.waits >= 4)
    await round_trips(master.channel)
    assert master.submitter.waits == 4
    master.submitter.go_on()
    assert [a.outcome async for message in call for a in message.answers] == [sns_pb2.DONE] * 8
