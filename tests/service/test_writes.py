"""The calls Write and List of tinysns.v1.Sns.

Terms:

- A *session* numbers its writes from 1. A `Writer` is one session on one stream; here its id is usually 7.
- A write is *in flight* until it is answered. The *window* limits how many are in flight.
- The answer *GAP* means that an earlier number is missing. The write was not executed.
- An error is *definite* if the call certainly had no effect. `fails` returns the reason of an error, and this flag.

Invariant: the writes of a session take effect once and in order, however often and wherever they are sent.

The tests call masters without consensus (support.py). To keep writes in flight, they call `stop_applying`, send the
writes, check the stream, and call `resume_applying`.
"""

import asyncio
from pathlib import Path

import pytest
from google.rpc import error_details_pb2, status_pb2

from tests.service.support import Member, NativeTimeline, Writer, fails, members, round_trips
from tests.waiting import until
from tinysns.domain import writes
from tinysns.domain.writes import SESSION_WINDOW
from tinysns.rpc import raw
from tinysns.service import call_limits, write_stream
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2 import Command, Follow, Login, Post, Unfollow


async def test_each_write_returns_its_outcome(master: Member) -> None:
    writer = Writer(master, 7)
    for write in (
        {"login": Login(user="ann")},
        {"login": Login(user="ann")},
        {"login": Login(user="bob")},
        {"follow": Follow(user="ann", target="bob")},
        {"follow": Follow(user="ann", target="bob")},
        {"follow": Follow(user="ann", target="nobody")},
        {"unfollow": Unfollow(user="ann", target="ann")},
        {"unfollow": Unfollow(user="ann", target="bob")},
        {"unfollow": Unfollow(user="ann", target="bob")},
        {"post": Post(author="nobody", texts=["x"])},
    ):
        await writer.send(writer.command(**write))
    answers = await writer.answers(10)
    assert [answer.number for answer in answers] == list(range(1, 11))
    assert [sns_pb2.Outcome.Name(answer.outcome) for answer in answers] == [
        "DONE",
        "WELCOME_BACK",
        "DONE",
        "DONE",
        "ALREADY_FOLLOWING",
        "UNKNOWN_USER",
        "INVALID_TARGET",
        "DONE",
        "NOT_FOLLOWING",
        "UNKNOWN_USER",
    ]
    assert [a.position for a in answers] == sorted({a.position for a in answers})
    await writer.end()


async def test_an_invalid_write_is_explained_and_uses_no_number(master: Member) -> None:
    writer = Writer(master, 7)
    await writer.send(writer.command(login=Login(user="ann")))
    for bad in (Post(author="ann"), Post(author="ann", texts=[""]), Post(author="no name", texts=["x"])):
        await writer.send(Command(session=7, number=2, post=bad))
    await writer.send(Command(session=7, number=2))
    await writer.send(Command(session=7, number=3, post=Post(author="ann", texts=["too early"])))
    done, *bad, gap = await writer.answers(6)
    await writer.send(Command(session=7, number=2, post=Post(author="ann", texts=["good"])))
    (good,) = await writer.answers(1)
    assert (done.outcome, good.outcome) == (sns_pb2.DONE, sns_pb2.DONE)
    assert [answer.outcome for answer in bad] == [sns_pb2.INVALID] * 4
    assert all(answer.detail for answer in bad)
    assert (gap.outcome, gap.expected) == (sns_pb2.GAP, 2)


async def test_writes_after_a_lost_one_get_a_gap_and_succeed_when_resent(master: Member) -> None:
    await master.login("ann", "bob")
    await master.follow("bob", "ann")
    writer = Writer(master, 7)
    commands = [writer.command(post=Post(author="ann", texts=[str(i)])) for i in range(20)]
    lost = 5
    for command in commands[:lost] + commands[lost + 1 :]:
        await writer.send(command)
    answers = await writer.answers(19)
    assert {(a.outcome, a.expected) for a in answers[lost:]} == {(sns_pb2.GAP, lost + 1)}
    for command in commands:  # the writes before the lost one get their stored answers
        await writer.send(command)
    again = await writer.answers(20)
    assert [a.number for a in again] == list(range(1, 21))
    assert all(a.outcome == sns_pb2.DONE for a in again)
    assert [a.position for a in again[:lost]] == [a.position for a in answers[:lost]]
    async with NativeTimeline(master, "bob") as timeline:
        assert await timeline.read(20) == [str(i) for i in range(20)]


