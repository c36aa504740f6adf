"""G7: damage that a master cannot repair by itself. It does not serve, and its operator learns why and what to run."""

import asyncio
import json
import os
import re
import subprocess
import sys
from collections.abc import Callable

import pytest

from tests import waiting
from tests.direct import urlopen
from tests.integration.checks import compared_again
from tests.integration.options import UNPATCHED
from tests.storage.edits import EDITS, edit
from tinysns.cli import why
from tinysns.cli.status_table import problem_lines
from tinysns.domain.advice import Place
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.operators import status
from tinysns.replication.snapshot_fetcher import fetch
from tinysns.runtime.settings import MasterSettings, load
from tinysns.storage.layout import database_in_force

pytestmark = [pytest.mark.cluster, pytest.mark.usefixtures("as_deployed")]

TEXT = "a post that rots"


async def until_explained(service: LocalCluster, host: str, cause: str) -> None:
    command = f"run ansible-playbook playbooks/replace.yml -e replace_host={host} -e replace_discard=yes"

    async def explained() -> bool:
        problems = problem_lines(await status.cluster_status(service.routers), Place.DEPLOYED).splitlines()
        known = await asyncio.to_thread(why.look, service.folder / host)
        told = [name for name, sentence in why.lines(known) if command in sentence.partition("dmesg")[2]]
        return told == ["next"] and any(cause in s and command in s for s in problems)

    await until(explained, "`sns status` and `sns why` say what to do")


async def test_a_damaged_entry_is_explained_by_status_and_why_and_tried_again_slowly(
    make_service: Callable[..., LocalCluster],
) -> None:
    service = make_service(3, **UNPATCHED)  # the slave must back off
    service.start()
    await service.ready()
    leader = await service.leader()
    host = next(name for name in service.names if name != leader)
    async with service.client() as client:
        session = client.session()
        await session.login("ann")
        for text in ("before", TEXT, "behind"):
            await session.post("ann", [text])
        assert await asyncio.to_thread(service.stop_slave, host) == 0
        (log,) = (service.folder / host / "data/log").glob("*.raftlog")
        log.write_bytes(log.read_bytes().replace(TEXT.encode(), TEXT.replace("rots", "rotz").encode()))
        service.revive(host)

        async def waits_long() -> bool:
            return (await status.slave_state(service.slaves[host])).next_start_in_seconds > 3

        await until_explained(service, host, "the log is damaged")
        await until(waits_long, "it is not tried again and again")
        await session.post("ann", ["the others go on"])


@pytest.mark.tier("main")
@pytest.mark.parametrize("host", ["h1", "h4"])  # a voter that may lead, and a read replica
async def test_an_edited_database_is_named_everywhere_and_is_no_source(
    make_service: Callable[..., LocalCluster], host: str
) -> None:
    service = make_service(3, readers=1, metrics=True)
    service.start()
    await service.ready()

    async def sns(*words: object) -> "subprocess.CompletedProcess[str]":
        command = sys.executable, "-m", "tinysns.cli", *map(str, words)
        environment = os.environ | {"SNS_CONFIG": str(service.folder / host / "client.toml")}
        return await asyncio.to_thread(subprocess.run, command, env=environment, capture_output=True, text=True)

    async with service.client() as client:
        ann, bob = client.user("ann"), client.user("bob")
        await ann.login(), await bob.login(), await bob.follow("ann"), await ann.post("pay 100")
        await client.history("bob", only=[service.client_masters[host]])
        await compared_again(service, *service.names)
        edit(database_in_force(service.folder / host / "data/state"), EDITS["posts"])
        await until_explained(service, host, f"the data of {host} differs from that of a majority")
        await waiting.until(lambda: [*(service.folder / host).glob("data/state/*/sns.db-differs")])
        await ann.post("the others go on")
        pages = await asyncio.gather(*(client.timeline_page("bob", forwards=True) for _ in range(64)))
        assert {tuple(post.text for post in page.posts) for page in pages} == {("pay 100", "the others go on")}

    table, as_json, backup = await asyncio.gather(
        sns("status"), sns("status", "--json"), sns("backup", service.folder / "backup.db")
    )
    assert re.search(rf"{host} +master .* wrong data (?s:.*)comparison of the data ended \d+s ago\.", table.stdout)
    found = json.loads(as_json.stdout)
    assert (as_json.returncode, found["problem_codes"]) == (3, ["data_differs"])
    assert (found["voters_healthy"], found["spare_voters"]) == (True, 1)
    assert (backup.returncode, "differs" in backup.stderr, [*service.folder.glob("*.db")]) == (1, True, [])
    metrics = f"http://{service.hosts[host].metrics['master']}/metrics"
    with await asyncio.to_thread(urlopen, metrics) as response:
        assert re.search(rf'_data_differs\{{master="{host}",table="posts",.*\}} 1.0', response.read().decode())
    settings = load(service.folder / "h2/master.toml", MasterSettings)
    sources, reasons = [member for member in settings.members if member.name == host], asyncio.Queue()
    cluster_id = found["masters"][0]["cluster_id"]
    fetching = asyncio.ensure_future(fetch(settings, sources, cluster_id, 1, pytest.fail, reasons.put_nowait))
    while not (reason := await reasons.get()):
        assert not fetching.done()
    fetching.cancel()
    assert reason == f"the data of {host} differs from that of other masters"
    log = service.folder / f"{host}.log"
    assert re.search(f"ERROR .* in the table posts; .* -e replace_host={host} ", log.read_text())
    log.write_text("")
