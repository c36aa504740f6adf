"""Kills hit the right process and nothing else, and count as proved only with a successor."""

import dataclasses
import itertools
import re
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from chaos.faults import FAULTS, CannotInject, Injection, Victim, on_host
from chaos.faults.signals import KillAgain
from chaos.hosts.remotes import RemoteError
from chaos.hosts.status import ClusterView
from chaos.records.kinds import ProcessIdentity
from chaos.runner.preflight import read_faults
from tests.chaos.fake_hosts import HOSTS, FakeHosts, cluster
from tinysns.operators.states import MasterState, RouterState, SlaveState

pytestmark = pytest.mark.seconds


def like_a_router(settings: str) -> "subprocess.Popen[bytes]":
    """A process whose command line looks like one's. Any other with the same `settings` counts as its successor."""
    code = "import signal; signal.pause()"
    return subprocess.Popen((sys.executable, "-c", code, "-m", "tinysns.router", settings))


@pytest.fixture
def sleeper(tmp_path: Path) -> Iterator["subprocess.Popen[bytes]"]:
    process = like_a_router(str(tmp_path))
    yield process
    process.kill()
    process.wait()


def inject(kind: str, target: str, pid: int, **host: object) -> Injection:
    """Inject a fault into this process. `host`: see FakeHosts."""
    return FAULTS[kind, target].inject(FakeHosts(**{"main_pid": pid} | host), Victim("h1", ProcessIdentity(pid)))


def test_a_healthy_cluster_has_no_problems() -> None:
    assert cluster().problems() == ()


def test_each_target_selects_a_process_of_its_role() -> None:
    assert FAULTS["kill", "leader"].choose(cluster(), 0.9).host == "h2"
    assert {FAULTS["kill", "standby"].choose(cluster(), choice / 10).host for choice in range(10)} == {"h1", "h3", "h4"}
    assert {FAULTS["kill", "slave"].choose(cluster(), choice / 10).host for choice in range(10)} == {
        "h1", "h2", "h3", "h4",
    }  # fmt: skip
    assert FAULTS["kill", "router"].choose(cluster(), 0.5).before.pid == 300


def test_a_reader_is_a_target_of_its_own_and_loses_its_power_in_a_blackout() -> None:
    view = cluster(readers=1)
    assert {FAULTS["kill", "standby"].choose(view, choice / 10).host for choice in range(10)} == {"h1", "h3"}
    assert FAULTS["kill", "reader"].choose(view, 0.0).host == "h4"
    assert FAULTS["blackout", "leader"].choose(view, 0.0).together_with == ("h1", "h3", "h4")
    assert FAULTS["kill", "reader"].available(FakeHosts()) == "the cluster has no readers"


def test_only_a_cluster_with_readers_gets_their_faults_without_asking() -> None:
    for text in ("kill", "pause", "all"):
        assert "reader" in {target for _, target in read_faults(text, has_readers=True)}
        assert "reader" not in {target for _, target in read_faults(text)}
    assert read_faults("kill:reader,kill:leader") == (("kill", "reader"), ("kill", "leader"))


def test_without_a_leader_no_process_is_killed() -> None:
    with pytest.raises(CannotInject, match="no master leads"):
        FAULTS["kill", "leader"].choose(cluster(leader=9), 0.0)


@pytest.mark.parametrize("target", ["standby", "slave", "router"])
def test_a_process_that_does_not_answer_is_not_chosen(target: str) -> None:
    """Without its pid, the runner cannot send it a signal."""
    well = cluster()
    h1, why = HOSTS[0], "no answer in time"
    silent = {
        "standby": dataclasses.replace(well, masters=(MasterState(h1.master, why, h1.name), *well.masters[1:])),
        "slave": dataclasses.replace(well, slaves=(SlaveState(h1.slave, why, h1.name), *well.slaves[1:])),
        "router": dataclasses.replace(well, routers=(RouterState(h1.router, why, h1.name),)),
    }
    with pytest.raises(CannotInject, match="of h1 does not answer"):
        FAULTS["kill", target].choose(silent[target], 0.0)


def test_a_kill_ends_the_process_and_records_the_time(sleeper: "subprocess.Popen[bytes]") -> None:
    injection = inject("kill", "router", sleeper.pid)
    assert sleeper.wait(60) == -9
    assert injection.asked_ns < injection.done_ns
    assert float(injection.host_clock) > 1e9


