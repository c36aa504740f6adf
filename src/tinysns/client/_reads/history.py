"""A timeline that ends after the existing posts. Like a page, it is balanced by load, and hedged while it is late."""

import asyncio
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass

from tinysns.client._links.balancer import Attempt
from tinysns.client._links.hedges import Cancel, Race
from tinysns.client._links.link import Link
from tinysns.client._links.retry import Work, is_final, is_shed
from tinysns.client._links.stream import Failure, OpenAgain
from tinysns.client._links.timeline_stream import End, OpenTimeline
from tinysns.client._links.timeout import sent_seconds
from tinysns.client._reads.timeline import State, Subscription
from tinysns.client.errors import Definite
from tinysns.wire.v1.sns_pb2 import Posts


class History(Subscription):
    """A hedge asks for the same posts as the first master. If it wins, the history continues as after a failover."""

    _attempt: Attempt
    _race: Race
    _winner: Link | None = None  # of the last race; the balancer would return to a slow replica if it is the only one

    def on_message(self, timeline: OpenTimeline, raw: bytes, message: Posts) -> None:
        self._attempt.note_response()
        self._race.restart()
        super().on_message(timeline, raw, message)

    async def _pick(self) -> Link:
        winner, self._winner = self._winner, None
        if winner is not None and winner.takes(Work.TIMELINE):
            return winner
        return await (super()._pick() if self._only else self._picker.pick_for_read(Work.TIMELINE, self._waiting))

    async def _note_failure(self, failure: Failure) -> Link | None:
        has_deadline = sent_seconds(self._deadline) is not None
        return await self._picker.reroute(Work.TIMELINE, self._link, failure, self._only, has_deadline=has_deadline)

    def _become_receiving(self, link: Link) -> None:
        super()._become_receiving(link)
        on_link = self._on_link
        self._attempt = on_link.enter_context(closing(self._picker.balancer.begin(link.load)))
        self._race = on_link.enter_context(closing(self._picker.race(Work.TIMELINE, link, self._hedge, self._only)))

    def _hedge(self, link: Link) -> Cancel:
        on_link = ExitStack()
        attempt = on_link.enter_context(closing(self._picker.balancer.begin(link.load)))
        self._open(link, on_link, _Hedge(self, link, attempt, on_link))
        return on_link.close

    def on_hedge_message(self, link: Link, timeline: OpenTimeline, raw: bytes, message: Posts) -> None:
        if self.state is State.RECEIVING:
            self._race.note_winner(link)
            super().on_message(timeline, raw, message)
            self._on_link.close()  # at once: the first master may have chosen another start for `newest`
            if self.state is State.RECEIVING:
                self._winner = link
                self._become_moving()

    def on_hedge_end(self, link: Link, end: Failure | None) -> None:
        if self.state is State.RECEIVING:
            self._race.note_winner(link)
            self._timeline.end(end)


@dataclass(frozen=True, slots=True)
class _Hedge:
    """Receives a history from a further master. If that one fails, the history only waits for the others."""

    history: History
    link: Link
    attempt: Attempt
    on_link: ExitStack

    def on_message(self, timeline: OpenTimeline, raw: bytes, message: Posts) -> None:
        self.attempt.note_response()
        self.history.on_hedge_message(self.link, timeline, raw, message)

    def on_end(self, end: End) -> None:
        if isinstance(end, (Definite, OpenAgain)):  # the client stops
            return
        if end is None or is_final(end):
            self.history.on_hedge_end(self.link, end)
        else:
            self.link.load.note_failure(was_shed=is_shed(end))
            with suppress(RuntimeError):  # the garbage collector ends the streams of a client that was not closed
                asyncio.get_running_loop().call_soon(self.on_link.close)  # the stream may be iterating
