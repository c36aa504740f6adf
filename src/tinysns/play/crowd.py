"""A crowd of clients that keep bob's timeline open, and how far the newest post has come."""

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from tinysns.client import Client, SnsError
from tinysns.play.users import FOLLOWER

_CLIENTS, _TIMELINES_OF_A_CLIENT = 10, 50


@dataclass(slots=True)
class Crowd:
    """The post at `position` has reached `reached` of the timelines, the last one at Unix time `reached_at`."""

    position: int
    timelines: int = _CLIENTS * _TIMELINES_OF_A_CLIENT
    reached: int = 0
    reached_at: float = 0.0

    async def read(self, new_client: Callable[[], Client]) -> None:
        """Read all posts after `position` until this is cancelled."""
        async with asyncio.TaskGroup() as group:
            for _ in range(_CLIENTS):
                group.create_task(self._run_client(new_client(), self.position))

    async def _run_client(self, client: Client, after_position: int) -> None:
        with suppress(SnsError):  # the page shows how many timelines are open, and why bob cannot read
            async with client, asyncio.TaskGroup() as group:
                for _ in range(_TIMELINES_OF_A_CLIENT):
                    group.create_task(self._read_timeline(client, after_position))

    async def _read_timeline(self, client: Client, after_position: int) -> None:
        with suppress(SnsError):  # as above
            async for post in client.timeline(FOLLOWER, after_position):
                if post.position > self.position:
                    self.position, self.reached = post.position, 0
                if post.position == self.position:
                    self.reached, self.reached_at = self.reached + 1, time.time()
