"""Members that come back: a host that lost its data, or has an older copy of it, becomes a member again under load."""

import asyncio
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Awaitable, Callable
from pathlib import Path

import pytest

from tests.integration.traffic import Traffic
from tinysns.cli.status_table import problem_lines
from tinysns.client import Definite
from tinysns.domain.advice import Place
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.operators import members, status

pytestmark = pytest.mark.cluster

HOWEVER_SLOW_SECONDS = 300.0


async def stop(service: LocalCluster, host: str) -> Path:
    """Returns the folder of its data."""
    assert await asyncio.to_thread(service.stop_slave, host) == 0
    return service.folder / host / "data"


def begin_as(service: LocalCluster, host: str, node: int) -> None:
    """Prepare an empty host as a deploy does. The other masters learn of it from the log, not from their settings."""
    for file in (service.folder / host).glob("*.toml"):
        file.write_text(re.sub(rf'(name = "{host}"\nnode = )\d+', rf"\g<1>{node}", file.read_text()))
    join = ["-m", "tinysns.master", "found", "--join", "local", str(service.folder / host / "master.toml")]
    subprocess.run([sys.executable, *join], check=True)
    service.revive(host)


async def test_a_host_without_its_data_is_replaced_and_interruptions_do_no_harm(service: LocalCluster) -> None:
    async with Traffic(service) as traffic:
        host = await service.leader()
        before = await service.master_status(host)
        assert before is not None
        data = await stop(service, host)
        shutil.rmtree(data)
        data.mkdir()
        await traffic.goes_on()
        for _ in range(2):  # what is done already is no mistake
            found = await members.remove(service.routers, before.node, HOWEVER_SLOW_SECONDS, service.to_master)
            assert before.node not in found.leader.voters
        begin_as(service, host, 5)
        await traffic.goes_on(1)
        promoting = asyncio.create_task(members.promote(service.routers, 5, HOWEVER_SLOW_SECONDS, service.to_master))

        async def begun() -> bool:
            found = await status.cluster_status(service.routers)
            return found.leader is not None and 5 in found.leader.voters + found.leader.learners

        await until(begun, "it is a learner")
        promoting.cancel()
        service.kill_master(next(name for name in service.names if name != host))
        found = await members.promote(service.routers, 5, HOWEVER_SLOW_SECONDS, service.to_master)
        assert found.leader.voters == tuple(sorted({1, 2, 3, 4, 5} - {before.node}))
        await traffic.goes_on()
        assert await service.leader()
        with pytest.raises(Definite, match="may have been used before"):
            await members.promote(service.routers, before.node, HOWEVER_SLOW_SECONDS, service.to_master)


async def replace(service: LocalCluster, host: str, old: int, new: int) -> None:
    """Replace a host and discard its data, as playbooks/replace.yml does."""
    data = await stop(service, host)
    shutil.rmtree(data)
    data.mkdir()
    await members.remove(service.routers, old, HOWEVER_SLOW_SECONDS, service.to_master)
    begin_as(service, host, new)
    await members.promote(service.routers, new, HOWEVER_SLOW_SECONDS, service.to_master)


async def copy_while_it_runs(service: LocalCluster, host: str) -> Path:
    """Copy all files at one moment, like a snapshot of a virtual machine or a file system."""
    data, pid = service.folder / host / "data", service.master_pid(host)
    os.kill(pid, signal.SIGSTOP)
    try:
        return Path(shutil.copytree(data, data.with_name("kept")))
    finally:
        os.kill(pid, signal.SIGCONT)


async def copy_while_it_is_stopped(service: LocalCluster, host: str) -> Path:
    """The master has started once more since the copy, so that its count of starts gives the copy away."""
    data = await stop(service, host)
    kept = Path(shutil.copytree(data, data.with_name("kept")))
    service.revive(host)
    await service.leader()
    return kept


@pytest.mark.parametrize(("copy", "new"), [(copy_while_it_runs, 6), (copy_while_it_is_stopped, 7)])
@pytest.mark.usefixtures("as_deployed")
async def test_an_older_copy_of_the_data_does_not_vote_and_names_the_remedy(
    service: LocalCluster, copy: Callable[[LocalCluster, str], Awaitable[Path]], new: int
) -> None:
    async with Traffic(service) as traffic:
        leader = await service.leader()
        host = next(name for name in service.names if name != leader)
        before = await service.master_status(host)
        assert before is not None
        kept = await copy(service, host)
        await traffic.goes_on()
        data = await stop(service, host)
        shutil.rmtree(data)
        kept.rename(data)
        service.revive(host)

        async def explained() -> bool:
            return "older copy" in (await status.slave_state(service.slaves[host])).master_problem

        await until(explained, "it is told, and says so")
        lines = problem_lines(await status.cluster_status(service.routers), Place.DEPLOYED).splitlines()
        said = next(line for line in lines if "older copy" in line)
        assert f"run ansible-playbook playbooks/replace.yml -e replace_host={host} -e replace_discard=yes" in said
        await traffic.goes_on()
        await replace(service, host, before.node, new)
