"""Estimates how precise a median is, with the bootstrap method: from the medians of many random samples."""

from collections.abc import Sequence

import numpy

LEAST_VALUES = 10  # fewer give no useful interval
_DRAWS = 10_000

Array = numpy.ndarray[tuple[int, ...], numpy.dtype[numpy.float64]]


def medians(values: Sequence[float], random: numpy.random.Generator) -> Array:
    """Return the median of each random sample."""
    found: Array = numpy.median(random.choice(values, (_DRAWS, len(values))), axis=1)
    return found


def interval(values: Sequence[float]) -> tuple[float, float] | None:
    """Return the interval that contains the median with 95 % confidence; None if there are too few values."""
    if len(values) < LEAST_VALUES:
        return None
    low, high = numpy.quantile(medians(values, numpy.random.default_rng(1)), (0.025, 0.975))  # a fixed seed
    return float(low), float(high)
