"""No acknowledged write is lost when an fsync fails (ARCHITECTURE.md, rule 8).

Terms:

- The *page cache* is the kernel's copy of a file in memory. A write fills it, and an *fsync* sends it to the disk.
- After a failed fsync, the page cache still has the data, but the disk has not. The next fsync reports success, and
  the next process can read the data until the cache drops it. On ext4, even data that overwrites these pages
  can be lost.
- A write is *acknowledged* once the consensus member returns it as committed.

Invariant: each acknowledged write is on the disk, and not only in the page cache.

The tests use a real file system that fails on request (bad_disks.py), and need root. They show in turn:

1. Linux reports a failed fsync only once, so a process must not repeat it.
2. A checkpoint of the database raises an error if its fsync fails, and that of the next process is durable.
3. SQLite does not repeat a checkpoint that fails during the start.
4. A member that restarts after a failed fsync does not rely on the page cache.
"""

import errno
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable
from contextlib import ExitStack, closing
from functools import partial
from hashlib import sha256
from pathlib import Path
from unittest import mock

import apsw
import pytest
import raftnode

from tests.replication.bad_disks import DISK_BYTES, FailingDisk, failing_disk
from tests.storage.logs import CLUSTER, Log
from tinysns.local.ports import free_ports
from tinysns.storage.database import remove_write_ahead_log
from tinysns.storage.disk import sync_file
from tinysns.storage.failed_writes import repair_failed_writes
from tinysns.storage.recovery import log_of
from tinysns.storage.schema import connect, read_applied_index
from tinysns.storage.state import StateMachine

pytestmark = pytest.mark.root

ROOT = Path(__file__).parents[2]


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
        file.write(b"x" * 3_000_000)
        with pytest.raises(OSError, match=r"No space left|Input/output error"):
            os.fsync(file.fileno())
        os.fsync(file.fileno())


# A program that adds posts to a state, and writes a checkpoint after a line of input. It prints the durable index or
# the error, and exits without closing the state.
STATE_PROGRAM = """
import apsw, os, sys
from pathlib import Path
from tests.storage.logs import CLUSTER, Log
from tinysns.storage.state import StateMachine

state = StateMachine.open(Path(sys.argv[1]), CLUSTER)
Log(state, session=os.getpid()).post("ann", *["x" * 60_000] * int(sys.argv[2]))
input("posted\\n")
try:
    print(state.checkpoint(), flush=True)
except (OSError, apsw.Error) as error:
    print(error, flush=True)
os._exit(0)
"""


def post_and_checkpoint(folder: Path, posts: int, *between: Callable[[], None]) -> str:
    command = [sys.executable, "-c", STATE_PROGRAM, str(folder), str(posts)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=ROOT) as process:
        assert process.stdout.readline() == "posted\n"
        for step in between:
            step()
        return process.communicate("\n")[0]


def hashes_of(*files: Path) -> dict[str, str]:
    return {file.name: sha256(file.read_bytes()).hexdigest() for file in files}


def large_database(folder: Path) -> Path:
    """Create a state that is larger than the end that a start compares with the disk."""
    with closing(StateMachine.create(folder, CLUSTER)) as state:
        log = Log(state)
        log.login("ann")
        log.post("ann", *["x" * 60_000] * 200)
        return state.database()


def assert_next_checkpoint_is_durable(disk: FailingDisk, database: Path, *between: Callable[[], None]) -> None:
    """The log is compacted up to a checkpoint, so nothing could bring back what that one has lost."""
    folder = database.parents[1]
    durable_index = int(post_and_checkpoint(folder, 1, *between))
    cached = hashes_of(database, log_of(database))
    disk.mount_again()
    assert hashes_of(database, log_of(database)) == cached
    with closing(StateMachine.open(folder, CLUSTER)) as state:
        state.check()
        assert state.applied_index == durable_index


def assert_repair_survives_read_errors(database: Path) -> None:
    """The repair reads each unit of a file from the page cache, and again from the disk. Fail the second read."""
    pread, units = os.pread, set()

    def read_once(descriptor: int, size_bytes: int, start: int) -> bytes:
        if (descriptor, start) in units:
            raise OSError(errno.EIO, os.strerror(errno.EIO))
        units.add((descriptor, start))
        return pread(descriptor, size_bytes, start)

    cached = hashes_of(database, log_of(database))
    with mock.patch("os.pread", side_effect=read_once) as reads:
        repair_failed_writes(database)
    assert reads.call_count > len(units)
    assert hashes_of(database, log_of(database)) == cached


