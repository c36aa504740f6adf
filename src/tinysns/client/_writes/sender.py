"""Send the writes of a session so that each takes effect exactly once and in order, whichever masters fail.

A session uses one link at a time, with several writes in flight. It has a task only while it looks for a link.

    stream ends, or answer is late   send all unanswered writes to the next master, in order and with the same numbers
    answer GAP                       send them again to the same master
    another leader is ready          wait for the answers, then move there: a standby would have to forward the writes

During an election, masters hold writes. Two masters may hold the same one, because it takes effect only once.
"""

import asyncio
import math
from collections import deque

from tinysns.client import results
from tinysns.client._links import timing
from tinysns.client._links.link import Link
from tinysns.client._links.masters import Masters
from tinysns.client._links.retrying import Tries, too_old
from tinysns.client._links.stream import Failure, OpenAgain
from tinysns.client._links.write_stream import WriteStream
from tinysns.client._writes.outbox import Item, Outbox
from tinysns.client.waits import Waiting
from tinysns.codec import command_to_wire
from tinysns.domain.positions import entry_of
from tinysns.domain.writes import Command
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1 import sns_pb2


class Sender:
    """Implements write_stream.Writer for one outbox. `try_seconds`: the longest silence while writes are in flight."""

    def __init__(
        self,
        masters: Masters,
        tasks: Tasks,
        outbox: Outbox,
        waiting: Waiting,
        try_seconds: float,
        token: str,
        *,
        is_one_of_many: bool,
    ) -> None:
        self.token, self.is_one_of_many, self.attempt = token, is_one_of_many, 0
        self.link: Link | None = None
        self.finding: asyncio.Task[None] | None = None
        self.progress = asyncio.Event()
        """It is set when a write leaves the outbox."""
        self._masters, self._tasks, self._outbox, self._waiting = masters, tasks, outbox, waiting
        self._try_seconds = try_seconds
        self._tries = Tries(masters, waiting)
        self._stream: WriteStream | None = None
        self._again = deque[Item]()  # in flight, but not sent in this attempt
        self._may_have_applied = False  # whether an earlier attempt may have carried the writes in flight
        self._failed_leader = 0, -math.inf  # its term, and when it has failed this session

    def wake(self) -> None:
        """Send the waiting writes."""
        if self.finding is not None:
            return
        if self._outbox.on_the_way:
            assert self._stream is not None
            self._stream.wake(self)
            return
        if leader := self._new_leader():
            self._tries.avoid.clear()
            self.link = leader
        if self.link is not None and self.link.ready:
            self._stream = self.link.writes(self.token)
            self._stream.wake(self)
        else:
            self._find(None)

    def close(self) -> None:
        self.attempt += 1
        self.link = self._stream = None
        self._again.clear()
        if self.finding is not None:
            self.finding.cancel()

    # -- called by the stream ------------------------------------------------------------------------------------------

    @property
    def try_seconds(self) -> float:
        return self._try_seconds * self._tries.backoff.timeout_factor

    def next_command(self, stream: WriteStream) -> sns_pb2.Command | None:
        outbox = self._outbox
        if stream is not self._stream:
            return None
        if self._again:
            item = self._again.popleft()
        elif not outbox.has_waiting or (outbox.on_the_way and self._new_leader()):
            return None
        elif (first := next(outbox.first_time(), None)) is not None:
            item = first
        else:
            self.progress.set()  # their callers may have given up
            return None
        return command_to_wire(Command(outbox.session, item.number, item.write, item.since))

    def on_answer(self, answer: sns_pb2.Answer) -> None:
        outbox = self._outbox
        self._tries.backoff.succeeded()
        self._masters.note_log_index(entry_of(answer.position))
        if outbox.answered(answer.number, results.decode_answer(answer), answer.detail):
            self._start_again()
        elif outbox.awaited:
            self._waiting.begin()
        self._may_have_applied &= outbox.on_the_way > 0
        self.progress.set()
        if self._again or outbox.has_waiting:
            self.wake()

    def on_end(self, stream: WriteStream, error: Failure | OpenAgain) -> None:
        if stream is not self._stream:
            return
        self._stream = None
        if not isinstance(error, OpenAgain) and (refusal := too_old(error)) and not self._may_have_applied:
            self._outbox.refuse(refusal)
            self.progress.set()
        self._may_have_applied = self._outbox.on_the_way > 0
        if len(self._outbox):
            self._find(error)

    # -- finding a link ------------------------------------------------------------------------------------------------

    def _new_leader(self) -> Link | None:
        """Return the link to the leader, if the session should move there."""
        if (leader := self._masters.leader) is None or leader is self.link or self.link is None:
            return None
        term, failed_at = self._failed_leader
        is_avoided = term == self._masters.route.term and _now() < failed_at + timing.AVOID_LEADER_SECONDS
        return None if is_avoided else leader

    def _start_again(self) -> None:
        self.attempt += 1
        self._again = deque(self._outbox.again())

    def _find(self, error: Failure | OpenAgain | None) -> None:
        link, self.link, self._stream = self.link, None, None
        self.finding = self._tasks.start("find a master for a session", self._continue(link, error))

    async def _continue(self, link: Link | None, error: Failure | OpenAgain | None) -> None:
        if link is not None and error is not None and not isinstance(error, OpenAgain):
            if link is self._masters.leader:
                self._failed_leader = self._masters.route.term, _now()
            await self._tries.failed(link, error)
            link = None
        if link is None or not link.ready:
            link = await self._masters.pick(self._tries.avoid)
        self.link, self.finding = link, None
        self._start_again()
        self._stream = link.writes(self.token)
        self._stream.wake(self)


def _now() -> float:
    return asyncio.get_running_loop().time()
