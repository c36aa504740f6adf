"""The logs on the cards of the playground. It reads them as an operator, and only while a page is open."""

import asyncio
from collections.abc import Sequence

from tinysns.lessons.log_tail import LogTail, Row, aligned_rows
from tinysns.local.local_cluster import LocalCluster
from tinysns.runtime.tasks import Tasks


class Logs:
    """A master that does not answer keeps the rows of its last answer."""

    def __init__(self, cluster: LocalCluster, tasks: Tasks) -> None:
        self._cluster = cluster
        self._tails = {name: LogTail() for name in cluster.names}
        self._wanted = {name: asyncio.Event() for name in cluster.names}
        for name in cluster.names:
            tasks.start(f"log of {name}", self._read(name))

    def refresh(self) -> None:
        for wanted in self._wanted.values():
            wanted.set()

    def drop_replaced(self) -> None:
        for tail in self._tails.values():
            tail.drop_replaced()

    def rows(self, known_texts: Sequence[str]) -> dict[str, list[Row]]:
        return aligned_rows(self._tails, known_texts)

    async def _read(self, name: str) -> None:
        async with self._cluster.to_master(self._cluster.masters[name]) as channel:
            while await self._wanted[name].wait():
                self._wanted[name].clear()
                await self._tails[name].read(channel)