@pytest.mark.parametrize("start", ["usual", "on a full disk", "beside a reader", "with read errors"])
@pytest.mark.parametrize("failing_file", ["sns.db-wal", "sns.db"])
def test_a_checkpoint_after_a_failed_one_is_durable(
    tmp_path: Path, disk_at: Path, failing_file: str, start: str
) -> None:
    with failing_disk(tmp_path, disk_at) as disk, ExitStack() as readers:
        database = large_database(disk_at / "state")
        if start == "beside a reader":  # it keeps SQLite from recovering
            read_applied_index(readers.enter_context(closing(connect(database, read_only=True))))
        synced = [partial(sync_file, log_of(database))] if failing_file == "sns.db" else []
        error = post_and_checkpoint(disk_at / "state", 50, *synced, disk.fail)
        assert re.search("disk I/O error" if failing_file == "sns.db" else "No space left|Input/output error", error)
        disk.repair()
        if start == "on a full disk":
            remove_write_ahead_log(database, free_bytes=DISK_BYTES)
        elif start == "with read errors":
            assert_repair_survives_read_errors(database)
        assert_next_checkpoint_is_durable(disk, database, readers.close)


@pytest.mark.parametrize("start", ["on a full disk", "with a new index"])
def test_a_start_does_not_repeat_its_own_failed_checkpoint(tmp_path: Path, disk_at: Path, start: str) -> None:
    class FailingOnce(apsw.Connection):
        def execute(self, sql: str, *values: object) -> apsw.Cursor:
            with ExitStack() as undo:
                if "wal_checkpoint" in sql:
                    disk.fail()
                    undo.callback(disk.repair)
                return super().execute(sql, *values)

    with failing_disk(tmp_path, disk_at) as disk:
        database = large_database(disk_at / "state")
        with closing(connect(database, read_only=True)) as last, closing(connect(database, read_only=False)) as writer:
            read_applied_index(last)  # so that these commits stay in the write-ahead log
            writer.execute("PRAGMA wal_autocheckpoint = 0")
            # Over 1,000 pages: by default, the next commit would run a checkpoint that hides its errors.
            writer.execute("DROP INDEX post_keys; CREATE TABLE growth AS SELECT randomblob(5000000)")
        starts = {
            "on a full disk": partial(remove_write_ahead_log, database, free_bytes=DISK_BYTES),
            "with a new index": partial(StateMachine.open, disk_at / "state", CLUSTER),
        }
        with (
            mock.patch("apsw.Connection", FailingOnce),
            mock.patch("tinysns.storage.database._SPARE_BYTES", 0),
            pytest.raises((OSError, apsw.Error), match="disk I/O error"),
        ):
            starts[start]()
        assert log_of(database).exists(), "SQLite deletes the write-ahead log after a repeated checkpoint"
        assert_next_checkpoint_is_durable(disk, database)


# A program that runs one member, and proposes `count` random commands. It waits for each one to be committed, and
# after the first one for the end of its input. It prints the hash of every committed command, including those of
# earlier runs. It exits without closing the log.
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
    sys.stdin.read()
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
            others, _ = process.communicate()
        assert process.returncode == -signal.SIGABRT
        return [first.strip(), *others.split()]

    def restart_and_write_once(self) -> list[str]:
        """Return the hashes of all commands in the log, which are all acknowledged."""
        with self._start(1) as process:
            found, _ = process.communicate()
        assert process.returncode == 0
        return found.split()

    def _start(self, count: int) -> "subprocess.Popen[str]":
        self._incarnation += 1
        command = [sys.executable, "-c", MEMBER_PROGRAM, self._log, self._address, str(self._incarnation), str(count)]
        return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def test_writes_acknowledged_after_a_failed_fsync_are_durable(tmp_path: Path, disk_at: Path) -> None:
    """The second process reads entries that are only in the page cache. It must write them again before it adds one."""
    with failing_disk(tmp_path, disk_at) as disk:
        member = SingleMember(disk_at)
        acknowledged = member.write_until_the_disk_fails(disk)
        disk.repair()
        acknowledged += member.restart_and_write_once()
        disk.mount_again()  # drops the page cache, so the third process reads only the disk
        assert set(acknowledged) <= set(member.restart_and_write_once())
