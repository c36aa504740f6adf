"""The logs of the hosts in a lesson, and the states of them that its steps wait for."""

from collections.abc import Mapping, Sequence

import grpc

from tinysns.lessons.log_tail import EntryState, LogTail, Row, aligned_rows
from tinysns.local.local_cluster import until


class SceneLogs:
    """Shows the entries from `first_index` on. `channels`: of an operator, by host."""

    def __init__(self, channels: Mapping[str, grpc.aio.Channel], first_index: int) -> None:
        self._channels = channels
        self._tails = {host: LogTail(first_index - 1) for host in channels}

    async def read(self, known_texts: Sequence[str]) -> dict[str, list[Row]]:
        """Return the rows of each host. A killed one has those of its last answer."""
        for host in self._tails:
            await self._read(host)
        return aligned_rows(self._tails, known_texts)

    async def count_posts(self, host: str) -> int:
        """Return the number of posts in a log, without retries."""
        await self._read(host)
        return sum(row.kind == "post" for row in self._tails[host].rows(()))

    async def wait_for_post(self, host: str) -> None:
        await until(lambda: self.count_posts(host), f"{host} has the post in its log")

    async def wait_until_equal(self, *hosts: str, after_term: int = 0) -> None:
        """Wait until the logs of these hosts end with the same committed entry, of a term after this one."""

        async def are_equal() -> bool:
            first, *others = [(await self._read(host))[-1:] for host in hosts]
            is_final = any(row.state is EntryState.COMMITTED and row.term > after_term for row in first)
            return is_final and all(other == first for other in others)

        await until(are_equal, f"{', '.join(hosts)} have the same log")

    def is_committed(self, text: str) -> bool:
        """Return whether the last read has found this post committed on any host."""
        rows = (row for tail in self._tails.values() for row in tail.rows([text]))
        return any(row.text == text and row.state is EntryState.COMMITTED for row in rows)

    async def _read(self, host: str) -> list[Row]:
        tail = self._tails[host]
        return tail.rows(()) if await tail.read(self._channels[host]) else []
