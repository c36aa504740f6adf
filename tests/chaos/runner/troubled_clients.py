"""Clients that fail. Their processes import only this module, which is quicker than that of their tests."""

import contextlib

from chaos.traffic.recorded_client import RecordedClient
from tinysns.client import SnsError


class Broken(RecordedClient):
    async def prepare(self) -> None:
        pass

    async def work(self) -> None:
        raise KeyError("a bug")


class Careless(Broken):
    async def work(self) -> None:
        with contextlib.suppress(Exception):  # like a task that nothing awaits before the end of the run
            self.record("got")
        await self.stopped


class Refused(Broken):
    async def work(self) -> None:
        raise SnsError("refused")
