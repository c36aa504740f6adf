"""A master fetches a snapshot from the master that can spare it best, and resumes a broken transfer.

Terms: a *snapshot* is a copy of the whole database, sent in *chunks*. The *source* sends it, and the *target* fetches
it. Here the target is h1, the cluster id is "c1", and the source has applied the log up to index 7.

Invariant: the target gets a complete snapshot while one source works. If the source still has the snapshot of a broken
transfer, it sends no chunk twice.

The tests of transfers start sources on real gRPC ports, let one break or hang, and check what the target has received.
"""

import asyncio
import logging
import threading
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path

import grpc
import pytest

from tests.storage.edits import edit
from tests.waiting import until
from tinysns.local.ports import free_ports
from tinysns.master import snapshot_sender
from tinysns.master.snapshot_sender import SnapshotSender
from tinysns.replication import snapshot_fetcher
from tinysns.rpc.server import Server
from tinysns.runtime.settings import MasterSettings, Member
from tinysns.storage import wrong_data
from tinysns.storage.layout import database_in_force
from tinysns.storage.state import StateMachine
from tinysns.wire.v1 import master_pb2, master_pb2_grpc

CHUNK_BYTES = 4096


def settings(*members: Member) -> MasterSettings:
    return MasterSettings("h1", "", Path(), Path(), (Member("h1", 1, "", "", ""), *members), ())


def test_readers_are_asked_first_then_standbys_then_the_leader() -> None:
    others = [Member(f"h{n}", n, "", "", "", votes=n < 4) for n in range(2, 6)]
    # Node 2 leads, 3 is a standby, and 4 and 5 are readers. Node 4 seems to be down, so it comes last.
    assert [m.node for m in snapshot_fetcher.sources(settings(*others), leader=2, lost={4})] == [5, 3, 2, 4]


class Source(master_pb2_grpc.MasterServicer):
    """A source whose first transfer breaks after three chunks. If `restarts` is set, it also loses its snapshot."""

    def __init__(self, state: StateMachine, folder: Path) -> None:
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        self.restarts = False
        self.sent_bytes = self.size_bytes = 0
        self._new_sender = lambda: SnapshotSender(state.copy_to, folder)
        self.sender = self._new_sender()
        self._broken = False

    async def FetchState(self, request, context):
        async def write(chunk: master_pb2.StateChunk) -> None:
            if self.sent_bytes == 3 * CHUNK_BYTES and not self._broken:
                self._broken = True
                self.sender = self._new_sender() if self.restarts else self.sender
                await context.abort(grpc.StatusCode.UNAVAILABLE, "the connection broke")
            chunk.sources.append(9)
            self.sent_bytes += len(chunk.data)
            self.size_bytes = chunk.size_bytes or self.size_bytes
            await context.write(chunk)

        await self.sender.send(request, write)


@pytest.fixture
async def source(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Source]:
    monkeypatch.setattr(snapshot_sender, "CHUNK_BYTES", CHUNK_BYTES)
    with closing(StateMachine.create(tmp_path / "source", "c1")) as state:
        state.apply([], 7)
        source, server = Source(state, tmp_path / "source"), Server()
        master_pb2_grpc.add_MasterServicer_to_server(source, server.handlers)
        await server.start([source.address], [])
        yield source
        await server.stop(0)


@pytest.mark.parametrize(("restarts", "repeated_bytes"), [(False, 0), (True, 3 * CHUNK_BYTES)])
async def test_a_broken_transfer_resumes_unless_its_snapshot_is_gone(
    tmp_path: Path, source: Source, restarts: bool, repeated_bytes: int
) -> None:
    source.restarts = restarts
    master = Member("h2", 2, source.address, "", "")
    with closing(StateMachine.create(tmp_path / "target", "c1")) as state:
        state.install((await snapshot_fetcher.fetch(settings(master), [master], "c1", 7, state.stage)).staged)
        assert (state.applied_index, wrong_data.read_sources(state.database())) == (7, {2, 9})
    assert source.sent_bytes == source.size_bytes + repeated_bytes


async def test_a_source_whose_snapshot_hangs_is_left_for_another_one(
    tmp_path: Path, source: Source, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(snapshot_sender, "KEEPALIVE_SECONDS", 0.01)
    monkeypatch.setattr(snapshot_fetcher, "CHUNK_DEADLINE_SECONDS", 1.0)
    caplog.set_level(logging.INFO, snapshot_fetcher.__name__)
    disk_returns, server = threading.Event(), Server()

    def hanging_copy(target: Path) -> int:
        target.write_bytes(b"the first pages")
        disk_returns.wait()
        raise OSError("the disk has failed")

    with closing(StateMachine.create(tmp_path / "target", "c1")) as state:
        hanging = Source(state, tmp_path)
        hanging.sender = SnapshotSender(hanging_copy, tmp_path)
        master_pb2_grpc.add_MasterServicer_to_server(hanging, server.handlers)
        await server.start([hanging.address], [])
        masters = [Member("h3", 3, hanging.address, "", ""), Member("h2", 2, source.address, "", "")]
        try:
            async with asyncio.timeout(60):
                fetched = await snapshot_fetcher.fetch(settings(*masters), masters, "c1", 7, state.stage)
        finally:
            disk_returns.set()
            await server.stop(0)
    assert (fetched.staged.applied_index, fetched.source.name) == (7, "h2")
    asked, left, *_ = (record for record in caplog.records if record.name == snapshot_fetcher.__name__)
    assert (asked.levelname, left.levelname) == ("INFO", "WARNING")
    assert hanging.address in asked.getMessage()
    assert hanging.address in left.getMessage()


async def test_a_corrupt_source_is_named_and_asked_less_and_less_often_until_another_one_works(
    tmp_path: Path, source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(snapshot_fetcher, "RETRY_SECONDS", 0.001)
    monkeypatch.setattr(snapshot_fetcher, "BACK_OFF_SECONDS", (0.01, 600.0))
    source._broken = True
    edit(database_in_force(tmp_path / "source"), "DROP INDEX followers")
    with closing(StateMachine.create(tmp_path / "intact", "c1")) as intact:
        intact.apply([], 7)
        other, server, reasons = Source(intact, tmp_path / "intact"), Server(), []
        other._broken = True
        master_pb2_grpc.add_MasterServicer_to_server(other, server.handlers)
        masters = [Member("h2", 2, source.address, "", ""), Member("h3", 3, other.address, "", "")]
        with closing(StateMachine.create(tmp_path / "target", "c1")) as state:
            fetching = asyncio.ensure_future(
                snapshot_fetcher.fetch(settings(*masters), masters, "c1", 7, state.stage, reasons.append)
            )
            await until(lambda: source.sent_bytes >= 2 * source.size_bytes > 0)
            reasons.clear()
            await until(lambda: len(reasons) > 20, "further rounds")
            assert (set(reasons), source.sent_bytes) == ({"the data of h2 is corrupt"}, 2 * source.size_bytes)
            await server.start([other.address], [])
            try:
                assert ((await fetching).staged.applied_index, reasons[-1]) == (7, "")
            finally:
                await server.stop(0)
