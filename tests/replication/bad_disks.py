"""Real disks that fail, stall or run full: ext4 on loop devices.

A loop device keeps its blocks in a *backing file*. That of a failing disk is on a small memory file system, which
`fail` fills. Writes to new blocks then fail, as on a broken or thin-provisioned disk. The error comes from the next
fsync, because write() only fills the page cache. The kernel reports each such failure once.

Some kernels report success for a request that begins in an old block, although the rest of it fails. A request has up
to 1,280 KiB. To be sure of an error, append more than that.
"""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

BACKING_BYTES = 48 << 20
DISK_BYTES = 96 << 20  # more than the backing file can hold, so a failing disk never reports that it is full


class SmallDisk:
    """A disk that a test can freeze or fill."""

    def __init__(self, mounted_at: Path) -> None:
        self._mounted_at = mounted_at

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Block all writes to the disk. Even SIGKILL does not end a process that waits for one."""
        subprocess.run(["fsfreeze", "--freeze", str(self._mounted_at)], check=True)
        try:
            yield
        finally:
            subprocess.run(["fsfreeze", "--unfreeze", str(self._mounted_at)], check=True)

    @contextlib.contextmanager
    def filled(self, but_bytes: int) -> Iterator[None]:
        """Fill the disk, except for `but_bytes`."""
        filler = self._mounted_at / "filler"
        with filler.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(self._mounted_at).free - but_bytes)
        try:
            yield
        finally:
            filler.unlink()


class FailingDisk:
    """A disk that works until `fail`, and again after `repair`."""

    def __init__(self, backing: Path, mounted_at: Path) -> None:
        self._filler, self._image = backing / "filler", backing / "image"
        self._mounted_at = mounted_at

    def fail(self) -> None:
        """Make all writes to new blocks fail."""
        with self._filler.open("wb", buffering=0) as filler:
            for chunk_bytes in (1 << 20, 1 << 12):
                with contextlib.suppress(OSError):  # the file system is full, as intended
                    while True:
                        filler.write(bytes(chunk_bytes))

    def repair(self) -> None:
        self._filler.unlink()

    def mount_again(self) -> None:
        """Drop the data that the kernel has only in memory. No file on the disk may be open."""
        subprocess.run(["umount", str(self._mounted_at)], check=True)
        subprocess.run(["mount", "-o", "loop", str(self._image), str(self._mounted_at)], check=True)


@contextlib.contextmanager
def small_disk(folder: Path, mounted_at: Path) -> Iterator[SmallDisk]:
    """Mount the disk during the block. Skip the test if mounting is not allowed."""
    _must_be_root()
    image = folder / "small"
    with contextlib.ExitStack() as mounts:
        _mount_image(mounts, image, mounted_at)
        yield SmallDisk(mounted_at)


@contextlib.contextmanager
def failing_disk(folder: Path, mounted_at: Path) -> Iterator[FailingDisk]:
    """Mount the disk during the block. Skip the test if mounting is not allowed."""
    _must_be_root()
    backing = folder / "backing"
    backing.mkdir()
    with contextlib.ExitStack() as mounts:
        _mount(mounts, "-t", "tmpfs", "-o", f"size={BACKING_BYTES}", "tinysns-test", str(backing))
        # No journal: a failed write to it would make the file system read-only, which is another fault.
        _mount_image(mounts, backing / "image", mounted_at, "-O", "^has_journal")
        # The blocks of deleted files count as new ones.
        subprocess.run(["mount", "-o", "remount,discard", str(mounted_at)], check=True)
        yield FailingDisk(backing, mounted_at)


def _must_be_root() -> None:
    if os.geteuid() != 0:
        pytest.skip("such a disk is a loop device, and only root may set one up: run this test as root")


def _mount_image(mounts: contextlib.ExitStack, image: Path, mounted_at: Path, *options: str) -> None:
    with image.open("wb") as file:
        file.truncate(DISK_BYTES)
    subprocess.run(["mkfs.ext4", "-q", *options, str(image)], check=True)
    _mount(mounts, "-o", "loop", str(image), str(mounted_at))


def _mount(mounts: contextlib.ExitStack, *arguments: str) -> None:
    done = subprocess.run(["mount", *arguments], capture_output=True, text=True, check=False)
    if done.returncode:
        pytest.skip(f"mount {' '.join(arguments)} is not possible here: {done.stderr.strip()}")
    mounts.callback(subprocess.run, ["umount", "--lazy", arguments[-1]], check=True)
