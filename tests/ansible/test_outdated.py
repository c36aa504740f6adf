"""A process is outdated if it runs another release or other files than the installed ones, whatever the clocks say.

The processes are real, and record their files as the service does. Only the answers of systemd are given.
"""

import hashlib
import importlib.util
import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.ansible.playbook import REPOSITORY

pytestmark = pytest.mark.seconds

RECORDING = """
import sys
from tinysns.runtime.process import run
async def main(process):
    print(flush=True)
    sys.stdin.read()
run(sys.argv[1], main)"""
SILENT = "import sys; print(flush=True); sys.stdin.read()"


class Host:
    def __init__(self, folder: Path, processes: ExitStack, output: Callable[[], str]) -> None:
        self.folder, self._processes, self._output = folder, processes, output
        self.settings, self._slave = folder / "master.toml", 0
        spec = importlib.util.spec_from_file_location("outdated", REPOSITORY / "roles/cluster/files/outdated.py")
        self._program = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(self._program)
        self._program.UNITS = self._program.RUN = folder
        self.answers = {"is-enabled": "enabled", "is-active": "active"}
        self._program.systemctl = lambda verb, *_: self.answers.get(verb, str(self._slave))
        (folder / "sns").mkdir()
        self.settings.write_text("a = 1")
        self.install("/opt/one")

    def install(self, release: str) -> None:
        unit = f"Environment=PYTHONPATH={release} PYTHONSAFEPATH=1\nRuntimeDirectory=sns\n"
        (self.folder / "tinysns-slave.service").write_text(unit)

    def start(self, name: str, program: str = RECORDING) -> None:
        environment = {"PYTHONPATH": "/opt/one", "INVOCATION_ID": os.urandom(16).hex()}
        environment["TINYSNS_RECORD_FOLDER"] = str(self.folder / "sns")
        environment["TINYSNS_RECORD_FILES"] = str(self.settings)
        command, pipe = [sys.executable, "-c", program, name], subprocess.PIPE
        process = self._processes.enter_context(subprocess.Popen(command, env=environment, stdin=pipe, stdout=pipe))
        assert process.stdout.readline() == b"\n"
        if name == "slave":
            self._slave = process.pid
        else:
            (self.folder / "sns/master.lock").write_text(f"{process.pid}\n")

    def ask(self, action: str = "compare", planned: dict[str, str] | None = None) -> list[str]:
        self._program.main(action, "tinysns-slave", json.dumps(planned or {}))
        return self._output().splitlines()


@pytest.fixture
def host(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Iterator[Host]:
    with ExitStack() as processes:
        yield Host(tmp_path, processes, lambda: capsys.readouterr().out)


def test_the_content_of_a_file_decides_and_not_its_time(host: Host) -> None:
    host.start("slave")
    host.start("master")
    os.utime(host.settings, (2**32, 2**32))
    assert host.ask() == []
    host.settings.write_text("a = 2")
    os.utime(host.settings, (0, 0))
    assert host.ask() == [f"outdated: the {name} has loaded another {host.settings}" for name in ("slave", "master")]
    host.start("slave")  # as after a crash: it adopts the master
    assert host.ask() == [f"outdated: the master has loaded another {host.settings}"]


def test_a_process_of_another_release_is_outdated(host: Host) -> None:
    host.start("slave")
    host.install("/opt/two")
    assert host.ask() == ["outdated: the slave runs /opt/one, not /opt/two"]


def test_a_mark_lasts_until_the_process_restarts(host: Host) -> None:
    for name in ("slave", "master"):
        host.start(name)
    host.ask("mark")
    host.start("slave")
    assert host.ask() == ["outdated: the master is marked for a restart"]
    host.start("master")
    assert host.ask() == []


def test_a_master_is_compared_although_its_slave_cannot_start(host: Host) -> None:
    host.start("master")
    host.start("slave", SILENT)
    host.answers["is-active"] = "activating"
    host.ask("mark")
    assert host.ask() == ["stopped", "outdated: the master is marked for a restart"]


def test_only_a_starting_master_may_lack_its_record(host: Host) -> None:
    for name in ("slave", "master"):
        host.start(name, SILENT)
    assert host.ask() == [f"outdated: the slave has not recorded its files in {host.folder}/sns"]


def test_a_dry_run_compares_with_the_files_that_a_deploy_would_install(host: Host) -> None:
    host.start("slave")
    loaded = hashlib.sha256(host.settings.read_bytes()).hexdigest()
    assert host.ask(planned={"release": "/opt/two"}) == ["outdated: the slave runs /opt/one, not /opt/two"]
    assert host.ask(planned={str(host.settings): "new"}) == [f"outdated: the slave has loaded another {host.settings}"]
    host.settings.write_text("an edit that the deploy would undo")
    assert host.ask(planned={str(host.settings): loaded}) == []
