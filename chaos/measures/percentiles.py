"""Summarises measured values: their number, minimum, median, 99th percentile and maximum."""

import math
from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

import numpy


@dataclass(frozen=True, slots=True)
class Summary:
    runs: int
    min: float
    p50: float
    p99: float
    max: float


def summarise(values: Sequence[float]) -> Summary:
    """Summarise the values. Each percentile is a measured value (nearest rank). Raises ValueError without values."""
    if not values:
        raise ValueError("nothing was measured")
    figures = numpy.quantile(values, (0, 0.5, 0.99, 1), method="inverted_cdf").tolist()
    return Summary(len(values), *(round(figure, 3) for figure in figures))


def summarise_many(values: Iterable[float]) -> Summary | None:
    """Summarise any number of values in little memory, with percentiles of three digits. None: there are no values."""
    counts, lowest, highest = Counter[float](), math.inf, -math.inf
    for value in values:
        counts[float(f"{value:.3g}")] += 1
        lowest, highest = min(lowest, value), max(highest, value)
    if not (runs := counts.total()):
        return None

    def percentile(part: float) -> float:
        left = math.ceil(part * runs)
        return min(highest, max(lowest, next(value for value in sorted(counts) if (left := left - counts[value]) <= 0)))

    return Summary(runs, *(round(x, 3) for x in (lowest, percentile(0.5), percentile(0.99), highest)))
