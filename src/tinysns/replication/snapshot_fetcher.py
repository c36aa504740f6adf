"""Fetch a snapshot of the state, if the log of this member ends before the logs of the others begin.

A snapshot is the whole SQLite file. This member stages and fsyncs it, then installs it. Only then does it tell the
native member, which writes raft's snapshot record (ARCHITECTURE.md, rules 4 and 5). After a crash in between, the state
is ahead of the log. That is safe for a snapshot: it holds only committed entries, and the log catches up.
"""

import asyncio
import logging
import random
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

import grpc

from tinysns.rpc.channels import Opener
from tinysns.rpc.tls import MASTER, opener
from tinysns.runtime.log_limit import LogLimit
from tinysns.runtime.settings import MasterSettings, Member
from tinysns.storage.schema import StateError
from tinysns.storage.snapshots import BadCopy, Staged, Staging
from tinysns.wire.v1 import master_pb2 as pb
from tinysns.wire.v1 import master_pb2_grpc as services

log = logging.getLogger(__name__)

RETRY_SECONDS = 0.2
CHUNK_DEADLINE_SECONDS = 10.0  # between two chunks; a source that makes no progress sends none, and is left
RESUME_SECONDS = 3.0  # after a transfer has broken, only its source is asked for so long
# A source whose data is corrupt is left alone for these times after its first, second and further snapshots, because
# each costs it a copy of its database. If a snapshot takes longer than that, the pause is as long.
BACK_OFF_SECONDS = (1.0, 2.0, 5.0, 10.0, 30.0)


@dataclass(frozen=True, slots=True)
class Fetched:
    staged: Staged
    source: Member


def sources(settings: MasterSettings, leader: int, lost: Collection[int]) -> list[Member]:
    """Return the other masters in the order in which to ask them.

    A snapshot slows its source. So readers come first, then standbys, then the leader. Masters that seem to be down
    come last. Equals have a random order, so that several new hosts use different sources.
    """
    others = [member for member in settings.members if member != settings.me]
    random.shuffle(others)
    return sorted(others, key=lambda member: (member.node in lost, member.node == leader, member.votes))


async def fetch(
    settings: MasterSettings,
    masters: Sequence[Member],
    cluster_id: str,
    at_least_index: int,
    new_staging: Callable[[], Staging],
    on_rejected: Callable[[str], None] = lambda _: None,
    on_size: Callable[[int], None] = lambda _: None,
) -> Fetched:
    """Return a staged snapshot at `at_least_index` or later. Ask `masters` in turn until one has sent it.

    After each round without a snapshot, `on_rejected` gets a sentence about the sources whose data cannot be used.
    It gets "" if there are none, and when another source begins to send.

    `on_size` gets the bytes of each snapshot before any is stored. An exception of it ends this call.
    """

    def staging_for(size_bytes: int) -> Staging:
        on_size(size_bytes)
        return new_staging()

    transfer = _Transfer(opener(settings.tls, MASTER), cluster_id, at_least_index, staging_for, lambda: on_rejected(""))
    members = {member.inner or member.address: member for member in masters}
    while True:
        for address in sorted(members, key=lambda address: not transfer.resumes_at(address)):
            if staged := await transfer.attempt(address, members[address].node):
                return Fetched(staged, members[address])
            if transfer.has_just_broken():
                break
        else:
            rejections = transfer.rejections.items()
            on_rejected(", ".join(f"the data of {members[address].name} {one.why}" for address, one in rejections))
        await asyncio.sleep(RETRY_SECONDS)


@dataclass(frozen=True, slots=True)
class _Rejection:
    why: str
    count: int
    retry_at: float


@dataclass(slots=True)
class _Download:
    """The received part of one copy. `first`: its first chunk, which describes it."""

    address: str
    first: pb.StateChunk
    staging: Staging
    received_bytes: int = 0
    broke_at: float | None = None  # None while chunks arrive


