"""Playbooks work on a host that prints text at login, and with each way to become root, or they name the remedy.

The tests log in to h1 as a user of their own, and leave the service alone.
"""

import os
import re
import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
import yaml

from tests.ansible.playbook import REPOSITORY, Outcome, play
from tests.lab.service import Service, run, ssh_to

pytestmark = [pytest.mark.lab, pytest.mark.timeout(3600)]

HOME, PASSWORD, LOCK = "/home/guest", "for-this-test", "/run/tinysns-deploy"
AS_GUEST = ("-i", "inventory/lab.yml", "--limit", "h1", "--user", "guest")
LOCKING = [
    {"import_playbook": str(REPOSITORY / f"playbooks/parts/{part}.yml")} for part in ("check_invocation", "take_lock")
]
WITH_PASSWORD = ("-e", f"ansible_become_password={PASSWORD}")


def as_root(script: str) -> None:
    run(*ssh_to("h1"), f"sudo sh -ec '{script}'")


@pytest.fixture(autouse=True)
def _guest(deployed: Service) -> Iterator[None]:
    as_root(f"""
        useradd --create-home --shell /bin/bash guest
        cp -r /home/lab/.ssh {HOME}; chown -R guest: {HOME}
        echo "echo Welcome; echo no locale >&2" > {HOME}/.bashrc
        printf "%s:{PASSWORD}\\n" guest root | chpasswd
        printf "guest ALL=(ALL) ALL\\nDefaults:guest requiretty\\n" > /etc/sudoers.d/guest""")
    yield
    as_root("""rm /etc/sudoers.d/guest; usermod --password "*" root
        loginctl terminate-user guest || true; userdel --force --remove guest""")


def assert_refused(outcome: Outcome, sentence: str) -> None:
    assert outcome.status != 0
    assert sentence in outcome.errors, outcome.output
    assert outcome.changed == {}


@pytest.mark.parametrize("playbook", ["preflight", "collect_logs"])
def test_a_missing_sudo_password_names_the_option(playbook: str) -> None:
    assert_refused(play(f"playbooks/{playbook}.yml", *AS_GUEST), "add -K if it needs a password")


def test_requiretty_names_the_setting() -> None:
    assert_refused(play("playbooks/preflight.yml", *AS_GUEST, *WITH_PASSWORD), "set `ansible_pipelining: false`")


def test_a_lock_that_cannot_be_written_names_the_folder() -> None:
    as_root(f"touch {LOCK}.who; mount --bind -o ro {LOCK}.who {LOCK}.who")
    try:
        outcome = play("playbooks/preflight.yml", *AS_GUEST, *WITH_PASSWORD)
    finally:
        as_root(f"umount {LOCK}.who")
    assert_refused(outcome, "check that /run is writable and not full")


@pytest.mark.parametrize("setting", ["ansible_pipelining=false", "ansible_become_method=su"])
def test_locks_uploads_and_downloads_work_also_without_pidfd_open(tmp_path: Path, setting: str) -> None:
    content = os.urandom(9 << 20)  # more than one chunk of a download
    (tmp_path / "sent").write_bytes(content)
    (tmp_path / "sitecustomize.py").write_text("import os\ndel os.pidfd_open\n")
    tasks = [
        {"tinysns.cluster.check_root": {}},
        {"raw": f"! flock --nonblock {LOCK} true"},
        {"copy": {"src": str(tmp_path / "sent"), "dest": HOME, "mode": "0644"}},
        {"tinysns.cluster.download": {"src": f"{HOME}/sent", "dest": str(tmp_path / "received")}},
        {"raw": "{{ master_found }}", "vars": {"tinysns_user": "guest", "release_path": "/", "cluster_python": "true"}},
    ]
    plays = [
        *LOCKING,
        {"hosts": "h1", "become": True, "vars_files": str(REPOSITORY / "roles/master/vars/main.yml"), "tasks": tasks},
    ]
    (tmp_path / "play.yml").write_text(yaml.safe_dump(plays))
    environment = os.environ | {"PYTHONPATH": str(tmp_path)}
    play(str(tmp_path / "play.yml"), *AS_GUEST, *WITH_PASSWORD, "-e", setting, environment=environment).succeeded()
    assert (tmp_path / "received").read_bytes() == content
    as_root(f"flock --wait 120 {LOCK} true")  # the lock ends with the playbook


def test_root_needs_no_sudo(tmp_path: Path) -> None:
    as_root("cp -rT /home/lab/.ssh /root/.ssh; chown -R root: /root/.ssh")
    no_sudo = f"ansible_become_exe=/nonexistent/sudo collect_logs_folder={tmp_path}"
    try:
        play("playbooks/collect_logs.yml", "--limit", "h1", "--user", "root", "-e", no_sudo).succeeded()
    finally:
        as_root("rm /root/.ssh/authorized_keys")
    assert (tmp_path / "h1.log").exists()


def test_the_copy_after_a_lost_quorum_works_with_a_sudo_password(tmp_path: Path) -> None:
    section = (REPOSITORY / "docs/recovery.md").read_text().partition("## Quorum lost for good")[2]
    command = re.findall(r"(?m)^ +(ssh .*)", section)[0]
    options = f"{' '.join(ssh_to('h1')[1:-1])} -o User=guest"
    as_guest = "".join(
        f'{name}() {{ command {name} {options} -o ControlPath=none "$@"; }}; ' for name in ("ssh", "scp")
    )
    as_root(f"rm {HOME}/.bashrc")  # scp fails after any greeting
    keyboard, terminal = os.openpty()
    with subprocess.Popen(
        ("sh", "-c", as_guest + command), cwd=tmp_path, stdin=terminal, stdout=subprocess.PIPE
    ) as ssh:
        assert ssh.stdout is not None
        shown = b""
        while b"password" not in shown and (more := os.read(ssh.stdout.fileno(), 1000)):
            shown += more
        os.write(keyboard, f"{PASSWORD}\n".encode())
        shown += ssh.communicate(timeout=120)[0]
    os.close(keyboard)
    os.close(terminal)
    assert ssh.returncode == 0, shown
    with closing(sqlite3.connect(tmp_path / "left.db")) as copy:
        assert copy.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
        assert copy.execute("SELECT name FROM sqlite_master").fetchall()
