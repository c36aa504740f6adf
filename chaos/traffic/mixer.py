"""A mixer: a user who follows and unfollows authors all the time in two sessions, while every master lists the follows.

Each call and its result are recorded for checks/follows.py. The masters are asked in turn and directly, because each of
them must return the newest list, even if it does not lead.
"""

import asyncio
import itertools
import random
from collections.abc import Sequence

import grpc

from chaos.history import Recorder, Result
from chaos.traffic.orders import CLIENT_LIMITS, Orders
from tinysns.client import Client, Definite, Session, SnsError, calls
from tinysns.domain.writes import Follow, Outcome, Unfollow
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1 import sns_pb2

_SESSIONS = 2
_EVERY_SECONDS = 0.2  # between the calls of each session, and between lists
_LIST_SECONDS = 2.0


class Mixer:
    """One user, with the sessions that change the follows and the task that lists them."""

    def __init__(self, user: str, authors: Sequence[str], recorder: Recorder) -> None:
        self._user, self._authors, self._recorder = user, authors, recorder
        self._numbers = itertools.count(1)
        self._stopped = asyncio.Event()

    async def mix(self, routers: Sequence[str], masters: Sequence[str], orders: Orders) -> None:
        """Change follows from `go` until `stop`, then wait for the last answers. Raises SnsError, Abandoned."""
        async with Client(routers, limits=CLIENT_LIMITS) as client:
            await client.session().login(self._user)
            orders.send("ready")
            await orders.wait_for("go")
            changes = [self._change(client.session(), random.Random(seed)) for seed in range(_SESSIONS)]
            await orders.run_until_stop(self._stopped, *changes, self._list(masters))

    async def _change(self, session: Session, chance: random.Random) -> None:
        while not self._stopped.is_set():
            author = chance.choice(self._authors)
            number, follows = next(self._numbers), chance.random() < 0.5
            self._recorder.write("invoke", n=number, call="follow" if follows else "unfollow", author=author)
            try:
                answer = await session.submit((Follow if follows else Unfollow)(self._user, author))
            except Definite as e:
                self._recorder.write(Result.FAIL, n=number, why=str(e))
            except SnsError as e:
                self._recorder.write(Result.UNKNOWN, n=number, why=str(e))
            else:
                changed = answer.outcome is Outcome.DONE
                self._recorder.write(Result.OK, n=number, changed=changed, p=answer.position)
            await asyncio.sleep(_EVERY_SECONDS)  # keeps the pace

    async def _list(self, masters: Sequence[str]) -> None:
        channels = {master: open_channel(master) for master in masters}
        try:
            for master in itertools.cycle(masters):
                if self._stopped.is_set():
                    return
                number = next(self._numbers)
                self._recorder.write("invoke", n=number, call="list", master=master)
                try:
                    request = sns_pb2.ListRequest(user=self._user)
                    reply = await calls.list_users(channels[master])(request, timeout=_LIST_SECONDS)
                except grpc.aio.AioRpcError as e:
                    self._recorder.write(Result.FAIL, n=number, why=e.code().name)
                else:
                    self._recorder.write(Result.OK, n=number, follows=" ".join(reply.following))
                await asyncio.sleep(_EVERY_SECONDS)  # keeps the pace
        finally:
            await asyncio.gather(*(channel.close() for channel in channels.values()))
