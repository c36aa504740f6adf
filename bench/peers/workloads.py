"""The workloads. Each gets a new cluster that runs, and returns its samples by the names in table.py.

Clients run in processes of their own. CPU time is that of all server processes, unless a name says "client".
"""

import contextlib
import os
import random
import re
import signal
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.accounting import watch
from bench.clients import Arrival, Crowd, number_of
from bench.crowd.audience import Audience
from bench.peers.system import Cluster
from bench.peers.table import Plan, Samples
from bench.writers import (
    WAIT_SECONDS,
    WARM_POSTS,
    Writer,
    Writers,
    connected,
    posting,
    watch_posts,
)
from chaos.errors import CannotRun
from chaos.measures.downtime import Wait, downtime_ms, longest_ms
from chaos.traffic.helpers import Helper
from chaos.traffic.recorded_client import QUICK_SECONDS
from chaos.waiting import complete

_AUTHOR, _COURSE_AUTHOR = "author", "student"
_DELIVERY_SECONDS = 0.1  # between two posts to all subscribers
_FAULT_SECONDS = 0.5  # a fault lasts at least so long
_JITTER_SECONDS = 0.2  # so that faults do not synchronise with timers of the servers


def single(cluster: Cluster, plan: Plan) -> Samples:
    """Measure a cluster without clients. Then one writer posts at a slow pace, and one subscriber reads."""
    leader = _prepare(cluster, [_AUTHOR], 1)
    time.sleep(plan.idle_seconds / 10)  # the nodes finish their start
    idle = watch(cluster.pids(), plan.idle_seconds)
    with (
        _subscribed(cluster, _AUTHOR, leader) as reading,
        posting(cluster.writer(faults=False), [_AUTHOR], leader, plan.every_seconds) as writing,
    ):
        _arrivals(reading, 0)  # the subscriber has connected
        span, (posted,) = watch_posts(writing, cluster.pids(), plan.single_seconds)
        arrivals = _arrivals(reading, len(posted.sent_ns) - 1)
        memory_bytes = sum(map(_proportional_bytes, cluster.pids().values()))
    numbers = posted.acknowledged_in(span)
    return {
        "idle_percent": [idle.cpu_percent],
        "acknowledged_ms": [(posted.acknowledged_ns[n] - posted.sent_ns[n]) / 1e6 for n in numbers],
        "delivered_ms": [1000 * arrivals[n].last_seconds - posted.sent_ns[n] / 1e6 for n in numbers],
        "single_cpu_ms": [1000 * span.cpu_seconds / len(numbers)],
        "memory_mib": [memory_bytes / 2**20],
    }


def writers(cluster: Cluster, plan: Plan) -> Samples:
    """Many authors post as fast as they can, each one post at a time. They have no subscribers."""
    authors = [f"{_AUTHOR}{n}" for n in range(plan.writers)]
    leader = _prepare(cluster, authors, 0)
    with posting(cluster.writer(faults=False), authors, leader) as writing:
        span, posted = watch_posts(writing, cluster.pids() | {"client": writing.process.pid}, plan.sample_seconds)
    posts, client_seconds = sum(len(one.acknowledged_in(span)) for one in posted), span.used_ns["client"] / 1e9
    return {
        "posts_per_second": [posts / span.seconds],
        "writers_cpu_ms": [1000 * (span.cpu_seconds - client_seconds) / posts],
        "writers_client_percent": [100 * client_seconds / span.seconds],
    }


def subscribers(cluster: Cluster, plan: Plan) -> Samples:
    """Many subscribers read one author, and then wait in silence.

    The next post is sent only when all have the last one. So no system gains by sending several in one message.
    """
    leader = _prepare(cluster, [_AUTHOR], plan.subscribers)
    with (
        Helper("the subscribers' process", cluster.crowd(_AUTHOR, leader + 1)) as reading,
        connected(cluster.writer(faults=False), [_AUTHOR], leader) as writing,
    ):

        def post(text: str) -> int:
            writing.call(Writers.post, _AUTHOR, number_of(text))
            return 1  # as a position, it lets the subscribers read from the beginning

        crowd, pids = Audience(reading, plan.subscribers, post, WAIT_SECONDS, _AUTHOR), cluster.pids()
        time.sleep(cluster.connecting_seconds(plan.subscribers))  # spare links must not count as delivery time
        cpu_us, _ = crowd.delivery_cpu_us(pids, plan.sample_seconds, _DELIVERY_SECONDS)
        silent = [watch(pids, plan.silent_seconds).cpu_percent] if plan.silent_seconds else []
        crowd.next_post_seconds()  # proves that all were still subscribed
    return {"deliveries_per_cpu_second": [1e6 / cpu_us], "silent_percent": silent}


def kill(cluster: Cluster, plan: Plan) -> Samples:
    """Kill the leader again and again, while one writer posts."""
    waits, faults, counts = _faults(cluster, plan, {_AUTHOR: cluster.writer(faults=True)}, signal.SIGKILL)
    return counts | {
        "sham_ms": _measured(downtime_ms(waits[_AUTHOR], *fault.sham) for fault in faults),
        "kill_ms": _measured(downtime_ms(waits[_AUTHOR], *fault.signal) for fault in faults),
    }


