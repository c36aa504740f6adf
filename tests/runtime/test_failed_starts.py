"""A process that cannot start prints the reason once, and waits longer after each failure."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tinysns.domain.supervision import OPERATOR_BACK_OFF_SECONDS
from tinysns.runtime import failed_starts


@pytest.fixture
def waits(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """What was waited; nothing really waits."""
    waited: list[float] = []
    monkeypatch.setattr(failed_starts.time, "sleep", waited.append)
    return waited


def test_each_try_in_a_row_waits_longer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, waits: list[float]) -> None:
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    for _ in range(len(OPERATOR_BACK_OFF_SECONDS) + 1):
        assert failed_starts.cannot_start("router", "the port is taken") == 2
    assert waits == [*OPERATOR_BACK_OFF_SECONDS, OPERATOR_BACK_OFF_SECONDS[-1]]
    failed_starts.started()
    failed_starts.cannot_start("router", "the port is taken")
    assert waits[-1] == OPERATOR_BACK_OFF_SECONDS[0]


def test_without_a_service_manager_there_is_no_wait(
    monkeypatch: pytest.MonkeyPatch, waits: list[float], capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delenv("RUNTIME_DIRECTORY", raising=False)
    assert failed_starts.cannot_start("router", "the port is taken") == 2
    assert (waits, capsys.readouterr().err) == ([], "router: the port is taken\n")


def test_a_count_that_was_cut_off_is_none(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, waits: list[float]) -> None:
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    (tmp_path / failed_starts.COUNT_NAME).touch()
    failed_starts.cannot_start("router", "the port is taken")
    assert waits == [OPERATOR_BACK_OFF_SECONDS[0]]


def test_an_unusable_count_file_gives_the_longest_wait(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, waits: list[float]
) -> None:
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    (tmp_path / failed_starts.COUNT_NAME).mkdir()
    failed_starts.cannot_start("router", "the port is taken")
    assert waits == [OPERATOR_BACK_OFF_SECONDS[-1]]


@pytest.mark.parametrize("process", ["router", "slave"])
def test_a_release_that_was_built_for_another_python_says_so(process: str, tmp_path: Path) -> None:
    (tmp_path / "uvloop.py").write_text("raise ImportError('uvloop was built for Python 3.99')")
    environment = {name: value for name, value in os.environ.items() if name != "RUNTIME_DIRECTORY"}
    environment["PYTHONPATH"] = os.pathsep.join((str(tmp_path), environment.get("PYTHONPATH", "")))
    command = (sys.executable, "-m", f"tinysns.{process}", str(tmp_path / "none.toml"))
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    why = failed_starts.no_library(ImportError("uvloop was built for Python 3.99"))
    assert (done.returncode, done.stderr) == (2, f"{process}: {why}\n")
