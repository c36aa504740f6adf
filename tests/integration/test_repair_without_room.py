"""A master with a corrupt database, on a real disk that is too full for a snapshot."""

import os
import re
from contextlib import ExitStack

import pytest

from tests import waiting
from tests.advice import faults
from tests.integration.checks import digests_agree
from tests.integration.test_repair import database_of, explanation, flip, repaired, start_with_posts, take_alarms
from tests.integration.trusting_master import TRUSTING_MASTER
from tests.replication import bad_disks
from tinysns.domain.problems import Code
from tinysns.storage.layout import INCOMING
from tinysns.storage.recovery import log_of

pytestmark = [pytest.mark.cluster, pytest.mark.root, pytest.mark.usefixtures("as_deployed")]


@pytest.mark.parametrize("case", ["a wrong header", "an emptied file", "a kill during the transfer"])
async def test_a_master_without_room_for_the_snapshot_says_so_and_votes_until_it_has_room(
    make_service, monkeypatch, case
):
    monkeypatch.setattr(bad_disks, "DISK_BYTES", 256 << 20)
    service = await start_with_posts(make_service, 3, run_master=TRUSTING_MASTER)
    async with service.client() as client:
        await client.user("ann").post_all(["x" * 60_000] * 700)
    await digests_agree(service)
    with faults.on_small_disk(service, "h2") as disk:
        with ExitStack() as full:
            with faults.switched_off(service, "h2"):
                file = database_of(service, "h2")
                log_of(file).unlink(missing_ok=True)
                os.truncate(file, 0) if case == "an emptied file" else flip(file, 0)
                full.enter_context(disk.filled(but_bytes=36 << 20))
                if case == "a kill during the transfer":
                    file.parent.with_name(INCOMING).mkdir()
                    (file.parent.with_name(INCOMING) / file.name).write_bytes(bytes(20 << 20))

            async def needed_mib() -> int:
                cause = (await explanation(service, "h2", Code.DISK_FULL))["cause"]
                return int(found[1]) if (found := re.search(r"its repair needs (\d+) MiB", cause)) else 0

            assert await waiting.until(needed_mib, "h2 says what it needs", 30, pause_seconds=0.2) > 40
            with faults.switched_off(service, "h1"):
                async with service.client() as client:
                    await client.user("ann").post("h2 has acknowledged this")
            assert database_of(service, "h2") == file
        await repaired(service, "h2")
        await digests_agree(service)
    assert take_alarms(service) == {"h2"}
