"""A master that cannot access a file reports the path, the reason and the remedy. Its data stays intact."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from tests.master.test_founding import settings
from tinysns.local.local_settings import to_toml
from tinysns.master import founding
from tinysns.master.member_data import TARGET_VARIABLE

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

# Reads the settings, takes the lock and reads the data, as a master does. Prints the reason of a failure.
LOOK = """
import os, sys
import pwd, urllib.parse  # they are imported late, when this Python may be in a folder that only root can read
from pathlib import Path
from tinysns.master import founding
from tinysns.master.lock import hold_lock
from tinysns.master.member_data import check_not_moved
from tinysns.runtime.access import no_access
from tinysns.runtime.errors import CannotStart
from tinysns.runtime.settings import MasterSettings, load

if os.geteuid() == 0:
    os.setgroups([])
    os.setgid(int(sys.argv[2]))
    os.setuid(int(sys.argv[2]))
for _ in sys.stdin:
    try:
        host = load(Path(sys.argv[1]), MasterSettings)
        with hold_lock(host.runtime / "master.lock"):
            check_not_moved(host.data)
            print(founding.membership(host).cluster_id, flush=True)
    except (CannotStart, OSError) as e:
        print(CannotStart(no_access(e)) if isinstance(e, OSError) else e, flush=True)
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


def test_opening_the_named_folder_repairs_each_closed_folder_above_the_files(folder: Path) -> None:
    """The data folder is a link to a link, so that three folders lie on the way to the data."""
    for name in ("etc/sns", "run/sns", "srv", "links", "disk/sns"):
        (folder / name).mkdir(parents=True)
    host = settings(folder / "disk/sns")
    founding.join(host, "c1")
    (folder / "links/data").symlink_to(host.data)
    (folder / "srv/data").symlink_to(folder / "links/data")
    linked = msgspec.structs.replace(host, data=folder / "srv/data", runtime=folder / "run/sns")
    table = msgspec.json.decode(msgspec.json.encode(linked, enc_hook=str))
    needed = ("name", "listen", "data", "runtime", "members", "routers")
    (folder / "etc/sns/master.toml").write_text(to_toml({key: table[key] for key in needed}))
    if os.geteuid() == 0:
        for path in folder.rglob("*"):
            os.chown(path, NOBODY, NOBODY)
    command = [sys.executable, "-c", LOOK, str(folder / "etc/sns/master.toml"), str(NOBODY)]
    environment = os.environ | {TARGET_VARIABLE: str(host.data)}
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as master:

        def look() -> str:
            print(file=master.stdin, flush=True)
            return master.stdout.readline().strip()

        for name in ("etc", "run", "srv", "links", "disk"):
            (folder / name).chmod(0o600)
            said = look()
            (repair,) = re.findall(r"`sudo ([^`]+)`", said)
            assert repair.endswith(f" {folder / name}"), said
            subprocess.run(repair, shell=True, check=True)
            assert look() == "c1"
