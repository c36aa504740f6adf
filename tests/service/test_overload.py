"""An overloaded master sheds each kind of read whose caller has a deadline, counts requests, and reports queueing."""

import asyncio
import itertools
import math
from collections import Counter
from contextlib import AsyncExitStack, asynccontextmanager
from functools import partial

import grpc
import pytest

from tests.client.virtual_time import VirtualLoop
from tests.service.support import Member, NativeTimeline, fails
from tests.waiting import fast_forward, until
from tinysns.domain import overload as rules
from tinysns.domain.problems import Code
from tinysns.rpc import calls
from tinysns.rpc.failures import info, retry_seconds
from tinysns.rpc.server import Intake
from tinysns.runtime import limiter
from tinysns.service.reads import load, query_runner
from tinysns.service.saturation import Saturation
from tinysns.wire.v1 import sns_pb2

READS = {
    "timeline page": lambda sns: sns.GetPosts(sns_pb2.PostsRequest(timeline_of="ann"), timeout=600),
    "page without a deadline": lambda sns: sns.GetPosts(sns_pb2.PostsRequest(author="ann")),
    "names": lambda sns: sns.GetUsers(sns_pb2.UsersRequest(), timeout=600),
    "list": lambda sns: sns.List(sns_pb2.ListRequest(user="ann"), timeout=600),
    "history": lambda sns: sns.Timeline(sns_pb2.TimelineRequest(user="ann", until_now=True)),
    "opening": lambda sns: sns.Timeline(sns_pb2.TimelineRequest(user="ann"), timeout=600),
}
METHODS = dict(zip(READS, ("posts_page", "posts_page", "users_page", "list", "history", "timeline"), strict=True))


@pytest.fixture(autouse=True)
def _shedding_lasts_and_spares_no_read(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limiter, "INTERVAL_SECONDS", 600.0)
    monkeypatch.setattr(limiter, "TARGET_DELAY_SECONDS", math.inf)  # no pause ends it
    monkeypatch.setattr(rules, "TARGET_DELAY_SECONDS", -1.0)


@asynccontextmanager
async def slots_taken(master: Member):
    async with AsyncExitStack() as stack:
        for one in master.services.reads.load._limiters:
            for _ in range(one.limit):
                await stack.enter_async_context(one.slot(None))
        yield


def overload(master: Member, limit: int | None = None) -> None:
    """`limit`: only in the limiters that have this one."""
    for one in master.services.reads.load._limiters:
        if limit in (None, one.limit) and one.state is rules.State.NORMAL:
            one._shedder.become(rules.State.SHEDDING, 0)


def counted(master: Member) -> dict[tuple[str, ...], int]:
    return {labels: count for labels, count in master.services.counters.requests.totals.items() if count}


@pytest.mark.parametrize("kind", READS)
async def test_each_kind_of_read_is_refused_definitely_and_before_its_query(master: Member, kind: str) -> None:
    await master.login("ann")
    overload(master)
    master.services.reads.run_in = None
    call = READS[kind](master.sns)
    with pytest.raises(grpc.aio.AioRpcError, match="overloaded") as refused:
        await (call.read() if hasattr(call, "read") else call)
    assert info(refused.value) == ("OVERLOADED", True)
    assert retry_seconds(refused.value) == load.RETRY_SECONDS


