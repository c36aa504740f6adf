"""A real slave with a real master below it: starts, restarts, silence."""

import os
import signal
import socket
import time
from pathlib import Path

import pytest

from tests.slave.support import SILENCE_SECONDS, Host
from tests.waiting import until

pytestmark = pytest.mark.cluster


def environment_of(pid: int) -> list[str]:
    return Path(f"/proc/{pid}/environ").read_text().split("\0")


async def test_a_killed_master_is_replaced_at_once(host: Host) -> None:
    first = await host.start()
    os.kill(first.master_pid, signal.SIGKILL)
    second = await host.serving(besides=first.master_pid)
    assert second.master_incarnation == first.master_incarnation + 1
    assert second.last_exit == "killed by SIGKILL"
    assert second.restarts == 1
    log = host.log.read_text()
    assert "killed by SIGKILL; the next one starts in 0.25 s" in log, "the others elect meanwhile, and that is all"


async def test_the_restart_delay_is_shown(host: Host) -> None:
    first = await host.start(restart_delay_seconds=3600.0)
    os.kill(first.master_pid, signal.SIGKILL)
    waiting = await host.until("backing off", lambda s: s.state == "backing-off")
    assert 3000 < waiting.next_start_in_seconds <= 3600
    assert waiting.master_pid == 0


async def test_the_restart_delay_is_waited_for(host: Host) -> None:
    first = await host.start(restart_delay_seconds=2.0)
    killed_at = time.monotonic()
    os.kill(first.master_pid, signal.SIGKILL)
    await host.serving(besides=first.master_pid)
    assert host.starts()[1].at - killed_at > 1.98


async def test_a_crash_loop_slows_down(host: Host) -> None:
    host.behave("70")
    host.start_slave()
    await until(lambda: len(host.starts()) >= 4)
    starts = host.starts()
    assert starts[2].at - starts[1].at > 0.08
    assert starts[3].at - starts[2].at > 0.48
    host.behave("serve")
    await host.serving()


async def test_the_status_shows_why_a_master_cannot_start(host: Host) -> None:
    host.write_config(restart_delay_seconds=3600.0)
    host.behave("cannot-start")
    host.start_slave()
    waiting = await host.until("backing off", lambda s: s.state == "backing-off" and bool(s.last_exit))
    assert waiting.master_problem == "its data is on the wrong disk"


async def test_the_reason_of_a_failed_start_is_dropped_once_a_master_serves(host: Host) -> None:
    host.behave("cannot-start")
    host.start_slave()
    await host.until("a reason", lambda s: s.master_problem == "its data is on the wrong disk")
    host.behave("serve")
    serving = await host.serving()
    assert serving.master_problem == ""
    host.behave("silent")  # no heartbeat replaces an old reason
    os.kill(serving.master_pid, signal.SIGKILL)
    between = await host.until("another one", lambda s: s.master_pid != serving.master_pid)
    assert between.master_problem == ""


async def test_a_stopped_master_is_noticed_killed_and_replaced(host: Host) -> None:
    first = await host.start(silence_seconds=SILENCE_SECONDS)
    stopped_at = time.monotonic()
    os.kill(first.master_pid, signal.SIGSTOP)
    second = await host.serving(besides=first.master_pid)
    assert second.last_exit == "killed by SIGKILL"
    (replacement,) = (start for start in host.starts() if start.pid == second.master_pid)
    assert replacement.at - stopped_at > SILENCE_SECONDS / 2
    assert f"sent no heartbeat for {SILENCE_SECONDS:g} s" in host.log.read_text()


async def test_a_busy_master_is_not_silent_and_is_killed_only_when_it_is_stuck(host: Host) -> None:
    stuck_seconds = 2 * SILENCE_SECONDS
    host.behave("busy")
    first = await host.start(silence_seconds=SILENCE_SECONDS, stuck_seconds=stuck_seconds)
    host.behave("serve")
    second = await host.serving(besides=first.master_pid)
    assert second.last_exit == "killed by SIGKILL"
    stuck, next_one = host.starts()[:2]
    assert next_one.at - stuck.at > stuck_seconds
    said = host.log.read_text()
    loop = f"the event loop of the master (pid {first.master_pid}) has not run for"
    assert said.count(loop) == 2, "once when it is noticed, and once before the end"
    assert "s: SIGKILL" in said
    assert "sent no heartbeat" not in said


async def test_a_master_that_computes_without_heartbeats_is_killed_only_when_it_is_stuck(host: Host) -> None:
    stuck_seconds = 2 * SILENCE_SECONDS
    host.behave("computes")
    first = await host.start(silence_seconds=SILENCE_SECONDS, stuck_seconds=stuck_seconds)
    host.behave("serve")
    await host.serving(besides=first.master_pid)
    busy, next_one = host.starts()[:2]
    assert next_one.at - busy.at > stuck_seconds


async def test_a_master_without_heartbeats_is_replaced_after_its_start_timeout(host: Host) -> None:
    start_seconds = max(SILENCE_SECONDS, round(4 * await host.come_up_seconds(), 1))
    host.write_config(silence_seconds=SILENCE_SECONDS, start_seconds=start_seconds)
    host.behave("silent")
    host.start_slave()
    await until(lambda: len(host.starts()) >= 3)
    host.behave("serve")
    _, silent, next_one = host.starts()[:3]
    assert next_one.at - silent.at > start_seconds - 0.02
    assert f"(pid {silent.pid}) did not come up within {start_seconds:g} s: SIGKILL" in host.log.read_text()
    await host.serving()  # also if this machine has become so slow that more than those were too late


async def test_a_slave_that_was_stopped_itself_does_not_blame_its_master(host: Host) -> None:
    host.write_config(silence_seconds=SILENCE_SECONDS)
    slave = host.start_slave()
    first = await host.serving()
    slave.send_signal(signal.SIGSTOP)
    time.sleep(1.3 * SILENCE_SECONDS)  # noqa: ASYNC251  # nothing happens, for that long: that is the test
    slave.send_signal(signal.SIGCONT)
    later = time.monotonic() + 1.2 * SILENCE_SECONDS
    status = await host.until("later", lambda s: time.monotonic() > later)
    assert status.master_pid == first.master_pid
    assert status.state == "serving"


async def test_the_slave_reports_a_command_that_cannot_be_executed(host: Host) -> None:
    host.write_config(master_command=["/nonexistent/python"])
    host.start_slave()
    status = await host.until("backing off", lambda s: s.state == "backing-off")
    assert "/nonexistent/python" in status.last_exit


async def test_the_master_has_its_own_session_and_no_notify_socket(host: Host) -> None:
    path = host.folder / "notify"
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(path))
        manager.settimeout(60)
        slave = host.start_slave(NOTIFY_SOCKET=str(path), WATCHDOG_USEC="1000000")
        told = b""
        while b"READY=1" not in told:
            told = manager.recv(4096)
        assert host.starts() or int((host.folder / "master.lock").read_text()), "ready means: a master was started"
    master = (await host.serving()).master_pid
    assert os.getsid(master) == master != os.getsid(slave.pid)
    variables = environment_of(master)
    assert not [v for v in variables if v.startswith(("NOTIFY_SOCKET=", "WATCHDOG_USEC="))]
    assert os.readlink(f"/proc/{master}/fd/2") == str(host.log)
