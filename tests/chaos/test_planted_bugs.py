"""The checker finds each planted bug of a real service, and nothing else."""

import asyncio
import dataclasses
from pathlib import Path

import pytest

from chaos.checks.verdict import Verdict, Word, check_run
from chaos.history import Histories, read_histories
from chaos.inventory import Inventory
from chaos.plan import Plan
from chaos.record import RunRecorder, read_record
from chaos.remotes import wait_until
from chaos.run import finish
from chaos.traffic.processes import Load, Traffic
from tests.chaos.here import HOSTS
from tests.chaos.lying_master import UNLUCKY
from tinysns.local.local_cluster import LocalCluster

RUN = "planted"
CHANGES = 100  # of follows, by each mixer, before their bug has certainly shown


@pytest.fixture(scope="module")
def verdict(tmp_path_factory: pytest.TempPathFactory) -> Verdict:
    """Return the result of a run without any fault."""
    folder = tmp_path_factory.mktemp("run")
    service = LocalCluster(
        tmp_path_factory.mktemp("service"), 3, run_master=(str(Path(__file__).with_name("lying_master.py")),)
    )
    try:
        service.start()
        asyncio.run(service.ready())
        hosts = inventory(service)
        recorder = RunRecorder(folder)
        load = Load(writers=3, followers=1, mixers=2, mix_every_seconds=0.04)
        with Traffic(folder, RUN, service.routers, load, masters=list(service.masters.values())) as traffic:
            traffic.prepare()
            traffic.start()
            wait_until(lambda: missing(read_histories(folder)), 120.0, every_seconds=0.2)
            finish(hosts, traffic, recorder, print)
        recorder.close()
    finally:
        service.end()
    return check_run(Plan(1, 1.0, ()), read_record(folder), read_histories(folder))


def missing(seen: Histories) -> str:
    """Empty once everybody has met their bug."""
    late = [writer.name for writer in seen.writers if len(writer.writes) <= UNLUCKY]
    late += [mixer.name for mixer in seen.mixers if len(mixer.changes) < CHANGES]
    return f"{', '.join(late)} did not get that far" if late else ""


def inventory(service: LocalCluster) -> Inventory:
    """So that what a runner asks of hosts can be asked of this service."""
    ports = [
        [int(address.rpartition(":")[2]) for address in addresses]
        for addresses in (service.masters.values(), service.slaves.values(), service.routers)
    ]
    return Inventory(
        service.folder,
        tuple(
            dataclasses.replace(host, service_ip="127.0.0.1", master_port=master, slave_port=slave, router_port=router)
            for host, master, slave, router in zip(HOSTS, *ports, strict=False)
        ),
    )


def unlucky(author: int) -> str:
    return f"{RUN}/{RUN}-w{author}/{UNLUCKY}"


def test_a_post_that_is_left_out_at_the_fan_out_is_lost_for_its_follower_only(verdict: Verdict) -> None:
    sentences = {finding.text: finding.sentence for finding in verdict.delivered.lost}
    assert "follower-1 never received it" in sentences[unlucky(1)]


def test_a_post_that_was_acknowledged_before_it_was_safe_is_lost(verdict: Verdict) -> None:
    assert {finding.text for finding in verdict.delivered.lost} == {unlucky(1), unlucky(2)}


def test_a_retry_that_was_executed_again_is_doubled(verdict: Verdict) -> None:
    assert {finding.text for finding in verdict.delivered.duplicated} == {unlucky(3)}


def test_a_list_of_a_moment_ago_and_a_follow_that_was_forgotten_are_wrong_answers(verdict: Verdict) -> None:
    users = {finding.text.partition(" and ")[0] for finding in verdict.follows}
    assert users >= {f"{RUN}-m1", f"{RUN}-m2"}


def test_such_a_run_has_failed_though_its_masters_agree(verdict: Verdict) -> None:
    assert verdict.word is Word.FAIL
    assert verdict.two_leaders == verdict.different_states == ()
