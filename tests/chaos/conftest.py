"""Fixtures for the tests of reports."""

from pathlib import Path

import pytest

from chaos.report import build
from chaos.report.plots import Values
from tests.chaos.factories import write_run


@pytest.fixture(scope="session")
def reported(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The directory of a run that has passed, with its reports. Tests must not change it."""
    folder = tmp_path_factory.mktemp("run")
    write_run(folder)
    build(folder)
    return folder


@pytest.fixture
def empty_picture(monkeypatch: pytest.MonkeyPatch) -> None:
    """Skip the drawing, which takes most of the time of a report. For runs whose picture another test draws."""
    monkeypatch.setattr("chaos.report.html.timeline", lambda _: ("", Values(0, 1, 1, 1, [], [], [], [], [])))
