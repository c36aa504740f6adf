"""`sns play` leaves nothing behind, and `sns` finds it. tests/test_package.py runs the commands that it prints."""

from pathlib import Path

import pytest

from tests.play.running import Playground
from tinysns.play import registration
from tinysns.runtime import discovery


def test_nothing_is_left_if_it_is_killed() -> None:
    with Playground("--hosts", "3") as playground:
        assert playground.left()
        playground.process.kill()
        playground.wait_until_nothing_is_left()


def test_the_first_of_two_playgrounds_is_the_one_that_sns_finds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(discovery, "playground_link", lambda: tmp_path / "link")
    first, second = (tmp_path / name / "h1/client.toml" for name in ("first", "second"))
    for settings in (first, second):
        settings.parent.mkdir(parents=True)
        settings.touch()
    assert discovery.find_playground() is None
    assert registration.register(first)
    assert discovery.find_playground() == first
    monkeypatch.setattr(registration, "_runs", lambda settings: settings == first)
    assert registration.register(second) is None
    assert discovery.find_playground() == first
    monkeypatch.setattr(registration, "_runs", lambda settings: False)  # it was killed together with its keeper
    assert registration.register(second)
    assert discovery.find_playground() == second
