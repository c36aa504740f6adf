"""A failed fsync is final (ARCHITECTURE.md, rule 8), on a disk that really fails one."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
import raftnode

from tests.replication.bad_disks import FailingDisk, failing_disk
from tests.storage.logs import CLUSTER, Log
from tinysns.local.ports import free_ports
from tinysns.storage.state import StateMachine


@pytest.fixture
def disk_at(tmp_path: Path) -> Path:
    """Where the failing disk is mounted."""
    path = tmp_path / "disk"
    path.mkdir()
    return path


def test_a_failing_disk_reports_success_on_the_second_fsync(tmp_path: Path, disk_at: Path) -> None:
    """The reason for the rule: a second fsync succeeds although the data is lost."""
    with failing_disk(tmp_path, disk_at) as disk, (disk_at / "file").open("wb", buffering=0) as file:
        disk.fail()
        file.write(b"x" * 100_000)
        with pytest.raises(OSError, match=r"No space left|Input/output error"):
            os.fsync(file.fileno())
        os.fsync(file.fileno())


def test_a_failed_checkpoint_does_not_count_as_durable(tmp_path: Path, disk_at: Path) -> None:
    with failing_disk(tmp_path, disk_at) as disk:
        state = StateMachine.create(disk_at / "state", CLUSTER)
        log = Log(state)
        log.login("ann")
        state.checkpoint()
        disk.fail()
        for _ in range(10):
            log.post("ann", "x" * 60_000)
        with pytest.raises(OSError, match=r"No space left|Input/output error"):
            state.checkpoint()
        state.close()


# Stores COUNT commands, one after the other, and says of each one in the log that it is there. Ends without any order.
STORE = """
import os, select, sys
from hashlib import sha256
import raftnode
from tinysns.wire.v1 import log_pb2

path, address, incarnation, count = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
node = raftnode.Node(path, 1, address, {1: address}, "cluster", incarnation, 0, 0)
for _ in range(count):
    node.propose([command := os.urandom(130_000)])
    there = False
    while not there:
        select.select([node.fileno()], [], [])
        node.poll()
        while (committed := node.committed(1 << 20)) is not None:
            for _, data in committed.entries:
                for item in log_pb2.Entry.FromString(data).items:
                    print(sha256(item.command).hexdigest(), flush=True)
                    there |= item.command == command
os._exit(0)
"""


class Storing:
    """A consensus group of one member, on a disk that fails."""

    def __init__(self, disk_at: Path) -> None:
        (port,) = free_ports(1)
        self._log, self._address = str(disk_at / "log"), f"127.0.0.1:{port}"
        self._incarnation = 0
        raftnode.found(self._log, [1])

    def until_the_disk_fails(self, disk: FailingDisk) -> list[str]:
        """What it has acknowledged."""
        with self._start(1000) as process:
            assert process.stdout is not None
            first = process.stdout.readline()
            disk.fail()
            return [first.strip(), *process.stdout.read().split()]

    def one_more(self) -> list[str]:
        """All that is in the log then."""
        with self._start(1) as process:
            found, _ = process.communicate()
        assert process.returncode == 0
        return found.split()

    def _start(self, count: int) -> "subprocess.Popen[str]":
        self._incarnation += 1
        command = [sys.executable, "-c", STORE, self._log, self._address, str(self._incarnation), str(count)]
        return subprocess.Popen(command, stdout=subprocess.PIPE, text=True)


def test_writes_acknowledged_after_a_failed_fsync_are_durable(tmp_path: Path, disk_at: Path) -> None:
    """The kernel lets the next process read what it has failed to write, as if it were there."""
    with failing_disk(tmp_path, disk_at) as disk:
        member = Storing(disk_at)
        acknowledged = member.until_the_disk_fails(disk)
        disk.heal()
        acknowledged += member.one_more()
        disk.mount_again()
        assert set(acknowledged) <= set(member.one_more())
