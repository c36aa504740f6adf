"""Fetch a snapshot of the state, if the log of this member ends before the logs of the others begin.

A snapshot is the whole SQLite file. This member stages and fsyncs it, then installs it. Only then does it tell the
native member, which writes raft's snapshot record (ARCHITECTURE.md, rules 4 and 5). After a crash in between, the state
is ahead of the log. That is safe for a snapshot: it holds only committed entries, and the log catches up.
"""

import asyncio
import logging
from collections.abc import Callable

import grpc

from tinysns.rpc.channels import Opener
from tinysns.rpc.tls import MASTER, opener
from tinysns.runtime.settings import MasterSettings
from tinysns.storage.schema import StateError
from tinysns.storage.snapshots import Staged, Staging
from tinysns.wire.v1 import master_pb2 as pb
from tinysns.wire.v1 import master_pb2_grpc as services

log = logging.getLogger(__name__)

RETRY_SECONDS = 0.2
CHUNK_DEADLINE_SECONDS = 10.0  # between two chunks


async def fetch(
    settings: MasterSettings, leader: int, cluster_id: str, at_least_index: int, new_staging: Callable[[], Staging]
) -> Staged:
    """Return a staged snapshot at `at_least_index` or later.

    Ask the leader first, then the other members, and repeat this until one succeeds.
    """
    open_channel = opener(settings.tls, MASTER)
    others = [member for member in settings.members if member != settings.me]
    others.sort(key=lambda member: member.node != leader)
    while True:
        for address in (member.inner or member.address for member in others):
            staging = await asyncio.to_thread(new_staging)
            try:
                return await _fetch_from(address, open_channel, cluster_id, at_least_index, staging)
            except (grpc.aio.AioRpcError, TimeoutError, StateError) as e:
                why = e.details() if isinstance(e, grpc.aio.AioRpcError) else e
                log.warning("cannot fetch a snapshot from %s: %s", address, why)
                await asyncio.to_thread(staging.discard)
        await asyncio.sleep(RETRY_SECONDS)


async def _fetch_from(
    address: str, open_channel: Opener, cluster_id: str, at_least_index: int, staging: Staging
) -> Staged:
    async with open_channel(address) as channel:
        request = pb.FetchStateRequest(cluster_id=cluster_id, at_least_index=at_least_index)
        call = services.MasterStub(channel).FetchState(request)
        applied_index = received = size = 0
        while True:
            async with asyncio.timeout(CHUNK_DEADLINE_SECONDS):
                chunk = await call.read()
            if chunk is grpc.aio.EOF:
                break
            applied_index = applied_index or chunk.applied_index
            size = size or chunk.size_bytes
            received += len(chunk.data)
            await asyncio.to_thread(staging.write, chunk.data)
    if received != size or applied_index < at_least_index:
        raise StateError(f"{received} of {size} bytes at index {applied_index}, expected index {at_least_index}")
    log.info("snapshot at index %d (%d bytes) received from %s", applied_index, size, address)
    return await asyncio.to_thread(staging.finish, applied_index)
