"""Faults that last for a block. Inject those on ports and files while the host is off."""

import asyncio
import shutil
import subprocess
import sys
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from msgspec import json

from tests.replication.bad_disks import SmallDisk, small_disk
from tinysns.local.local_cluster import LocalCluster
from tinysns.master.repair import MAX_RECENT_REPAIRS
from tinysns.storage import repairs
from tinysns.storage.layout import database_in_force

_LISTEN = "import socket; held = socket.create_server(('127.0.0.1', int(argument)))"
_LOCK_DATABASE = "import sqlite3; held = sqlite3.connect(argument, timeout=120); held.execute('BEGIN IMMEDIATE')"
_LOCK_FILE = "import fcntl; held = open(argument); fcntl.flock(held, fcntl.LOCK_EX)"


@contextmanager
def switched_off(cluster: LocalCluster, *hosts: str) -> Iterator[None]:
    for host in hosts:
        cluster.kill_host(host)
    try:
        yield
    finally:
        for host in hosts:
            cluster.revive_host(host)


@contextmanager
def _holder(take: str, argument: object) -> Iterator[subprocess.Popen[bytes]]:
    program = f"import sys; argument = sys.argv[1]; {take}; print(flush=True); sys.stdin.read()"
    command = sys.executable, "-S", "-c", program, str(argument)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout.readline()
        yield process


@contextmanager
def port_taken(address: str) -> Iterator[subprocess.Popen[bytes]]:
    with _holder(_LISTEN, address.rpartition(":")[2]) as process:
        yield process


@contextmanager
def database_locked(data: Path) -> Iterator[subprocess.Popen[bytes]]:
    """The master may be running. It notices the lock at its next write."""
    with _holder(_LOCK_DATABASE, database_in_force(data / "state")) as process:
        yield process


@contextmanager
def log_locked(data: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Hold the lock that a second master with this data folder would hold."""
    with _holder(_LOCK_FILE, next((data / "log").rglob("LOCK"))) as process:
        yield process


@contextmanager
def damaged(file: Path) -> Iterator[None]:
    content = file.read_bytes()
    file.write_bytes(b"\0" * len(content))
    try:
        yield
    finally:
        file.write_bytes(content)


@contextmanager
def repairs_used_up(data: Path) -> Iterator[None]:
    """Keep the master from repairing a corrupt database by itself."""
    folder = data / "state" / repairs.FOLDER
    folder.mkdir()
    (folder / "repairs.json").write_bytes(json.encode(repairs.Record(MAX_RECENT_REPAIRS, 0, "it was corrupt", "h1")))
    try:
        yield
    finally:
        repairs.forget(folder.parent)


@contextmanager
def on_small_disk(cluster: LocalCluster, host: str) -> Iterator[SmallDisk]:
    """Restart a host with its data folder as a symbolic link into the folder `disk` beside it, which is a mount."""
    folder = cluster.folder / host
    data, mount = folder / "data", folder / "disk"
    mount.mkdir(exist_ok=True)
    with small_disk(folder, mount) as disk:
        with switched_off(cluster, host):
            data.symlink_to(shutil.move(data, mount))
        try:
            yield disk
        finally:
            with switched_off(cluster, host):
                data.unlink()
                shutil.move(mount / "data", data)


@contextmanager
def covered(folder: Path) -> Iterator[None]:
    """Mount an empty disk over this folder. The block may unmount it."""
    subprocess.run(("mount", "-t", "tmpfs", "tinysns-test", folder), check=True)
    device = folder.stat().st_dev
    try:
        yield
    finally:
        if folder.stat().st_dev == device:
            subprocess.run(("umount", folder), check=True)


def write(cluster: LocalCluster) -> None:
    async def register() -> None:
        async with cluster.client() as client:
            await client.user(uuid.uuid4().hex[:12]).register(uuid.uuid4().hex)

    asyncio.run(register())
