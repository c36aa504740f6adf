"""Compare what every master serves with a model, and the masters with each other."""

import asyncio
import time
from pathlib import Path

from tests import waiting
from tests.client.model import Model
from tests.direct import plain_channel
from tinysns.client import Client
from tinysns.domain import events
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster, until
from tinysns.rpc import calls
from tinysns.rpc.tls import MASTER, opener_for_clients
from tinysns.wire.csce438 import sns_pb2, sns_pb2_grpc
from tinysns.wire.v1 import master_pb2


async def check_masters(service: LocalCluster, model: Model, tag: str) -> None:
    """Check timelines and lists through the API. Only the names of the model's users begin with `tag`."""
    await service.leader()
    users = sorted(model.users)
    async with Client([service.router], limits=HOWEVER_SLOW) as client:
        for address in service.masters.values():
            histories = await asyncio.gather(*(client.history(user, only=[address]) for user in users))
            for user, history in zip(users, histories, strict=True):
                positions = [post.position for post in history]
                assert positions == sorted(set(positions))
                expected = [post.text for post in model.timeline(user, 0, 1 << 30)]
                assert [post.text for post in history] == expected, f"the timeline of {user} at {address}"
            await _check_follows(address, model, users, tag)
    await digests_agree(service)


async def digests_agree(cluster: LocalCluster) -> None:
    """All masters have the same state, as soon as they have started and are at one position."""
    found: set[tuple[int, str]] = set()

    async def at_one_position() -> bool:
        found.clear()
        for name in cluster.names:
            async with opener_for_clients(cluster.ca, MASTER)(cluster.client_masters[name]) as channel:
                digest = await calls.master_digest(channel)(master_pb2.DigestRequest(), timeout=60, wait_for_ready=True)
                found.add((digest.applied_index, digest.sha256))
        return len({index for index, _ in found}) == 1

    await until(at_one_position, "all masters at one position")
    assert len(found) == 1, f"the masters differ at one position: {found}"


def assert_no_alarm(folder: Path) -> None:
    """No master has found different or corrupt data. A test that causes that must empty the logs."""
    lines = (line for log in folder.glob("h*.log") for line in log.read_text(errors="replace").splitlines())
    assert [line for line in lines if isinstance(events.read(line)[1], events.DataDiffers | events.DataCorrupt)] == []


def print_exits(folder: Path) -> None:
    """Print how the last masters exited, and what was logged before. pytest shows that if the test has failed."""
    for log in sorted(folder.glob("h*.log")):
        lines = log.read_text(errors="replace").splitlines()
        ends = [number for number, line in enumerate(lines, 1) if isinstance(events.read(line)[1], events.Ended)]
        for end in ends[-3:]:
            print(f"--- {log.name}", *lines[:end][-8:], sep="\n")


async def compared_again(service: LocalCluster, *names: str) -> None:
    """Return once a complete comparison of these masters has ended after this call."""
    began = time.monotonic()

    async def has_ended() -> bool:
        waited_seconds = time.monotonic() - began
        found = [await status_of(service, name) for name in names]
        return all(one.HasField("compared_seconds_ago") and one.compared_seconds_ago < waited_seconds for one in found)

    await waiting.until(has_ended, "a complete comparison", 120, pause_seconds=0.1)


async def status_of(service: LocalCluster, name: str) -> master_pb2.MasterStatus:
    """Return the status of a master, as soon as it has started."""
    return await waiting.until(lambda: service.master_status(name), f"{name} starts", 120, pause_seconds=0.05)


async def reported_deletions(
    client: Client, user: str, after_position: int, master: str, at_least: int = 1
) -> list[tuple[str, int]]:
    """Return author and position of the deletions that a resumed timeline gets, sorted."""
    found = set[tuple[str, int]]()
    async with client.timeline(user, after_position, only=(master,), deletions=True) as timeline:
        while post := await timeline.get(60 if len(found) < at_least else 0.1):  # they can take several messages
            if post.deleted:
                found.add((post.author, post.position))
    return sorted(found)


async def _check_follows(address: str, model: Model, users: list[str], tag: str) -> None:
    async with plain_channel(address) as channel:
        stub = sns_pb2_grpc.SNSServiceStub(channel)
        info = (await stub.GetFollowerInfo(sns_pb2.Request(), timeout=60)).info
        for user in users:
            listing = await stub.List(sns_pb2.Request(username=user), timeout=60)
            right = model.listing(user)
            assert [name for name in listing.all_users if name.startswith(tag)] == list(right.users)
            assert list(listing.followers) == list(right.followers), f"the followers of {user} at {address}"
            following = sorted({user, *right.following})
            assert info[user] == f"followers: {', '.join(right.followers)}; following: {', '.join(following)}"
