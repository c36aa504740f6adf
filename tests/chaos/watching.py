"""Watches a chaos run from outside, while its runner writes the record."""

import subprocess
import time
from pathlib import Path

from chaos.records.record import FaultRecord, read_record


def wait_for_injection(runner: subprocess.Popen, output: Path) -> tuple[Path, FaultRecord]:
    """Return the folder of the run and its first injected fault. The record names a fault before its injection."""
    while True:
        for folder in output.glob("2*"):
            for fault in read_record(folder).faults:
                if fault.asked_ns:
                    return folder, fault
        assert runner.poll() is None, runner.communicate()
        time.sleep(0.05)  # no event reports a new line of the record
