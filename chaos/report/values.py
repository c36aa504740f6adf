"""Computes the values that the page shows for the moment under the pointer."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy

from chaos.checks.verdict import Verdict
from chaos.report.contents import Run

_MOMENTS = 800  # about the width of the picture in pixels
_LEAST_SECONDS = 0.1


@dataclass(frozen=True, slots=True)
class Values:
    """Three lists with one value for each `step` seconds, and the faults and leaders with their times in seconds."""

    step: float
    posts: list[int]  # acknowledged, per second
    writes_ms: list[float]  # the longest wait of a writer that overlaps the step
    deliveries_ms: list[float]  # the longest wait of a follower that overlaps the step
    faults: list[tuple[float, float, str]]  # (begin, end, name)
    leaders: list[tuple[float, str]]  # (since, host)


def step_seconds(end: float) -> float:
    """Return the step for a run of `end` seconds. Long runs get longer steps, so that the page stays small."""
    return max(_LEAST_SECONDS, end / _MOMENTS)


def values(
    run: Run,
    verdict: Verdict,
    acknowledged: Sequence[Sequence[float]],
    deliveries: Sequence[Sequence[float]],
    end: float,
) -> Values:
    """Compute the values of a run.

    `acknowledged`, `deliveries`: for each client, the sorted times of its successes in seconds. `end`: the last of
    them.
    """
    step = step_seconds(end)
    moments = int(end / step) + 1
    counts = numpy.zeros(moments)
    for times in acknowledged:
        counts += numpy.bincount(_moments(times, step), minlength=moments)
    return Values(
        step=step,
        posts=[round(count / step) for count in counts],
        writes_ms=_longest_ms(acknowledged, step, moments),
        deliveries_ms=_longest_ms(deliveries, step, moments),
        faults=[
            (
                round(run.seconds(checked.fault.asked_ns), 2),
                round(run.seconds(checked.fault.recovered_ns or checked.window.end_ns), 2),
                f"{checked.fault.kind} {checked.fault.target} on {checked.fault.host}",
            )
            for checked in verdict.faults
        ],
        leaders=leaders(run),
    )


def leaders(run: Run) -> list[tuple[float, str]]:
    """Return (since, host) for each leader, sorted by term. The times are those at which the runner noticed it."""
    return [
        (round(max(0.0, run.seconds(leader.at_ns)), 2), leader.host)
        for leader in sorted(run.record.leaders, key=lambda leader: leader.term)
        if leader.host
    ]


def _moments(times: Sequence[float], step: float) -> "numpy.ndarray[tuple[int], numpy.dtype[numpy.int64]]":
    return (numpy.asarray(times) / step).astype(numpy.int64)


def _longest_ms(clients: Sequence[Sequence[float]], step: float, moments: int) -> list[float]:
    longest = numpy.zeros(moments)
    for times in clients:
        waits, at = numpy.diff(times) * 1000, _moments(times, step)
        numpy.maximum.at(longest, at[1:], waits)
        for n in numpy.flatnonzero(numpy.diff(at)):  # a wait that began in an earlier step
            longest[at[n] : at[n + 1]] = numpy.maximum(longest[at[n] : at[n + 1]], waits[n])
    return [round(float(wait), 1) for wait in longest]
