"""The commands that were submitted to this master, and that it has not applied yet.

Every master answers its clients from its own applied log. No answer travels back from the leader, so none is lost with
the leader. The native member proposes each command until it is in the log, perhaps more than once. The session rule
(domain/writes.py) ensures that it takes effect once.
"""

import asyncio
from collections.abc import Iterable

from tinysns.domain.writes import Answer, Effect, Outcome

Name = tuple[int, int]
"""(session, number)"""


class Pending:
    """The pending commands, in the order of their first submission: for each session, that of its numbers."""

    def __init__(self) -> None:
        self._encoded: dict[Name, bytes] = {}
        self.size_bytes = 0
        self._waiters: dict[Name, list[asyncio.Future[Answer]]] = {}

    def __contains__(self, name: Name) -> bool:
        return name in self._encoded

    def add(self, name: Name, encoded: bytes) -> None:
        """Add a command. Call `wait` to get its answer."""
        self._encoded[name] = encoded
        self.size_bytes += len(encoded)

    def wait(self, name: Name) -> "asyncio.Future[Answer]":
        """Return a future for the answer to a pending command."""
        waiter: asyncio.Future[Answer] = asyncio.get_running_loop().create_future()
        self._waiters.setdefault(name, []).append(waiter)
        return waiter

    def names(self) -> list[Name]:
        return list(self._encoded)

    def encoded(self, names: Iterable[Name]) -> list[bytes]:
        """Return the encoded commands of those names that are still pending."""
        return [self._encoded[name] for name in names if name in self._encoded]

    def settle(self, effect: Effect) -> bool:
        """Answer all waiters of this command.

        Return False if the command reached the log before its predecessors in the session, which are pending here. It
        then has to be proposed again, and no waiter gets an answer.
        """
        name = session, number = effect.command.session, effect.command.number
        answer = effect.answer
        if answer.outcome is Outcome.GAP and name in self._encoded:
            lost = range(answer.expected, number)
            if lost and all((session, n) in self._encoded for n in lost):
                return False
        self.size_bytes -= len(self._encoded.pop(name, b""))
        for waiter in self._waiters.pop(name, ()):
            if not waiter.done():
                waiter.set_result(answer)
        return True

    def refuse(self, names: Iterable[Name], error: Exception) -> None:
        """Drop commands that could not be proposed, and fail their waiters.

        Some may be settled already, because they reached the log through another master.
        """
        for name in names:
            self.size_bytes -= len(self._encoded.pop(name, b""))
            self._fail(name, error)

    def fail_waiters(self, error: Exception) -> None:
        """Fail all waiters with `error`, which is indefinite.

        The commands stay pending, because a session must not have a gap.
        """
        for name in list(self._waiters):
            self._fail(name, error)

    def _fail(self, name: Name, error: Exception) -> None:
        for waiter in self._waiters.pop(name, ()):
            if not waiter.done():
                waiter.set_exception(error)
