"""`sns post USER -` reports its progress after any failure."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from tests.client.conftest import PATIENT
from tests.client.double import Cluster
from tinysns.cli.lines import Line
from tinysns.cli.posting import post_lines
from tinysns.client import Client, SnsError
from tinysns.domain.writes import SESSION_WINDOW


async def test_the_last_posted_line_is_known_even_with_a_full_window(
    capsys: pytest.CaptureFixture[str],
) -> None:
    full = asyncio.Event()
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=PATIENT) as client:
        session = client.session()
        await session.login("ada")

        async def lines() -> AsyncIterator[list[Line]]:
            yield [Line(n, "good") for n in (1, 2, 3)]
            (posts,) = set(client._queues) - {session._writes}
            await posts.drain()  # they are answered
            cluster.hang_masters()
            for number in range(4, 4 + SESSION_WINDOW):
                yield [Line(number, "late")]
            full.set()
            yield [Line(4 + SESSION_WINDOW, "waits for room")]

        posting = asyncio.create_task(post_lines(client, "ada", lines()))
        await full.wait()
        posting.cancel()
        with pytest.raises(asyncio.CancelledError):
            await posting
        cluster.resume_masters()
    said = "posted: 3, up to line 3; lines 4 to 68 may have been posted"
    assert said in capsys.readouterr().err


async def test_the_last_posted_line_is_known_if_a_full_window_is_refused() -> None:
    """As on full disks: the first refusal makes room for one more batch, before the command notices it."""
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=PATIENT) as client:
        session = client.session()
        await session.login("ada")
        cluster.invalid_text = "refused"

        async def lines() -> AsyncIterator[list[Line]]:
            yield [Line(n, "good") for n in (1, 2, 4)]
            (posts,) = set(client._queues) - {session._writes}
            await posts.drain()
            for number in range(6, 6 + 2 * SESSION_WINDOW):
                yield [Line(number, "refused")]

        with pytest.raises(SnsError, match=r"posted: 3, up to line 4; continue with line 6$"):
            await post_lines(client, "ada", lines())
