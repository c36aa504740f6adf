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
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bench.accounting import Span, watch, watching
from bench.clients import Arrival, Crowd
from bench.peers.system import WAIT_SECONDS, Cluster, Writer
from bench.peers.table import Plan, Samples
from bench.peers.writers import Writers
from chaos.cannot_run import CannotRun
from chaos.checks.downtime import Wait, downtime_ms, longest_ms
from chaos.helpers import Helper
from chaos.traffic.probe import QUICK_SECONDS
from chaos.waiting import complete

_AUTHOR, _COURSE_AUTHOR = "author", "student"
_WARM_POSTS = 40  # of each author, before anything is measured
_WARM_DELIVERIES = 10  # to each subscriber
_DELIVERY_SECONDS = 0.1  # between two posts to all subscribers
_FAULT_SECONDS = 0.5  # a fault lasts at least so long
_JITTER_SECONDS = 0.2  # so that faults do not synchronise with timers of the servers


def single(cluster: Cluster, plan: Plan) -> Samples:
    """Measure a cluster without clients. Then one writer posts at a slow pace, and one subscriber reads."""
    leader = _prepare(cluster, [_AUTHOR], 1)
    time.sleep(plan.sample_seconds)  # the nodes finish their start
    idle = watch(cluster.pids(), plan.idle_seconds)
    with (
        _subscribed(cluster, _AUTHOR, 1, leader) as reading,
        _connected(cluster.writer(faults=False), [_AUTHOR], leader) as writing,
    ):
        writing.call(Writers.start, plan.every_seconds)
        writing.call(Writers.wait_for_posts, _WARM_POSTS)
        _arrivals(reading, 1, 0)  # the subscriber has connected
        span = _while_posting(writing, cluster.pids(), plan.single_seconds)
        (posted,) = writing.call(Writers.stop)
        arrivals = _arrivals(reading, 1, len(posted.sent_ns) - 1)
        memory_bytes = sum(map(_proportional_bytes, cluster.pids().values()))
    numbers = [number for number, at_ns in enumerate(posted.acknowledged_ns) if at_ns in span]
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
    with _connected(cluster.writer(faults=False), authors, leader) as writing:
        writing.call(Writers.start, 0.0)
        writing.call(Writers.wait_for_posts, _WARM_POSTS)
        pids = cluster.pids() | {"client": writing.process.pid}
        span = _while_posting(writing, pids, plan.sample_seconds)
        acknowledged_ns = [at_ns for posted in writing.call(Writers.stop) for at_ns in posted.acknowledged_ns]
    posts, client_seconds = sum(at_ns in span for at_ns in acknowledged_ns), span.used["client"].cpu_ns / 1e9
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
        _subscribed(cluster, _AUTHOR, plan.subscribers, leader) as reading,
        _connected(cluster.writer(faults=False), [_AUTHOR], leader) as writing,
    ):

        def deliver(first: int, count: int) -> Span:
            with watching(pids) as span:
                for number in range(first, first + count):
                    due = time.monotonic() + _DELIVERY_SECONDS
                    writing.call(Writers.post, _AUTHOR, number)
                    _arrivals(reading, plan.subscribers, number)
                    time.sleep(max(0, due - time.monotonic()))  # keeps the pace
            return span

        posts, pids = max(1, round(plan.sample_seconds / _DELIVERY_SECONDS)), cluster.pids()
        deliver(0, 1)
        time.sleep(cluster.connecting_seconds(plan.subscribers))
        deliver(1, _WARM_DELIVERIES - 1)
        span = deliver(_WARM_DELIVERIES, posts)
        silent = [watch(pids, plan.silent_seconds).cpu_percent] if plan.silent_seconds else []
        deliver(_WARM_DELIVERIES + posts, 1)  # proves that all were still subscribed
    return {"deliveries_per_cpu_second": [posts * plan.subscribers / span.cpu_seconds], "silent_percent": silent}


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
        helpers = [stack.enter_context(_connected(writer, [author], leader)) for author, writer in authors.items()]

        def wait_for_posts() -> None:
            for wait in [helper.submit(Writers.wait_for_posts, _WARM_POSTS) for helper in helpers]:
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
        with _subscribed(cluster, author, 1, leader) as reading:
            arrivals = _arrivals(reading, 1, len(posts) - 1)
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
def _connected(writer: Writer, authors: Sequence[str], leader: int) -> Iterator[Helper[Writers]]:
    with Helper("the writer", partial(Writers, writer, authors)) as helper:
        helper.call(Writers.connect, leader)
        yield helper


@contextlib.contextmanager
def _subscribed(cluster: Cluster, author: str, count: int, leader: int) -> Iterator[Helper[Crowd]]:
    """Spread subscribers evenly over the nodes. The first one reads from a node that does not lead."""
    with Helper("the subscribers' process", cluster.crowd(author, leader + 1)) as helper:
        helper.call(Crowd.start, count, author, 0)
        yield helper


def _arrivals(reading: Helper[Crowd], count: int, number: int) -> Mapping[int, Arrival]:
    """Wait until all `count` subscribers have this post, and return the arrivals of all posts. Raises CannotRun."""
    arrivals = reading.call(Crowd.arrivals, number, WAIT_SECONDS)
    if arrivals[number].clients < count:
        raise CannotRun(f"{arrivals[number].clients} of {count} subscribers had post {number} in {WAIT_SECONDS:g} s")
    return arrivals


def _while_posting(writing: Helper[Writers], pids: Mapping[str, int], seconds: float) -> Span:
    """Watch the processes for so long, and until the span has an acknowledgement."""
    with watching(pids) as span:
        time.sleep(seconds)  # the measured time
        writing.call(Writers.wait_for_posts, 1)
    return span


def _proportional_bytes(pid: int) -> int:
    """Return the resident memory of a process, with only its share of the pages that others also use (PSS)."""
    (kib,) = re.findall(r"(?m)^Pss:\s+(\d+)", Path(f"/proc/{pid}/smaps_rollup").read_text())
    return 1024 * int(kib)