async def test_after_a_broken_stream_the_same_numbers_take_effect_once(tmp_path: Path) -> None:
    async with members(tmp_path, 2) as (one, two):
        await one.login("ann", "bob")
        await one.follow("bob", "ann")
        first = Writer(one, 7)
        commands = [first.command(post=Post(author="ann", texts=[f"{i}.{j}" for j in range(3)])) for i in range(30)]
        for command in commands:
            await first.send(command)
        first.call.cancel()
        second = Writer(two, 7)
        for command in commands:
            await second.send(command)
        assert [a.outcome for a in await second.answers(30)] == [sns_pb2.DONE] * 30
        await second.end()
        async with NativeTimeline(two, "bob") as timeline:
            assert await timeline.read(90) == [f"{i}.{j}" for i in range(30) for j in range(3)]


async def test_no_more_than_the_window_is_in_flight(master: Member) -> None:
    await master.login("ann")
    master.submitter.stop_applying()
    writer = Writer(master, 7)

    async def send() -> None:
        for _ in range(3 * SESSION_WINDOW):
            await writer.post("ann", ["x"])

    sending = asyncio.create_task(send())
    await until(lambda: master.submitter.waits >= SESSION_WINDOW)
    await asyncio.wait((sending,), timeout=0.1)
    assert master.submitter.waits == SESSION_WINDOW
    master.submitter.resume_applying()
    answers = await writer.answers(3 * SESSION_WINDOW)
    await sending
    assert [a.number for a in answers] == list(range(1, 3 * SESSION_WINDOW + 1))
    assert {a.outcome for a in answers} == {sns_pb2.DONE}
    await writer.end()


async def test_a_broken_message_ends_the_stream_after_the_answers_before_it(master: Member) -> None:
    call = master.channel.stream_stream("/tinysns.v1.Sns/Write", response_deserializer=sns_pb2.Answers.FromString)(
        timeout=60
    )
    await call.write(Command(session=7, number=1, login=Login(user="ann")).SerializeToString())
    await call.write(b"\xff\xff")
    assert [a.outcome for a in (await call.read()).answers] == [sns_pb2.DONE]
    await fails(call, "INVALID_ARGUMENT", "tinysns.v1.Command")


async def test_a_second_session_on_a_stream_is_refused(master: Member) -> None:
    writer = Writer(master, 7)
    await writer.send(Command(session=7, number=1, login=Login(user="ann")))
    await writer.send(Command(session=8, number=1, login=Login(user="bob")))
    await fails(writer.call, "INVALID_ARGUMENT")


@pytest.mark.parametrize("in_flight", [True, False])
async def test_a_master_that_stops_serving_ends_the_stream_indefinite(master: Member, in_flight: bool) -> None:
    writer = Writer(master, 7)
    await writer.send(writer.command(login=Login(user="ann")))
    await writer.answers(1)
    master.submitter.stop_applying()
    if in_flight:
        await writer.post("ann", ["x"])
        await until(lambda: master.submitter.waits == 1)
    master.submitter.refuse("the disk is full")
    assert await fails(writer.call, "UNAVAILABLE") == ("NOT_SERVING", False)
    assert await writer.call.details() == "the disk is full"


async def test_an_overload_refuses_a_write_definitely(master: Member) -> None:
    writer = Writer(master, 7)
    await writer.send(writer.command(login=Login(user="ann")))
    await writer.answers(1)
    master.submitter.overload = "too much waits"
    await writer.post("ann", ["x"])
    assert await fails(writer.call, "RESOURCE_EXHAUSTED") == ("OVERLOADED", True)
    assert await writer.call.details() == "too much waits"
    status = status_pb2.Status.FromString(dict(await writer.call.trailing_metadata())["grpc-status-details-bin"])
    retry = error_details_pb2.RetryInfo()
    assert status.details[1].Unpack(retry)
    assert retry.retry_delay.ToMilliseconds() == 1000 * call_limits.OVERLOADED_RETRY_SECONDS


