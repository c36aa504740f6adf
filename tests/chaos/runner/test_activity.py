"""A window lasts until its clients have done what a verdict needs."""

from pathlib import Path

import pytest

from chaos.checks.coverage import MIN_CHANGES
from chaos.runner.activity import Activity
from tests.chaos.factories import append

CALLS = [("writer-1", "ok"), ("visitor-1", "read"), ("visitor-1", "came"), ("mixer-1", "ok")]


@pytest.fixture
def history(tmp_path: Path) -> Path:
    """Each client had each of its calls answered at the time 10."""
    (tmp_path / "history").mkdir()
    for name, event in CALLS:
        append(tmp_path / f"history/{name}.jsonl", [{"t": 10, "e": event}])
    return tmp_path / "history"


@pytest.mark.parametrize("late", CALLS, ids=" ".join)
def test_each_kind_of_call_must_succeed_in_each_window(history: Path, late: tuple[str, str]) -> None:
    activity = Activity(history.parent, 2)
    assert activity.missing(5, is_last_window=False) == ""
    for name, event in CALLS:
        append(history / f"{name}.jsonl", [{"t": 30, "e": "fail" if (name, event) == late else event}])
    assert late[0] in activity.missing(20, is_last_window=False)
    append(history / f"{late[0]}.jsonl", [{"t": 40, "e": late[1]}])
    assert activity.missing(20, is_last_window=False) == ""


def test_the_last_window_needs_enough_changes_and_a_list_and_a_page_from_every_master(history: Path) -> None:
    activity, mixer = Activity(history.parent, 2), history / "mixer-1.jsonl"

    def ask(number: int, master: str, result: str) -> None:
        call = {"t": 10, "e": "invoke", "n": number, "call": "list", "master": master}
        append(mixer, [call, {"t": 10, "e": result, "n": number}])

    ask(1, "h1", "ok")
    ask(2, "h2", "fail")
    changes = [{"t": 10, "e": "ok", "n": 10 + n, "changed": True} for n in range(MIN_CHANGES)]
    append(mixer, changes[1:])
    assert f"only {MIN_CHANGES - 1} follows" in activity.missing(5, is_last_window=True)
    append(mixer, changes[:1])
    assert "every master" in activity.missing(5, is_last_window=True)
    assert activity.missing(5, is_last_window=True, slow_masters=1) == ""
    ask(3, "h2", "ok")
    append(history / "writer-1.jsonl", [{"t": 10, "e": "reads pages"}, {"t": 10, "e": "page", "master": "h1"}])
    assert "page" in activity.missing(5, is_last_window=True)
    assert activity.missing(5, is_last_window=True, slow_masters=1) == ""
    append(history / "writer-1.jsonl", [{"t": 10, "e": "page", "master": "h2"}])
    assert activity.missing(5, is_last_window=True) == ""


def test_a_window_waits_for_each_course_client_to_receive_a_post(tmp_path: Path) -> None:
    (tmp_path / "history").mkdir()
    for n, at_ns in ((1, 20), (2, 5)):
        append(tmp_path / f"history/course-{n}.jsonl", [{"t": at_ns, "e": "got", "n": 1}])
    activity = Activity(tmp_path, 1)
    assert "course-2" in activity.silent(10)
    append(tmp_path / "history/course-2.jsonl", [{"t": 30, "e": "got", "n": 2}])
    assert not activity.silent(10)
