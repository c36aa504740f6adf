"""tinysns.v1.Master: snapshots, digests and leadership transfers."""

import asyncio
import os
import tempfile
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.master.test_founding import settings
from tests.waiting import until
from tinysns.master import master_service, snapshot_sender
from tinysns.master.master_service import MIN_LEADING_SECONDS, MasterService
from tinysns.master.snapshot_sender import MAX_TRANSFERS
from tinysns.replication.replica import View
from tinysns.rpc.failures import CallFailed
from tinysns.service.counters import Counters
from tinysns.storage.damage import Unreadable
from tinysns.storage.state import StateMachine
from tinysns.wire.v1 import master_pb2 as pb


@dataclass
class Standing:
    """A replica, as far as it is asked here."""

    applied_index: int = 7
    free_bytes: int = 1 << 40
    disk_is_stalled: bool = False
    data: SimpleNamespace = field(default_factory=lambda: SimpleNamespace(cause=None, sources=()))
    since: float = field(default_factory=time.monotonic)
    led_seconds: list[float] = field(default_factory=list)

    def status(self) -> "Standing":
        return self

    @property
    def leading_seconds(self) -> float:
        return time.monotonic() - self.since

    async def transfer_leadership(self, _: float) -> View:
        self.led_seconds.append(self.leading_seconds)
        return View(leader=2, term=9)


class Context:
    """A caller that takes so many chunks, and then stands still."""

    def __init__(self, takes: int = 1 << 30) -> None:
        self.chunks: list[pb.StateChunk] = []
        self._takes = takes
        self.stands_still, self.goes_on = asyncio.Event(), asyncio.Event()

    async def write(self, chunk: pb.StateChunk) -> None:
        if len(self.chunks) == self._takes:
            self.stands_still.set()
            await self.goes_on.wait()
        self.chunks.append(chunk)


def service(
    folder: Path,
    state: StateMachine,
    replica: Standing,
    digest: Callable[[], tuple[int, str]] = lambda: (0, ""),
    on_bad_disk: Callable[[Exception], None] = lambda _: None,
) -> MasterService:
    lookups, nobody = SimpleNamespace(digest=digest), SimpleNamespace()
    parts = (replica, nobody, nobody, state, lookups, Counters(), nobody, nobody, nobody)
    return MasterService(settings(folder), "c1", 1, *parts, on_bad_disk)


@pytest.fixture
def state(tmp_path: Path) -> StateMachine:
    state = StateMachine.create(settings(tmp_path).data / "state", "c1")
    state.apply([], 7)
    return state


REQUEST = pb.FetchStateRequest(cluster_id="c1", at_least_index=7)


