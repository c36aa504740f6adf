"""Kills or freezes masters, and measures how long clients wait and how long the next master needs to serve."""

import math
import os
import random
import signal
import time
from collections.abc import Iterable, Sequence
from functools import partial

from bench.cluster.checked_traffic import one_author, posting
from bench.cluster.context import BenchContext
from bench.cluster.throughput import BATCH, post
from bench.freezable_master import FREEZE_SECONDS
from bench.measured import Local
from bench.results import Lost
from chaos.checks.verdict import Word
from chaos.errors import CannotRun
from chaos.measures.downtime import NS_PER_MS, longest_ns
from chaos.measures.waits import ByClient, Client
from chaos.records.history import read_histories
from chaos.records.kinds import Target
from chaos.records.load import Load
from chaos.records.plan import make_plan
from chaos.records.record import read_record
from chaos.report.contents import Run
from chaos.runner.run import RECOVER_SECONDS, Options, new_folder, run
from chaos.traffic.helpers import Helper
from tests.signpost import Signpost

_EVERY_MS = 5.0
_WINDOW_SECONDS = 2.5  # leaves about a second between a recovery and the next kill
_FAULT_FREE_SECONDS = 1.0


def run_kills(session: BenchContext, targets: Sequence[Target], load: Load, window_seconds: float) -> Run:
    """Let the chaos runner kill each target `effort.kills` times. Raises Lost if the run fails, and CannotRun."""
    kills = [("kill", str(target)) for target in targets]
    plan = make_plan(random.randrange(1_000_000), session.effort.kills * len(kills), window_seconds, kills)
    folder = new_folder(session.histories)
    run(session.cluster.remotes, Options(plan, load, RECOVER_SECONDS, ()), folder, session.sink.on_progress)
    found = Run(folder, plan, read_record(folder), read_histories(folder))
    verdict = found.verdict
    if verdict.word is Word.FAIL:
        raise Lost(f"{verdict.reasons[0]}; see `sns-chaos report {folder}`")
    if found.record.problems or len(verdict.faults) < len(plan.steps):
        raise CannotRun(f"{'; '.join(verdict.reasons)}; see `sns-chaos report {folder}`")
    session.sink.notes += (*verdict.reasons, *([found.warning] if found.is_too_busy else ()))
    session.posts += len(found.seen.acknowledged)
    return found


def kill_leader(session: BenchContext) -> None:
    """Kill the leader several times. Add the downtime and the longest gap of a writer and a follower for each kill."""
    kills = run_kills(session, [Target.LEADER], one_author(_EVERY_MS), _WINDOW_SECONDS)
    faults = kills.measured

    def add(name: str, client: Client, values: Iterable[ByClient], baseline: str = "") -> None:
        session.sink.add(name, "ms", [found[client] for found in values if client in found], of=baseline)

    add("sham_downtime", Client.WRITES, (fault.sham_ms for fault in faults))
    for name, client in (("write", Client.WRITES), ("timeline", Client.TIMELINE)):
        add(f"leader_kill_{name}_downtime", client, (fault.downtime_ms for fault in faults), "baseline_kill_downtime")
        add(f"leader_kill_{name}_gap", client, (fault.gaps_ms for fault in faults), "baseline_kill")


def restart_to_serving(session: BenchContext) -> None:
    """Kill standbys, and add how long each one needs to serve again, with at least `state_posts` posts in its state."""
    assert isinstance(session.cluster, Local)
    if (missing := session.effort.state_posts - session.posts) > 0:
        session.sink.on_progress(f"restart: {missing:,} posts first, so that there are {session.effort.state_posts:,}")
        post(session, math.ceil(missing / BATCH))
    values = []
    for n in range(session.effort.restarts):
        time.sleep(_FAULT_FREE_SECONDS)  # a pause between two restarts
        values.append(1000 * session.cluster.restart_seconds(n))
    session.sink.add("restart_to_serving_ms", "ms", values, parts={"posts in the state": session.posts})


def frozen_python(session: BenchContext) -> None:
    """Stop the leader's Python for 2 s. Add the number of new terms, and the longest wait of a writer on a standby."""
    cluster = session.cluster
    leader, standby = cluster.leader(), cluster.standby().address
    with Helper("the signpost", partial(Signpost, [standby])) as signpost:
        routers = [signpost.call(Signpost.listen)]
        with posting(session, "frozen", one_author(_EVERY_MS), [standby], routers) as traffic:
            time.sleep(_FAULT_FREE_SECONDS)  # posts without a fault
            asked_ns = time.monotonic_ns()
            os.kill(leader.pid, signal.SIGUSR2)  # freezable_master.py
            time.sleep(FREEZE_SECONDS + _FAULT_FREE_SECONDS)  # the writer's waits in this time count
            end_ns = time.monotonic_ns()
    waited = longest_ns([write.answered_ns for write in traffic.seen.acknowledged], asked_ns, end_ns) / NS_PER_MS
    terms = cluster.leader().term - leader.term
    session.sink.add("frozen_python_new_terms", "", [terms])
    session.sink.add("frozen_python_write_gap", "ms", [waited])
