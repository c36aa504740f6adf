"""Read barriers: many reads share one ticket, and each is answered, but not too early."""

import asyncio

import pytest

from tinysns.replication.interface import NotServing
from tinysns.replication.pending import Reads


class Tickets:
    """Replaces the native member, and counts the requests for tickets."""

    def __init__(self) -> None:
        self.last = 0

    def ask(self) -> int:
        self.last += 1
        return self.last


async def waiting(reads: Reads, count: int = 1) -> list[asyncio.Task[None]]:
    """Start reads in one turn of the event loop. Return them once their ticket is requested."""
    callers = [asyncio.ensure_future(reads.wait()) for _ in range(count)]
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    return callers


async def answered(*callers: asyncio.Task[None]) -> int:
    """Return how many of these reads are answered."""
    await asyncio.sleep(0)
    await asyncio.sleep(0)
    return sum(caller.done() and caller.exception() is None for caller in callers)


async def test_one_ticket_serves_all_callers_of_a_turn() -> None:
    tickets = Tickets()
    reads = Reads(tickets.ask)
    callers = await waiting(reads, 3)
    assert tickets.last == 1
    reads.confirmed([1], 10)
    reads.reached(9)
    assert await answered(*callers) == 0
    reads.reached(10)
    assert await answered(*callers) == 3


async def test_a_caller_that_comes_later_has_a_ticket_of_its_own() -> None:
    tickets = Tickets()
    reads = Reads(tickets.ask)
    (first,) = await waiting(reads)
    (late,) = await waiting(reads)
    reads.confirmed([1], 10)
    reads.reached(10)
    assert await answered(first) == 1
    assert await answered(late) == 0
    reads.confirmed([2], 11)
    reads.reached(11)
    assert await answered(late) == 1


async def test_unknown_tickets_are_ignored() -> None:
    tickets = Tickets()
    reads = Reads(tickets.ask)
    (caller,) = await waiting(reads)
    reads.confirmed([7], 1)
    reads.reached(1)
    assert await answered(caller) == 0
    reads.confirmed([7, 1], 1)
    reads.reached(1)
    assert await answered(caller) == 1


async def test_a_cancelled_caller_does_not_affect_the_others() -> None:
    tickets = Tickets()
    reads = Reads(tickets.ask)
    gone, caller = await waiting(reads, 2)
    gone.cancel()
    reads.confirmed([1], 1)
    reads.reached(1)
    assert await answered(caller) == 1


async def test_failed_callers_get_the_reason() -> None:
    tickets = Tickets()
    reads = Reads(tickets.ask)
    (ripening,) = await waiting(reads)
    reads.confirmed([1], 99)
    reads.reached(1)
    (asked,) = await waiting(reads)
    new = asyncio.ensure_future(reads.wait())
    await asyncio.sleep(0)
    reads.fail(NotServing("the disk of h1 is stalled"))
    for caller in (ripening, asked, new):
        with pytest.raises(NotServing, match="stalled"):
            await caller
