"""Runs sns-chaos on a lab."""

import sys
from pathlib import Path

from tests.lab import own_lab

CHAOS = str(Path(sys.executable).with_name("sns-chaos"))
PACE = ("--writers", "2", "--every-ms", "20")  # leaves the machine time to recover


def passes(lab: own_lab.Lab, inventory: str, folder: Path, *faults: str) -> None:
    """Inject each fault once, and require the verdict that the run has passed."""
    plan = ("--faults", ",".join(faults), "--windows", str(len(faults)), "--window-seconds", "5", "--seed", "3")
    words = ("exec", CHAOS, "run", "-i", inventory, *plan, *PACE, "-o", str(folder))
    done = own_lab.hosts(lab.environment, *words, seconds=3000)
    assert done.returncode == 0, done.stdout + done.stderr