def test_successors_that_have_just_started_are_killed_too(tmp_path: Path) -> None:
    processes = [like_a_router(str(tmp_path))]
    with ThreadPoolExecutor() as threads:
        injected = threads.submit(inject, "kill-again", "router", processes[0].pid)
        for _ in KillAgain.ages_seconds:
            assert processes[-1].wait(60) == -9
            processes.append(like_a_router(str(tmp_path)))
        evidence = injected.result().evidence
    assert processes[-1].wait(60) == -9
    assert re.findall(r"successor (\d+)", evidence) == [str(process.pid) for process in processes[1:]]


def test_a_process_without_a_successor_was_killed_all_the_same(
    sleeper: "subprocess.Popen[bytes]", monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(on_host, "_SUCCESSORS_SECONDS", 0.1)
    _, cgroup = FakeHosts().run("systemctl show").split()
    on_host.main("SIGKILL", str(sleeper.pid), "tinysns.router", HOSTS[0].service_user, cgroup, "0")
    assert sleeper.wait(60) == -9
    assert capsys.readouterr().out.endswith("no other successor came within 0.1 s\n")


def test_a_process_that_has_no_command_line_yet_is_waited_for(
    sleeper: "subprocess.Popen[bytes]", monkeypatch: pytest.MonkeyPatch
) -> None:
    read, calls = on_host.command_line, itertools.count()
    monkeypatch.setattr(on_host, "command_line", lambda pid: read(pid) if next(calls) >= 3 else [""])
    _, cgroup = FakeHosts().run("systemctl show").split()
    on_host.main("SIGKILL", str(sleeper.pid), "tinysns.router", HOSTS[0].service_user, cgroup)
    assert sleeper.wait(60) == -9


@pytest.mark.parametrize(
    ("target", "host", "error", "sentence"),
    [
        ("leader", {}, RemoteError, "is not tinysns.master"),
        ("router", {"user": "somebody"}, RemoteError, "does not belong to somebody"),
        ("router", {"cgroup": "/other.service"}, RemoteError, "is not in the control group /other.service"),
        ("router", {"main_pid": 1}, CannotInject, "systemd reports 1"),
    ],
)
def test_a_process_that_is_not_the_target_is_not_killed(
    sleeper: "subprocess.Popen[bytes]", target: str, host: dict[str, object], error: type[Exception], sentence: str
) -> None:
    with pytest.raises(error, match=re.escape(sentence)):
        inject("kill", target, sleeper.pid, **host)
    assert sleeper.poll() is None


def test_a_process_outside_of_the_playground_gets_no_signal(sleeper: "subprocess.Popen[bytes]") -> None:
    with pytest.raises(SystemExit, match="does not have TINYSNS_LOCAL_CLUSTER=/x"):
        on_host.main("SIGKILL", str(sleeper.pid), "tinysns.router", HOSTS[0].service_user, "TINYSNS_LOCAL_CLUSTER=/x")
    assert sleeper.poll() is None


def test_a_pid_without_a_process_is_reported_as_gone(sleeper: "subprocess.Popen[bytes]") -> None:
    sleeper.kill()
    sleeper.wait()
    with pytest.raises(RemoteError, match=f"pid {sleeper.pid} is gone"):
        inject("kill", "router", sleeper.pid)


def restarted(view: ClusterView, host: str, **change: int) -> ClusterView:
    """The same cluster after its master there has changed."""
    masters = tuple(
        dataclasses.replace(m, **change) if m.name == host else m  # type: ignore[arg-type]
        for m in view.masters
    )
    slaves = tuple(dataclasses.replace(s, master_pid=m.pid) for s, m in zip(view.slaves, masters, strict=True))
    return dataclasses.replace(view, masters=masters, slaves=slaves)


def test_a_killed_master_is_back_only_with_new_pid_incarnation_and_term() -> None:
    fault, before = FAULTS["kill", "leader"], cluster()
    victim = fault.choose(before, 0.0)
    assert fault.missing(before, victim) == "the master of h2 is not back"
    assert "incarnation" in fault.missing(restarted(before, "h2", pid=999), victim)
    assert "higher term" in fault.missing(restarted(before, "h2", pid=999, incarnation=8), victim)
    assert fault.missing(restarted(cluster(leader=3, term=6), "h2", pid=999, incarnation=8), victim) == ""
    booted = restarted(cluster(leader=3, term=6), "h2", incarnation=8)  # where it got the same number again
    assert fault.missing(booted, victim) == ""
