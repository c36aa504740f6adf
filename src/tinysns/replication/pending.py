"""The writes and reads that wait until this master has applied more of the log.

Every master answers its clients from its own applied log. No answer travels back from the leader, so none is lost with
the leader. The native member proposes each command until it is in the log, perhaps more than once. The session rule
(domain/writes.py) ensures that it takes effect once.

GAP and SESSION_EXPIRED are not stored, so copies of a command can get different outcomes. A copy that has overtaken
its predecessor gets one of them, although a later copy is executed. If its client saw that outcome after the success of
the predecessor, it would retry the write in a new session. So these two outcomes count only if they come from an entry
after a read barrier, and while the predecessor is not pending here.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable, Sequence

from tinysns.domain.writes import Answer, Effect, Outcome
from tinysns.runtime.tasks import result_of

Name = tuple[int, int]
"""(session, number)"""
_NOT_STORED = (Outcome.GAP, Outcome.SESSION_EXPIRED)


class Pending:
    """The pending commands, in the order of their first submission: for each session, that of its numbers.

    `barrier`: returns a future that is done once `settle` has seen all that was committed before the call.
    """

    def __init__(self, barrier: "Callable[[], asyncio.Future[None]]", propose_again: Callable[[Name], None]) -> None:
        self._barrier, self._propose_again = barrier, propose_again
        self._barriers: dict[Name, asyncio.Future[None]] = {}  # each was requested after the last call of `wait`
        self._encoded: dict[Name, bytes] = {}
        self._posts: set[Name] = set()  # those that were submitted as posts
        self.size_bytes = 0
        self._waiters: dict[Name, list[asyncio.Future[Answer]]] = {}

    def __contains__(self, name: Name) -> bool:
        return name in self._encoded

    def add(self, name: Name, encoded: bytes, *, is_post: bool = False) -> None:
        """Add a command. Call `wait` to get its answer."""
        self._encoded[name] = encoded
        self.size_bytes += len(encoded)
        if is_post:
            self._posts.add(name)

    def wait(self, name: Name) -> "asyncio.Future[Answer]":
        """Return a future for the answer to a pending command."""
        waiter: asyncio.Future[Answer] = asyncio.get_running_loop().create_future()
        self._waiters.setdefault(name, []).append(waiter)
        if self._barriers:
            self._barriers.pop(name, None)
        return waiter

    def names(self) -> list[Name]:
        return list(self._encoded)

    def encoded(self, names: Iterable[Name]) -> list[bytes]:
        """Return the encoded commands of those names that are still pending."""
        return [self._encoded[name] for name in names if name in self._encoded]

    def settle(self, effect: Effect) -> None:
        """Answer all waiters of this command, or propose it again if the answer may be stale."""
        name = effect.command.session, effect.command.number
        answer = effect.answer
        if answer.outcome in _NOT_STORED and name in self._encoded and self._may_be_stale(name):
            # If each copy replaced a barrier that is under way, two copies would keep each other from ever counting.
            if name not in self._barriers or self._barriers[name].done():
                barrier = self._barriers[name] = self._barrier()
                barrier.add_done_callback(lambda _: self._propose_again(name))
            return
        if answer.outcome is Outcome.INVALID_TARGET and name in self._posts:  # see domain.writes.refused_post
            answer = Answer(Outcome.NO_SPACE, answer.position)
        self._remove(name)
        for waiter in self._waiters.pop(name, ()):
            if not waiter.done():
                waiter.set_result(answer)

    def refuse(self, names: Iterable[Name], error: Exception) -> None:
        """Drop commands that could not be proposed, and fail their waiters.

        Some may be settled already, because they reached the log through another master.
        """
        for name in names:
            self._remove(name)
            self._fail(name, error)

    def fail_waiters(self, error: Exception) -> None:
        """Fail all waiters with `error`, which is indefinite.

        The commands stay pending, because a session must not have a gap.
        """
        for name in list(self._waiters):
            self._fail(name, error)

    def _may_be_stale(self, name: Name) -> bool:
        session, number = name
        has_passed_barrier = name in self._barriers and self._barriers[name].done()
        return (session, number - 1) in self._encoded or (name in self._waiters and not has_passed_barrier)

    def _remove(self, name: Name) -> None:
        if self._barriers:
            self._barriers.pop(name, None)
        self.size_bytes -= len(self._encoded.pop(name, b""))
        self._posts.discard(name)

    def _fail(self, name: Name, error: Exception) -> None:
        for waiter in self._waiters.pop(name, ()):
            if not waiter.done():
                waiter.set_exception(error)


class Reads:
    """Linearizable reads by read index (Raft thesis, 6.4), with one request for all reads of an event loop turn.

    After a read arrives, the leader confirms with a quorum that it still leads, and returns its commit index. This
    master answers the read when its own state has reached that index. No clock and no lease is involved.

    `ask()` requests a read index, and returns the ticket of the request. The native member repeats requests that may be
    lost. So a ticket is confirmed as soon as there is a leader.
    """

    def __init__(self, ask: Callable[[], int]) -> None:
        self._ask = ask
        self._batch: asyncio.Future[None] | None = None  # shared by all reads of this event loop turn
        self._asked: dict[int, asyncio.Future[None]] = {}  # by ticket, until it is confirmed
        # Confirmed reads, with the index that the state must reach.
        self._confirmed: deque[tuple[int, asyncio.Future[None]]] = deque()

    async def wait(self) -> None:
        """Wait until the state is new enough for a read that begins at this moment."""
        await result_of(self.barrier())

    def barrier(self) -> "asyncio.Future[None]":
        """Return the future that `wait` waits for. Others share it, so do not cancel it."""
        if self._batch is None:
            loop = asyncio.get_running_loop()
            self._batch = loop.create_future()
            loop.call_soon(self._ask_for_all)
        return self._batch

    def confirmed(self, tickets: Sequence[int], index: int) -> None:
        """Let the reads of these tickets continue when the state has reached `index`."""
        self._confirmed += [(index, self._asked.pop(ticket)) for ticket in tickets if ticket in self._asked]

    def reached(self, applied: int) -> None:
        """Let all reads continue that need no more than the index `applied`."""
        while self._confirmed and self._confirmed[0][0] <= applied:
            self._confirmed.popleft()[1].set_result(None)

    def fail(self, error: Exception) -> None:
        """Fail all waiting reads with `error`."""
        self._ask_for_all()  # include the reads of this turn; later reads start a new one
        for batch in (*self._asked.values(), *(batch for _, batch in self._confirmed)):
            batch.set_exception(error)
            batch.exception()  # without this, asyncio logs an error if all reads were cancelled
        self._asked.clear()
        self._confirmed.clear()

    def _ask_for_all(self) -> None:
        if self._batch is not None:
            self._asked[self._ask()], self._batch = self._batch, None
