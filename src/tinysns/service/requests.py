"""Count the requests of users by method and outcome, and measure their latency. Health checks are left out."""

import asyncio
import time
from collections.abc import Iterator
from contextlib import contextmanager
from enum import StrEnum, auto
from itertools import product

from grpc import StatusCode

from tinysns.domain.names import Refused
from tinysns.domain.writes import Answer, Outcome
from tinysns.replication.interface import NotServing, Overloaded
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.room import NoRoom
from tinysns.runtime.metrics import Histogram

_BUCKETS_SECONDS = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)


class Method(StrEnum):
    POSTS_PAGE = auto()
    USERS_PAGE = auto()
    LIST = auto()
    VERIFY_TOKEN = auto()
    HISTORY = auto()  # until its first message
    TIMELINE = auto()  # the same, for a live timeline
    WRITE = auto()  # each unary write, and each write of a stream


class Result(StrEnum):
    OK = auto()
    INVALID = auto()  # the caller's fault, such as an unknown user
    SHED = auto()
    CANCELLED = auto()  # the caller has left, or has reached its deadline
    UNAVAILABLE = auto()
    ERROR = auto()  # a bug


class Requests:
    """The keys of `totals` and `latencies` are the values of their labels."""

    def __init__(self) -> None:
        self.totals: dict[tuple[str, ...], int] = dict.fromkeys(product(Method, Result), 0)
        self._of_reads = Histogram(_BUCKETS_SECONDS)
        self._of_writes = Histogram(_BUCKETS_SECONDS)
        self.latencies: dict[tuple[str, ...], Histogram] = {("read",): self._of_reads, ("write",): self._of_writes}

    def record(self, method: Method, result: Result, seconds: float = 0.0) -> None:
        """Only successful requests have a latency, since quick rejections would make an overload look fast."""
        self.totals[method, result] += 1
        if result is Result.OK:
            (self._of_writes if method is Method.WRITE else self._of_reads).observe(seconds)

    def record_write(self, answer: Answer, seconds: float) -> None:
        """A write that was applied is OK, even if it has changed nothing."""
        self.record(Method.WRITE, Result.UNAVAILABLE if answer.outcome is Outcome.NO_SPACE else Result.OK, seconds)

    @contextmanager
    def measuring(self, method: Method) -> Iterator[None]:
        began = time.monotonic()
        try:
            yield
        except NoRoom:  # the request is served again, and counts then
            raise
        except BaseException as e:  # a cancellation is a result as well
            self.record(method, result_of(e))
            raise
        self.record(method, Result.OK, time.monotonic() - began)


def result_of(error: BaseException | None) -> Result:
    match error:
        case None:
            return Result.OK
        case asyncio.CancelledError():
            return Result.CANCELLED
        case Overloaded() | CallFailed(reason="OVERLOADED" | "TOO_MANY_TIMELINES"):
            return Result.SHED
        case NotServing() | CallFailed(code=StatusCode.UNAVAILABLE):
            return Result.UNAVAILABLE
        case CallFailed(code=StatusCode.UNKNOWN):
            return Result.ERROR
        case Refused() | CallFailed():
            return Result.INVALID
        case _:
            return Result.ERROR
