"""The client processes, for real, against a double of the service that loses commands and answers."""

import asyncio
import itertools
import time
from pathlib import Path

import pytest

from chaos.checks.delivery import check_delivery
from chaos.checks.follows import check_follows
from chaos.checks.posts import check_posts, stale_pages
from chaos.errors import CannotRun
from chaos.records import history
from chaos.records.load import Load, Pace
from chaos.records.record import RunRecord
from chaos.traffic.library_clients import PacedWriter
from chaos.traffic.processes import Traffic
from tests.client.double import Cluster
from tests.waiting import until
from tinysns.client import Limits
from tinysns.local.local_cluster import LocalCluster
from tinysns.local.ports import free_ports

pytestmark = pytest.mark.seconds

LOAD = Load(writers=2, followers=2, pace=Pace(every_ms=5), mixers=1, visitors=1)
POSTS = 150  # of each writer, under faults


async def test_the_records_of_clients_match_what_happened(tmp_path: Path) -> None:
    async with Cluster(seed=3) as cluster:
        await asyncio.to_thread(_run, cluster, tmp_path)
    seen = history.read_histories(tmp_path)
    writers, receivers = seen.writers, seen.receivers
    assert [(w.name, w.author, w.ended) for w in writers] == [
        ("writer-1", "r-w1", True),
        ("writer-2", "r-w2", True),
    ]
    assert all(len(w.acknowledged) >= POSTS for w in writers)
    assert [(r.name, r.live, r.ended) for r in receivers] == [
        ("follower-1", True, True),
        ("follower-2", True, True),
        ("reread-h2", False, True),
    ]
    found = check_delivery(writers, receivers)
    assert not found.wrong, found
    assert [(writer.reads_pages, bool(writer.pages)) for writer in writers] == [(True, True), (False, False)]
    assert stale_pages(writers) == ()
    (mixer,) = seen.mixers
    assert mixer.ended
    assert mixer.listings
    assert sum(change.changed for change in mixer.changes) > 1
    assert check_follows([mixer]) == check_posts(RunRecord(), seen).of_mixers == ()
    (visitor,) = seen.visitors
    assert visitor.ended
    assert visitor.reads_ns
    assert all(begin < came for begin, came in visitor.arrivals_ns)
    # On a busy machine, a post can miss its deadline, and be stored all the same.
    unknown = {w.text for writer in writers for w in writer.writes if w.result is history.Result.UNKNOWN}
    acknowledged = {w.text for writer in writers for w in writer.acknowledged}
    assert {p.text for p in cluster.model.posts} - unknown == acknowledged


async def test_a_steady_writer_leaves_no_post_out_however_late_it_is(tmp_path: Path) -> None:
    load = Load(writers=1, followers=0, pace=Pace(every_ms=5, steady=True))
    async with Cluster() as cluster:
        with Traffic(tmp_path, "r", cluster.router_addresses, load) as traffic:
            await asyncio.to_thread(traffic.prepare)
            traffic.start()
            await until(lambda: _posts_by(cluster, "r-w1") >= 20)
            time.sleep(0.1)  # noqa: ASYNC251  # nobody answers meanwhile
            await until(lambda: _posts_by(cluster, "r-w1") >= 100)
            stopped_ns = time.monotonic_ns()
            assert await asyncio.to_thread(traffic.finish) == []
    (writer,) = history.read_histories(tmp_path).writers
    dues_ns = [write.due_ns for write in writer.writes]
    assert {round((later - due) / 1e6, 3) for due, later in itertools.pairwise(dues_ns)} == {5}
    assert dues_ns[-1] > stopped_ns - 7_000_000, "it is behind, and sends all that was due"


