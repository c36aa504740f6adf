"""Metrics for Prometheus. Their values are read at each request, and at no other time."""

from collections.abc import Callable, Iterable
from typing import NamedTuple


class Figure(NamedTuple):
    """A metric. A name that ends in _total marks a counter, which starts at 0 with the process."""

    name: str
    value: float
    meaning: str


def serve(address: str, read: Callable[[], Iterable[Figure]]) -> None:
    """Serve metrics at `address`, such as "127.0.0.1:3021", until the process ends. Do nothing if it is empty.

    If the port cannot be used, log an error and go on without metrics.
    """
    if address:
        from tinysns.runtime import scrapes  # imported here because it takes 15 ms

        scrapes.answer(address, read)
