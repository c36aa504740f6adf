"""Linearizable reads by read index (Raft thesis, 6.4), with one request for all reads of an event loop turn.

After a read arrives, the leader confirms with a quorum that it still leads, and returns its commit index. This master
answers the read when its own state has reached that index. No clock and no lease is involved. The native member repeats
requests that may be lost. So a ticket is confirmed as soon as there is a leader.
"""

import asyncio
from collections import deque
from collections.abc import Callable, Sequence


class Reads:
    """The read barriers of one member. `ask()` requests a read index, and returns the ticket of the request."""

    def __init__(self, ask: Callable[[], int]) -> None:
        self._ask = ask
        self._turn: asyncio.Future[None] | None = None  # shared by all reads of this event loop turn
        self._asked: dict[int, asyncio.Future[None]] = {}  # by ticket, until it is confirmed
        # Confirmed reads, with the index that the state must reach.
        self._ripening: deque[tuple[int, asyncio.Future[None]]] = deque()

    async def wait(self) -> None:
        """Wait until the state is new enough for a read that begins at this moment."""
        if self._turn is None:
            loop = asyncio.get_running_loop()
            self._turn = loop.create_future()
            loop.call_soon(self._ask_for_all)
        await asyncio.shield(self._turn)

    def confirmed(self, tickets: Sequence[int], index: int) -> None:
        """Let the reads of these tickets continue when the state has reached `index`."""
        self._ripening += [(index, self._asked.pop(ticket)) for ticket in tickets if ticket in self._asked]

    def reached(self, applied: int) -> None:
        """Let all reads continue that need no more than the index `applied`."""
        while self._ripening and self._ripening[0][0] <= applied:
            self._ripening.popleft()[1].set_result(None)

    def fail(self, error: Exception) -> None:
        """Fail all waiting reads with `error`."""
        self._ask_for_all()  # include the reads of this turn; later reads start a new one
        for turn in (*self._asked.values(), *(turn for _, turn in self._ripening)):
            turn.set_exception(error)
            turn.exception()  # without this, asyncio logs an error if all readers were cancelled
        self._asked.clear()
        self._ripening.clear()

    def _ask_for_all(self) -> None:
        if self._turn is not None:
            self._asked[self._ask()], self._turn = self._turn, None
