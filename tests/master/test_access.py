"""A master that cannot access a file reports the path, the reason and the remedy. Its data stays intact."""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.master.test_founding import settings
from tinysns.master import founding

NOBODY = 65534

# Goes the way of a master's start, once for each MODE PATH that the path has meanwhile.
START = """
import os, sys
import urllib.parse  # pathlib imports it late, when this Python may be in a folder that only root can read
from pathlib import Path
from tests.master.test_founding import settings
from tinysns.domain.advice import with_remedy
from tinysns.master import founding
from tinysns.master.member_data import open_member
from tinysns.runtime.access import no_access

host = settings(Path(sys.argv[1]))
if os.geteuid() == 0:  # who may do everything
    os.setgroups([])
    os.setgid(int(sys.argv[2]))
    os.setuid(int(sys.argv[2]))
for mode, path in zip(sys.argv[3::2], map(Path, sys.argv[4::2])):
    if path.name == "rolled_back":
        path.touch()
    before = path.stat().st_mode
    path.chmod(int(mode, 8))
    try:
        founding.membership(host)
        open_member(host, "c1", founding.next_incarnation(host.data))
        print("it has started")
    except OSError as e:
        print(with_remedy(no_access(e)))
    path.chmod(before)
"""


@pytest.fixture
def folder() -> Iterator[Path]:
    """A folder that all users can access. Those of pytest belong to root."""
    path = Path(tempfile.mkdtemp(prefix="tinysns-"))
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


def test_each_file_that_is_refused_is_named_with_reason_and_remedy(folder: Path) -> None:
    host = settings(folder)
    founding.join(host, "c1")
    founding.next_incarnation(host.data)
    cases = {  # what is taken away, and what cannot be accessed then
        ("0", "cluster.json"): "cluster.json",
        ("0", "incarnation"): "incarnation",
        ("555", "."): "incarnation.new",
        ("300", "state"): "state",
        ("0", "state/current"): "state/current",
        ("555", "state/0"): "state/0",
        ("444", "state/0/sns.db"): "state/0/sns.db",
        ("0", "log"): "log",
        ("444", "log/0000000000000001.raftlog"): "log",
        ("0", "rolled_back"): "rolled_back",  # the last one: with this file no master starts
    }
    if os.geteuid() == 0:
        for path in (folder, *folder.rglob("*")):
            os.chown(path, NOBODY, NOBODY)
    arguments = [word for mode, path in cases for word in (mode, str(host.data / path))]
    command = [sys.executable, "-c", START, str(folder), str(NOBODY), *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    said = done.stdout.splitlines()
    assert [line.partition(";")[0] for line in said] == [
        f"cannot access {host.data / path}: Permission denied" for path in cases.values()
    ]
    assert all("; run `sudo chown -R " in line for line in said)
