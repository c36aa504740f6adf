"""Metrics for Prometheus. Their values are read at each request, and at no other time."""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping, Sequence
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


def serve(address: str, read: Callable[[], Iterable[Figure]]) -> None:
    """Serve metrics at `address`, such as "127.0.0.1:3021", until the process ends. Do nothing if it is empty.

    If the port cannot be used, log an error and go on without metrics.
    """
    if address:
        from tinysns.runtime import scrapes  # imported here because it takes 15 ms

        scrapes.answer(address, read)
