"""A checkout gets the settings that it knows; what the machine reports about processes is read rightly."""

import os
import threading
from pathlib import Path

import pytest

from bench import accounting
from bench.checkout import Checkout, Known
from bench.cluster.rounds import chosen
from chaos.cannot_run import CannotRun
from tinysns.local.local_cluster import LocalCluster
from tinysns.runtime.settings import MasterSettings, RouterSettings, SlaveSettings, load

OLDER: Known = {
    "MasterSettings": ["name", "members"],
    "SlaveSettings": ["name", "members", "deputy"],
    "Member": ["name", "node"],
    "RoutingSettings": ["listen"],
}


def test_this_release_reads_the_settings_written_for_it(tmp_path: Path) -> None:
    settings = {"slave": {"silence_seconds": 3.0}, "h2/master": {"dialect": "hw2"}}
    cluster = LocalCluster(tmp_path, 2, settings=settings)
    cluster.end()
    masters = [load(tmp_path / name / "master.toml", MasterSettings) for name in cluster.names]
    assert [member.address for member in masters[0].members] == [*cluster.masters.values()]
    assert [master.dialect for master in masters] == ["spring2019", "hw2"]
    slaves = [load(tmp_path / name / "slave.toml", SlaveSettings) for name in cluster.names]
    assert slaves[0].silence_seconds == 3.0
    assert slaves[0].backup_router is None, "the router is on the same host"
    assert slaves[1].backup_router.listen == cluster.backup_routers["h2"]
    assert load(tmp_path / "router.toml", RouterSettings).listen == cluster.router


def test_an_older_release_gets_only_settings_that_it_knows() -> None:
    checkout = Checkout("theirs", Path(), "0.1.0", OLDER)
    members = [{"name": "h1", "node": 1, "tls": "a:1"}]
    table = {"name": "h1", "members": members, "tls": {"listen": "b:1"}}
    assert checkout.adapt("master", table) == {"name": "h1", "members": [{"name": "h1", "node": 1}]}
    routing = {"listen": "c:1", "tls": {"listen": "d:1"}}
    assert checkout.adapt("slave", {"backup_router": routing}) == {"deputy": {"listen": "c:1"}}


def test_a_measure_brings_its_baseline_along() -> None:
    assert chosen(["available_kill_write_gap"], loopback=False) == ["baseline_kill", "leader_kill_write_gap"]
    assert chosen(["baseline_echo"], loopback=True) == ["baseline_echo"]
    assert chosen(["floor_echo"], loopback=True) == ["baseline_echo"]
    names = chosen([], loopback=True)
    assert names[:3] == ["baseline_kill", "baseline_echo", "baseline_fsync"]
    assert "busy_posts" in names
    assert not {"busy", "frozen_python", "deploy_second"} & set(names)


def test_a_benchmark_for_the_other_kind_of_cluster_is_rejected() -> None:
    assert "deploy_second" in chosen([], loopback=False)
    with pytest.raises(CannotRun, match=r"^busy: .*`make bench-loopback`"):
        chosen(["busy"], loopback=False)
    with pytest.raises(CannotRun, match=r"^deploy_fresh: .*`make bench`"):
        chosen(["deploy_fresh"], loopback=True)


def test_cpu_time_includes_threads_that_have_ended() -> None:
    before = accounting.usage(os.getpid())
    thread = threading.Thread(target=lambda: sum(range(2_000_000)))
    thread.start()
    thread.join()
    used = accounting.usage(os.getpid()).since(before)
    assert used.cpu_ns > 5_000_000
    assert accounting.resident_bytes(os.getpid()) > 2**20


def test_a_process_that_is_gone_is_named() -> None:
    with pytest.raises(CannotRun, match=r"standby 1 \(process 4194305\) ended"):
        accounting.watch({"standby 1": 2**22 + 1}, 0)
