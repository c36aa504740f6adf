"""frozen_python: stops the leader's Python for 2 s, and measures whether writers on other masters notice."""

import os
import signal
import time

from chaos.bare import wait_ms
from chaos.bench.bench_context import BenchContext
from chaos.bench.checked_traffic import single_author
from chaos.bench.freezable_master import FREEZE_SECONDS
from chaos.helpers import ask, end, start_module

_EVERY_MS = 5.0
_FAULT_FREE_SECONDS = 1.0


def frozen_python(session: BenchContext) -> None:
    """Add the number of new terms, and the longest wait of a writer on a standby. Raises Lost, CannotRun."""
    cluster = session.cluster
    leader, standby = cluster.leader(), cluster.standby().host.master
    signpost = start_module("chaos.bench.signpost", standby)
    try:
        with single_author(session, "frozen", _EVERY_MS, standby, routers=(ask(signpost),)) as run:
            time.sleep(_FAULT_FREE_SECONDS)  # posts without a fault
            asked_ns = time.monotonic_ns()
            os.kill(leader.pid, signal.SIGUSR2)  # freezable_master.py
            time.sleep(FREEZE_SECONDS + _FAULT_FREE_SECONDS)  # the writer's waits in this time count
    finally:
        end([signpost])
    answers = sorted(write.answered_ns for write in run.acknowledged)
    waited = wait_ms(answers, asked_ns, until_ns=asked_ns + int((FREEZE_SECONDS + _FAULT_FREE_SECONDS / 2) * 1e9))
    terms = cluster.leader().term - leader.term
    session.sink.add("frozen_python_new_terms", "", [terms])
    session.sink.add("frozen_python_write_gap", "ms", [waited])
    session.on_progress(f"frozen_python: {terms} new terms, a writer on a standby waited {waited:.0f} ms")
