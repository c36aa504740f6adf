"""An orderly stop takes both down, whatever happens to the slave meanwhile; a crash of the slave does not."""

import signal
import time

import pytest

from tests.slave.support import Host, is_alive
from tests.waiting import until
from tinysns.domain.events import Ended
from tinysns.runtime import recent_log

pytestmark = pytest.mark.cluster


async def test_an_orderly_stop_ends_slave_and_master(host: Host) -> None:
    slave = host.start_slave()
    master = (await host.serving()).master_pid
    host.kill_slave(signal.SIGTERM)
    assert slave.returncode == 0
    assert not is_alive(master)
    assert len(host.starts()) == 1


async def test_a_master_that_ignores_sigterm_is_killed(host: Host) -> None:
    host.write_config(stop_seconds=0.5)
    host.behave("ignore-term")
    slave = host.start_slave()
    master = (await host.serving()).master_pid
    asked_at = time.monotonic()
    host.kill_slave(signal.SIGTERM)
    assert slave.returncode == 0
    assert time.monotonic() - asked_at >= 0.5
    await until(lambda: not is_alive(master))


async def test_a_master_that_needs_an_operator_waits_long_but_a_stop_does_not(host: Host) -> None:
    host.behave("2")
    slave = host.start_slave()
    status = await host.until("waiting long", lambda s: s.state == "backing-off" and s.next_start_in_seconds > 3)
    assert status.last_exit == "exit status 2"
    starts = len(host.starts())
    host.kill_slave(signal.SIGTERM)
    assert slave.returncode == 0
    assert len(host.starts()) == starts


async def test_a_stop_whose_slave_was_killed_still_ends_the_master(host: Host) -> None:
    slave = host.start_slave()
    master = (await host.serving()).master_pid
    assert host.command("announce-stop", MAINPID=str(slave.pid)).returncode == 0
    host.kill_slave()
    assert is_alive(master)
    stopped = host.command("stop-master", EXIT_CODE="killed", EXIT_STATUS="KILL")
    assert stopped.returncode == 0
    assert str(master) in stopped.stderr
    assert not is_alive(master)


async def test_a_crash_of_the_slave_leaves_the_master_alone_but_an_early_stop_does_not(host: Host) -> None:
    assert host.command("announce-stop", MAINPID="1").returncode == 0, "the next slave removes this old mark"
    master = (await host.start()).master_pid
    host.kill_slave()
    stopped = host.command("stop-master", EXIT_CODE="killed", EXIT_STATUS="KILL", MAINPID="12")
    assert stopped.returncode == 0
    assert str(Ended(kind="slave", pid=12, signal="SIGKILL")) in stopped.stderr, "for the journal"
    assert is_alive(master)
    assert recent_log.read(host.folder)[-1].event == Ended(kind="slave", pid=12, signal="SIGKILL")
    assert host.command("stop-master", EXIT_CODE="killed", EXIT_STATUS="TERM").returncode == 0
    assert not is_alive(master)


def test_no_stop_is_announced_for_a_slave_that_ended_by_itself(host: Host) -> None:
    assert host.command("announce-stop", MAINPID="").returncode == 0
    assert not (host.folder / "stopping").exists()


async def test_stop_master_kills_a_master_that_ignores_sigterm(host: Host) -> None:
    host.behave("ignore-term")
    master = (await host.start(stop_seconds=0.3)).master_pid
    host.kill_slave()
    assert host.command("stop-master", EXIT_CODE="killed", EXIT_STATUS="TERM").returncode == 0
    await until(lambda: not is_alive(master))


async def test_stop_master_succeeds_without_a_master(host: Host) -> None:
    assert host.command("stop-master", EXIT_CODE="killed", EXIT_STATUS="TERM").returncode == 0
    assert not host.starts()
