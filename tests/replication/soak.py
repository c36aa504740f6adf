"""A soak test: clients write and read for a long time, while a seed chooses the faults and their times.

The members are the real thing (cluster.py), so a seed fixes the plan and not the interleaving. What is checked holds in
every interleaving: G1 to G4 of ARCHITECTURE.md. `python -m tests.replication.soak SEED COUNT` tries many seeds.
"""

import asyncio
import itertools
import logging
import random
import sys
import tempfile
from pathlib import Path
from weakref import WeakKeyDictionary

import apsw

from tests.replication.cluster import Cluster, Member, comparing_often, running
from tests.replication.faults import FAULTS, Fault
from tests.waiting import until
from tinysns.domain.positions import end_of
from tinysns.domain.writes import SESSION_WINDOW, Answer, Command, Follow, Login, Outcome, Post, Unfollow, Write
from tinysns.replication import applier
from tinysns.replication.interface import NotServing
from tinysns.replication.replica import Replica
from tinysns.runtime.tasks import Tasks
from tinysns.service.call_limits import CallFailed
from tinysns.service.counters import Counters
from tinysns.service.reads.queries import Queries
from tinysns.service.timelines.feed import Timelines
from tinysns.service.timelines.hub import Hub
from tinysns.service.timelines.news import Delivery, Ended
from tinysns.storage.lookups import Lookups
from tinysns.wire.v1.sns_pb2 import TimelineRequest

log = logging.getLogger(__name__)

TRY_SECONDS = 0.4
AUDIENCE = "eve"  # follows every author from the beginning


class World:
    """One cluster under one seed."""

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self.cluster, self.seed = cluster, seed
        self.random = random.Random(seed)
        self.over = asyncio.Event()
        self.answered = 0  # the greatest position that was answered to any client
        self.seen_index = 0  # the greatest applied index that a read has shown
        self.views: list[tuple[int, int]] = []  # (applied index, posts up to there) of each read
        self.crashes: list[BaseException] = []
        # Weak references: the next incarnation can open a log only after its replica is freed.
        self.hubs: WeakKeyDictionary[Replica, Hub] = WeakKeyDictionary()

    def pick(self, chance: random.Random) -> tuple[Member, Replica] | None:
        """Return a running member, whether or not it serves."""
        alive = self.cluster.alive
        if not alive:
            return None
        member = chance.choice(alive)
        return member, member.replica

    def chance(self, name: str) -> random.Random:
        return random.Random(f"{self.seed} {name}")

    def hub(self, replica: Replica) -> Hub:
        if replica not in self.hubs:
            self.hubs[replica] = Hub(Tasks(self.crashes.append))
            self.hubs[replica].index = replica.applied_index
            replica.add_listener(self.hubs[replica])
        return self.hubs[replica]


