"""Decide when sessions send their abandoned writes again. No IO and no clock.

A write is *abandoned* if it is in flight, and no caller waits for its session. Only an answered write proves that a
master serves. So one session tries for all, and the others wait in line without a task or timer. Each answer to any
write of the client lets two of them go: thousands need a few round trips, and stop when their master is overloaded.

Invariant: while sessions wait in line, at least one has its turn.
"""

from collections import OrderedDict
from typing import Protocol

_TURNS_PER_ANSWER = 2


class Resender(Protocol):
    """A session with abandoned writes."""

    def on_turn(self) -> None: ...

    def close(self) -> None: ...


class Resends:
    """The sessions of one client that have abandoned writes. It keeps the writes of those that the program drops."""

    def __init__(self) -> None:
        self._with_turn = set[Resender]()
        self._line = OrderedDict[Resender, None]()
        self._is_closed = False

    def __contains__(self, session: Resender) -> bool:
        return session in self._with_turn or session in self._line

    def ask_for_turn(self, session: Resender) -> None:
        """Call `on_turn` when this session may make one attempt. An earlier turn of it ends."""
        if self._is_closed:
            return session.close()
        self._with_turn.discard(session)
        self._line[session] = None
        if not self._with_turn:
            self._line.move_to_end(session, last=False)  # it keeps trying, so that the others are not sent in vain
            self._give_turn()

    def leave(self, session: Resender) -> None:
        self._line.pop(session, None)
        self._with_turn.discard(session)
        if self._line and not self._with_turn:
            self._give_turn()

    def note_answer(self) -> None:
        if self._line:
            for _ in range(min(_TURNS_PER_ANSWER, len(self._line))):
                self._give_turn()

    def close(self) -> None:
        self._is_closed = True
        sessions = (*self._with_turn, *self._line)
        self._line.clear()
        for session in sessions:
            session.close()

    def _give_turn(self) -> None:
        session, _ = self._line.popitem(last=False)
        self._with_turn.add(session)
        session.on_turn()
