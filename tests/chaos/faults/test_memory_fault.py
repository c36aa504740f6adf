"""The fault `memory` forbids swap while it lasts. Its scripts run on plain files that stand in for a control group."""

import subprocess
from pathlib import Path
from unittest import mock

import pytest

from chaos.faults import FAULTS
from chaos.faults.lasting import FOLDER

V2 = {"cgroup/unit/memory.max": "max", "cgroup/unit/memory.swap.max": "max"}
V1 = {"cgroup/memory/unit/memory.limit_in_bytes": "9223372036854771712", "cgroup/memory/unit/memory.swappiness": "60"}
WITHOUT_SWAP = {"cgroup/unit/memory.max": "500000000"}
# The function `sh` replaces the command that allocates memory. Like the kernel, it kills only if it cannot swap.
KERNEL = """\
systemctl() { echo /unit; }
sh() { cat "$group/memory.swap.max" "$group/memory.swappiness" | grep -qvx 0 || echo 'oom_kill 4' > "$events"; }
"""


@pytest.mark.parametrize("settings", [V2, V1, WITHOUT_SWAP], ids=["cgroup v2", "cgroup v1", "kernel without swap"])
def test_a_process_is_killed_and_the_settings_are_restored(tmp_path: Path, settings: dict[str, str]) -> None:
    fault, place = FAULTS["memory", "leader"], mock.Mock()

    def run(script: str) -> str:
        whole = f"{KERNEL}{fault.prelude(place.host)}\n{script}".replace("/sys/fs/", "").replace(FOLDER, ".")
        return subprocess.check_output(("sh", "-euc", whole), cwd=tmp_path, text=True)

    def read_settings() -> dict[str, str]:
        return {name: (tmp_path / name).read_text().strip() for name in settings}

    for name, value in settings.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{value}\n")
    run("""echo 50000000 > "$usage"; echo 'oom_kill 3' > "$events" """)
    run(fault.do(place))
    assert run(fault.proof(place)).endswith(": 1\n")
    assert not read_settings().items() & settings.items()
    for _ in range(2):  # the runner and the host's timer may both undo it
        run(fault.undo(place))
        assert read_settings() == settings
