"""Measures how fast single posts reach followers, and how much CPU time they take."""

import time

from bench import accounting
from bench.cluster.checked_traffic import one_author, posting
from bench.cluster.context import BenchContext
from bench.measured import is_master, of_masters
from chaos.records.load import Load, Pace

_WARM_SECONDS = 1.5  # for connections and caches, before the measured time
_FSYNC_SECONDS = 2.0
# At a steady pace, the wait for a delayed post counts from when it was due. Otherwise, delays would be hidden.
_BUSY = Load(writers=3, followers=3, pace=Pace(every_ms=5.0, steady=True))
_BUSY_PER_SECOND = 1000 / _BUSY.pace.every_ms * _BUSY.writers
_CARRIED_PART = 0.95  # of the pace; below it a queue grows


def single_posts(session: BenchContext, per_second: int = 100) -> None:
    """Add the latency of each post to a follower on another master, and the cost per post."""
    cluster, sink = session.cluster, session.sink
    servers = cluster.pids()
    masters = [name for name in servers if is_master(name)]
    fsyncs, fsync_begin_ns, fsync_end_ns = None, 0, 0
    with posting(session, f"lone-{per_second}", one_author(1000 / per_second)) as run:
        time.sleep(_WARM_SECONDS)  # the first posts fill caches, and no event marks the end of that
        span = accounting.watch(servers | run.pids(), session.effort.posting_seconds)
        if masters:  # afterwards, because counting takes CPU time
            fsync_begin_ns = time.monotonic_ns()
            fsyncs = accounting.count_fsyncs([servers[name] for name in masters], _FSYNC_SECONDS)
            fsync_end_ns = time.monotonic_ns()
    acknowledged = run.seen.acknowledged
    posts = max(1, sum(write.answered_ns in span for write in acknowledged))
    if masters:
        cpu = span.cpu_ms_per(posts)
        wakeups = {name: span.used[name].wakeups / posts for name in masters}
        sink.add(f"cpu_ms_per_post_{per_second}", "ms", [of_masters(cpu)], parts=cpu)
        sink.add(f"wakeups_per_post_{per_second}", "", [sum(wakeups.values())], parts=wakeups)
    if fsyncs is not None:
        counted = sum(fsync_begin_ns <= write.answered_ns < fsync_end_ns for write in acknowledged)
        sink.add(f"fsyncs_per_post_{per_second}", "", [fsyncs / max(1, counted)])
    elif masters:
        sink.notes.append(
            "fsyncs per post are not known: that needs root, perf and the kernel's tracepoints of system calls"
        )
    sink.add(f"reached_per_second_{per_second}", "posts/s", [posts / span.seconds])
    arrivals = {delivery.text: delivery.at_ns for delivery in run.seen.followers[0].deliveries}
    waits = [(arrivals[write.text] - write.invoked_ns) / 1e6 for write in acknowledged if write.invoked_ns in span]
    answers = [(write.answered_ns - write.invoked_ns) / 1e6 for write in acknowledged if write.invoked_ns in span]
    suffix = "" if per_second == 100 else f"_{per_second}"
    sink.add(f"post_acknowledged_ms{suffix}", "ms", answers, of="baseline_echo")
    sink.add(f"post_to_follower_ms{suffix}", "ms", waits, of="baseline_echo")


def busy_posts(session: BenchContext) -> None:
    """Post 600 times a second from three authors, with a follower on each standby.

    Add the latency of each post, and the CPU time of all masters per post.
    """
    cluster, sink = session.cluster, session.sink
    standbys = [master.address for master in cluster.wait_healthy().masters if not master.leads]
    with posting(session, "busy-posts", _BUSY, standbys) as run:
        time.sleep(_WARM_SECONDS)  # the first posts wait for connections, which would count as latency
        span = accounting.watch(cluster.pids() | run.pids(), session.effort.posting_seconds)
    acknowledged = run.seen.acknowledged
    answered = sum(write.answered_ns in span for write in acknowledged)
    cpu = span.cpu_ms_per(answered)
    masters_ms = of_masters(cpu)
    due = [write for write in acknowledged if write.waited_since_ns in span]
    answers = [(write.answered_ns - write.waited_since_ns) / 1e6 for write in due]
    arrivals = [{delivery.text: delivery.at_ns for delivery in follower.deliveries} for follower in run.seen.followers]
    deliveries = [(at_ns[write.text] - write.waited_since_ns) / 1e6 for write in due for at_ns in arrivals]
    sink.add("busy_posts_acknowledged_ms", "ms", answers, of="baseline_echo")
    sink.add("busy_posts_follower_ms", "ms", deliveries, of="baseline_echo")
    sink.add("busy_posts_cpu_ms_per_post", "ms", [masters_ms], parts=cpu)
    reached = answered / span.seconds
    sink.add("busy_posts_reached_per_second", "posts/s", [reached])
    if reached < _CARRIED_PART * _BUSY_PER_SECOND:
        sink.notes.append(
            f"busy_posts: this machine is too slow for {_BUSY_PER_SECOND:g} posts/s; the times include queueing"
        )
