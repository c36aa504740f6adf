"""A run fails if the service mishandles a fault: planted bugs that show only when a process ends."""

import asyncio
import time
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from chaos.checks.verdict import Verdict, Word, check_run
from chaos.hosts.local_inventory import inventory_of
from chaos.hosts.remotes import Remotes
from chaos.records.history import CourseTimeline, read_histories
from chaos.records.load import Load
from chaos.records.plan import Plan, Step
from chaos.records.record import FaultRecord, RunRecorder, read_record
from chaos.runner.activity import Activity
from chaos.runner.finish import finish
from chaos.runner.observer import Observer
from chaos.runner.window import FaultWindow
from chaos.traffic.processes import Traffic
from chaos.waiting import NotYet, retry
from tests.chaos.planted.bugs import drop_post_with_master
from tests.chaos.planted.planting import cluster_with
from tinysns.local.local_cluster import LocalCluster

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def service(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    with cluster_with([drop_post_with_master], tmp_path_factory.mktemp("service")) as service:
        yield service


def test_a_post_that_is_lost_when_the_master_beside_its_router_is_killed_fails(
    service: LocalCluster, tmp_path: Path
) -> None:
    def timelines(count: int) -> tuple[CourseTimeline, ...]:
        seen = read_histories(tmp_path)
        found, received = seen.courses[0].timelines, {post.text for post in seen.followers[0].deliveries}
        if len(found) < count or received.isdisjoint(found[-1].typed):
            raise NotYet(f"no post of timeline {count} has arrived")
        return found

    routers, load = (service.backup_routers["h2"], service.router), Load(1, 1, course_families=("csce438",))
    with Traffic(tmp_path, "r", routers, load) as traffic, closing(RunRecorder(tmp_path)) as recorder:
        traffic.prepare()
        traffic.start()
        retry(lambda: timelines(1), 120)
        asked_ns = time.monotonic_ns()
        service.kill_master("h2")
        ended, _ = retry(lambda: timelines(2), 120)
        asyncio.run(service.ready())
        recorder.fault(FaultRecord(1, "kill", "standby", "h2", asked_ns, asked_ns, time.monotonic_ns()))
        finish(inventory_of(service), traffic, recorder, Observer(recorder), print)
    record = replace(read_record(tmp_path), router_hosts=dict(zip(service.routers, service.names, strict=True)))
    verdict = check_run(Plan(1, 1.0, ()), record, read_histories(tmp_path))
    assert verdict.word is Word.FAIL
    assert list(ended.typed)[-1] in [finding.text for finding in verdict.course.lost]


class IdleBaseline:
    """Replaces the three processes of the baseline."""

    kills, clock = 99, staticmethod(time.monotonic)

    def forget_calls(self) -> None:
        pass

    def longest_wait_ms(self, *_: int) -> float:
        return 0.0

    def pace(self, *_: int) -> float:
        return 1.0


def roll(service: LocalCluster, folder: Path, script: str, recover_seconds: float) -> Verdict:
    """Check a run with one rolling restart, whose playbook runs `script`, and fails unless that exits."""
    playbook = folder / "ansible-playbook"
    playbook.write_text(f"#!/bin/sh -e\n{script}\nprintf '\\033[0;31m[ERROR]: a task failed \\377\\033[0m'\nexit 2\n")
    playbook.chmod(0o755)
    plan = Plan(1, 0.0, (Step("rolling", "leader", 0, 0),))
    with (
        pytest.MonkeyPatch.context() as patch,
        closing(RunRecorder(folder)) as recorder,
        Remotes(inventory_of(service)) as remotes,
        Traffic(folder, "r", service.routers, Load(writers=0, followers=0)) as traffic,
    ):
        patch.setattr("chaos.faults.signals.beside_python", lambda _: str(playbook))
        traffic.prepare()
        idle = (Observer(recorder), IdleBaseline(), Activity(folder, len(service.names)))
        FaultWindow(1, plan.steps[0], plan, recover_seconds, remotes, recorder, *idle, traffic, print).run()
    return check_run(plan, read_record(folder), read_histories(folder))


@pytest.mark.ansible
def test_a_playbook_that_fails_and_leaves_a_healthy_cluster_gives_no_verdict(
    service: LocalCluster, tmp_path: Path
) -> None:
    verdict = roll(service, tmp_path, "true", recover_seconds=120)
    assert verdict.word is Word.NO_VERDICT
    assert "was not injected: playbooks/restart.yml failed: [ERROR]: a task failed" in verdict.reasons[0]


@pytest.mark.ansible
def test_a_fault_that_the_runner_starts_itself_has_an_exact_instant(
    service: LocalCluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A wall clock that is rounded down must not look like a jump, whose error would count as downtime."""
    monkeypatch.setattr("time.time", lambda: time.time_ns() // 10**9)
    roll(service, tmp_path, "exit 0", recover_seconds=0)
    (fault,) = read_record(tmp_path).faults
    assert (fault.evidence, fault.at_ns, fault.clock_error_ns) == ("ran playbooks/restart.yml", fault.asked_ns, 0)


@pytest.mark.ansible
def test_a_master_that_never_returns_from_a_rolling_restart_fails(service: LocalCluster, tmp_path: Path) -> None:
    """It leaves the cluster without the master of h3, so it is the last test of this file."""
    host = service.folder / "h3"
    script = f"echo broken > {host}/master.toml; kill -KILL {service.master_pid('h3')}"
    script += f"; while test -e /proc/{service.master_pid('h3')}/exe; do sleep 0.05; done"
    verdict = roll(service, tmp_path, script, recover_seconds=1)
    assert verdict.word is Word.FAIL
    assert "the master h3 " in verdict.reasons[0]  # its slave may know the cause by then
