"""The course gateway on a master. Unlike a router, it fails a call at once if the caller can try another master."""

import asyncio
from pathlib import Path

import pytest

from tests.course.clients import CHAT
from tests.course.conftest import Port
from tests.service.support import Member, Writer, fails, members
from tests.waiting import until
from tinysns.domain.writes import Answer, Command, Login, Outcome
from tinysns.replication.interface import NotServing, Overloaded
from tinysns.rpc.failures import CallFailed
from tinysns.service.counters import Counters
from tinysns.service.course_backend import LocalSession


async def test_a_master_that_does_not_serve_reports_why(master: Member) -> None:
    assert await master.course.ask("Ping") == ""
    master.submitter.refuse("the disk is full")
    for method in ("Ping", "List", "Login"):
        call = master.course.call(method, "ann")
        assert await fails(call, "UNAVAILABLE") == ("NOT_SERVING", method != "Login")
        assert await call.details() == "the disk is full"


async def test_reads_wait_for_writes_that_another_master_has_answered(tmp_path: Path) -> None:
    async with members(tmp_path, 2) as (one, two):
        await one.login("ann", "bob")
        two.submitter.stop_applying()
        await one.follow("ann", "bob")
        info, rooms = two.course.call("GetFollowerInfo"), two.course.call("hw2.MessengerServer/List", "ann")
        await until(lambda: len(two.submitter._barriers) == 2)
        two.submitter.resume_applying()
        assert (await info).info["bob"] == "followers: ann, bob; following: bob"
        assert (await rooms).followers == ["ann", "bob"]


@pytest.mark.parametrize("settings", [{"hold_seconds": 0.2}])
@pytest.mark.parametrize("method", ["Login", "Follow", "UnFollow", "List", "GetFollowerInfo"])
async def test_a_call_without_a_deadline_ends_after_the_hold_time(master: Member, friends: None, method: str) -> None:
    master.submitter.stop_applying()
    begun = asyncio.get_running_loop().time()
    call = master.course.call(method, "ann", "bob", timeout=None)
    assert await fails(call, "UNAVAILABLE", "not done within") == ("NOT_SERVING", method in ("List", "GetFollowerInfo"))
    assert asyncio.get_running_loop().time() - begun >= 0.2


@pytest.mark.parametrize("settings", [{"hold_seconds": 3.0}])  # even a busy machine opens a timeline within that
async def test_the_hold_time_ends_an_opening_but_no_open_timeline_or_post(master: Member, friends: None) -> None:
    async with master.course.timeline("ann") as ann, master.course.timeline("follower") as follower:
        master.submitter.stop_applying()
        await ann.say("held\n")
        await until(lambda: master.submitter.waits)
        late = master.course.timeline("bob", CHAT)
        await late.say("Set Stream")
        await fails(late.call, "UNAVAILABLE", "not done within")  # the others have waited even longer
        master.submitter.resume_applying()
        await ann.say("live\n")
        assert await follower.read(2) == ["held\n", "live\n"]


async def test_an_overload_fails_one_call_definitely_and_no_other(master: Member) -> None:
    master.submitter.stop_applying()
    calls = [master.course.call("Login", "one")]
    await until(lambda: master.submitter.waits == 1)
    master.submitter.overload = "too much waits"
    refused = master.course.call("Login", "two")
    assert await fails(refused, "RESOURCE_EXHAUSTED", "too much waits") == ("OVERLOADED", True)
    master.submitter.overload = ""
    calls += [master.course.call("Login", user) for user in ("two", "three", "four")]
    await until(lambda: master.submitter.waits == 4)
    master.submitter.resume_applying()
    assert [(await call).msg for call in calls] == ["Login Successful!"] * 4


async def test_a_post_waits_for_the_end_of_an_overload(master: Member, friends: None) -> None:
    master.submitter.overload = "too much waits"
    async with master.course.timeline("ann") as ann, master.course.timeline("follower") as follower:
        await ann.say("x")
        await until(lambda: Port(master).held_bytes)
        master.submitter.overload = ""
        assert await follower.read(1) == ["x"]


