"""The probe: the writer whose posts measure the downtime. It has one post in flight, so it never waits for itself."""

import asyncio
import contextlib
import itertools

from chaos.records.history import text_of
from chaos.traffic.library_clients import LibraryUser
from chaos.traffic.recorded_client import QUICK_SECONDS
from tinysns.client import SnsError
from tinysns.client.low_level import writes_of
from tinysns.domain.writes import Post

_RESTING_SECONDS = 0.1  # at other times, when quick posts would only take CPU time


class Probe(LibraryUser):
    _is_quick = False

    async def set_quick(self, is_quick: bool) -> None:
        """Change the pace, from the next post on."""
        self._is_quick = is_quick

    async def work(self) -> None:
        self.record("writer", run=self.run, author=self.user)
        for number in itertools.count(1):
            if self.stopped.done():
                return
            is_quick = self._is_quick  # a post that a fault holds up is followed at once, however long it takes
            await self._post(number)
            await asyncio.sleep(QUICK_SECONDS if is_quick else _RESTING_SECONDS)  # keeps the pace

    async def _post(self, number: int) -> None:
        while not await self.has_room():
            if self.stopped.done():
                return
        self.record("invoke", n=number)
        answer = writes_of(self.session).submit(Post(self.user, (text_of(self.run, self.user, number),)))
        with contextlib.suppress(SnsError):  # `record_answer` reads it from the future
            await answer
        self.record_answer(number, answer)
