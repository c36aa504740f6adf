"""Metrics for Prometheus. Their values are read at each request, and at no other time."""

from bisect import bisect_left
from collections.abc import Mapping, Sequence
from typing import NamedTuple


class Histogram:
    """Counts values by upper bound. That of prometheus_client takes locks, which each request would pay for."""

    def __init__(self, bounds: Sequence[float]) -> None:
        self.bounds = bounds
        self.counts = [0] * (len(bounds) + 1)  # the last one is for values above all bounds
        self.sum = 0.0

    def observe(self, value: float) -> None:
        self.counts[bisect_left(self.bounds, value)] += 1
        self.sum += value


class Figure(NamedTuple):
    """A metric. A name that ends in _total marks a counter, which starts at 0 with the process.

    With `labels`, `value` has an item for each combination of their values.
    """

    name: str
    value: float | Mapping[tuple[str, ...], float | Histogram]
    meaning: str
    labels: tuple[str, ...] = ()