@pytest.mark.seconds
@pytest.mark.parametrize("method", ["Timeline", CHAT])
async def test_a_slow_client_is_bounded_and_catches_up(
    master: Member, monkeypatch: pytest.MonkeyPatch, friends: None, method: str
) -> None:
    limit = 64 * 1024
    monkeypatch.setattr("tinysns.service.timelines.subscription.MAX_QUEUED_BYTES", limit)
    writer = Writer(master, 7)
    async with master.course.timeline("follower", method) as slow:
        (subscription,) = master.hub.subscriptions_of("follower")
        most = 0
        for i in range(100):  # 12 MB: more than gRPC takes on its way
            await writer.post("ann", [f"{i}.{j} ".ljust(4000, "x") for j in range(30)])
            await writer.answers(1)
            most = max(most, subscription.queued_bytes)
        assert most <= limit
        texts = await slow.read(3000)
        assert [text.split()[0] for text in texts] == [f"{i}.{j}" for i in range(100) for j in range(30)]
        await until(lambda: subscription.collecting)
        await master.post("ann", "live\n")
        assert [text.strip() for text in await slow.read(1)] == ["live"]


class Submitter:
    """Answers with what it is given, or refuses with it."""

    applied_index = 7

    def __init__(self, *answers: Answer | Exception) -> None:
        self._answers = list(answers)
        self.names: list[tuple[int, int]] = []

    def submit(self, command: Command) -> asyncio.Future[Answer]:
        assert command.since == self.applied_index
        self.names.append((command.session, command.number))
        future: asyncio.Future[Answer] = asyncio.get_running_loop().create_future()
        answer = self._answers.pop(0)
        if isinstance(answer, Exception):
            future.set_exception(answer)
        else:
            future.set_result(answer)
        return future

    async def serving(self, *, writes: bool = False) -> None:
        assert writes


DONE, EXPIRED = Answer(Outcome.DONE), Answer(Outcome.SESSION_EXPIRED)
REFUSED, FULL = NotServing("no leader"), Overloaded("too much waits")


async def write(submitter: Submitter, count: int = 1, seconds: float | None = None) -> None:
    ids = iter((100, 200, 300))
    session = LocalSession(submitter, Counters(), lambda: next(ids))
    for _ in range(count):
        assert await session.write(Login("ann"), seconds) == DONE


async def test_writes_are_numbered_and_keep_their_numbers_until_they_are_answered() -> None:
    submitter = Submitter(DONE, REFUSED, FULL, DONE)
    await write(submitter, 2)
    assert submitter.names == [(100, 1), (100, 2), (100, 2), (100, 2)]


@pytest.mark.parametrize("refusal", [REFUSED, FULL])
async def test_a_caller_that_can_use_another_master_is_refused_at_once(refusal: Exception) -> None:
    with pytest.raises(CallFailed, match=str(refusal)) as failed:
        await write(Submitter(refusal), seconds=60.0)
    assert failed.value.definite is isinstance(refusal, Overloaded)


@pytest.mark.parametrize("outcome", [Outcome.SESSION_EXPIRED, Outcome.GAP, Outcome.INVALID])
async def test_a_write_that_was_not_executed_is_repeated_in_a_new_session(outcome: Outcome) -> None:
    submitter = Submitter(DONE, Answer(outcome), DONE)
    await write(submitter, 2)
    assert submitter.names == [(100, 1), (100, 2), (200, 1)]


async def test_a_write_that_may_have_run_is_not_repeated_after_its_session_expires() -> None:
    with pytest.raises(CallFailed, match="outcome of this write is unknown") as failed:
        await write(Submitter(REFUSED, EXPIRED))
    assert failed.value.definite is False
    submitter = Submitter(REFUSED, Answer(Outcome.SESSION_EXPIRED, expected=1), DONE)  # it was not, for certain
    await write(submitter)
    assert submitter.names == [(100, 1), (100, 1), (200, 1)]
