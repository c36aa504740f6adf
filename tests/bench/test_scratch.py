"""A benchmark deletes only the folder of an earlier run."""

from pathlib import Path

import pytest

from bench.scratch import start_empty
from chaos.errors import CannotRun


def test_the_folder_of_an_earlier_run_is_emptied(tmp_path: Path) -> None:
    start_empty(tmp_path / "loopback")
    (tmp_path / "loopback/data").touch()
    start_empty(tmp_path / "loopback")
    assert not (tmp_path / "loopback/data").exists()


def test_a_folder_with_other_files_is_refused(tmp_path: Path) -> None:
    (tmp_path / "mine").touch()
    with pytest.raises(CannotRun, match="--output"):
        start_empty(tmp_path)
    assert (tmp_path / "mine").exists()