async def test_a_crowd_in_several_processes_records_each_delivery(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("chaos.traffic.crowd.CLIENTS_PER_PROCESS", 3)
    async with Cluster() as cluster:
        with Traffic(tmp_path, "r", cluster.router_addresses, Load(writers=0, followers=0, crowd=5)) as traffic:
            await asyncio.to_thread(traffic.prepare)
            traffic.post_to_crowd()
            await until(lambda: _posts_by(cluster, "r-a1") >= 2)
            assert await asyncio.to_thread(traffic.finish) == []
    seen, posts = history.read_histories(tmp_path), _posts_by(cluster, "r-a1")
    assert [(part.clients, part.received, part.ended) for part in seen.crowd] == [(n, n * posts, True) for n in (3, 2)]
    assert not check_posts(RunRecord(), seen).delivered.wrong


@pytest.mark.cluster
def test_posts_beyond_a_retention_limit_are_not_lost(tmp_path_factory: pytest.TempPathFactory, tmp_path: Path) -> None:
    with LocalCluster(tmp_path_factory.mktemp("service"), 1, settings={"master": {"retention_posts": 50}}) as service:
        service.start()
        asyncio.run(service.ready())
        with Traffic(tmp_path, "r", service.routers, Load(writers=1, followers=1)) as traffic:
            traffic.prepare()
            traffic.start()
            asyncio.run(until(lambda: len(history.read_writer(traffic.history("writer-1")).acknowledged) >= 300))
            assert traffic.finish() == []
            assert traffic.reread("h1", service.masters["h1"]) == ""
    seen = history.read_histories(tmp_path)
    assert len(seen.receivers[-1].deliveries) < 300
    assert not seen.has_full_read
    assert not check_posts(RunRecord(), seen).delivered.wrong


def test_a_post_that_its_writer_could_not_send_in_time_waits_from_when_it_was_due() -> None:
    ms = 1_000_000
    assert history.Write("late", 1, invoked_ns=90 * ms, due_ns=50 * ms).waited_since_ns == 51 * ms
    assert history.Write("in time", 1, invoked_ns=50 * ms + 7, due_ns=50 * ms).waited_since_ns == 50 * ms + 7
    assert history.Write("without a pace", 1, invoked_ns=90 * ms).waited_since_ns == 90 * ms


async def test_clients_end_when_their_runner_is_gone(tmp_path: Path) -> None:
    async with Cluster() as cluster:
        traffic = Traffic(tmp_path, "r", cluster.router_addresses, LOAD, masters=_masters(cluster))
        with traffic:
            await asyncio.to_thread(traffic.prepare)
            traffic.start()
            for client in traffic.clients.values():
                client.connection.close()  # as the death of the runner does
            await until(lambda: all(client.process.poll() is not None for client in traffic.clients.values()))
    assert len(traffic.clients) == LOAD.writers + LOAD.followers + 2 * LOAD.mixers + LOAD.visitors
    assert all("the runner ended" in traffic.history(name).read_text() for name in traffic.clients)


class ImpatientWriter(PacedWriter):
    limits = Limits(connect_seconds=0.1)


def test_a_missing_service_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chaos.traffic.processes.PacedWriter", ImpatientWriter)
    routers = [f"127.0.0.1:{free_ports(1)[0]}"]
    with Traffic(tmp_path, "r", routers, LOAD) as traffic, pytest.raises(CannotRun, match="writer 1 could not"):
        traffic.prepare()


def _masters(cluster: Cluster) -> list[str]:
    return [master.address for master in cluster.masters]


def _posts_by(cluster: Cluster, author: str) -> int:
    return sum(post.author == author for post in tuple(cluster.model.posts))


def _all_took_part(folder: Path) -> bool:
    """Check whether the first writer has read a page, and mixers and visitors have made calls."""
    seen = history.read_histories(folder)
    mixed = all(mixer.listings and sum(change.changed for change in mixer.changes) > 1 for mixer in seen.mixers)
    return mixed and bool(seen.writers[0].pages) and all(visitor.reads_ns for visitor in seen.visitors)


def _run(cluster: Cluster, folder: Path) -> None:
    with Traffic(folder, "r", cluster.router_addresses, LOAD, masters=_masters(cluster)) as traffic:
        traffic.prepare()
        traffic.start()
        cluster.unruly = True
        cluster.faults = {"lose the command": 0.01, "lose the answer": 0.01, "refuse": 0.01}
        while min(_posts_by(cluster, user) for user in ("r-w1", "r-w2")) < POSTS or not _all_took_part(folder):
            time.sleep(0.05)  # they run as fast as this machine lets them
        cluster.faults = {}
        assert traffic.finish() == []
        assert traffic.reread("h2", cluster.masters[1].address) == ""
