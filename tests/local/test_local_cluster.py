"""A local cluster ends with the process that started it, and goes on in the folder that it left."""

import asyncio
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.waiting import wait_until
from tinysns.local import keeper
from tinysns.local.local_cluster import LocalCluster
from tinysns.runtime.process import CannotStart

pytestmark = pytest.mark.cluster

PLAY = """
import asyncio, select, sys
from pathlib import Path
from tinysns.local.local_cluster import LocalCluster
with LocalCluster(Path(sys.argv[1]), 1) as cluster:
    cluster.start()
    asyncio.run(cluster.ready())
    cluster.kill("h1")  # its master goes on
    print("ready", flush=True)
    while not select.select([sys.stdin], [], [], 0.1)[0]:  # a read would miss a SIGINT that comes just before it
        pass
"""


def processes(folder: Path) -> list[int]:
    """Pidfds of all processes of the cluster."""
    return list(keeper._processes(str(folder.resolve())))


@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGTERM, signal.SIGINT])
def test_no_process_outlives_the_one_that_started_the_cluster(tmp_path: Path, number: signal.Signals) -> None:
    command = (sys.executable, "-c", PLAY, tmp_path)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as player:
        assert player.stdout is not None
        assert player.stdout.readline()
        assert len(processes(tmp_path)) == 2  # the router and the master
        player.send_signal(number)
        player.wait(120)
    wait_until(lambda: not processes(tmp_path), "all processes have ended")


async def test_the_next_cluster_in_a_folder_has_the_data_of_the_last_one(tmp_path: Path) -> None:
    for expected in ((), ("ann",)):
        with LocalCluster(tmp_path, 1) as cluster:
            cluster.start()
            await cluster.ready()
            async with cluster.client() as client:
                await client.session().login("bob")
                assert set((await client.list("bob")).users) == {"bob", *expected}
                await client.session().login("ann")
    assert not processes(tmp_path)
    with LocalCluster(tmp_path, 2) as larger, pytest.raises(CannotStart, match="holds a cluster of 1 hosts, not 2"):
        larger.start()


async def test_a_reader_is_created_without_a_vote_and_returns_after_a_power_failure(tmp_path: Path) -> None:
    with LocalCluster(tmp_path, 1, readers=1) as cluster:
        cluster.start()
        await cluster.ready()
        cluster.kill_host("h2")
        assert len(processes(tmp_path)) == 3  # router, slave and master of h1
        async with cluster.client() as client:
            await client.session().login("ann")
        cluster.revive_host("h2")
        await cluster.leader()
        status = await cluster.master_status("h2")
        assert status is not None
        assert (status.reader, list(status.voters), list(status.learners)) == (True, [1], [2])


def test_a_folder_is_used_by_one_cluster_at_a_time(tmp_path: Path) -> None:
    first = LocalCluster(tmp_path, 1)
    with pytest.raises(CannotStart, match=f"process {os.getpid()} runs a cluster in {tmp_path}"):
        LocalCluster(tmp_path, 1)
    first.end()
    LocalCluster(tmp_path, 1).end()


def full_disk(folder: Path) -> Path:
    (folder / "h1").mkdir()
    (folder / "h1/client.toml").symlink_to("/dev/full")
    return folder


def a_file(folder: Path) -> Path:
    (folder / "file").touch()
    return folder / "file"


@pytest.mark.parametrize(
    ("spoil", "sentence"),
    [
        (full_disk, "cannot write to .*: No space left on device"),
        (a_file, "cannot write to .*/file: File exists"),
        (lambda folder: folder / ("x" * 100), "too long a path for sockets; use a shorter one"),
    ],
)
def test_a_folder_that_cannot_be_used_is_named(tmp_path: Path, spoil: Callable[[Path], Path], sentence: str) -> None:
    with pytest.raises(CannotStart, match=sentence):
        LocalCluster(spoil(tmp_path))


def test_a_process_that_ends_early_is_named_with_its_last_line(tmp_path: Path) -> None:
    with LocalCluster(tmp_path, 1, settings={"router": {"policy": "wrong"}}) as cluster:
        cluster.start()
        with pytest.raises(CannotStart, match=r"router has ended: .*policy must be 'available' or 'balanced'"):
            asyncio.run(cluster.leader())
