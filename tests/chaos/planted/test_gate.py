"""The gate of docs/chaos.md passes a correct build, and fails one with a slow failover or a lost post."""

import contextlib
import json
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from chaos.measures.bootstrap import MIN_FOR_TREND
from tests.chaos.planted import bugs
from tests.chaos.planted.planting import Bug, variables_for
from tests.docs.pages import blocks
from tests.play import running

pytestmark = pytest.mark.cluster

_NAMELESS = 61_236  # other tests find their own playground
_TIMEOUT_SECONDS = 900


@pytest.fixture
def workspace(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(running, "USER_ID", _NAMELESS)
    tmp_path.chmod(0o777)
    return tmp_path


def gate() -> str:
    (script,) = (block for block in blocks("docs/chaos.md") if "--budget" in block)
    return script


def run_gate(workspace: Path, *planted: Bug) -> tuple[int, dict[str, Any]]:
    """Run the script as a CI server does, and return its exit status and report."""
    environment = os.environ | variables_for(planted) | {"MPLCONFIGDIR": str(workspace / "matplotlib")}
    environment["PATH"] = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    command = running.as_user("sh", "-ec", gate())
    with subprocess.Popen(command, cwd=workspace, env=environment, start_new_session=True) as shell:
        try:
            status = shell.wait(_TIMEOUT_SECONDS)
            with pytest.raises(ProcessLookupError):  # the script has stopped its playground
                os.killpg(shell.pid, 0)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(shell.pid, signal.SIGKILL)
    return status, json.loads((workspace / "build/chaos/latest/report.json").read_text())


def test_the_gate_passes_twice_on_one_build(workspace: Path) -> None:
    for _ in range(2):
        status, report = run_gate(workspace)
        assert (status, [budget["result"] for budget in report["budgets"]]) == (0, ["held"])
        assert len(report["faults"]) >= MIN_FOR_TREND, "`sns-chaos compare` cannot judge such runs"
        assert report["load"] in gate(), "`sns-chaos compare` would count a lighter load as a regression"


def test_the_gate_blames_no_guarantee_if_the_playground_does_not_start(tmp_path: Path) -> None:
    command = ("sh", "-ec", f"sns() {{ return 1; }}\n{gate()}")
    assert subprocess.run(command, env=os.environ | {"TMPDIR": str(tmp_path)}, timeout=_TIMEOUT_SECONDS).returncode == 4
    assert not list(tmp_path.iterdir())


def test_the_gate_fails_on_a_slow_failover_and_measures_its_delay(workspace: Path) -> None:
    status, report = run_gate(workspace, bugs.slow_failover)
    (budget,) = report["budgets"]
    assert (status, budget["result"]) == (2, "exceeded")
    machine_ms = report["faults"][budget["window"] - 1]["baseline_wait_ms"]
    assert budget["measured_ms"] + machine_ms > 0.9 * 1000 * bugs.FAILOVER_DELAY_SECONDS


def test_the_gate_fails_on_a_lost_post(workspace: Path) -> None:
    status, report = run_gate(workspace, bugs.lose_post)
    assert (status, report["lost"]) == (1, 1)
