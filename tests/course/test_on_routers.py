"""The course gateway on a router, in front of masters that refuse, hang, die and lose answers."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from functools import partial
from typing import Any

import pytest

from tests.client.double import Cluster
from tests.course.clients import CourseClient
from tests.router.support import Router, report, running
from tests.service.support import fails, round_trips
from tests.waiting import fast_forward, until
from tinysns.client import Limits
from tinysns.client.write_queue import WriteQueue
from tinysns.course.interfaces import Interface, ShownPost
from tinysns.domain.writes import Follow, Login, Post, Unfollow
from tinysns.router import proxy

NEW, KNOWN = "Login Successful!", "Welcome Back {}"
HOLD_SECONDS = 0.8
KIB = 1024
impatient = pytest.mark.parametrize("try_seconds", [0.1])


@pytest.fixture
def try_seconds() -> float:
    return 60.0  # a busy machine must cause no second try


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    """Three masters, of which the first leads. The user `follower` follows `ann`."""
    async with Cluster() as cluster:
        cluster.write(Login("ann"), Login("follower"), Follow("follower", "ann"))
        yield cluster


@pytest.fixture
async def router(
    cluster: Cluster, settings: dict[str, Any], try_seconds: float, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[Router]:
    """A router that is connected to all masters."""
    monkeypatch.setattr(proxy, "Limits", partial(Limits, try_seconds=try_seconds))
    addresses = [master.address for master in cluster.masters]
    async with running(addresses, routers=(), **{"hold_seconds": HOLD_SECONDS} | settings) as router:
        for rank in (1, 2, 3):
            report(router.routing, rank)
        await router.proxy.connect()
        await until(lambda: len(router.proxy._pool.connected()) == len(addresses))
        yield router


@pytest.fixture
def client(router: Router) -> CourseClient:
    return CourseClient(router.channel)


def open_calls(router: Router) -> list[object]:
    return [call for link in router.proxy._pool.links.values() for call in link.calls]


@contextlib.asynccontextmanager
async def kills(cluster: Cluster) -> AsyncIterator[None]:
    """One master after the other, each back before the next one dies."""
    over = asyncio.Event()

    async def kill() -> None:
        while not over.is_set():
            for master in cluster.masters:
                await asyncio.sleep(0.05)
                await master.kill()
                await asyncio.sleep(0.05)
                await master.start()

    killing = asyncio.create_task(kill())
    try:
        yield
    finally:
        over.set()
        await killing  # all are up then


async def test_sessions_are_used_again_and_never_by_two_calls_at_once(cluster: Cluster, client: CourseClient) -> None:
    before = len(cluster.model.sessions)
    for n in range(3):
        users = [f"user{n}.{i}" for i in range(20)]
        assert await asyncio.gather(*(client.ask("Login", user) for user in users)) == [NEW] * 20
    assert len(cluster.model.sessions) - before <= 20


@pytest.mark.parametrize("fault", ["lose the answer", "lose the command", "refuse", "be full"])
@impatient
async def test_a_write_that_meets_a_fault_is_tried_again_and_takes_effect_once(
    cluster: Cluster, client: CourseClient, fault: str
) -> None:
    cluster.faults = {fault: 0.5}
    for n in range(10):
        assert await client.ask("Login", f"user{n}") == NEW


async def test_a_call_goes_on_when_its_master_dies(cluster: Cluster, client: CourseClient) -> None:
    first = cluster.masters[0]
    first.hang()
    writing = asyncio.create_task(client.ask("Login", "new"))
    reading = client.call("List", "ann")
    await until(lambda: first.streams and first.calls["course List"])
    await first.kill()
    assert await writing == NEW
    await reading
    assert cluster.masters[1].calls["course List"] == 1


@impatient
async def test_a_call_is_retried_when_its_master_hangs(cluster: Cluster, client: CourseClient) -> None:
    cluster.masters[0].hang()
    assert await client.ask("Login", "new") == NEW
    await client.call("List", "ann")


async def test_a_read_that_takes_long_is_made_once(cluster: Cluster, router: Router, client: CourseClient) -> None:
    """A master that lives and computes a long list is not asked for it again, and neither is the next one."""
    first = cluster.masters[0]
    cluster.takes_reads.clear()
    reading = client.call("List", "ann")
    await until(lambda: first.calls["course List"])
    router.proxy._pool.connected()[0]._watchdog.expect_answer(0.02, None)
    await until(lambda: first.health_checks >= 3)
    cluster.takes_reads.set()
    await reading
    assert [master.calls["course List"] for master in cluster.masters] == [1, 0, 0]


async def test_a_burst_of_reads_waits_in_the_router(cluster: Cluster, client: CourseClient) -> None:
    first = cluster.masters[0]
    cluster.takes_reads.clear()
    calls = [client.call("List", "ann") for _ in range(3 * proxy.MAX_RUNNING_READS)]
    await until(lambda: first.calls["course List"] >= proxy.MAX_RUNNING_READS)
    await round_trips(client.channel)
    assert first.calls["course List"] == proxy.MAX_RUNNING_READS
    cluster.takes_reads.set()
    await asyncio.gather(*calls)


async def test_a_read_waits_for_its_turn_only_as_long_as_others_are_answered(router: Router) -> None:
    async def read() -> None:
        async with router.proxy._turn(0.01):
            pass

    async with contextlib.AsyncExitStack() as running_reads:
        for _ in range(proxy.MAX_RUNNING_READS):
            await running_reads.enter_async_context(router.proxy._turn(600))
        with pytest.raises(TimeoutError):
            await read()
        waiting = asyncio.create_task(read())
        await asyncio.sleep(0)
        router.proxy._answered_at = asyncio.get_running_loop().time() + 600  # as if answers kept arriving
        await asyncio.sleep(0.05)
        assert not waiting.done()
    await waiting


async def test_a_call_waits_for_a_master_that_comes_back(cluster: Cluster, client: CourseClient) -> None:
    await cluster.kill_masters()
    calling = asyncio.create_task(client.ask("Login", "new"))
    await asyncio.sleep(0.1)
    await cluster.masters[1].start()
    assert await calling == NEW


async def test_a_call_succeeds_although_its_session_has_expired(cluster: Cluster, client: CourseClient) -> None:
    for user in ("one", "two"):
        assert await client.ask("Login", user) == NEW
        cluster.log.forget_sessions()


@pytest.mark.parametrize(
    ("method", "sent", "had_no_effect"), [("List", True, True), ("Login", True, False), ("Login", False, True)]
)
@pytest.mark.parametrize("settings", [{"hold_seconds": 30.0}])
async def test_a_call_without_a_deadline_times_out_and_reports_if_it_is_definite(
    cluster: Cluster, router: Router, client: CourseClient, method: str, sent: bool, had_no_effect: bool
) -> None:
    for master in cluster.masters:
        if sent:
            master.refusing = "no contact with a leader"
        else:
            await master.kill()
    await until(lambda: sent or not router.proxy._pool.connected())
    begin = asyncio.get_running_loop().time()
    call = client.call(method, "new", timeout=None)
    if sent:  # a second try shows that the first refusal has arrived
        await until(lambda: sum(master.streams + master.calls["course List"] for master in cluster.masters) >= 2)
    await fast_forward(call.done, 35.0)
    assert await fails(call, "UNAVAILABLE") == ("NO_MASTER", had_no_effect)
    assert ("no contact with a leader" in await call.details()) is sent
    assert asyncio.get_running_loop().time() - begin >= 29.9


async def test_a_call_that_has_ended_leaves_no_work_running(
    cluster: Cluster, router: Router, client: CourseClient
) -> None:
    cluster.hang_masters()
    calling = client.call("Login", "new")
    await until(lambda: cluster.masters[0].streams)
    calling.cancel()
    await until(lambda: not open_calls(router))
    cluster.resume_masters()
    assert await client.ask("Login", "other") == NEW


@pytest.mark.parametrize("settings", [{"single_login": True}])
async def test_a_single_login_is_refused_on_whichever_master_its_user_reads(
    cluster: Cluster, client: CourseClient
) -> None:
    for master in cluster.masters:
        assert await client.ask("Login", "ann") == KNOWN.format("ann")
        reading = master.services.hub.open("ann", False, lambda: None)
        assert await client.ask("Login", "ann") == "Invalid Username"
        master.services.hub.close(reading)
    cluster.leader.services.hub.open("ann", False, lambda: None)
    cluster.is_older = True
    assert await client.ask("Login", "ann") == KNOWN.format("ann"), "a master of an older release cannot tell"


@pytest.mark.seconds
@pytest.mark.parametrize("seed", range(3))
@impatient
async def test_posts_take_effect_once_and_in_order_whatever_masters_and_answers_are_lost(
    cluster: Cluster, client: CourseClient, seed: int
) -> None:
    cluster.random.seed(seed)
    async with client.timeline("ann") as ann, client.timeline("follower") as follower:
        cluster.unruly = True
        cluster.faults = {"lose the command": 0.02, "lose the answer": 0.05, "refuse": 0.05, "be late": 0.05}
        texts = [f"{n}\n" for n in range(300)]
        reading = asyncio.create_task(follower.read(len(texts)))
        async with kills(cluster):
            for text in texts:
                await ann.say(text)
                await asyncio.sleep(0.002)
        assert await reading == texts
        assert cluster.posted == texts


async def test_a_timeline_resumes_after_its_backlog_if_nothing_was_read_since(
    cluster: Cluster, client: CourseClient
) -> None:
    cluster.write(Login("left"), Follow("follower", "left"), Post("ann", ("old\n",)))
    cluster.write(Post("left", ("unfollowed later\n",)), Unfollow("follower", "left"))
    async with client.timeline("follower") as follower:
        assert await follower.read(2) == ["unfollowed later\n", "old\n"]
        await cluster.masters[0].kill()
        cluster.write(Post("ann", ("new\n",)))
        assert await follower.read(1) == ["new\n"]


async def test_a_post_that_only_masters_refuse_ends_the_stream_with_their_message(
    cluster: Cluster, client: CourseClient
) -> None:
    cluster.invalid_text = "bad\n"
    async with client.timeline("ann") as ann:
        await cluster.kill_masters()  # or it might be refused before this client has ended its side
        await ann.say("bad\n")
        await ann.call.done_writing()
        await cluster.start_masters()
        assert await fails(ann.call, "INVALID_ARGUMENT") == ("REFUSED", False)
        assert await ann.call.details() == "that text is not wanted here"


async def test_an_answer_of_a_newer_release_ends_only_its_stream(cluster: Cluster, client: CourseClient) -> None:
    cluster.newer_text = "new\n"
    async with client.timeline("ann") as ann:
        await ann.say("new\n")
        assert await fails(ann.call, "UNAVAILABLE", "newer release") == ("NO_MASTER", False)
    async with client.timeline("ann") as ann:
        await ann.say("next\n")
        await until(lambda: cluster.posted == ["new\n", "next\n"])


@pytest.mark.seconds
async def test_a_client_that_does_not_read_blocks_only_its_own_stream(cluster: Cluster, client: CourseClient) -> None:
    cluster.write(Login("slow"), Follow("slow", "ann"))
    async with client.timeline("slow") as slow, client.timeline("follower") as other:
        texts = [f"{n}".ljust(32 * KIB, "x") for n in range(400)]
        for text in texts:
            cluster.write(Post("ann", (text,)))
        reading = asyncio.create_task(other.read(len(texts)))
        assert await reading == texts
        await until(lambda: sum(master.shared_timelines for master in cluster.masters) == 1)
        cluster.write(Post("ann", ("last",)))
        assert await other.read(1) == ["last"]
        sent = sum(master.sent["slow"] for master in cluster.masters)
        assert 0 < sent < len(texts), "some windows are on the way to the slow one, not all"
        assert await slow.read(len(texts)) == texts
    opened = sum(master.timelines for master in cluster.masters)
    assert opened > 2, "the slow one's was closed meanwhile, and went on from its cursor"


async def test_a_post_is_serialised_once_for_all_course_clients(
    cluster: Cluster, client: CourseClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    serialised, message_of = list[str](), Interface.message_of

    def counted(interface: Interface, post: ShownPost) -> bytes:
        serialised.append(post.text)
        return message_of(interface, post)

    monkeypatch.setattr(Interface, "message_of", counted)
    async with contextlib.AsyncExitStack() as stack:
        timelines = [await stack.enter_async_context(client.timeline("follower")) for _ in range(6)]
        for text in ("short", "x" * 60_000):
            cluster.write(Post("ann", (text,)))
            assert [await timeline.read(1) for timeline in timelines] == [[text]] * len(timelines)
    assert serialised == ["short", "x" * 60_000]


async def test_a_long_backlog_does_not_close_its_timeline(cluster: Cluster, client: CourseClient) -> None:
    texts = [f"{n}".ljust(60 * KIB, "x") for n in range(20)]
    cluster.write(Post("ann", tuple(texts)))
    async with client.timeline("follower") as follower:
        assert await follower.read(len(texts)) == texts[::-1]
        cluster.write(Post("ann", ("live",)))
        assert await follower.read(1) == ["live"]
    assert [master.timelines for master in cluster.masters] == [1, 0, 0]


async def test_a_master_that_refused_the_stream_of_all_timelines_is_asked_again(
    cluster: Cluster, client: CourseClient
) -> None:
    cluster.write(Post("ann", ("one",)))
    for master in cluster.masters:
        master.be_full()
    follower = client.timeline("follower")
    opening = asyncio.create_task(follower.__aenter__())
    await until(lambda: all(master.turned_away for master in cluster.masters))
    for master in cluster.masters:
        master.be_full(False)
    async with await asyncio.wait_for(opening, 20):
        assert await follower.read(1) == ["one"]


@impatient
async def test_a_client_that_goes_away_leaves_nothing_behind_but_its_posts(
    cluster: Cluster, router: Router, client: CourseClient
) -> None:
    waits = router.proxy._waits
    waits._on_wait = lambda _: None
    async with client.timeline("ann") as ann:
        await cluster.kill_masters()
        await until(lambda: waits._since)
        await ann.say("one\n", "two\n")
        streams = router.gateway.streams
        await until(lambda: streams._pool.held_bytes == len("one\ntwo\n"))
    await until(lambda: not streams._open)
    await cluster.start_masters()
    await until(lambda: cluster.posted == ["one\n", "two\n"])
    await until(lambda: not streams._pool.writers)
    await until(lambda: not any(link.is_busy for link in router.proxy._pool.links.values()))
    assert not waits._since


async def test_an_idle_timeline_opens_no_write_stream(
    cluster: Cluster, router: Router, client: CourseClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    sessions = list[WriteQueue]()

    def recorded(*arguments: Any, **more: Any) -> WriteQueue:
        sessions.append(WriteQueue(*arguments, **more))
        return sessions[-1]

    monkeypatch.setattr(proxy, "WriteQueue", recorded)
    async with client.timeline("ann") as ann:
        master = cluster.masters[0]
        assert master.streams == 0
        for n in range(3):
            await ann.say(f"{n}\n", f"{n}, again\n")
            await until(lambda n=n: len(cluster.posted) == 2 * n + 2 and not router.gateway.streams._pool.writers)
            assert master.streams == n + 1
            (session,) = sessions
            session._sender._stream._on_due()  # the time in which it might have been used is over
            assert session._sender._stream.over
        assert len(cluster.model.sessions) == 3 + 1, "the session stays the same"


@impatient
async def test_an_expired_session_loses_no_post(cluster: Cluster, client: CourseClient) -> None:
    async with client.timeline("ann") as ann:
        for n in range(6):
            cluster.log.forget_sessions()
            if n % 2:
                cluster.faults = {"refuse": 1.0}  # the second try is told that the session is forgotten
            refused = cluster.refused
            await ann.say(f"{n}\n")
            await until(lambda refused=refused: not cluster.faults or cluster.refused > refused)
            cluster.faults = {}
            await until(lambda n=n: len(cluster.posted) == n + 1)
    assert cluster.posted == [f"{n}\n" for n in range(6)]


@impatient
async def test_a_post_with_an_unknown_outcome_ends_the_stream_with_an_error(
    cluster: Cluster, router: Router, client: CourseClient
) -> None:
    async with client.timeline("ann") as ann:
        await ann.say("stored\n")
        await until(lambda: cluster.posted and not router.gateway.streams._pool.writers)
        cluster.faults = {"refuse": 1.0}
        await ann.say("in doubt\n")
        await until(lambda: cluster.refused)
        cluster.log.forget_sessions(long_ago=True)
        cluster.faults = {}
        assert await fails(ann.call, "UNAVAILABLE", "may have taken effect") == ("NO_MASTER", False)


async def test_the_timelines_of_a_lost_master_spread_over_the_others(
    cluster: Cluster, router: Router, client: CourseClient
) -> None:
    report(router.routing, 1, streams=100)
    await until(lambda: router.proxy._pool.route.spread)
    async with contextlib.AsyncExitStack() as stack:
        followers = [await stack.enter_async_context(client.timeline("follower")) for _ in range(6)]
        await cluster.leader.kill()
        cluster.write(Post("ann", ("after",)))
        assert [await follower.read(1) for follower in followers] == [["after"]] * 6
    assert [master.timelines for master in cluster.masters] == [2, 3, 3]


@pytest.mark.parametrize("settings", [{"policy": "balanced"}])
async def test_under_balanced_the_first_timelines_spread(cluster: Cluster, client: CourseClient) -> None:
    async with client.timeline("follower"), client.timeline("follower"), client.timeline("follower"):
        assert [master.timelines for master in cluster.masters] == [1, 1, 1]
