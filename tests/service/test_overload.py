"""An overloaded master refuses each kind of read whose caller has a time limit, and nothing else."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager

import grpc
import pytest

from tests.service.support import Member, NativeTimeline, fails
from tests.waiting import fast_forward, until
from tinysns.domain.problems import Code
from tinysns.rpc import calls
from tinysns.rpc.failures import info, retry_seconds
from tinysns.runtime import limiter
from tinysns.service.reads import load, query_runner
from tinysns.wire.v1 import sns_pb2

READS = {
    "timeline page": lambda sns: sns.GetPosts(sns_pb2.PostsRequest(timeline_of="ann"), timeout=600),
    "page without a deadline": lambda sns: sns.GetPosts(sns_pb2.PostsRequest(author="ann")),
    "names": lambda sns: sns.GetUsers(sns_pb2.UsersRequest(), timeout=600),
    "list": lambda sns: sns.List(sns_pb2.ListRequest(user="ann"), timeout=600),
    "history": lambda sns: sns.Timeline(sns_pb2.TimelineRequest(user="ann", until_now=True)),
    "opening": lambda sns: sns.Timeline(sns_pb2.TimelineRequest(user="ann"), timeout=600),
}


@pytest.fixture(autouse=True)
def _one_sign_is_an_overload(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limiter, "LASTING_SECONDS", 0.0)
    monkeypatch.setattr(limiter, "END_SECONDS", 600.0)
    monkeypatch.setattr(limiter, "SHED_SECONDS", 600.0)
    monkeypatch.setattr(limiter, "MAX_WAIT_SECONDS", -1.0)


@asynccontextmanager
async def places_taken(master: Member):
    async with AsyncExitStack() as stack:
        for one in master.services.reads.load._limiters:
            for _ in range(one.places):
                await stack.enter_async_context(one.place(None))
        yield


def overload(master: Member, places: int | None = None) -> None:
    """`places`: only in the limiters that have so many."""
    for one in master.services.reads.load._limiters:
        if places in (None, one.places):
            one.overload.note_sign()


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
    assert master.services.reads.load.cause.code == Code.OVERLOADED
    assert master.services.reads.load.rest_factor() > 1, "refusals must keep up with the reads that arrive"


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
    assert master.services.reads.load.rest_factor() == 1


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
    async with NativeTimeline(master, "bob") as timeline, places_taken(master):
        overload(master)
        assert (await master.sns.GetUsers(calls.SHORTEST_READ, timeout=60)).users == ["ann"]
        await master.post("ann", "hello")
        assert await timeline.read(1) == ["hello"]


async def test_callers_that_leave_without_an_answer_show_an_overload(
    master: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limiter, "COUNT_SECONDS", 0.0)
    monkeypatch.setattr(limiter, "MAX_GAP_SECONDS", 600.0)
    await master.login("ann")
    reads = master.services.reads
    async with places_taken(master):
        before = sum(map(len, reads.load._limiters))
        call = READS["page without a deadline"](master.sns)
        await until(lambda: sum(map(len, reads.load._limiters)) > before)
        call.cancel()
        await until(lambda: sum(map(len, reads.load._limiters)) == before)
        assert reads.load.cause is None
    assert reads.load.cause


@pytest.mark.parametrize("is_busy", [False, True])
async def test_the_report_of_a_client_counts_only_on_a_busy_master(master: Member, is_busy: bool) -> None:
    loop = asyncio.get_running_loop()
    await master.sns.GetUsers(calls.SHORTEST_READ, metadata=(calls.OVERLOAD_REPORT,))
    async with places_taken(master) if is_busy else AsyncExitStack():
        end = loop.time() + 10
        await fast_forward(lambda: loop.time() > end, 11)
    await master.sns.GetUsers(calls.SHORTEST_READ)
    assert master.services.reads.load.cause is None
    await master.sns.GetUsers(calls.SHORTEST_READ, metadata=(calls.OVERLOAD_REPORT,))
    assert (master.services.reads.load.cause is not None) == is_busy
