"""A runner in trouble undoes its fault, ends, and names its own trouble."""

import contextlib
import json
import resource
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest
from click.testing import CliRunner

from chaos.cli import cli
from chaos.errors import CannotWrite, Trouble
from chaos.records.lines import HistoryLine, Recorder, Tail
from chaos.records.plan import Plan, Step
from chaos.records.record import read_record
from chaos.traffic.helpers import Helper, Watch
from chaos.traffic.recorded_client import RecordedClient
from tests.chaos.runner.troubled_clients import Broken, Careless, Refused
from tests.chaos.watching import wait_for_injection
from tests.play import running

_RUNNER = (sys.executable, "-c", "from chaos.launch import main; main()")
_FULL = Path("/dev/full")
_USER_ID = 61_235  # other tests find their own playground


@contextlib.contextmanager
def files_limited_to(size_bytes: int) -> Iterator[None]:
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (size_bytes, before[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, before)


def test_a_line_that_does_not_fit_leaves_no_part_before_the_next_one(tmp_path: Path) -> None:
    with contextlib.closing(Recorder(tmp_path / "events")) as recorder:
        recorder.write("first")
        with files_limited_to(100), pytest.raises(CannotWrite, match=str(tmp_path)):
            recorder.write("long" * 100)
        recorder.write("last")
    assert [line.event for line in Tail(tmp_path / "events").lines(HistoryLine)] == ["first", "last"]


@pytest.mark.usefixtures("empty_picture")
def test_a_report_that_does_not_fit_leaves_the_folder_as_it_was(reported: Path, tmp_path: Path) -> None:
    folder = shutil.copytree(reported, tmp_path / "run")
    (folder / "junit.xml").unlink()
    before = {path: path.read_bytes() for path in folder.glob("*.*")}
    with files_limited_to(len(before[folder / "report.json"]) + 100):
        result = CliRunner().invoke(cli, ("report", str(folder)))
    assert f"sns-chaos report {folder}" in str(result.exception)
    assert {path: path.read_bytes() for path in folder.glob("*.*")} == before


@pytest.mark.seconds
@pytest.mark.parametrize(("client", "reason"), [(Careless, "/dev/full: its disk is full"), (Broken, "KeyError")])
def test_a_client_that_fails_between_calls_ends_a_wait(client: type[RecordedClient], reason: str) -> None:
    with _FULL.open("w") as full, Helper("ann", partial(client, _FULL, (), "r", "ann"), stderr=full) as helper:
        helper.call(RecordedClient.start)
        with pytest.raises(Trouble, match=f"ann .*{reason}"):
            Watch(lambda: (helper,)).sleep(120)
        with pytest.raises(Trouble, match=reason):
            helper.call(RecordedClient.finish)


@pytest.mark.seconds
def test_an_error_of_the_service_is_no_trouble_and_arrives_without_an_error_output(tmp_path: Path) -> None:
    create = partial(Refused, tmp_path / "history", (), "r", "ann")
    with _FULL.open("w") as full, Helper("ann", create, stderr=full) as helper:
        helper.call(RecordedClient.start)
        with pytest.raises(Exception, match="ann could not finish: refused"):
            helper.call(RecordedClient.finish)
        helper.check()


@pytest.mark.seconds
def test_a_command_without_room_for_any_output_keeps_its_exit_status() -> None:
    with _FULL.open("w") as full:
        assert subprocess.run((*_RUNNER, "faults"), stdout=full, stderr=full).returncode == 4


@pytest.fixture
def small_disk() -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as folder:  # only root can enter the folders of pytest
        if subprocess.run(("mount", "-t", "tmpfs", "-o", "size=32m,mode=1777", "tinysns-test", folder)).returncode:
            pytest.skip("it needs the right to mount")
        yield Path(folder)
        subprocess.run(("umount", "--lazy", folder), check=True)


@pytest.mark.cluster
@pytest.mark.root
def test_a_full_disk_ends_a_run_in_the_middle_of_a_long_fault(
    small_disk: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(running, "USER_ID", _USER_ID)
    plan, filler = small_disk / "plan.json", small_disk / "filler"
    plan.write_text(Plan(1, 3600, (Step("pause", "standby", 0, 0, 0.5),) * 2).to_json())
    options = f"run --local --plan {plan} --writers 1 --followers 1 -o {small_disk}"
    with running.Playground("--no-page") as playground, (small_disk / "output").open("w") as output:
        monkeypatch.setenv("SNS_CONFIG", str(playground.folder / "h1/client.toml"))
        monkeypatch.setenv("MPLCONFIGDIR", str(playground.folder))
        command = running.as_user(*_RUNNER, *options.split())
        with subprocess.Popen(command, stdout=output, stderr=subprocess.PIPE, text=True) as runner:
            try:
                folder, _ = wait_for_injection(runner, small_disk)
                children = Path(f"/proc/{runner.pid}/task/{runner.pid}/children").read_text().split()
                with pytest.raises(OSError, match="No space"):
                    filler.write_bytes(bytes(32 << 20))
                _, errors = runner.communicate(timeout=240)
            finally:
                runner.kill()
        (fault,) = read_record(folder).faults
        assert not list(playground.folder.glob("*/chaos/*.sh")), "each script that undoes a fault removes itself"
    assert runner.returncode == 4
    assert "disk is full" in errors
    assert f"sns-chaos report {folder}" in errors
    assert "Traceback" not in errors
    assert not [pid for pid in children if Path("/proc", pid).exists()]
    assert (bool(fault.asked_ns), fault.recovered_ns, fault.problem) == (True, 0, "")
    filler.unlink()
    CliRunner().invoke(cli, ("report", str(folder)))
    assert json.loads((folder / "report.json").read_text())["verdict"] == "no verdict"
