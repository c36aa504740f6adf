"""A course client that is stopped must read every post afterwards, unless a fault has ended its router."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from chaos.checks.posts import check_posts
from chaos.checks.verdict import Word, check_run
from chaos.records.history import StoppedFollowerHistory, read_histories
from chaos.records.load import STOPPED_SECONDS, Load
from chaos.records.record import RunRecord
from chaos.traffic.processes import Traffic
from chaos.traffic.suspension import Suspension
from tests.chaos.factories import PLAN, RECORD, SEEN, S
from tests.waiting import until
from tinysns.local.local_cluster import LocalCluster

pytestmark = pytest.mark.seconds


@pytest.mark.parametrize(
    ("received", "host", "cut_off_ns", "word"),
    [
        pytest.param((1, 2, 3), "h1", 0, Word.PASS, id="all posts"),
        pytest.param((1, 3), "h1", 0, Word.FAIL, id="a gap"),
        pytest.param((1, 2, 4), "h1", 0, Word.FAIL, id="without the last post"),
        pytest.param((1, 2, 2, 3), "h1", 0, Word.FAIL, id="a duplicate"),
        pytest.param((2, 1, 3), "h1", 0, Word.FAIL, id="out of order"),
        pytest.param((), "h1", 0, Word.FAIL, id="no post"),
        pytest.param((1,), "h2", 2 * S, Word.FAIL, id="cut off without a fault"),
        pytest.param((1,), "h1", S, Word.FAIL, id="cut off after the kill of a master"),
        pytest.param((1,), "h1", 2 * S, Word.PASS, id="cut off after the kill of its backup router"),
    ],
)
def test_the_verdict_depends_on_what_the_stopped_follower_received(
    received: Sequence[int], host: str, cut_off_ns: int, word: Word
) -> None:
    follower = StoppedFollowerHistory("stopped-1", "w0", "a:3010", 1, 3, tuple(received), cut_off_ns, ended=True)
    record = replace(RECORD, router_hosts={"router:3010": "h0", "a:3010": host})
    verdict = check_run(PLAN, record, replace(SEEN, stopped_followers=(follower,)))
    assert verdict.word is word
    assert not any(checked.waits.disconnected for checked in verdict.faults)


@pytest.mark.cluster
def test_a_real_follower_is_stopped_and_catches_up(tmp_path_factory: pytest.TempPathFactory, tmp_path: Path) -> None:
    def posts() -> int:
        return len(read_histories(tmp_path).writers[0].acknowledged)

    with LocalCluster(tmp_path_factory.mktemp("service"), 3) as service:
        service.start()
        asyncio.run(service.ready())
        with Traffic(tmp_path, "r", service.routers, Load(writers=1, followers=1)) as traffic:
            traffic.prepare()
            suspension = Suspension(traffic, service.routers, print)
            suspension.before_window(STOPPED_SECONDS - 1)
            assert list(traffic.clients) == ["writer-1", "follower-1"], "a short run has no stopped follower"
            suspension.before_window(STOPPED_SECONDS)
            status = Path(f"/proc/{traffic.pids()['stopped 1']}/status")
            traffic.start()
            asyncio.run(until(lambda: posts() >= 50 and "(stopped)" in status.read_text()))
            suspension.finish()
            assert traffic.finish() == []
            assert traffic.reread("h1", service.masters["h1"]) == ""
    seen = read_histories(tmp_path)
    assert seen.stopped_followers[0].caught_up
    assert len(seen.stopped_followers[0].received) >= 50
    assert check_posts(RunRecord(finished=True), seen).of_stopped_followers == ()


@pytest.mark.cluster
def test_no_follower_is_stopped_with_single_login(tmp_path_factory: pytest.TempPathFactory, tmp_path: Path) -> None:
    printed: list[str] = []
    with LocalCluster(tmp_path_factory.mktemp("service"), 3, settings={"master": {"single_login": True}}) as service:
        service.start()
        asyncio.run(service.ready())
        with Traffic(tmp_path, "r", service.routers, Load(writers=1, followers=0)) as traffic:
            traffic.prepare()
            Suspension(traffic, list(service.masters.values()), printed.append).before_window(STOPPED_SECONDS)
    assert printed == ["left out: the stopped follower, because master_single_login disconnects it"]
    assert read_histories(tmp_path).stopped_followers[0].ended
