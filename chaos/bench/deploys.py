"""Measures how long deploy.yml takes, on new hosts and on deployed ones."""

import re
import subprocess
import time

from chaos.bench.bench_context import BenchContext
from chaos.cannot_run import CannotRun
from chaos.inventory import beside_python

_RUNS = 3


def deploy_fresh(session: BenchContext) -> None:
    """Deploy to new hosts. Raises CannotRun if they were deployed already."""
    seconds, changed = _deploy(session)
    if changed < len(session.cluster.inventory.hosts):
        raise CannotRun(
            "deploy_fresh needs new hosts, but these are deployed; run `lab/hosts down`, then `lab/hosts up`"
        )
    session.sink.add("deploy_fresh", "s", [seconds])


def deploy_second(session: BenchContext) -> None:
    """Deploy to deployed hosts several times. Raises CannotRun if a deploy changes something."""
    for _ in range(_RUNS):
        seconds, changed = _deploy(session)
        if changed:
            raise CannotRun(f"a deploy onto a deployed cluster changed {changed} tasks; deploy, then measure again")
        session.sink.add("deploy_second", "s", [seconds])


def _deploy(session: BenchContext) -> tuple[float, int]:
    """Run the playbook, and return (seconds, number of changed tasks). Raises CannotRun if it fails."""
    command = (beside_python("ansible-playbook"), "-i", str(session.cluster.inventory.path), "deploy.yml")
    begin = time.monotonic()
    done = subprocess.run(command, capture_output=True, text=True)
    seconds = time.monotonic() - begin
    if done.returncode != 0:
        raise CannotRun(f"the deploy failed: {done.stdout.strip()[-500:]} {done.stderr.strip()[-500:]}")
    changed = sum(int(found) for found in re.findall(r"\bchanged=(\d+)", done.stdout))
    session.on_progress(f"deploy: {seconds:.1f} s, changed={changed}")
    return seconds, changed
