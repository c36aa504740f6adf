"""A run ends early when a post is missing, or clients wait for longer than they may; not before."""

from pathlib import Path

import pytest

from chaos.records.record import FaultRecord
from chaos.runner.early_stop import EarlyStop
from tests.chaos.factories import MS, POSTS, RECORD, append, position

FAULT = RECORD.faults[0]


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """The histories of a run with one writer and one follower."""
    (tmp_path / "history").mkdir()
    return tmp_path


@pytest.fixture
def healthy(folder: Path) -> Path:
    """Histories with a post every 5 ms."""
    for number in range(1, POSTS):
        posts(folder, number, number * 5 * MS)
    return folder


def posts(folder: Path, number: int, at_ns: int, *, received: bool = True) -> None:
    """One post is acknowledged, and delivered."""
    place = position(0, number)
    append(folder / "history/writer-1.jsonl", [{"t": at_ns, "e": "ok", "n": number, "p": place}])
    append(folder / "history/follower-1.jsonl", [{"t": at_ns, "e": "got", "p": place}] if received else [])


def test_a_correct_window_does_not_stop_the_run(healthy: Path) -> None:
    assert EarlyStop(healthy, {"kill": 100}).why_stop(FAULT) == ""


def test_a_post_is_missing_only_once_a_later_one_has_arrived(healthy: Path) -> None:
    watch = EarlyStop(healthy, {})
    posts(healthy, POSTS, 2000 * MS, received=False)
    assert watch.why_stop(FAULT) == ""
    posts(healthy, POSTS + 1, 2005 * MS)
    lost = f"follower-1 skipped the acknowledged post at position {position(0, POSTS)}"
    assert watch.why_stop(FAULT) == lost


def test_a_post_may_be_delivered_before_it_is_acknowledged(healthy: Path) -> None:
    watch, place = EarlyStop(healthy, {}), position(0, POSTS)
    append(healthy / "history/follower-1.jsonl", [{"t": 2000 * MS, "e": "got", "p": place}])
    assert watch.why_stop(FAULT) == ""
    append(healthy / "history/writer-1.jsonl", [{"t": 2001 * MS, "e": "ok", "n": POSTS, "p": place}])
    posts(healthy, POSTS + 1, 2005 * MS)
    assert watch.why_stop(FAULT) == ""


def test_a_wait_over_the_budget_of_the_fault_is_too_long(folder: Path) -> None:
    for number, at_ms in enumerate((290, 295, 450, 455, 1000), 1):
        posts(folder, number, at_ms * MS)
    assert EarlyStop(folder, {"kill": 545, "pause": 1}).why_stop(FAULT) == ""
    assert EarlyStop(folder, {"kill": 544}).why_stop(FAULT) == "window 1 exceeded the budget of kill"


def test_a_fault_that_was_not_injected_causes_no_wait(healthy: Path) -> None:
    nothing = FaultRecord(1, "kill", "leader", problem="no master leads")
    assert EarlyStop(healthy, {"kill": 100}).why_stop(nothing) == ""
