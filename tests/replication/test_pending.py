"""Commands that wait to be seen applied."""

import asyncio

import pytest

from tinysns.domain.writes import Answer, Command, Effect, Login, Outcome
from tinysns.replication.interface import NotServing, Overloaded
from tinysns.replication.pending import Pending

NOT_STORED = [Answer(Outcome.GAP, expected=1), Answer(Outcome.SESSION_EXPIRED, expected=1)]


class Waiting(Pending):
    def __init__(self) -> None:
        super().__init__(lambda: self.barrier, lambda name: self.proposed_again.append(name))
        self.barrier = asyncio.get_running_loop().create_future()
        self.proposed_again = []

    async def pass_barrier(self) -> None:
        self.barrier.set_result(None)
        self.barrier = asyncio.get_running_loop().create_future()
        await asyncio.sleep(0)


@pytest.fixture
async def pending() -> Waiting:
    return Waiting()


def effect(session: int, number: int, answer: Answer) -> Effect:
    return Effect(1, Command(session, number, Login("ann")), answer, fresh=True)


async def test_all_callers_of_the_same_command_get_the_answer(pending: Waiting) -> None:
    pending.add((7, 1), b"a")
    first, second = pending.wait((7, 1)), pending.wait((7, 1))
    pending.settle(effect(7, 1, Answer(Outcome.DONE, position=5)))
    assert (await first).position == (await second).position == 5
    assert (7, 1) not in pending


@pytest.mark.parametrize("answer", NOT_STORED)
async def test_an_answer_that_is_not_stored_is_not_returned_while_its_predecessor_is_pending(
    pending: Waiting, answer: Answer
) -> None:
    pending.add((7, 1), b"a")
    pending.add((7, 2), b"b")
    second = pending.wait((7, 2))
    for _ in range(2):
        pending.settle(effect(7, 2, answer))
        await pending.pass_barrier()
    assert (second.done(), pending.proposed_again) == (False, [(7, 2)] * 2)


@pytest.mark.parametrize("answer", NOT_STORED)
async def test_an_answer_that_is_not_stored_is_returned_only_from_an_entry_after_the_last_call(
    pending: Waiting, answer: Answer
) -> None:
    """Before each call, another master may have acknowledged the predecessor."""
    pending.add((7, 2), b"b")
    for _ in range(2):
        second = pending.wait((7, 2))
        pending.settle(effect(7, 2, answer))
        pending.settle(effect(7, 2, answer))  # another old copy
        await pending.pass_barrier()
        assert not second.done()
    pending.settle(effect(7, 2, answer))
    assert await second == answer
    assert (7, 2) not in pending


@pytest.mark.parametrize("answer", NOT_STORED)
async def test_copies_that_keep_arriving_do_not_postpone_the_answer(answer: Answer) -> None:
    """A client that fails over sends its write through several masters, and each proposes it again."""
    barriers = [asyncio.Future(), asyncio.Future()]
    pending = Pending(iter(barriers).__next__, lambda _: None)
    pending.add((7, 2), b"b")
    waiter = pending.wait((7, 2))
    for _ in barriers:
        pending.settle(effect(7, 2, answer))
    barriers[0].set_result(None)
    pending.settle(effect(7, 2, answer))
    assert waiter.result() == answer


async def test_failed_waiters_leave_their_commands_so_that_a_session_gets_no_hole(pending: Waiting) -> None:
    pending.add((7, 1), b"a")
    waiter = pending.wait((7, 1))
    pending.fail_waiters(NotServing("no leader"))
    with pytest.raises(NotServing):
        await waiter
    assert (7, 1) in pending
    again = pending.wait((7, 1))
    pending.settle(effect(7, 1, Answer(Outcome.DONE)))
    assert (await again).outcome is Outcome.DONE


async def test_refused_commands_are_dropped(pending: Waiting) -> None:
    pending.add((7, 1), b"a")
    pending.add((7, 2), b"b")
    first, second = pending.wait((7, 1)), pending.wait((7, 2))
    pending.refuse([(7, 2)], Overloaded("too much waits"))
    with pytest.raises(Overloaded):
        await second
    assert not first.done()
    assert pending.names() == [(7, 1)]


async def test_a_settled_command_does_not_keep_others_from_being_refused(pending: Waiting) -> None:
    pending.add((7, 1), b"a")
    pending.add((7, 2), b"b")
    first, second = pending.wait((7, 1)), pending.wait((7, 2))
    pending.settle(effect(7, 1, Answer(Outcome.DONE)))  # the client had sent it through another master, too
    pending.refuse([(7, 1), (7, 2)], Overloaded("too much waits"))
    assert (await first).outcome is Outcome.DONE
    with pytest.raises(Overloaded):
        await second
    assert pending.size_bytes == 0
