"""Every write takes effect once, in the order sent, although its leader dies between the log and the answer (G2).

The leader dies at an exact point of an exact write, in the middle of a full pipeline of all kinds of writes: see
faulty_master.py. What clients see on each master afterwards is judged.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Sequence

import pytest

from tests.client.model import Model
from tests.integration.checks import check_masters
from tests.integration.crashes import CRASHABLE, PlannedCrash
from tests.signpost import Signpost
from tests.waiting import until
from tinysns.client import Client, Limits, Session
from tinysns.domain.positions import entry_of
from tinysns.domain.writes import SESSION_WINDOW, Answer, Command, Follow, Login, Post, Unfollow, Write
from tinysns.local.local_cluster import LocalCluster

pytestmark = [pytest.mark.cluster, pytest.mark.tier("main")]

# The answers are to come from the standby that waits for the next leader, however slow this machine is.
PATIENT = Limits(try_seconds=60.0, deadline_seconds=120.0, connect_seconds=60.0)
ROUNDS = 24
POINTS_AND_KINDS = [
    ("committed", Login),
    ("committed", Follow),
    ("committed", Unfollow),
    ("committed", Post),
    ("applied", Post),
    ("proposed", Follow),
]
# Of what a standby has taken, the leader's Python hears only when it is committed.
CASES = [
    (through, *case)
    for through in ("leader", "standby")
    for case in POINTS_AND_KINDS
    if (through, case[0]) != ("standby", "proposed")
]
CLUSTER = CRASHABLE


@pytest.mark.parametrize(("through", "point", "kind"), CASES)
async def test_writes_take_effect_once_when_the_leader_dies_with_a_full_pipeline(
    service: LocalCluster, tag: str, through: str, point: str, kind: type[Write]
) -> None:
    leader = await service.leader()
    writes, marked = pipeline(tag, kind)
    async with (
        client_through(service, through, leader) as client,
        PlannedCrash(service, leader, point, marked) as crash,
    ):
        await until(lambda: client.route.primary in client.connected)  # or it begins where it was connected first
        session, first_asked = client.session(), client.route.order[0]
        answers = await send_all(session, writes)
        death = await crash.wait()
        assert (session._writes.master == first_asked) == (through == "standby")
    model = Model()
    expected = [model.apply(Command(1, number, w))[0] for number, w in enumerate(writes, start=1)]
    assert [answer.outcome for answer in answers] == [answer.outcome for answer in expected]
    positions = [answer.position for answer in answers]
    assert positions == sorted(set(positions))
    if point != "proposed":  # what the dead leader had committed was executed, and not what was sent again
        assert entry_of(positions[writes.index(marked)]) == death.index
    await check_masters(service, model, tag)


def pipeline(tag: str, kind: type[Write]) -> tuple[list[Write], Write]:
    """Many writes of all kinds, hardly any two of which may change places; and the one of `kind` in their middle."""
    follower, author = f"{tag}follower", f"{tag}author"
    writes: list[Write] = [Login(follower), Login(author), Follow(follower, author)]
    for i in range(ROUNDS):
        fan = f"{tag}fan{i}"
        writes += [Login(fan), Follow(fan, author), Post(author, (f"{tag} {i} first", f"{tag} {i} second"))]
        writes += [Unfollow(fan, author), Unfollow(follower, author)]
        writes += [Post(author, (f"{tag} {i} while the follower did not follow",)), Follow(follower, author)]
        if i == ROUNDS // 2:
            marked = next(write for write in writes[-7:] if type(write) is kind)
    return writes, marked


@contextlib.asynccontextmanager
async def client_through(service: LocalCluster, through: str, leader: str) -> AsyncIterator[Client]:
    """A client that goes to the leader, as the router says, or to a standby, and stays there."""
    if through == "leader":
        async with service.client(PATIENT) as client:
            yield client
    else:
        standbys = [address for name, address in service.masters.items() if name != leader]
        async with (
            Signpost([*standbys, service.masters[leader]]) as signpost,
            Client([signpost.address], limits=PATIENT) as client,
        ):
            yield client


async def send_all(session: Session, writes: Sequence[Write]) -> list[Answer]:
    """With as many in flight as a session may have."""
    answers = []
    for number, write in enumerate(writes):
        await session._writes.room()
        answers.append(session._writes.submit(write))
        if number == SESSION_WINDOW - 1:
            assert not any(answer.done() for answer in answers)
    return await asyncio.gather(*answers)
