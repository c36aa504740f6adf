"""No acknowledged write is lost when an fsync fails (ARCHITECTURE.md, rule 8).

Terms:

- The *page cache* is the kernel's copy of a file in memory. A write fills it, and an *fsync* sends it to the disk.
- After a failed fsync, the page cache still has the data, but the disk has not. The next fsync reports success, and
  the next process can read the data until the cache drops it.
- A write is *acknowledged* once the consensus member returns it as committed.

Invariant: each acknowledged write is on the disk, and not only in the page cache.

The tests use a real file system that fails on request (bad_disks.py), and need root. They show in turn:

1. Linux reports a failed fsync only once, so a process must not repeat it.
2. A checkpoint of the database raises an error if its fsync fails.
3. A member that restarts after a failed fsync does not rely on the page cache.
"""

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

pytestmark = pytest.mark.root


@pytest.fixture
def disk_at(tmp_path: Path) -> Path:
    """The mount point of the failing disk."""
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


# A program that runs one member, and proposes `count` random commands. It waits for each one to be committed.
# It prints the hash of every committed command, including those of earlier runs. It exits without closing the log.
MEMBER_PROGRAM = """
import os, select, sys
from hashlib import sha256
import raftnode
from tinysns.wire.v1 import log_pb2

path, address, incarnation, count = sys.argv[1], sys.argv[2], int(sys.argv[3]), int(sys.argv[4])
node = raftnode.Node(path, 1, address, {1: address}, "cluster", incarnation, 0, 0)
for _ in range(count):
    node.propose([command := os.urandom(130_000)])
    is_committed = False
    while not is_committed:
        select.select([node.fileno()], [], [])
        node.poll()
        while (committed := node.committed(1 << 20)) is not None:
            for _, data in committed.entries:
                for item in log_pb2.Entry.FromString(data).items:
                    print(sha256(item.command).hexdigest(), flush=True)
                    is_committed |= item.command == command
os._exit(0)
"""


class SingleMember:
    """A consensus group of one member. Each method starts a new process on the same log."""

    def __init__(self, disk_at: Path) -> None:
        (port,) = free_ports(1)
        self._log, self._address = str(disk_at / "log"), f"127.0.0.1:{port}"
        self._incarnation = 0
        raftnode.found(self._log, [1])

    def write_until_the_disk_fails(self, disk: FailingDisk) -> list[str]:
        """Fail the disk after the first write, and wait for the process to end. Return the acknowledged hashes."""
        with self._start(1000) as process:
            assert process.stdout is not None
            first = process.stdout.readline()
            disk.fail()
            return [first.strip(), *process.stdout.read().split()]

    def restart_and_write_once(self) -> list[str]:
        """Return the hashes of all commands in the log, which are all acknowledged."""
        with self._start(1) as process:
            found, _ = process.communicate()
        assert process.returncode == 0
        return found.split()

    def _start(self, count: int) -> "subprocess.Popen[str]":
        self._incarnation += 1
        command = [sys.executable, "-c", MEMBER_PROGRAM, self._log, self._address, str(self._incarnation), str(count)]
        return subprocess.Popen(command, stdout=subprocess.PIPE, text=True)


def test_writes_acknowledged_after_a_failed_fsync_are_durable(tmp_path: Path, disk_at: Path) -> None:
    """The second process reads entries that are only in the page cache. It must write them again before it adds one."""
    with failing_disk(tmp_path, disk_at) as disk:
        member = SingleMember(disk_at)
        acknowledged = member.write_until_the_disk_fails(disk)
        disk.repair()
        acknowledged += member.restart_and_write_once()
        disk.mount_again()  # drops the page cache, so the third process reads only the disk
        assert set(acknowledged) <= set(member.restart_and_write_once())
