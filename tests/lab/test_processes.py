"""The lab finds a host by its command line, also while exec leaves that empty, and ends it in order. Needs no lab."""

import subprocess
from pathlib import Path
from unittest import mock

import pytest
from tinylab import machine, process

from tests.namespaces import unshare


def test_a_command_line_that_is_still_empty_is_waited_for(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "exe").touch()
    (tmp_path / "cmdline").touch()
    (tmp_path / "stat").write_text("7 (sleep) R" + " 0" * 49)
    monkeypatch.setattr(process.time, "sleep", lambda _: (tmp_path / "cmdline").write_bytes(b"sleep\0forever\0"))
    assert process.command_line(tmp_path)[:2] == [b"sleep", b"forever"]


def test_a_kernel_thread_is_not_waited_for(tmp_path: Path) -> None:
    (tmp_path / "cmdline").touch()
    with mock.patch.object(process.time, "sleep", side_effect=AssertionError):
        assert not any(process.command_line(tmp_path))


@pytest.mark.skipif(not Path("/proc/self/stat").exists(), reason="the lab needs Linux")
def test_a_program_with_a_blank_command_line_is_not_waited_for() -> None:
    with subprocess.Popen([""], executable="/bin/cat", stdin=subprocess.PIPE, stdout=subprocess.PIPE) as blank:
        blank.stdin.write(b"started\n")
        blank.stdin.flush()
        assert blank.stdout.readline() == b"started\n"
        with mock.patch.object(process.time, "sleep", side_effect=AssertionError):
            assert not any(process.command_line(Path(f"/proc/{blank.pid}")))


@pytest.mark.root
def test_a_supervisor_reports_success_after_an_orderly_shutdown() -> None:
    without_cgroups = (*unshare("--mount"), "sh", "-c", 'mount -t tmpfs none /sys/fs/cgroup && exec "$@"', "sh")
    host = ("sh", "-c", "kill $PPID; exec sleep 60")
    subprocess.run((*without_cgroups, "sh", machine.SUPERVISE, "", "", *host), check=True)
