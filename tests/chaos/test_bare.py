"""The baseline shows how slow this machine is."""

import time

import pytest

from chaos.bare import Baseline

SECOND_NS = 10**9


@pytest.fixture
def bare(monkeypatch: pytest.MonkeyPatch) -> Baseline:
    """It has tried for ten seconds. In the first five it had time for all its calls, then for every fourth."""
    bare = Baseline()
    monkeypatch.setattr(bare, "_fetch_successes", lambda: None)
    quick, slow = range(0, 5 * SECOND_NS, SECOND_NS // 200), range(5 * SECOND_NS, 10 * SECOND_NS, SECOND_NS // 50)
    monkeypatch.setattr(bare, "_successes", [*quick, *slow], raising=False)
    monkeypatch.setattr(bare, "_began", time.monotonic() - 10, raising=False)
    return bare


def test_a_starved_machine_has_a_slow_pace(bare: Baseline) -> None:
    assert bare.pace(0, 5 * SECOND_NS) == 1
    assert bare.pace(5 * SECOND_NS, 10 * SECOND_NS) == pytest.approx(0.25)


def test_a_starved_machine_slows_the_clock_down_within_a_limit(bare: Baseline, monkeypatch: pytest.MonkeyPatch) -> None:
    assert bare.clock() == pytest.approx(6.25)
    monkeypatch.setattr(bare, "_began", time.monotonic() - 100)
    assert bare.clock() >= 10
