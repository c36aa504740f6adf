"""A backup leaves the master's reserve alone, and an interrupted one leaves nothing after the next."""

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import click
import pytest

from tests.master.test_founding import settings
from tests.storage.logs import CLUSTER, Log
from tinysns.cli import host_backup
from tinysns.storage import backups
from tinysns.storage.state import StateMachine

MIB = 1 << 20
RESERVE_MB, POSTS = 64, 140  # the posts take 8 MiB
WAY_OUT = "another disk.*backup_room"

# It stops between the copy and its checksum.
_PAUSED_BACKUP = """
import sys
from pathlib import Path
from tinysns.storage import backup_file, backups
seal = backup_file.seal
def seal_later(path):
    print("copied", flush=True)
    sys.stdin.read()
    seal(path)
backup_file.seal = seal_later
backups.make(Path(sys.argv[1]), Path(sys.argv[2]), 1, 0.0)
"""


class Host:
    """A master on a disk whose free space the test sets. Each file that grows in `folder` takes from that space."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.folder, self.room = folder, folder / "room"
        self.room.mkdir()
        master = settings(folder)
        self.state = master.data / "state"
        self.log = Log(StateMachine.create(self.state, CLUSTER))
        self.log.login("ann")
        self.log.post("ann", *["x" * 60_000] * POSTS)
        self.log.machine.tidy()
        self.on_look: Callable[[], object] = lambda: None
        self.has_second_disk = False
        self.set_free(1000)
        monkeypatch.setattr(host_backup, "host_settings", lambda *_: master)
        monkeypatch.setattr(os, "statvfs", self._statvfs)
        monkeypatch.setattr(backups, "_is_same_disk", lambda *_: not self.has_second_disk)

    def set_free(self, free_mb: int) -> None:
        self._size_bytes = self._used_bytes() + free_mb * MIB
        self.least_free_mb = free_mb

    def back_up(self, name: str = "backup.db") -> object:
        return host_backup.back_up(self.folder, self.room / name, 1)["posts"]

    def during_the_copy(self, action: Callable[[], object]) -> None:
        self.on_look = lambda: any(self.room.glob("*.db-journal")) and action()

    def _used_bytes(self) -> int:
        counted = self.state if self.has_second_disk else self.folder
        return sum(path.stat().st_size for path in counted.rglob("*"))

    def _statvfs(self, path: Path) -> os.statvfs_result:
        self.on_look()
        free_mb = (self._size_bytes - self._used_bytes()) // MIB
        self.least_free_mb = min(self.least_free_mb, free_mb)
        if self.has_second_disk and Path(path) == self.room:
            free_mb = 1000
        return os.statvfs_result((MIB, MIB, 2000, free_mb, free_mb, 0, 0, 0, 0, 255))


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Host]:
    host = Host(tmp_path, monkeypatch)
    yield host
    host.log.machine.close()


@contextmanager
def paused_backup(host: Host, name: str) -> Iterator[subprocess.Popen[bytes]]:
    command = (sys.executable, "-c", _PAUSED_BACKUP, host.state, host.room / name)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"copied\n"
        yield process


@pytest.mark.parametrize("free_mb", [RESERVE_MB - 4, RESERVE_MB + 4])
def test_a_backup_that_would_take_the_reserve_is_refused_first(host: Host, free_mb: int) -> None:
    host.set_free(free_mb)
    host.during_the_copy(lambda: pytest.fail("it has begun to copy"))
    with pytest.raises(click.ClickException, match=f"needs 9 MiB.*{WAY_OUT}"):
        host.back_up()
    assert os.listdir(host.room) == []


def test_free_pages_of_the_database_need_no_room(host: Host) -> None:
    host.log.machine._opened.writer.execute("DELETE FROM posts")
    host.set_free(RESERVE_MB + 18)
    assert host.back_up() == 0


def test_a_full_disk_is_backed_up_to_another_one(host: Host) -> None:
    host.has_second_disk = True
    host.set_free(RESERVE_MB - 20)
    assert host.back_up() == POSTS
    assert os.listdir(host.room) == ["backup.db"]


def test_a_backup_stops_if_other_files_fill_the_disk(host: Host) -> None:
    host.set_free(RESERVE_MB + 40)
    other = host.folder / "other"
    other.touch()
    host.during_the_copy(lambda: os.truncate(other, 35 * MIB))
    with pytest.raises(click.ClickException, match=WAY_OUT):
        host.back_up()
    assert host.least_free_mb >= RESERVE_MB
    assert os.listdir(host.room) == []


@pytest.mark.parametrize(("free_mb", "least_free_mb"), [(RESERVE_MB + 20, RESERVE_MB), (40, 32)])
def test_a_backup_stops_if_the_write_ahead_log_fills_the_disk(host: Host, free_mb: int, least_free_mb: int) -> None:
    def write() -> None:
        host.log.post("ann", *["x" * 60_000] * 35)
        host.log.machine.tidy()

    host.has_second_disk = True
    host.set_free(free_mb)
    host.during_the_copy(write)
    with pytest.raises(click.ClickException, match="reduce the writes"):
        host.back_up()
    assert host.least_free_mb >= least_free_mb
    assert os.listdir(host.room) == []


def test_ctrl_c_during_the_copy_leaves_nothing(host: Host) -> None:
    def interrupt() -> None:
        raise KeyboardInterrupt

    host.set_free(RESERVE_MB + 40)  # with more room, so small a copy ends before the first check of the disk
    host.during_the_copy(interrupt)
    with pytest.raises(KeyboardInterrupt):
        host.back_up()
    assert os.listdir(host.room) == []


@pytest.mark.seconds
def test_a_killed_backup_leaves_nothing_after_the_next_one(host: Host) -> None:
    with paused_backup(host, "killed.db") as killed:
        killed.send_signal(signal.SIGKILL)
    assert host.back_up() == POSTS
    assert os.listdir(host.room) == ["backup.db"]


@pytest.mark.seconds
def test_two_backups_at_once_both_succeed(host: Host) -> None:
    with paused_backup(host, "first.db") as first:
        assert host.back_up() == POSTS
    assert first.returncode == 0
    assert sorted(os.listdir(host.room)) == ["backup.db", "first.db"]