class _Transfer:
    """Keeps the received bytes between attempts, until a master begins to send another copy."""

    def __init__(
        self,
        open_channel: Opener,
        cluster_id: str,
        at_least_index: int,
        new_staging: Callable[[int], Staging],
        on_new_source: Callable[[], None],
    ) -> None:
        self._open_channel, self._new_staging, self._on_new_source = open_channel, new_staging, on_new_source
        self._cluster_id, self._at_least_index = cluster_id, at_least_index
        self._download: _Download | None = None
        self._asked: dict[str, LogLimit] = {}  # by address
        self.rejections: dict[str, _Rejection] = {}  # by address

    def resumes_at(self, address: str) -> bool:
        return self._download is not None and self._download.address == address

    def has_just_broken(self) -> bool:
        """Whether to wait for the source of a copy that can be resumed."""
        broke_at = self._download.broke_at if self._download else None
        return broke_at is not None and time.monotonic() < broke_at + RESUME_SECONDS

    async def attempt(self, address: str, node: int) -> Staged | None:
        """Ask one master. Return None after a failure, which is logged."""
        began = time.monotonic()
        if address in self.rejections and began < self.rejections[address].retry_at:
            return None
        if address not in self._asked:
            self._asked[address] = LogLimit(log)
            log.info("asking %s for a snapshot", address)
        try:
            return await self._finish(await self._receive(address), node)
        except (grpc.aio.AioRpcError, TimeoutError) as e:
            why = e.details() if isinstance(e, grpc.aio.AioRpcError) else f"no data for {CHUNK_DEADLINE_SECONDS:g} s"
            if self._download is not None and self._download.broke_at is None:
                self._download.broke_at = time.monotonic()
            if isinstance(e, grpc.aio.AioRpcError) and e.code() == grpc.StatusCode.DATA_LOSS:
                self._reject(address, "differs from that of other masters", began)
        except StateError as e:
            why = str(e)
            if isinstance(e, BadCopy):
                self._reject(address, "is corrupt", began)
            await self._discard()
        self._asked[address].warn(f"cannot fetch a snapshot from {address}: {why}")
        return None

    def _reject(self, address: str, why: str, began: float) -> None:
        count, now = self.rejections[address].count if address in self.rejections else 0, time.monotonic()
        pause_seconds = max(BACK_OFF_SECONDS[min(count, len(BACK_OFF_SECONDS) - 1)], now - began)
        self.rejections[address] = _Rejection(why, count + 1, now + pause_seconds)

    async def _receive(self, address: str) -> _Download:
        request = pb.FetchStateRequest(cluster_id=self._cluster_id, at_least_index=self._at_least_index)
        if self._download is not None and self.resumes_at(address):
            request.copy_id, request.offset_bytes = self._download.first.copy_id, self._download.received_bytes
        download = None
        async with self._open_channel(address) as channel:
            call = services.MasterStub(channel).FetchState(request)
            while True:
                async with asyncio.timeout(CHUNK_DEADLINE_SECONDS):
                    chunk = await call.read()
                if chunk is grpc.aio.EOF:
                    break
                if chunk.data:  # empty chunks arrive while the copy of the source grows
                    download = download or await self._begin(address, chunk)
                    await asyncio.to_thread(download.staging.write, chunk.data)
                    download.received_bytes += len(chunk.data)
                    download.broke_at = None
        if download is None:
            raise StateError("it sent no data")
        return download

    async def _begin(self, address: str, first: pb.StateChunk) -> _Download:
        if address not in self.rejections:
            self._on_new_source()
        if self._download is not None and first.offset_bytes:
            log.info("resuming the snapshot from %s at byte %d of %d", address, first.offset_bytes, first.size_bytes)
        else:
            await self._discard()
            self._download = _Download(address, first, await asyncio.to_thread(self._new_staging, first.size_bytes))
        return self._download

    async def _finish(self, download: _Download, node: int) -> Staged:
        received, size, index = download.received_bytes, download.first.size_bytes, download.first.applied_index
        if received != size or index < self._at_least_index:
            raise StateError(f"{received} of {size} bytes at index {index}, expected index {self._at_least_index}")
        log.info("snapshot at index %d (%d bytes) received from %s", index, size, download.address)
        return await asyncio.to_thread(download.staging.finish, index, {node, *download.first.sources})

    async def _discard(self) -> None:
        download, self._download = self._download, None
        if download is not None:
            await asyncio.to_thread(download.staging.discard)
