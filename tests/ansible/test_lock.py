"""The lock of a playbook ends with it. Ansible's own SSH plugin runs, with a stand-in for the program."""

import os
import subprocess
import uuid
from contextlib import suppress
from pathlib import Path

import pytest

from tests.ansible.playbook import play

pytestmark = pytest.mark.ansible

# Like ssh, it goes on when nobody reads its output.
SSH = """#!/bin/sh
for command; do :; done
case $command in *flock*) exec sh -c "$command" >/dev/null;; esac
exec sh -c "$command"
"""
WITHOUT_PROC = """import sys
def hide(event, arguments):
    if event == "open" and str(arguments[0]).startswith("/proc/"):
        raise FileNotFoundError(2, "no /proc")
sys.addaudithook(hide)
"""


def test_a_login_with_a_password_and_without_proc_leaves_no_lock_and_no_password(tmp_path: Path) -> None:
    password = uuid.uuid4().hex
    (tmp_path / "ssh").write_text(SSH)
    (tmp_path / "ssh").chmod(0o755)
    (tmp_path / "sitecustomize.py").write_text(WITHOUT_PROC)
    login = f"ansible_ssh_executable={tmp_path}/ssh ansible_password=x{password} ansible_become=false"
    (tmp_path / "hosts").write_text(f"[router]\nh1\n[masters]\nh1\n[tinysns_hosts]\nh1 {login}\n")
    words = ("playbooks/parts/take_lock.yml", f"-i{tmp_path}/hosts", f"-elock_path={tmp_path}/lock")
    play(*words, environment=os.environ | {"PYTHONPATH": str(tmp_path)}).succeeded()
    assert "pid" in (tmp_path / "lock.who").read_text()
    subprocess.run(("flock", "--wait=60", tmp_path / "lock", "true"), check=True)
    for shared in Path("/dev/shm").glob("psm_*"):  # Ansible passes the password to ssh in these
        with suppress(OSError):
            assert password.encode() not in shared.read_bytes()
