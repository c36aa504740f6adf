"""Only the check of the lab makes the demo use local processes."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from tinylab import cli, preflight

ROOT = Path(__file__).parents[2]
LOCAL = "Ansible and SSH were not used"


def demo(checkout: Path, check_status: int) -> subprocess.CompletedProcess[str]:
    """Run the demo in a checkout that is set up, with a lab that cannot start."""
    scripts = {"scripts/setup": "true", "lab/hosts": f'test "$1" = check && exit {check_status}; exit 1'}
    for name, text in scripts.items():
        (checkout / name).parent.mkdir()
        (checkout / name).write_text(f"#!/bin/sh\n{text}\n")
        (checkout / name).chmod(0o755)
    (checkout / ".venv").symlink_to(sys.prefix)
    script = shutil.copy(ROOT / "scripts/demo", checkout / "scripts")
    return subprocess.run(("bash", script, "2", "2", "--seed=0"), capture_output=True, text=True)


@pytest.mark.cluster
@pytest.mark.tier("main")
def test_without_a_lab_the_demo_kills_local_processes_and_says_so(tmp_path: Path) -> None:
    done = demo(tmp_path, check_status=3)
    assert (done.returncode, LOCAL in done.stdout) == (0, True), done.stdout + done.stderr
    assert LOCAL in (tmp_path / "build/chaos/latest/report.html").read_text()


@pytest.mark.parametrize("check_status", [0, 1], ids=["hosts do not start", "wrong setting"])
def test_a_lab_that_fails_is_an_error(tmp_path: Path, check_status: int) -> None:
    done = demo(tmp_path, check_status)
    assert (done.returncode, "local" in done.stdout) == (1, False)


@pytest.mark.parametrize(
    ("user", "systemd", "status", "reason"),
    [
        pytest.param(1000, "252.39-1~deb12u2", 3, "root", id="no root"),
        pytest.param(0, None, 3, "apt-get", id="Fedora"),
        pytest.param(0, "", 3, "has none", id="apt without systemd"),
        pytest.param(0, "247.3-7+deb11u5", 3, "has 247", id="Debian 11"),
        pytest.param(0, "249.11-0ubuntu3.12", 3, "has 249", id="Ubuntu 22.04"),
        pytest.param(0, "252.39-1~deb12u2", 0, "can run", id="Debian 12"),
        pytest.param(0, "255.4-1ubuntu8 255.4-1ubuntu8", 0, "can run", id="Ubuntu 24.04 with two architectures"),
    ],
)
def test_the_check_names_its_reason_in_one_line(user, systemd, status, reason, monkeypatch, capsys) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: user)
    monkeypatch.setattr(shutil, "which", lambda _: systemd is not None)
    monkeypatch.setattr(preflight, "run", lambda *words, check: subprocess.CompletedProcess(words, 0, systemd))
    monkeypatch.setattr(preflight, "check_kernel", lambda _: None)
    assert cli.main(["check"]) == status
    (line,) = capsys.readouterr().out.splitlines()
    assert reason in line
