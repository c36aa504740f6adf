"""The mixers: users who follow and unfollow the writers all the time, while a second process reads their timeline."""

import asyncio
import itertools
import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import grpc

from chaos.records.history import Result, read_receiver
from chaos.traffic.launcher import Launcher, problems_of
from chaos.traffic.library_clients import READ_SECONDS, LibraryUser, LiveFollower, reread
from tinysns.client import Session, SnsError
from tinysns.client.low_level import writes_of
from tinysns.domain.writes import Follow, Outcome, Unfollow
from tinysns.rpc import calls
from tinysns.wire.v1 import sns_pb2

_MIXER_SESSIONS = 2


@dataclass
class Mixer(LibraryUser):
    """Follows and unfollows authors all the time in two sessions. After a change, a master lists the follows."""

    authors: Sequence[str]
    masters: Sequence[str]
    every_seconds = 0.2  # between the calls of each session

    async def work(self) -> None:
        self.record("mixer", user=self.user)
        self._numbers = itertools.count(1)
        changes = [self._change(self.client.session(), random.Random(seed)) for seed in range(_MIXER_SESSIONS)]
        await asyncio.gather(*changes, self._list())

    async def _change(self, session: Session, chance: random.Random) -> None:
        while not self.stopped.done():
            author = chance.choice(self.authors)
            number, follows = next(self._numbers), chance.random() < 0.5
            self.record("invoke", n=number, call="follow" if follows else "unfollow", author=author)
            try:
                answer = await writes_of(session).submit((Follow if follows else Unfollow)(self.user, author))
            except SnsError as e:
                self.record_error(number, e)
            else:
                self.record(Result.OK, n=number, changed=answer.outcome is Outcome.DONE, p=answer.position)
                if answer.outcome is Outcome.DONE:
                    self._written.set()
            await asyncio.sleep(self.every_seconds)  # keeps the pace

    async def _list(self) -> None:
        request = sns_pb2.ListRequest(user=self.user)
        async for master, channel in self.masters_after_writes(self.masters):
            number = next(self._numbers)
            self.record("invoke", n=number, call="list", master=master)
            try:
                reply = await calls.list_users(channel)(request, timeout=READ_SECONDS)
            except grpc.aio.AioRpcError as e:
                self.record(Result.FAIL, n=number, why=e.code().name)
            else:
                self.record(Result.OK, n=number, follows=" ".join(reply.following))


class Mixers:
    """The mixers of a run, as the runner controls them. `timelines` has the reading process of each of `clients`."""

    def __init__(self, launcher: Launcher, count: int, authors: Sequence[str], masters: Sequence[str]) -> None:
        self._launcher = launcher
        self.clients = [launcher.launch("mixer", number, Mixer, authors, masters) for number in range(1, count + 1)]
        self.timelines = [
            launcher.launch("live", number, LiveFollower, (), "", user=mixer.user)
            for number, mixer in enumerate(self.clients, 1)
        ]

    def finish_timelines(self) -> Iterator[str]:
        """Read the stored timeline of each mixer, and let its open one reach the same post. Yield what went wrong."""
        for number, live in enumerate(self.timelines, 1):
            stored = self._launcher.history(f"mixed-{number}")
            if problem := reread(stored, self._launcher.routers, live.user, ""):
                yield problem
            last = max((delivery.position for delivery in read_receiver(stored).deliveries), default=0)
            yield from problems_of([live.submit(LiveFollower.finish, last)])