def stop(cluster: Cluster, plan: Plan) -> Samples:
    """Stop the leader again and again, while one writer posts. Its connections stay open, as if its host hung."""
    authors = {_AUTHOR: cluster.writer(faults=True)}
    if course := cluster.course_writer():
        authors[_COURSE_AUTHOR] = course
    waits, faults, counts = _faults(cluster, plan, authors, signal.SIGSTOP)
    return counts | {
        name: _measured(longest_ms(waits.get(author, ()), fault.signal[0], fault.healthy_ns) for fault in faults)
        for name, author in (("stop_ms", _AUTHOR), ("course_stop_ms", _COURSE_AUTHOR))
    }


WORKLOADS: Mapping[str, Callable[[Cluster, Plan], Samples]] = {
    workload.__name__: workload for workload in (kill, stop, single, writers, subscribers)
}
RATES = ("writers", "subscribers")  # a rate varies more between two starts than within one


def damage(acknowledged: int, stored: Counter[int]) -> tuple[int, int]:
    """Return how many of the posts 0 to `acknowledged` - 1 are lost, and how many surplus copies are stored."""
    return sum(number not in stored for number in range(acknowledged)), stored.total() - len(stored)


class _Signal(NamedTuple):
    at_ns: int
    error_ns: int  # how much later it may have come


class _Fault(NamedTuple):
    sham: _Signal
    signal: _Signal
    healthy_ns: int


def _send(pid: int, number: int) -> _Signal:
    at_ns = time.monotonic_ns()
    os.kill(pid, number)
    return _Signal(at_ns, time.monotonic_ns() - at_ns)


def _measured(downtimes_ms: Iterable[float | None]) -> list[float]:
    return [ms for ms in downtimes_ms if ms is not None]


def _faults(
    cluster: Cluster, plan: Plan, authors: Mapping[str, Writer], fault: signal.Signals
) -> tuple[dict[str, list[Wait]], list[_Fault], Samples]:
    """Return the waits of each author, the faults, and the numbers of acknowledged, lost and duplicated posts."""
    leader = _prepare(cluster, [*authors], 1)
    faults: list[_Fault] = []
    with contextlib.ExitStack() as stack:
        helpers = [stack.enter_context(connected(writer, [author], leader)) for author, writer in authors.items()]

        def wait_for_posts() -> None:
            for wait in [helper.submit(Writers.wait_for_posts, WARM_POSTS) for helper in helpers]:
                wait()

        for helper in helpers:
            helper.call(Writers.start, 0.0, QUICK_SECONDS)
        wait_for_posts()
        last_begin = time.monotonic() + plan.faults_seconds
        while not faults or (len(faults) < plan.faults and time.monotonic() < last_begin):
            for helper in helpers:
                helper.call(Writers.connect, leader)
            wait_for_posts()
            leader = complete(cluster.leader())  # short timers may have caused an election
            pid = cluster.pid(leader)
            time.sleep(random.uniform(0.25, 0.75) * _JITTER_SECONDS)
            sham = _send(pid, 0)
            time.sleep(random.uniform(0.25, 0.75) * _JITTER_SECONDS)
            sent = _send(pid, fault)
            try:
                time.sleep(_FAULT_SECONDS)  # any polling would take CPU time from the failover
                wait_for_posts()
            finally:
                if fault == signal.SIGSTOP:
                    os.kill(pid, signal.SIGCONT)
            if fault == signal.SIGKILL:
                cluster.restart(leader)
            leader = complete(cluster.leader())
            faults.append(_Fault(sham, sent, time.monotonic_ns()))
        wait_for_posts()
        posted = {author: helper.call(Writers.stop)[0] for author, helper in zip(authors, helpers, strict=True)}
    waits = {author: [*map(Wait, one.sent_ns, one.acknowledged_ns)] for author, one in posted.items()}
    counts: Samples = {"posts": [], "lost": [], "duplicated": []}
    for author, posts in waits.items():
        with _subscribed(cluster, author, leader) as reading:
            arrivals = _arrivals(reading, len(posts) - 1)
        lost, duplicated = damage(len(posts), Counter({n: one.clients for n, one in arrivals.items()}))
        counts["posts"].append(len(posts))
        counts["lost"].append(lost)
        counts["duplicated"].append(duplicated)
    return waits, faults, counts


def _prepare(cluster: Cluster, authors: Sequence[str], subscribers_each: int) -> int:
    """Create the authors, and return the leader."""
    complete(cluster.prepare(authors, subscribers_each))
    return complete(cluster.leader())


@contextlib.contextmanager
def _subscribed(cluster: Cluster, author: str, leader: int) -> Iterator[Helper[Crowd]]:
    """Let one subscriber read from a node that does not lead."""
    with Helper("the subscriber", cluster.crowd(author, leader + 1)) as helper:
        helper.call(Crowd.start, 1, author, 0)
        yield helper


def _arrivals(reading: Helper[Crowd], number: int) -> Mapping[int, Arrival]:
    """Wait until the subscriber has this post, and return the arrivals of all posts. Raises CannotRun."""
    arrivals = reading.call(Crowd.arrivals, number, WAIT_SECONDS)
    if not arrivals[number].clients:
        raise CannotRun(f"the subscriber did not receive post {number} in {WAIT_SECONDS:g} s")
    return arrivals


def _proportional_bytes(pid: int) -> int:
    """Return the resident memory of a process, with only its share of the pages that others also use (PSS)."""
    (kib,) = re.findall(r"(?m)^Pss:\s+(\d+)", Path(f"/proc/{pid}/smaps_rollup").read_text())
    return 1024 * int(kib)
