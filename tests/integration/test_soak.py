"""Nothing piles up in a cluster or in a program, through heavy writes, kills, refused input and changing clients.

The run has a fixed number of rounds, so a busy machine needs longer and gets the same verdict. Each round has one kill.
The router and the processes of h1 are never killed, because a leak shows only in a process that lives on.
"""

import asyncio
import itertools
import os
import secrets
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from statistics import fmean

import grpc
import pytest

from tests.chaos.planted.planting import cluster_with
from tests.integration import course_clients, refusals
from tests.integration.checks import digests_agree
from tests.integration.inspection import count_tasks, inspect
from tests.integration.methods import METHODS
from tinysns.client import Client, Timeline
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1.master_pb2 import TransferLeadershipRequest

pytestmark = [pytest.mark.cluster, pytest.mark.minutes, pytest.mark.timeout(7200)]

MIB = 1 << 20
ROUNDS = 240
POSTS_PER_ROUND = 400
TEXT_BYTES = 16_000  # with the two above, about 1.5 GiB of log
SETTINGS = {"master": {"retention_posts": 2000}, "slave": {"silence_seconds": 600.0}}
VICTIMS = ("h2 master", "h3 master", "h2 master", "h3 master", "h3 slave")
MAX_LOG_MIB = 250  # docs/operations.md, "Disk space"; a copy of this small database needs little more
# By how much the mean of the last third may exceed that of the third before it. The allocator keeps freed memory,
# and each new peak adds to that: about 8 MiB in a master, while the memory in use stays level.
ALLOWED_GROWTH = {"files_mib": 32, "memory_mib": 20, "descriptors": 6, "threads": 3, "tasks": 6}


def size_mib(folder: Path) -> float:
    total_bytes = 0
    for parent, _, names in os.walk(folder):
        for name in names:
            with suppress(FileNotFoundError):
                total_bytes += Path(parent, name).lstat().st_size
    return total_bytes / MIB


def usage_of(pid: int) -> dict[str, float]:
    process = Path(f"/proc/{pid}")
    return {
        "memory_mib": int((process / "statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") / MIB,
        "descriptors": len(os.listdir(process / "fd")),
        "threads": len(os.listdir(process / "task")),
    }


async def measure(service: LocalCluster) -> dict[tuple[str, str], float]:
    """Return each quantity of ALLOWED_GROWTH for each process or host."""
    pids = {"router": service.pid("router")}
    for host in service.names:
        pids |= {f"{host} slave": service.pid(host), f"{host} master": service.master_pid(host)}
    usages = {name: usage_of(pid) | {"tasks": await inspect(service.folder, pid)} for name, pid in pids.items()}
    usages["this program"] = usage_of(os.getpid()) | {"tasks": len(asyncio.all_tasks())}
    usages |= {host: {"files_mib": size_mib(service.folder / host)} for host in service.names}
    return {(name, quantity): value for name, usage in usages.items() for quantity, value in usage.items()}


def still_growing(samples: Mapping[tuple[str, str], Sequence[float]]) -> list[str]:
    growing = []
    for (name, quantity), values in samples.items():
        first, middle, last = (fmean(values[part * ROUNDS // 3 : (part + 1) * ROUNDS // 3]) for part in range(3))
        print(line := f"{name}, {quantity}: {first:.0f}, {middle:.0f}, {last:.0f}")
        if last > middle + ALLOWED_GROWTH[quantity]:
            growing.append(line)
    return growing


async def write_and_read(client: Client, timeline: Timeline, numbers: range) -> None:
    noise = (f"{number} {secrets.token_urlsafe(TEXT_BYTES * 3 // 4)}" for number in numbers)  # it cannot be compressed
    posting = asyncio.create_task(client.session().post_all("ann", noise))
    for number in numbers:
        assert (await anext(timeline)).text.split()[0] == str(number)
    await posting


async def visit(service: LocalCluster, name: str) -> None:
    """A new client of the library and a new course client each leave with an open timeline."""
    async with service.client() as client:
        user = client.user(name)
        await user.login()
        await user.follow("ann")
        await user.timeline(newest=3).open()
        await user.unfollow("ann")
    course_client = course_clients.User(course_clients.SNS, service.router, name)
    with suppress(grpc.aio.AioRpcError):  # it does not retry while no master leads
        await course_client.follow("ann")
        async with course_client.timeline():
            await course_client.unfollow("ann")
    await course_client.close()


async def send_refused(service: LocalCluster, method: str) -> None:
    refused = [
        *refusals.past_first_checks("ann", 300_000),
        *((method, one) for one in refusals.for_any_method(300_000)),
    ]
    for address in (service.router, service.masters["h1"], service.slaves["h1"]):
        async with open_channel(address) as channel:
            await refusals.send_all(channel, refused, seconds=0.5)


async def kill(service: LocalCluster, victim: str) -> None:
    """Return once a successor runs."""
    host, kind = victim.split()
    if kind == "slave":
        service.kill(host)
        service.revive(host)
        return
    pid = service.master_pid(host)
    service.kill_master(host)

    async def has_successor() -> bool:
        status = await service.master_status(host)
        return status is not None and status.pid != pid

    await until(has_successor, f"a new master on {host}")


async def let_a_victim_lead(service: LocalCluster) -> None:
    if await service.leader() == "h1":
        async with service.to_master(service.masters["h1"]) as channel:
            with suppress(grpc.aio.AioRpcError):  # then this round kills a standby
                await calls.transfer_leadership(channel)(TransferLeadershipRequest(), timeout=60)


async def soak(service: LocalCluster, step: Callable[[str], None]) -> dict[tuple[str, str], list[float]]:
    samples = defaultdict[tuple[str, str], list[float]](list)
    async with service.client() as client:
        for name in ("ann", "bob"):
            await client.user(name).login()
        await client.user("bob").follow("ann")
        timeline = await client.user("bob").timeline().open()
        for number, victim, method in zip(range(ROUNDS), itertools.cycle(VICTIMS), itertools.cycle(METHODS)):
            await let_a_victim_lead(service)
            async with asyncio.TaskGroup() as tasks:
                posts = range(number * POSTS_PER_ROUND, (number + 1) * POSTS_PER_ROUND)
                tasks.create_task(write_and_read(client, timeline, posts))
                tasks.create_task(send_refused(service, method))
                for visitor in range(3):
                    tasks.create_task(visit(service, f"visitor{visitor}"))
                await asyncio.sleep(number % 7 * 0.05)  # so that kills hit different steps
                await kill(service, victim)
            await service.ready()
            for key, value in (await measure(service)).items():
                samples[key].append(value)
            for host in service.names:
                assert size_mib(service.folder / host / "data/log") <= MAX_LOG_MIB, host
            if (number + 1) % 10 == 0:
                step(f"{number + 1} of {ROUNDS} rounds")
    await digests_agree(service)
    return samples


def test_nothing_grows_in_the_last_third_of_a_soak(tmp_path: Path, step: Callable[[str], None]) -> None:
    with cluster_with([count_tasks], tmp_path, settings=SETTINGS) as service:
        survivors = (service.pid("router"), service.pid("h1"), service.master_pid("h1"))
        samples = asyncio.run(soak(service, step))
        assert (service.pid("router"), service.pid("h1"), service.master_pid("h1")) == survivors
    assert still_growing(samples) == []
    assert [log.name for log in tmp_path.glob("*.log") if "Traceback" in log.read_text(errors="replace")] == []