async def test_an_overload_amid_other_writes_ends_the_stream_indefinitely(master: Member) -> None:
    writer = Writer(master, 7)
    await writer.send(writer.command(login=Login(user="ann")))
    await writer.answers(1)
    master.submitter.stop_applying()
    submitted, submit = list[int](), master.submitter.submit

    def refusing_the_third(command: writes.Command) -> "asyncio.Future[writes.Answer]":
        submitted.append(command.number)
        master.submitter.overload = "too much waits" if command.number == 3 else ""
        return submit(command)

    master.submitter.submit = refusing_the_third
    for text in ("taken", "too much", "taken, too"):
        await writer.post("ann", [text])
    await until(lambda: submitted == [2, 3, 4])
    master.submitter.resume_applying()
    assert [answer.number for answer in await writer.answers(1)] == [2]
    assert await fails(writer.call, "RESOURCE_EXHAUSTED") == ("OVERLOADED", False)


async def test_a_stream_is_read_only_up_to_its_limit_of_bytes_in_flight(
    master: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(write_stream, "MAX_STREAM_BYTES", 1000)
    writer = Writer(master, 7)
    await writer.send(writer.command(login=Login(user="ann")))
    await writer.answers(1)
    master.submitter.stop_applying()
    for _ in range(10):
        await writer.post("ann", ["x" * 600])
    await until(lambda: master.submitter.waits == 2)
    await round_trips(master.channel)
    assert master.submitter.waits == 2
    master.submitter.resume_applying()
    assert len(await writer.answers(10)) == 10


async def test_a_stream_that_sends_nothing_is_closed(master: Member, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(raw, "FIRST_MESSAGE_SECONDS", 0.05)
    for method in ("/tinysns.v1.Sns/Write", "/tinysns.v1.Sns/Timelines", "/csce438.SNSService/Timeline"):
        assert (
            await fails(
                master.channel.stream_stream(method)(timeout=60),
                "DEADLINE_EXCEEDED",
                "no first message arrived within 0.05 s",
            )
        )[0] == "SILENT"


async def test_without_a_deadline_a_write_and_a_read_are_held_for_a_while_only(tmp_path: Path) -> None:
    async with members(tmp_path, hold_seconds=0.1) as (master,):
        await master.login("ann")
        master.submitter.stop_applying()
        writer = Writer(master, 7)
        writer.call = master.sns.Write()
        await writer.post("ann", ["x"])
        for call in (
            writer.call,
            master.sns.List(sns_pb2.ListRequest(user="ann")),
            master.sns.Timeline(sns_pb2.TimelineRequest(user="ann")),
        ):
            await fails(call, "UNAVAILABLE", "0.1 s")


async def test_list_returns_users_followers_and_following(master: Member) -> None:
    await master.login("cem", "ann", "bob")
    await master.follow("ann", "bob", "cem")
    await master.follow("bob", "ann")
    before = master.counters.local_reads
    reply = await master.sns.List(sns_pb2.ListRequest(user="ann"), timeout=60)
    assert list(reply.users) == ["ann", "bob", "cem"]
    assert list(reply.followers) == ["ann", "bob"]
    assert list(reply.following) == ["bob", "cem"]
    assert master.counters.local_reads == before + 1
    await fails(master.sns.List(sns_pb2.ListRequest(user="nobody"), timeout=60), "NOT_FOUND")


async def test_list_on_a_member_that_lags_waits_for_what_was_answered_elsewhere(tmp_path: Path) -> None:
    async with members(tmp_path, 2) as (one, two):
        two.submitter.stop_applying()
        await one.login("ann")
        listing = asyncio.ensure_future(two.sns.List(sns_pb2.ListRequest(user="ann"), timeout=60))
        await until(lambda: two.submitter.waiting_reads)
        two.submitter.resume_applying()
        assert list((await listing).users) == ["ann"]
