"""`sns probe` sends real writes, changes no data, and reports the longest pause."""

import asyncio
import contextlib
import json
from pathlib import Path
from typing import Any

import pytest

from tests.client.double import Cluster
from tests.waiting import until
from tinysns.cli.probing import probe
from tinysns.client import Client, Limits
from tinysns.client._links.timeout import Timeout

pytestmark = pytest.mark.seconds

PATIENT = Limits(deadline_seconds=60.0, connect_seconds=60.0)


async def test_a_pause_is_reported_and_no_data_changes(tmp_path: Path) -> None:
    file = tmp_path / "seen.json"

    async def answered(count: int) -> dict[str, float]:
        """Return the result once it has so many answers."""
        await until(lambda: file.exists() and json.loads(file.read_text())["answers"] >= count)
        return json.loads(file.read_text())

    async with Cluster() as cluster, Client(cluster.router_addresses, limits=PATIENT) as client:
        probing = asyncio.create_task(probe(client, file))
        before = await answered(3)
        cluster.hang_masters()
        await asyncio.sleep(0.6)  # an answer that is on its way may come in the middle
        cluster.resume_masters()
        after = await answered(int(before["answers"]) + 3)
        probing.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await probing
        assert after["longest_pause_ms"] >= 290
        assert after["failure"] == ""
        await client.session().login("ada")
        assert (await client.list("ada")).users == ("ada",)


async def test_an_outage_longer_than_the_deadline_of_a_write_is_one_pause(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Timeout, "calls_on_line", 1000)  # as on a long line, where a whole window can be in flight
    file = tmp_path / "seen.json"

    def seen(name: str) -> Any:
        return json.loads(file.read_text())[name] if file.exists() else 0

    short = Limits(deadline_seconds=0.02, connect_seconds=60.0)
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=short) as client:
        probing = asyncio.create_task(probe(client, file))
        await until(lambda: probing.done() or seen("answers") > 0)
        cluster.hang_masters()
        await until(lambda: probing.done() or "not answered earlier writes" in seen("failure"))
        await until(lambda: probing.done() or seen("longest_pause_ms") > 1000)  # fifty deadlines
        answers = seen("answers")
        cluster.resume_masters()
        await until(lambda: probing.done() or seen("answers") > answers)
        assert not probing.done()
        probing.cancel()
        await asyncio.wait((probing,))
