"""The baseline shows how slow this machine is."""

import time
from types import SimpleNamespace

import pytest

from chaos.measures.downtime import Wait
from chaos.runner.baseline import Baseline

SECOND_NS = 10**9


@pytest.fixture
def baseline(monkeypatch: pytest.MonkeyPatch) -> Baseline:
    """It has called for ten seconds. In the first five, each call took 2 ms, and then 20 ms."""
    baseline, step_ns = Baseline(), SECOND_NS // 40
    times_ns = range(0, 10 * SECOND_NS, step_ns)
    calls = [Wait(at_ns, at_ns + (2 if at_ns < 5 * SECOND_NS else 20) * 10**6) for at_ns in times_ns]
    client = SimpleNamespace(call=lambda _: [calls.pop(0) for _ in range(len(calls))])
    vars(baseline).update(_client=client, _calls=[], _worked_ns=0.0)
    monkeypatch.setattr(baseline, "_began", time.monotonic() - 10, raising=False)
    return baseline


def test_a_starved_machine_has_a_slow_pace(baseline: Baseline) -> None:
    assert baseline.pace(0, 5 * SECOND_NS) == 1
    assert baseline.pace(5 * SECOND_NS, 10 * SECOND_NS) == pytest.approx(0.25)


def test_a_starved_machine_slows_the_clock_down_within_a_limit(
    baseline: Baseline, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert baseline.clock() == pytest.approx(6.25, abs=0.05)
    monkeypatch.setattr(baseline, "_began", time.monotonic() - 100)
    assert baseline.clock() >= 10