class Session:
    """A client: writes in pipelined batches through any member, and sends again what was not answered."""

    def __init__(self, world: World, number: int) -> None:
        self.world, self.id, self.author = world, (world.seed << 8) + number, f"author{number}"
        self.chance = world.chance(self.author)
        self.writes: list[Write] = [Login(self.author), Login(AUDIENCE), Follow(AUDIENCE, self.author)]
        self.answers: dict[int, Answer] = {}

    async def run(self) -> None:
        await self.deliver()
        while not self.world.over.is_set():
            self.writes += (self._write() for _ in range(self.chance.randint(1, 8)))
            await self.deliver()

    def _write(self) -> Write:
        number = len(self.writes)
        match self.chance.randrange(12):
            case 0:
                return Follow(self.author, AUDIENCE)
            case 1:
                return Unfollow(self.author, AUDIENCE)
            case 2:
                return Post(self.author, tuple(f"{number}.{self.chance.random()}.{i}" for i in range(3)))
            case _:
                return Post(self.author, (f"{number}.{self.chance.random()}",))

    async def deliver(self) -> None:
        """Send the writes until all are answered."""
        while missing := [n for n in range(1, len(self.writes) + 1) if n not in self.answers]:
            if (picked := self.world.pick(self.chance)) is None:
                await asyncio.sleep(0.01)
                continue
            _, replica = picked
            results = await asyncio.gather(*(self._send(replica, number) for number in missing))
            if not any(results):
                await asyncio.sleep(0.02)

    async def _send(self, replica: Replica, number: int) -> bool:
        try:
            command = Command(self.id, number, self.writes[number - 1])
            answer = await asyncio.wait_for(replica.submit(command), TRY_SECONDS)
        except (NotServing, TimeoutError):
            return False
        assert answer.outcome is not Outcome.SESSION_EXPIRED, (number, self.answers)
        if answer.outcome is Outcome.GAP:
            assert answer.expected not in self.answers, "an answered write was lost"
            assert answer.expected < number
            return False
        assert self.answers.setdefault(number, answer) == answer
        self.world.answered = max(self.world.answered, answer.position)
        return True

    async def check(self) -> None:
        """Check that answers follow the order of the numbers, and that a retry gets the same answer."""
        positions = [self.answers[n].position for n in range(1, len(self.writes) + 1)]
        assert positions == sorted(set(positions))
        for number in list(self.answers)[-SESSION_WINDOW // 2 :]:
            for member in self.world.cluster.alive:
                assert await self._answer_of(member, number) == self.answers[number]

    async def _answer_of(self, member: Member, number: int) -> Answer:
        """This retries: on a busy machine, a disk can seem to stall, and its member then refuses clients."""
        while True:
            try:
                return await member.write(self.id, number, self.writes[number - 1])
            except (NotServing, TimeoutError):
                await asyncio.sleep(0.05)

    def expected_posts(self) -> list[tuple[int, str]]:
        """Return the posts that a follower must have received."""
        return [
            (self.answers[number].position + i, text)
            for number, write in enumerate(self.writes, start=1)
            if isinstance(write, Post)
            for i, text in enumerate(write.texts)
        ]


async def read(world: World) -> None:
    """Query random members. Each result must include all that was answered or shown before."""
    chance = world.chance("reader")
    while not world.over.is_set():
        await asyncio.sleep(chance.uniform(0, 0.02))
        if (picked := world.pick(chance)) is None:
            continue
        member, replica = picked
        state, answered, seen = member.state, world.answered, world.seen_index
        try:
            await asyncio.wait_for(replica.read_barrier(), TRY_SECONDS)
            page = await asyncio.to_thread(Lookups(state).timeline, AUDIENCE, 0, 1_000_000)
        except (NotServing, TimeoutError):
            continue
        except apsw.Error:
            if member.up and member.replica is replica:
                raise
            continue  # that incarnation of the member has ended
        assert end_of(page.applied_index) >= answered, f"a stale read at {member.node}"
        assert page.applied_index >= seen, f"a read at {member.node} went back"
        world.seen_index = max(world.seen_index, page.applied_index)
        world.views.append((page.applied_index, len(page.posts)))


class Follower:
    """A client's timeline: goes from member to member with its cursor."""

    def __init__(self, world: World, number: int) -> None:
        self.world, self.chance = world, world.chance(f"follower {number}")
        self.got: list[tuple[int, str]] = []

    async def run(self) -> None:
        while not self.world.over.is_set():
            if (picked := self.world.pick(self.chance)) is None:
                await asyncio.sleep(0.01)
                continue
            try:
                async with asyncio.timeout(self.chance.uniform(0.05, 0.8)):
                    await self.follow(*picked)
            except (NotServing, TimeoutError):
                pass
            del picked
            await asyncio.sleep(0.005)

    async def follow(self, member: Member, replica: Replica) -> None:
        reads = Queries(Lookups(member.state), replica, Counters())
        timelines = Timelines(self.world.hub(replica), reads, Counters())
        try:
            with timelines.feed(600.0) as feed:
                feed.open(1, TimelineRequest(user=AUDIENCE, after_position=self.got[-1][0] if self.got else 0), b"")
                while not isinstance(news := (await feed.next())[1], Ended):
                    if isinstance(news, Delivery):
                        self.got += [(post.position, post.text) for batch in news.batches for post in batch.posts]
                raise news.error
        except CallFailed as e:
            if e.reason == "FAILED" and not (member.up and member.replica is replica):
                return  # its database was closed
            if e.reason != "UNKNOWN_USER" or self.got:  # otherwise, its user has not logged in yet
                raise
        finally:
            reads.close()


# -- a run -------------------------------------------------------------------------------------------------------------


async def soak(folder: Path, seed: int, size: int, seconds: float, faults: tuple[Fault, ...] = FAULTS) -> None:
    short_log = {"compact_every_entries": 30, "keep_entries": 10}
    async with running(folder, size, with_network=True, is_patient=False, **short_log) as cluster:
        world = World(cluster, seed)
        sessions = [Session(world, number) for number in range(1, 5)]
        followers = [Follower(world, number) for number in range(2)]
        work = [asyncio.ensure_future(one.run()) for one in (*sessions, *followers)]
        work.append(asyncio.ensure_future(read(world)))
        try:
            async with asyncio.timeout(seconds + 200):
                await break_things(world, seconds, faults, work)
                world.over.set()
                await asyncio.gather(*work)
                await cluster.settled()
                await _judge(world, sessions, followers)
                assert not world.crashes
        finally:
            for task in work:
                task.cancel()
            await asyncio.gather(*work, return_exceptions=True)


async def break_things(
    world: World, seconds: float, faults: tuple[Fault, ...], work: list[asyncio.Future[None]]
) -> None:
    loop = asyncio.get_running_loop()
    end = loop.time() + seconds
    while loop.time() < end and not any(task.done() for task in work):
        await asyncio.sleep(world.random.uniform(0, 0.3))
        fault, member = world.random.choice(faults), world.random.choice(world.cluster.alive)
        log.info("%s of node %d", fault.__name__, member.node)
        await fault(world.cluster, world.random, member)
        assert not any(m.crashed for m in world.cluster.members.values()), "a member crashed"


async def _judge(world: World, sessions: list[Session], followers: list[Follower]) -> None:
    for session in sessions:
        await session.check()
    await world.cluster.equal()
    expected = sorted(itertools.chain.from_iterable(session.expected_posts() for session in sessions))
    stored = Lookups(world.cluster.alive[0].state).timeline(AUDIENCE, 0, 1_000_000)
    assert [(post.position, post.text) for post in stored.posts] == expected
    for applied_index, posts in world.views:
        assert posts == sum(position <= end_of(applied_index) for position, _ in expected)
    world.over.clear()
    for follower in followers:
        assert follower.got == expected[: len(follower.got)]
        last = asyncio.ensure_future(follower.run())
        await until(lambda follower=follower: len(follower.got) >= len(expected), "the timeline is complete")
        last.cancel()
        assert follower.got == expected


def main(first: int, count: int) -> None:
    logging.basicConfig(level="INFO", format="%(asctime)s %(name)s: %(message)s")
    applier.CHECKPOINT_SECONDS = 0.05
    for seed in range(first, first + count):
        with tempfile.TemporaryDirectory() as folder, comparing_often():
            asyncio.run(soak(Path(folder), seed, 3 + seed % 2, 5.0))
        print(f"seed {seed}: good", flush=True)


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]))
