"""Lets the chaos runner kill processes under the load of a benchmark."""

import random
from collections.abc import Sequence

from bench.cluster.context import BenchContext
from bench.results import Lost
from chaos.checks.verdict import Word
from chaos.errors import CannotRun
from chaos.records.history import read_histories
from chaos.records.kinds import Target
from chaos.records.load import Load
from chaos.records.plan import make_plan
from chaos.records.record import read_record
from chaos.report.contents import Run
from chaos.runner.run import RECOVER_SECONDS, Options, new_folder, run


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
    return found
