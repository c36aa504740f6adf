"""Voters and readers come and go, while a client posts and reads."""

import asyncio
import contextlib
import re
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Callable

import pytest

from tests.integration.traffic import Traffic
from tinysns.cli import status_table, why
from tinysns.client import Definite, Unreachable
from tinysns.domain.advice import Place
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.local.local_settings import Table, to_toml
from tinysns.operators import members, status

pytestmark = pytest.mark.cluster

CLUSTER = {"hosts": 3, "readers": 2}
HOWEVER_SLOW_SECONDS = 300.0


async def change(service: LocalCluster, call, node: int) -> tuple[tuple[int, ...], tuple[int, ...]]:
    """Return the voters and the learners after the change."""
    found = await call(service.routers, node, HOWEVER_SLOW_SECONDS, service.to_master)
    return found.leader.voters, found.leader.learners


def join_again(service: LocalCluster, nodes: dict[str, int]) -> None:
    """Start these hosts with empty disks and new ids. The settings of the other hosts keep the old ids."""
    for host in nodes:
        service.kill_host(host)
        shutil.rmtree(service.folder / host / "data")
        (service.folder / host / "data").mkdir()
        for file in (service.folder / host).glob("*.toml"):
            for name, node in nodes.items():
                file.write_text(re.sub(rf'(name = "{name}"\nnode = )\d+', rf"\g<1>{node}", file.read_text()))
        join = ["-m", "tinysns.master", "found", "--join", "local", str(service.folder / host / "master.toml")]
        subprocess.run([sys.executable, *join], check=True)
        service.revive_host(host)


def without(table: Table, name: str, addresses: set[str]) -> Table:
    """Return the settings that a deploy writes after it has removed this host."""
    kept = dict(table)
    for key, value in table.items():
        if isinstance(value, dict):
            kept[key] = without(value, name, addresses)
        elif isinstance(value, list):
            kept[key] = [one for one in value if (one["name"] != name if key == "members" else one not in addresses)]
    return kept


@pytest.mark.usefixtures("as_deployed")
async def test_a_host_that_was_off_during_its_removal_is_told_how_to_clean_it(
    make_service: Callable[..., LocalCluster],
) -> None:
    service = make_service(3)
    service.start()
    await service.ready()
    service.kill_host("h3")
    await change(service, members.remove, 3)
    gone = service.hosts["h3"]
    for file in (service.folder / "router.toml", *service.folder.glob("h[12]/*.toml")):
        table = without(tomllib.loads(file.read_text()), "h3", {gone.router, gone.inner_router, gone.tls_router})
        file.write_text(to_toml(table))
    for host in ("h1", "h2"):
        service.kill_host(host)
    service.start()
    problems, diagnosis = [], []

    async def is_told() -> bool:
        with contextlib.suppress(Unreachable):
            found = await status.cluster_status(service.client_routers, service.ca)
            problems[:] = status_table.problem_lines(found, Place.DEPLOYED).splitlines()[1:]
        lines = await asyncio.to_thread(why.explain, service.folder / "h3")
        diagnosis[:] = [sentence for key, sentence in lines if key in ("cause", "next")]
        return (
            (len(problems), len(diagnosis)) == (1, 2) and "was removed" in problems[0] and "was removed" in diagnosis[0]
        )

    await until(is_told, "`sns status` and `sns why` on h3 report only its removal")
    assert "deploy.yml -e remove_hosts=h3" in problems[0]
    assert "deploy.yml -e remove_hosts=h3" in diagnosis[1]


async def test_a_reader_that_is_down_blocks_no_deletion_and_applies_it_later(service: LocalCluster) -> None:
    async with service.client() as client:
        session = client.session()
        await session.login("cy")
        await session.login("di")
        await session.follow("di", "cy")
        await session.post("cy", ["a mistake", "a post"])
        service.kill_host("h5")
        mistake, _ = await client.history("di", only=[service.client_masters["h4"]])
        assert await client.user("cy").delete_post(mistake.position)
        service.revive_host("h5")
        await service.ready()
        assert [post.text for post in await client.history("di", only=[service.client_masters["h5"]])] == ["a post"]


async def test_five_voters_survive_losing_two_then_shrink_to_one_and_grow_again(service: LocalCluster) -> None:
    async with Traffic(service) as traffic:
        await change(service, members.promote, 4)
        assert await change(service, members.promote, 5) == ((1, 2, 3, 4, 5), ())
        service.kill_host("h4")
        service.kill_host("h5")
        await change(service, members.remove, 5)
        assert await change(service, members.remove, 4) == ((1, 2, 3), ())
        await traffic.goes_on()
        with pytest.raises(Definite, match=r"node id 5 may have been used before; .* the id 6"):
            await change(service, members.make_reader, 5)

        leader = (await members.look(service.routers, HOWEVER_SLOW_SECONDS)).leader.node
        second, last = {1, 2, 3} - {leader}
        await change(service, members.make_reader, leader)
        voters, _ = await change(service, members.make_reader, second)
        assert voters == (last,)
        with pytest.raises(Definite, match=f"h{last} is the only voter"):
            await change(service, members.remove, last)
        await traffic.goes_on()

        await change(service, members.promote, leader)
        await change(service, members.promote, second)
        join_again(service, {"h4": 6, "h5": 7})
        await change(service, members.make_reader, 6)
        assert await change(service, members.promote, 7) == ((1, 2, 3, 7), (6,))
        await traffic.goes_on()


async def test_a_removed_master_that_still_runs_sends_its_clients_away(service: LocalCluster) -> None:
    """The last test: it leaves the cluster without h4."""
    before = await service.master_status("h4")
    assert before is not None

    async def has_timeline() -> bool:
        status = await service.master_status("h4")
        return status is not None and status.open_streams > 0

    async def refuses() -> bool:
        status = await service.master_status("h4")
        return status is not None and not (status.serving or status.open_streams) and "was removed" in status.problem

    async with service.client() as client:
        await client.session().login("dee")
        reading = asyncio.ensure_future(anext(client.timeline("dee", only=[service.client_masters["h4"]])))
        await until(has_timeline, "the timeline is open at h4")
        await change(service, members.remove, before.node)
        await until(refuses, "h4 ends the timeline and says why")
        reading.cancel()
        await asyncio.wait([reading])
