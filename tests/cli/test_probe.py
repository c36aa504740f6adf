"""`sns probe` sends real writes, changes no data, and reports the longest pause."""

import asyncio
import contextlib
import json
from pathlib import Path

from tests.client.double import Cluster
from tinysns.cli.probing import probe
from tinysns.client import Client, Limits
from tinysns.local.local_cluster import until


async def test_a_pause_is_reported_and_no_data_changes(tmp_path: Path) -> None:
    file = tmp_path / "seen.json"

    def told() -> dict[str, float]:
        found: dict[str, float] = json.loads(file.read_text())
        return found

    async def answered(count: int) -> dict[str, float]:
        """What was told once there were so many answers."""

        async def enough() -> bool:
            return file.exists() and told()["answers"] >= count

        await until(enough, f"{count} answers")
        return told()

    async with Cluster() as cluster, Client(cluster.router_addresses) as client:
        probing = asyncio.create_task(probe(client, file))
        before = await answered(3)
        for master in cluster.masters:
            master.hang()
        await asyncio.sleep(0.6)  # an answer that is on its way may come in the middle
        for master in cluster.masters:
            master.resume()
        after = await answered(int(before["answers"]) + 3)
        probing.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await probing
        assert after["longest_pause_ms"] >= 290
        assert after["failure"] == ""
        await client.session().login("ada")
        assert (await client.list("ada")).users == ("ada",)


async def test_it_goes_on_behind_an_outage_of_any_length(tmp_path: Path) -> None:
    file = tmp_path / "seen.json"
    impatient = Limits(deadline_seconds=0.02)
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=impatient) as client:
        for master in cluster.masters:
            master.hang()
        probing = asyncio.create_task(probe(client, file))

        async def full() -> bool:
            return probing.done() or (file.exists() and "not answered earlier writes" in file.read_text())

        async def answered() -> bool:
            return probing.done() or json.loads(file.read_text())["answers"] > 0

        await until(full, "a window full of writes that nobody answers")
        for master in cluster.masters:
            master.resume()
        await until(answered, "an answer")
        assert not probing.done()
        probing.cancel()
        await asyncio.wait((probing,))
