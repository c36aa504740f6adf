"""Unary writes of course clients on a master: none waits for another one, or fails because of it."""

import asyncio

import pytest

from tests.sns.support import Member, NativeTimeline, failure, until
from tinysns.domain.writes import Answer, Command, Login, Outcome
from tinysns.replication.interface import NotServing, Overloaded
from tinysns.rpc.failures import CallFailed
from tinysns.sns.local import LocalService
from tinysns.wire.csce438.sns_pb2 import Request

LOGIN = Login("ann")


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
    session = LocalService(submitter, None, None, None, lambda: next(ids), 1.0).session()
    for _ in range(count):
        assert await session.write(LOGIN, seconds) == DONE


async def test_the_writes_of_a_session_are_numbered() -> None:
    submitter = Submitter(DONE, DONE)
    await write(submitter, 2)
    assert submitter.names == [(100, 1), (100, 2)]


async def test_a_write_keeps_its_name_until_it_is_answered() -> None:
    submitter = Submitter(DONE, REFUSED, FULL, DONE)
    await write(submitter, 2)
    assert submitter.names == [(100, 1), (100, 2), (100, 2), (100, 2)]


@pytest.mark.parametrize("refusal", [REFUSED, FULL])
async def test_a_caller_who_can_go_elsewhere_is_told_at_once(refusal: Exception) -> None:
    with pytest.raises(CallFailed, match=str(refusal)) as failed:
        await write(Submitter(refusal), seconds=60.0)
    assert failed.value.definite is isinstance(refusal, Overloaded)


@pytest.mark.parametrize("outcome", [Outcome.SESSION_EXPIRED, Outcome.GAP, Outcome.INVALID])
async def test_what_was_not_executed_is_written_in_a_new_session(outcome: Outcome) -> None:
    submitter = Submitter(DONE, Answer(outcome), DONE)
    await write(submitter, 2)
    assert submitter.names == [(100, 1), (100, 2), (200, 1)]


async def test_what_may_have_been_executed_before_its_session_was_forgotten_is_not_written_again() -> None:
    with pytest.raises(CallFailed, match="outcome of this write is unknown") as failed:
        await write(Submitter(REFUSED, EXPIRED))
    assert failed.value.definite is False
    submitter = Submitter(REFUSED, Answer(Outcome.SESSION_EXPIRED, expected=1), DONE)  # it was not, for certain
    await write(submitter)
    assert submitter.names == [(100, 1), (100, 1), (200, 1)]


async def test_a_write_that_is_refused_harms_no_other_one(master: Member) -> None:
    master.submitter.stop_applying()
    calls = [master.course.Login(Request(username="one"), timeout=60)]
    await until(lambda: master.submitter.waits == 1, "it is under way")
    master.submitter.overload = "too much waits"
    await failure(master.course.Login(Request(username="two"), timeout=60))
    master.submitter.overload = ""
    calls += [master.course.Login(Request(username=f"later{n}"), timeout=60) for n in range(3)]
    await until(lambda: master.submitter.waits == 4, "all are under way")
    master.submitter.go_on()
    assert [(await call).msg for call in calls] == ["Login Successful!"] * 4


async def test_calls_that_are_cancelled_in_mid_flight_do_not_harm_the_next(master: Member) -> None:
    await master.login("ann", "reader")
    await master.follow("reader", "ann")
    master.submitter.stop_applying()
    calls = [master.course.Login(Request(username=f"u{i}"), timeout=60) for i in range(10)]
    await until(lambda: len(master.submitter._waiters) == 10, "all are submitted")
    for call in calls[::2]:
        call.cancel()
    master.submitter.go_on()
    assert [(await call).msg for call in calls[1::2]] == ["Login Successful!"] * 5
    await master.post("ann", "all is well")
    async with NativeTimeline(master, "reader") as timeline:
        assert await timeline.read(1) == ["all is well"]
    reply = await master.course.List(Request(username="ann"), timeout=60)
    assert {f"u{i}" for i in range(10)} <= set(reply.all_users)  # a call that was given up took effect all the same
