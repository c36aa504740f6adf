"""The runner needs nothing that only Linux has. tests/lab/test_faults.py makes a whole run in the same way."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

PARTS = """
import sys
from chaos import cli, launch
from chaos.runner.baseline_server import BaselineServer
from chaos.runner.capacity import IdleMeter
from chaos.traffic.helpers import Helper
from chaos.report.rendering import machine

assert 0 <= IdleMeter().idle_cores() <= IdleMeter().cores
assert "GiB" in machine()
with Helper("the baseline server", BaselineServer) as server:
    server.call(BaselineServer.listen)
sys.platform = "darwin"
launch.main()
"""


@pytest.mark.seconds
def test_the_runner_starts_without_proc_and_the_packages_of_servers() -> None:
    environment = os.environ | {"PYTHONPATH": str(Path(__file__).with_name("like_mac")), "PATH": ""}
    assert "kill" in subprocess.check_output((sys.executable, "-c", PARTS, "faults"), env=environment, text=True)
