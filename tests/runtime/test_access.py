"""The error messages for files that the operating system refuses."""

import errno
from pathlib import Path

import pytest

from tinysns.runtime.access import no_access


@pytest.mark.parametrize(
    ("number", "reason", "remedy"),
    [
        (errno.EACCES, "Permission denied", "run `chown -R "),
        (errno.EPERM, "Operation not permitted", "run `chown -R "),
        (errno.EROFS, "Read-only file system", "run `mount -o remount,rw /"),
        (errno.ENOSPC, "No space left on device", "make room on that disk"),
        (errno.EMFILE, "Too many open files", "raise the limit of open files"),
        (errno.EIO, "Input/output error", "check that disk"),
    ],
)
def test_the_message_names_path_reason_and_remedy(tmp_path: Path, number: int, reason: str, remedy: str) -> None:
    file = tmp_path / "cluster.json"
    assert no_access(OSError(number, "", str(file))).startswith(f"cannot access {file}: {reason}; {remedy}")


def test_the_commands_are_for_the_folder_of_the_file(tmp_path: Path) -> None:
    (folder := tmp_path / "the data").mkdir()
    said = no_access(OSError(errno.EACCES, "", str(folder / "cluster.json")))
    assert said.endswith(f": '{folder}'` and `chmod -R u+rwX '{folder}'`")


@pytest.mark.parametrize(
    "error", [OSError("no file"), OSError(errno.EIO, "a socket"), FileNotFoundError(2, "", "gone")]
)
def test_other_errors_give_no_message(error: OSError) -> None:
    assert no_access(error) == ""
