"""The error messages for files that the operating system refuses."""

import errno
from pathlib import Path

import pytest

from tinysns.domain.advice import with_remedy
from tinysns.runtime.access import no_access


@pytest.mark.parametrize(
    ("number", "reason", "remedy"),
    [
        (errno.EACCES, "Permission denied", "run `sudo chown -R "),
        (errno.EPERM, "Operation not permitted", "run `sudo chown -R "),
        (errno.EROFS, "Read-only file system", "run `sudo mount -o remount,rw /"),
        (errno.ENOSPC, "No space left on device", "delete files"),
        (errno.EMFILE, "Too many open files", "LimitNOFILE"),
        (errno.EIO, "Input/output error", "check that disk"),
    ],
)
def test_the_message_names_path_reason_and_remedy(tmp_path: Path, number: int, reason: str, remedy: str) -> None:
    file = tmp_path / "cluster.json"
    problem = no_access(OSError(number, "", str(file)))
    assert problem.sentence == f"cannot access {file}: {reason}"
    assert remedy in with_remedy(problem)


def test_the_commands_are_for_the_folder_of_the_file(tmp_path: Path) -> None:
    (folder := tmp_path / "the data").mkdir()
    (tmp_path / "link").symlink_to(folder)
    said = with_remedy(no_access(OSError(errno.EACCES, "", str(tmp_path / "link/cluster.json"))))
    assert f": '{folder}'` and `sudo chmod -R u+rwX '{folder}'`" in said


@pytest.mark.parametrize(
    "error", [OSError("no file"), OSError(errno.EIO, "a socket"), FileNotFoundError(2, "", "gone")]
)
def test_other_errors_give_no_message(error: OSError) -> None:
    assert no_access(error) is None