@pytest.mark.parametrize("kind", ["timeline page", "history"])
async def test_too_many_long_queries_refuse_no_short_one(
    master: Member, kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    authors = [f"author{n}" for n in range(300)]
    await master.login("ann", *authors)
    await master.follow("ann", *authors)
    await master.post(authors[0], "hello")
    monkeypatch.setattr(query_runner, "MAX_SHORT_STEPS", 2000)
    overload(master, load.MAX_LONG_RUNNING)
    assert await fails(READS[kind](master.sns), "RESOURCE_EXHAUSTED") == ("OVERLOADED", True)
    assert len((await master.sns.GetPosts(sns_pb2.PostsRequest(author=authors[0]))).posts) == 1


@pytest.mark.parametrize("open_within_ms", [0, 600_000])
async def test_a_timeline_on_a_stream_is_refused_only_if_it_has_a_time_limit(
    master: Member, open_within_ms: int
) -> None:
    await master.login("ann")
    overload(master)
    request = sns_pb2.TimelineRequest(user="ann", quiet=True, open_within_ms=open_within_ms)
    stream = master.sns.Timelines(timeout=600)
    await stream.write(sns_pb2.TimelineOrder(timeline=1, open=request.SerializeToString()))
    assert ("overloaded" in (await stream.read()).end.sentence) == bool(open_within_ms)
    stream.cancel()


async def test_health_checks_and_deliveries_wait_for_no_read(master: Member) -> None:
    await master.login("ann", "bob")
    await master.follow("bob", "ann")
    async with NativeTimeline(master, "bob") as timeline, slots_taken(master):
        overload(master)
        assert (await master.sns.GetUsers(calls.SHORTEST_READ, timeout=60)).users == ["ann"]
        await master.post("ann", "hello")
        assert await timeline.read(1) == ["hello"]


@pytest.mark.parametrize("kind", READS)
async def test_each_kind_of_read_is_counted_once_by_its_outcome(master: Member, kind: str) -> None:
    async def read() -> None:
        call = READS[kind](master.sns)
        try:
            await call.initial_metadata()
        finally:
            call.cancel()

    await read()
    await master.login("ann")
    await read()
    master.submitter.refuse("no leader")
    await read()
    master.submitter.refuse("")
    async with slots_taken(master):
        reading = asyncio.create_task(read())
        await until(lambda: any(one._waiting for one in master.services.reads.load._limiters))
        reading.cancel()
        await until(lambda: (METHODS[kind], "cancelled") in counted(master))
    overload(master)
    await read()
    await master.sns.GetUsers(calls.SHORTEST_READ)
    outcomes = Counter(("ok" if kind == "names" else "invalid", "ok", "unavailable", "cancelled", "shed"))
    assert counted(master) == {(METHODS[kind], outcome): count for outcome, count in outcomes.items()}
    assert sum(master.services.counters.requests.latencies["read",].counts) == outcomes["ok"]


async def test_each_write_of_a_stream_is_counted_with_its_latency(master: Member) -> None:
    master.submitter.stop_applying()
    stream = master.sns.Writes(timeout=600)
    commands = [sns_pb2.Command(session=n + 1, number=1, login={"user": user}) for n, user in enumerate(("a", "b", ""))]
    await stream.write(sns_pb2.Commands(commands=commands))
    await until(lambda: master.submitter.waits == 2)
    await pass_time(2)
    master.submitter.resume_applying()
    await until(lambda: sum(counted(master).values()) == 3)
    master.submitter.stop_applying()
    await stream.write(sns_pb2.Commands(commands=commands[:1]))
    await until(lambda: master.submitter.waits == 1)
    master.submitter.refuse("no leader")
    await until(lambda: sum(counted(master).values()) == 4)
    assert counted(master) == {("write", "ok"): 2, ("write", "invalid"): 1, ("write", "unavailable"): 1}
    assert master.services.counters.requests.latencies["write",].sum >= 2 * 2


async def pass_time(seconds: float) -> None:
    loop = asyncio.get_running_loop()
    end = loop.time() + seconds
    await fast_forward(lambda: loop.time() > end, seconds + 1)


@pytest.mark.parametrize("is_busy", [False, True])
async def test_the_report_of_a_client_counts_only_on_a_busy_master(
    master: Member, is_busy: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rules.Sustained, "is_on", lambda self, _: self._last_sign_at > -math.inf)
    saturation = master.services.counters.saturation
    saturation.is_busy = lambda: is_busy
    await master.sns.GetUsers(calls.SHORTEST_READ)
    assert saturation.cause is None
    await master.sns.GetUsers(calls.SHORTEST_READ, metadata=(calls.OVERLOAD_REPORT,))
    assert (saturation.cause and saturation.cause.code) == (Code.OVERLOADED if is_busy else None)


@pytest.mark.parametrize(
    ("latency_seconds", "is_stream_full", "code"),
    [(0.5, False, Code.OVERLOADED), (0.5, True, Code.WRITES_OVERLOADED), (2, False, Code.WRITES_OVERLOADED)],
)
def test_queueing_writes_are_reported_before_the_reads_that_they_delay(
    latency_seconds: float, is_stream_full: bool, code: Code
) -> None:
    async def causes() -> list[str | None]:
        saturation, found = Saturation(), []
        for second in range(12):
            if second < 6:
                saturation.note_queued_reads()
                saturation.note_write(latency_seconds, is_stream_full=is_stream_full)
            found.append(saturation.cause and saturation.cause.code)
            await asyncio.sleep(1)
        return found

    with asyncio.Runner(loop_factory=VirtualLoop) as runner:
        assert runner.run(causes()) == 5 * [None] + 5 * [code] + 2 * [None]


@pytest.mark.parametrize(
    ("unaccepted", "expiries", "is_busy", "is_reported", "rejects_late_reads"),
    [
        (range(0, 1200, 100), 0, True, True, True),  # calls pile up in gRPC's core, or it rejects them
        (12 * [1000], 800, True, True, True),  # they expire after a long wait
        (12 * [1000], 800, False, False, False),  # the same, for example without a leader
        (12 * [10], 300, True, False, False),  # a few callers are impatient
        (12 * [10], 800, True, True, False),  # most are, but a short deadline can still be met
        (range(12_000, 0, -1000), 0, True, False, False),  # a burst drains
        (6 * [0, 64], 0, True, False, False),  # 64 callers wait for their responses
    ],
)
@pytest.mark.parametrize(("expire_in_handlers", "is_limited"), [(False, False), (True, False), (True, True)])
def test_a_backlog_is_reported_within_seconds_and_rejects_only_reads_that_it_has_delayed(
    unaccepted,
    expiries: int,
    is_busy: bool,
    is_reported: bool,
    rejects_late_reads: bool,
    expire_in_handlers: bool,
    is_limited: bool,
) -> None:
    async def check() -> None:
        saturation = Saturation()
        saturation.is_busy, backlog = lambda: is_busy, saturation.backlog
        dead = itertools.count(0, 0 if expire_in_handlers else expiries)
        backlog.intake = map(Intake, unaccepted, dead, itertools.repeat(is_limited)).__next__
        for _ in unaccepted:
            for call in range(1000):
                backlog.note_call(Code.OVERLOADED)
                backlog.note_cancellation(0.0 if expire_in_handlers and call < expiries else 9.0)
            await asyncio.sleep(1)
        assert (saturation.cause is not None) == is_reported
        assert backlog.has_used_up(0.01) == (rejects_late_reads and not is_limited)
        assert not any(map(backlog.has_used_up, (0.5, None)))
        await asyncio.sleep(rules.SUSTAINED_SECONDS)
        assert (saturation.cause, backlog.has_used_up(0.01)) == (None, False)

    with asyncio.Runner(loop_factory=VirtualLoop) as runner:
        runner.run(check())


def test_counts_that_fall_between_two_samples_fail_no_call() -> None:
    async def check() -> None:
        saturation = Saturation()
        saturation.is_busy = lambda: False
        for before, after in itertools.permutations(itertools.product(range(-1, 4), range(4)), 2):
            for counts in (before, after):
                saturation.backlog.intake = partial(Intake, *counts)
                saturation.backlog.note_call(Code.OVERLOADED)
                await asyncio.sleep(rules.INTERVAL_SECONDS)
        assert saturation.cause is None

    with asyncio.Runner(loop_factory=VirtualLoop) as runner:
        runner.run(check())


def test_a_trickle_of_abandoned_calls_is_no_overload_of_a_busy_master_with_few_reads() -> None:
    async def check() -> None:
        saturation = Saturation()
        saturation.backlog.intake = (Intake(dead=dead) for dead in itertools.count(0, 5)).__next__
        for _ in range(12):
            saturation.backlog.note_call(Code.OVERLOADED)
            await asyncio.sleep(rules.INTERVAL_SECONDS)
            assert saturation.cause is None

    with asyncio.Runner(loop_factory=VirtualLoop) as runner:
        runner.run(check())
