"""Measures how long a crowd waits for a post: without a fault, and after one."""

import os
import signal
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from typing import Generic, TypeVar

from bench import accounting
from bench.clients import Author, Crowd
from bench.cluster.context import unique_name
from bench.crowd.cluster import CrowdCluster
from bench.crowd.rows import CLIENTS_CPU
from bench.results import Measure, single
from chaos.errors import CannotRun
from chaos.traffic.helpers import Helper
from chaos.waiting import complete

_OPENING_FACTOR = 2  # clients get more time to connect than to receive a post

_Crowd = TypeVar("_Crowd", bound=Crowd, covariant=True)


class Audience(Generic[_Crowd]):
    """A crowd whose timelines are open. `post` writes a text, and returns its position. Raises CannotRun."""

    def __init__(
        self, crowd: Helper[_Crowd], count: int, post: Callable[[str], int], wait_seconds: float, tag: str = ""
    ) -> None:
        self.count, self.helper, self._post, self._wait_seconds = count, crowd, post, wait_seconds
        self._tag, self._number = tag or unique_name("crowd"), 0
        cursor = post(f"{self._tag} 0") - 1
        crowd.call(Crowd.start, count, self._tag, cursor)
        self._wait(time.monotonic(), _OPENING_FACTOR * wait_seconds, "their first post")

    def next_post_seconds(self) -> float:
        """Post, and return the time until the last client has the post. Raises CannotRun."""
        return self._post_and_wait(time.monotonic())

    def deliver(self, seconds: float, every_seconds: float = 0.0) -> list[float]:
        """Post for so long, but never before all clients have the last post. Return the seconds of each post."""
        end, waits = time.monotonic() + seconds, list[float]()
        while not waits or time.monotonic() < end:
            waits.append(self.next_post_seconds())
            time.sleep(max(0, every_seconds - waits[-1]))  # keeps the pace
        return waits

    def delivery_cpu_us(
        self, pids: Mapping[str, int], seconds: float, every_seconds: float = 0.0
    ) -> tuple[float, float]:
        """Post for so long. Return what a delivery costs these processes together, and what it costs the clients."""
        self.deliver(seconds / 3, every_seconds)  # to warm up
        with accounting.watching(pids) as servers, self._watching_clients() as clients:
            deliveries = self.count * len(self.deliver(seconds, every_seconds))
        return 1e6 * servers.cpu_seconds / deliveries, 1e6 * clients.cpu_seconds / deliveries

    def without_fault(self, row: str) -> Measure:
        """Measure like `after_fault`, but send no signal."""
        self.next_post_seconds()
        with self._watching_clients() as span:
            seconds = self.next_post_seconds()
        return single(row, seconds, "s", {CLIENTS_CPU: span.cpu_seconds})

    def after_fault(self, row: str, cluster: CrowdCluster, fault: signal.Signals, *, of_leader: bool = True) -> Measure:
        """Send a signal to the leader or a standby, and post. Return the time until the last client has the post."""
        self.next_post_seconds()
        leader = complete(cluster.local.leader())
        victim = cluster.local.master_pid(next(name for name in cluster.local.names if (name == leader) == of_leader))
        with self._watching_clients() as span:
            began = time.monotonic()
            os.kill(victim, fault)
            try:
                seconds, failed = [self._post_and_wait(began)], ""
            except CannotRun as e:
                seconds, failed = [], str(e)
        if seconds:
            complete(cluster.local.leader())  # the return of the victim may cause incidents as well
        parts = cluster.incidents(victim) | {CLIENTS_CPU: span.cpu_seconds}
        return Measure(row, "s", seconds, parts={name: [value] for name, value in parts.items()}, failed=failed)

    def _watching_clients(self) -> AbstractContextManager[accounting.Span]:
        return accounting.watching({"the crowd": self.helper.process.pid})

    def _post_and_wait(self, began: float) -> float:
        self._number += 1
        self._post(f"{self._tag} {self._number}")
        return self._wait(began, self._wait_seconds, "the next post")

    def _wait(self, began: float, seconds: float, what: str) -> float:
        arrival = self.helper.call(Crowd.wait_for, self._number, began + seconds - time.monotonic())
        if arrival.clients < self.count:
            raise CannotRun(f"{arrival.clients:,} of {self.count:,} clients had {what} within {seconds:g} s")
        return arrival.last_seconds - began


@contextmanager
def of_cluster(
    cluster: CrowdCluster, create: Callable[[], _Crowd], count: int, wait_seconds: float
) -> Iterator[Audience[_Crowd]]:
    """Open the timelines of a crowd. Incidents count from here on."""
    cluster.clear_logs()
    star = partial(Author, cluster.local.client_routers, cluster.local.ca)
    with Helper("the author", star) as author, Helper("the crowd", create) as crowd:
        author.call(Author.connect)
        yield Audience(crowd, count, lambda text: author.call(Author.post, text), wait_seconds)
