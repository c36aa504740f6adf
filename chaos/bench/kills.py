"""Kills or freezes masters, and measures how long clients wait and how long the next master needs to serve."""

import math
import os
import random
import signal
import time
from functools import partial

from chaos.bare import FAULT_NS, wait_ms
from chaos.bench.bench_context import BenchContext
from chaos.bench.checked_traffic import one_author, posting
from chaos.bench.freezable_master import FREEZE_SECONDS
from chaos.bench.signpost import Signpost
from chaos.bench.throughput import BATCH, post
from chaos.helpers import Helper

_EVERY_MS = 5.0
_FAULT_FREE_SECONDS = 1.0  # with a healthy cluster, before the kill
_JITTER_SECONDS = 0.2  # so that kills do not synchronise with timers of the service
_BASELINE = "floor_kill"


def kill_available(session: BenchContext) -> None:
    """Kill the leader several times, and add the waits of a writer and of a follower for each kill.

    The follower reads from a standby, which may become the next leader.
    """
    cluster = session.cluster
    kills: list[tuple[int, int, int]] = []  # times: before the kill, after it, and when the new master served
    with posting(session, "kills", one_author(_EVERY_MS)) as run:
        for n in range(session.effort.kills):
            run.move_followers(cluster.standby(n).address)
            victim = cluster.leader()
            time.sleep(_FAULT_FREE_SECONDS + random.uniform(0, _JITTER_SECONDS))  # posts without a fault
            times = cluster.kill_leader(victim)
            time.sleep(FAULT_NS / 1e9)  # as for the baseline: polling would take processor time from the failover
            kills.append((*times, cluster.wait_serving(victim)))
        time.sleep(_FAULT_FREE_SECONDS)  # until the wait after the last kill has ended
    acknowledged = run.seen.writers[0].answered_ns
    delivered = run.seen.followers[0].received_ns
    writes = [wait_ms(acknowledged, asked, until_ns=killed + FAULT_NS) for asked, killed, _ in kills]
    timeline = [
        wait_ms(delivered, asked, until_ns=killed + FAULT_NS, within=acknowledged) for asked, killed, _ in kills
    ]
    back = [wait_ms(acknowledged, asked, until_ns=served) for asked, _, served in kills]
    session.sink.add("available_kill_write_gap", "ms", writes, of=_BASELINE)
    session.sink.add("available_kill_timeline_gap", "ms", timeline, of=_BASELINE)
    session.sink.add("available_kill_write_gap_until_back", "ms", back, of=_BASELINE)


def restart_to_serving(session: BenchContext) -> None:
    """Kill standbys, and add how long each one needs to serve again, with at least `state_posts` posts in its state."""
    if (missing := session.effort.state_posts - session.posts) > 0:
        session.sink.on_progress(f"restart: {missing:,} posts first, so that there are {session.effort.state_posts:,}")
        post(session, math.ceil(missing / BATCH))
    values = []
    for n in range(session.effort.restarts):
        victim = session.cluster.standby(n)
        time.sleep(_FAULT_FREE_SECONDS)  # a pause between two restarts
        killed_ns = time.monotonic_ns()
        os.kill(victim.pid, signal.SIGKILL)
        values.append((session.cluster.wait_serving(victim) - killed_ns) / 1e6)
    session.sink.add("restart_to_serving_ms", "ms", values, parts={"posts in the state": session.posts})


def frozen_python(session: BenchContext) -> None:
    """Stop the leader's Python for 2 s. Add the number of new terms, and the longest wait of a writer on a standby."""
    cluster = session.cluster
    leader, standby = cluster.leader(), cluster.standby().address
    with Helper("the signpost", partial(Signpost, [standby])) as signpost:
        routers = [signpost.call(Signpost.listen)]
        with posting(session, "frozen", one_author(_EVERY_MS), [standby], routers) as run:
            time.sleep(_FAULT_FREE_SECONDS)  # posts without a fault
            asked_ns = time.monotonic_ns()
            os.kill(leader.pid, signal.SIGUSR2)  # freezable_master.py
            time.sleep(FREEZE_SECONDS + _FAULT_FREE_SECONDS)  # the writer's waits in this time count
    answers = run.seen.writers[0].answered_ns
    waited = wait_ms(answers, asked_ns, until_ns=asked_ns + int((FREEZE_SECONDS + _FAULT_FREE_SECONDS / 2) * 1e9))
    terms = cluster.leader().term - leader.term
    session.sink.add("frozen_python_new_terms", "", [terms])
    session.sink.add("frozen_python_write_gap", "ms", [waited])