async def test_a_transfer_ends_when_the_data_turns_out_to_be_wrong(
    tmp_path: Path, state: StateMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(snapshot_sender, "CHUNK_BYTES", 4096)
    replica, context = Standing(), Context(takes=1)
    sending = asyncio.ensure_future(service(tmp_path, state, replica).FetchState(REQUEST, context))
    await context.stands_still.wait()
    replica.data.cause = SimpleNamespace(sentence="its data differs")
    context.goes_on.set()
    with pytest.raises(CallFailed, match="its data differs"):
        await sending
    assert len(context.chunks) == 2


async def test_a_snapshot_with_a_wrong_checksum_is_not_sent_and_reports_the_disk(
    tmp_path: Path, state: StateMachine
) -> None:
    state.tidy()
    with state.database().open("r+b") as file:
        file.seek(-100, os.SEEK_END)
        file.write(b"\1")
    reported, context = list[Exception](), Context()
    with pytest.raises(Unreadable, match="wrong checksum"):
        await service(tmp_path, state, Standing(), on_bad_disk=reported.append).FetchState(REQUEST, context)
    assert [*map(type, reported)] == [Unreadable]
    assert not any(chunk.data for chunk in context.chunks)


async def test_concurrent_receivers_share_one_snapshot_that_leaves_no_file(
    tmp_path: Path, state: StateMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    copy = HeldCopy(state, monkeypatch)
    copy.goes_on.set()
    monkeypatch.setattr(snapshot_sender, "CHUNK_BYTES", 4096)
    master, folder = service(tmp_path, state, Standing()), settings(tmp_path).data / "state"
    before = set(folder.rglob("*"))
    slow = [Context(takes=1) for _ in range(MAX_TRANSFERS)]
    reading = [asyncio.create_task(master.FetchState(REQUEST, context)) for context in slow]
    for context in slow:
        await context.stands_still.wait()
    assert len(copy.made) == 1
    assert set(folder.rglob("*")) == before, "a crash now would leave nothing"
    with pytest.raises(CallFailed, match="masters are already fetching a snapshot; try another master"):
        await master.FetchState(REQUEST, Context())
    for context in slow:
        context.goes_on.set()
    await asyncio.gather(*reading)
    for context in slow:
        first, size = context.chunks[0], sum(len(chunk.data) for chunk in context.chunks)
        assert (first.applied_index, first.size_bytes) == (7, size)
    await master.FetchState(REQUEST, Context())
    assert len(copy.made) == 2, "the first copy is gone"


class HeldCopy:
    """Snapshots block until `goes_on` is set."""

    def __init__(self, state: StateMachine, monkeypatch: pytest.MonkeyPatch) -> None:
        self.made, self.begun, self.goes_on = list[Path](), threading.Event(), threading.Event()
        self._copy_to = state.copy_to
        monkeypatch.setattr(state, "copy_to", self._make)

    def _make(self, target: Path) -> int:
        self.made.append(target)
        self.begun.set()
        assert self.goes_on.wait(60)
        return self._copy_to(target)

    async def read_and_leave(self, master: MasterService) -> None:
        reading = asyncio.create_task(master.FetchState(REQUEST, Context()))
        assert await asyncio.to_thread(self.begun.wait, 60)
        reading.cancel()
        await asyncio.gather(reading, return_exceptions=True)

    def open_files(self) -> list[str]:
        files = [os.path.realpath(link) for link in Path("/proc/self/fd").iterdir()]
        return [file for file in files if str(self.made[0].parent) in file]


async def test_receivers_that_leave_early_leave_one_copy_for_the_next(
    tmp_path: Path, state: StateMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    copy, receiver = HeldCopy(state, monkeypatch), Context()
    master = service(tmp_path, state, Standing())
    for _ in range(3):
        await copy.read_and_leave(master)
    last = asyncio.create_task(master.FetchState(REQUEST, receiver))
    await asyncio.sleep(0)
    copy.goes_on.set()
    await last
    assert max(chunk.applied_index for chunk in receiver.chunks) == 7
    assert len(copy.made) == 1
    assert not master._copies.is_there


async def test_a_copy_without_receivers_is_closed_once_it_is_made(
    tmp_path: Path, state: StateMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    copy = HeldCopy(state, monkeypatch)
    master = service(tmp_path, state, Standing())
    await copy.read_and_leave(master)
    assert master._copies.is_there, "it still takes room"
    copy.goes_on.set()
    await until(lambda: not master._copies.is_there)
    assert not copy.open_files()


async def test_a_receiver_that_stands_still_is_dropped(
    tmp_path: Path, state: StateMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(snapshot_sender, "STILL_SECONDS", 0.05)
    monkeypatch.setattr(snapshot_sender, "RESUME_SECONDS", 0.05)
    master = service(tmp_path, state, Standing())
    with pytest.raises(CallFailed, match="the snapshot was not read"):
        await master.FetchState(REQUEST, Context(takes=0))
    assert master._copies.is_there, "the receiver may resume"
    await until(lambda: not master._copies.is_there)


async def test_a_receiver_gets_keepalives_while_a_large_snapshot_is_made(
    tmp_path: Path, state: StateMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(snapshot_sender, "KEEPALIVE_SECONDS", 0.01)
    copy, receiver = HeldCopy(state, monkeypatch), Context()
    reading = asyncio.create_task(service(tmp_path, state, Standing()).FetchState(REQUEST, receiver))
    await until(lambda: receiver.chunks)
    copy.goes_on.set()
    await reading
    assert receiver.chunks[0] == pb.StateChunk()
    assert max(chunk.applied_index for chunk in receiver.chunks) == 7


async def test_a_receiver_gets_a_keepalive_each_time_the_snapshot_has_grown(
    tmp_path: Path, state: StateMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(snapshot_sender, "KEEPALIVE_SECONDS", 0.001)
    copy, receiver = HeldCopy(state, monkeypatch), Context()
    reading = asyncio.create_task(service(tmp_path, state, Standing()).FetchState(REQUEST, receiver))
    try:
        await until(lambda: copy.made and receiver.chunks)
        for size_bytes in (1, 2, 3):
            copy.made[0].write_bytes(bytes(size_bytes))
            await until(lambda: len(receiver.chunks) > size_bytes)  # noqa: B023
        await asyncio.sleep(0.05)  # the fault: the file does not grow
        assert receiver.chunks == [pb.StateChunk()] * 4
        copy.made[0].unlink()
    finally:
        copy.goes_on.set()
    await reading


def test_a_copy_that_a_crash_left_half_made_is_removed_at_the_next_start(tmp_path: Path, state: StateMachine) -> None:
    folder = settings(tmp_path).data / "state"
    left = Path(tempfile.mkdtemp(prefix="outgoing-", dir=folder))  # as snapshot_sender.py names it
    (left / "copy.db").write_bytes(b"half")
    (folder / "outgoing-mail").mkdir()
    state.close()
    StateMachine.open(folder, "c1").close()
    assert [path.name for path in folder.glob("outgoing-*")] == ["outgoing-mail"]


@pytest.mark.parametrize(
    ("cluster_id", "replica", "sentence"),
    [
        ("c2", Standing(), "cluster c1, not c2"),
        ("c1", Standing(applied_index=6), "behind 7"),
        ("c1", Standing(disk_is_stalled=True), "disk is stalled"),
        ("c1", Standing(free_bytes=64 << 20), "no room for a snapshot"),  # as many are to be kept
    ],
)
async def test_a_snapshot_request_that_cannot_be_served_is_refused_with_the_reason(
    tmp_path: Path, state: StateMachine, cluster_id: str, replica: Standing, sentence: str
) -> None:
    request = pb.FetchStateRequest(cluster_id=cluster_id, at_least_index=7)
    with pytest.raises(CallFailed, match=sentence):
        await service(tmp_path, state, replica).FetchState(request, Context())


async def test_repeated_leadership_transfers_do_not_stop_writers(tmp_path: Path, state: StateMachine) -> None:
    leader = Standing()
    reply = await service(tmp_path, state, leader).TransferLeadership(pb.TransferLeadershipRequest(), Context())
    assert (reply.leader, reply.term) == (2, 9)
    assert leader.led_seconds[0] > 0.9 * MIN_LEADING_SECONDS


async def test_concurrent_digest_requests_read_the_state_once(tmp_path: Path, state: StateMachine) -> None:
    reads, begun, goes_on = list[int](), threading.Event(), threading.Event()

    def digest() -> tuple[int, str]:
        reads.append(1)
        begun.set()
        goes_on.wait(60)
        return 7, "d"

    master = service(tmp_path, state, Standing(), digest)
    first = asyncio.create_task(master.GetDigest(pb.DigestRequest(), Context()))
    await asyncio.to_thread(begun.wait, 60)
    others = [asyncio.create_task(master.GetDigest(pb.DigestRequest(), Context())) for _ in range(50)]
    await asyncio.sleep(0)
    goes_on.set()
    assert {answer.sha256 for answer in await asyncio.gather(first, *others)} == {"d"}
    assert len(reads) == 2, "those who came meanwhile share one that is not older than their question"


async def test_digests_are_prompt_until_they_have_used_up_their_burst_and_then_get_a_small_share_of_a_core(
    tmp_path: Path, state: StateMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock, pauses, scan_seconds = SimpleNamespace(wall=0.0, cpu=0.0), list[float](), 0.125

    def digest() -> tuple[int, str]:
        clock.wall, clock.cpu = clock.wall + scan_seconds, clock.cpu + scan_seconds
        return 7, "d"

    async def sleep(seconds: float) -> None:
        pauses.append(seconds)
        clock.wall += seconds

    master = service(tmp_path, state, Standing(), digest)
    monkeypatch.setattr(master_service, "asyncio", SimpleNamespace(sleep=sleep, to_thread=asyncio.to_thread))
    monkeypatch.setattr(
        master_service, "time", SimpleNamespace(monotonic=lambda: clock.wall, thread_time=lambda: clock.cpu)
    )
    for _ in range(2):
        clock.wall += 86400  # earns only one burst
        began, clock.cpu = clock.wall, 0.0
        pauses.clear()
        for _ in range(200):
            await master.GetDigest(pb.DigestRequest(), Context())
        assert not any(pauses[:8])
        assert 0.04 < clock.cpu / (clock.wall - began) < 0.06


async def test_without_certificates_no_port_shows_the_log(tmp_path: Path, state: StateMachine) -> None:
    with pytest.raises(CallFailed, match="certificate"):
        await service(tmp_path, state, Standing()).GetLog(pb.LogRequest(), Context())
