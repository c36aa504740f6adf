"""A process that cannot start prints the reason once, and waits longer after each failure."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tinysns.domain.back_off import OPERATOR_BACK_OFF_SECONDS
from tinysns.runtime import failed_starts


@pytest.fixture
def waits(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Record the waits instead of sleeping."""
    waited: list[float] = []
    monkeypatch.setattr(failed_starts.time, "sleep", waited.append)
    return waited


def test_each_try_in_a_row_waits_longer(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, waits: list[float]) -> None:
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(tmp_path))
    for _ in range(len(OPERATOR_BACK_OFF_SECONDS) + 1):
        assert failed_starts.cannot_start("router", "the port is taken") == 2
    assert waits == [*OPERATOR_BACK_OFF_SECONDS, OPERATOR_BACK_OFF_SECONDS[-1]]
    assert failed_starts.reason(tmp_path, "router") == "the port is taken"
    failed_starts.started("router")
    assert failed_starts.reason(tmp_path, "router") == ""
    failed_starts.cannot_start("router", "the port is taken")
    assert waits[-1] == OPERATOR_BACK_OFF_SECONDS[0]


def test_without_a_service_manager_there_is_no_wait(
    monkeypatch: pytest.MonkeyPatch, waits: list[float], capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delenv("RUNTIME_DIRECTORY", raising=False)
    assert failed_starts.cannot_start("router", "the port is taken") == 2
    assert (waits, capsys.readouterr().err) == ([], "router: the port is taken\n")


def test_an_empty_count_file_gives_the_shortest_wait(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, waits: list[float]
) -> None:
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


def with_another_python(folder: Path, *words: str, **variables: str) -> "subprocess.CompletedProcess[str]":
    """Run a module as a unit does, while no compiled library can be loaded."""
    for library in ("grpc", "msgspec", "raftnode", "uvloop"):
        (folder / f"{library}.py").write_text("raise ImportError('built for Python 3.99')")
    path = os.pathsep.join((str(folder), os.environ.get("PYTHONPATH", "")))
    environment = os.environ | {"PYTHONPATH": path, "RUNTIME_DIRECTORY": str(folder)} | variables
    command = (sys.executable, "-m", *words, str(folder / "none.toml"))
    return subprocess.run(command, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize("process", ["router", "slave", "master"])
def test_a_release_for_another_python_gives_one_sentence_and_backs_off(process: str, tmp_path: Path) -> None:
    done = with_another_python(tmp_path, f"tinysns.{process}")
    why = failed_starts.reason(tmp_path, process)
    assert why.endswith("built for Python 3.99; run ansible-playbook deploy.yml")
    assert (done.returncode, done.stderr) == (2, f"{process}: {why}; the next try is in 0.1 s\n")


def test_the_helper_that_stops_a_master_needs_no_compiled_library(tmp_path: Path) -> None:
    done = with_another_python(tmp_path, "tinysns.slave", "stop-master", EXIT_CODE="exited", EXIT_STATUS="2")
    assert (done.returncode, done.stderr) == (0, "")
