"""A write that is sent again takes effect once and in order. An error is definite only if nothing took effect."""

import asyncio

import pytest
from grpc import StatusCode

from tests.client.double import Cluster
from tests.client.hanging import Context, Serve
from tests.client.masters import Master
from tests.client.virtual_time import takes
from tests.waiting import until
from tinysns.client import Client, Indefinite, Limits, Session
from tinysns.client._links import timing
from tinysns.domain.writes import Login, Post
from tinysns.runtime.settings import ServingSettings
from tinysns.runtime.tasks import cancel


async def test_writes_in_flight_when_their_session_expires_take_effect_once_and_in_order(
    cluster: Cluster, session: Session
) -> None:
    """The new session uses the same numbers, while answers for the old one still arrive."""
    texts = [str(n) for n in range(20)]
    cluster.log.forget_sessions()
    await asyncio.gather(*(session.post("ada", text) for text in texts))
    assert cluster.posted == texts


async def test_a_master_that_is_too_old_does_not_fail_a_write_that_may_have_taken_effect(
    cluster: Cluster, client: Client
) -> None:
    faults = ["lose the answer", "be too old"]

    async def serve_with_next_fault(_: Master, context: Context, serve: Serve) -> None:
        fault = faults.pop(0) if faults else ""
        if fault == "be too old":
            await context.read()
            await context.abort(StatusCode.UNIMPLEMENTED, "Method not found!")
        cluster.faults = {fault: 1.0}
        await serve()

    cluster.around["Writes"] = serve_with_next_fault
    cluster.write(Login("ada"))
    await client.session().post("ada", "once")
    assert (cluster.posted, faults) == (["once"], [])


async def test_post_all_fails_indefinitely_if_posts_after_a_refused_one_took_effect(
    cluster: Cluster, session: Session
) -> None:
    cluster.invalid_text = "0"
    with pytest.raises(Indefinite) as raised:
        await session.post_all("ada", map(str, range(200)))
    assert (raised.value.posted, cluster.posted[-1]) == (0, "199")


async def abandon_posts(sessions: list[Session]) -> None:
    answers = [session._writes.submit(Post("ada", ("abandoned",))) for session in sessions]
    await until(lambda: all(session._writes._outbox.on_the_way for session in sessions))
    for answer in answers:
        answer.cancel()


async def test_an_abandoned_write_leaves_a_master_that_alone_is_slow(cluster: Cluster, session: Session) -> None:
    cluster.leader.takes_writes.clear()
    await abandon_posts([session])
    with takes(Limits().try_seconds):
        await until(lambda: cluster.posted == ["abandoned"])


@pytest.mark.parametrize("end", ["the masters recover", "a caller comes"])
async def test_abandoned_writes_are_not_sent_again_and_again_to_slow_masters(
    cluster: Cluster, client: Client, session: Session, end: str
) -> None:
    for master in cluster.masters:
        master.takes_writes.clear()
    sessions = [client.session() for _ in range(10)]
    await abandon_posts(sessions)
    await asyncio.sleep(10 * timing.KEPT_WRITES_SECONDS)
    tries = sorted(item.tries for one in sessions for item in one._writes._outbox._on_the_way.values())
    assert tries[:-1] == [1] * 9
    ended_streams = 10 * timing.KEPT_WRITES_SECONDS / ServingSettings().hold_seconds  # by their masters
    assert tries[-1] <= len(cluster.masters) + ended_streams

    if end == "a caller comes":
        (stream,) = (one._writes._sender._stream for one in sessions if one._writes._sender.can_wait)
        sessions[0]._writes.submit(Login("ada"))
        with takes(0, Limits().try_seconds):
            await until(lambda: stream.over)
    for master in cluster.masters:
        master.takes_writes.set()
    await until(lambda: cluster.posted == ["abandoned"] * 10)


async def test_one_session_tries_for_all_while_the_masters_are_overloaded(
    cluster: Cluster, client: Client, session: Session
) -> None:
    cluster.leader.takes_writes.clear()
    sessions = [client.session() for _ in range(10)]
    await abandon_posts(sessions)
    cluster.faults = {"be full": 1.0}
    cluster.leader.takes_writes.set()
    await until(lambda: sum(master.streams for master in cluster.masters) >= 4)
    assert sum(item.tries > 1 for one in sessions for item in one._writes._outbox._on_the_way.values()) == 1
    cluster.faults = {}
    await until(lambda: cluster.posted == ["abandoned"] * 10)


async def test_an_abandoned_sign_up_is_completed(cluster: Cluster, session: Session) -> None:
    cluster.leader.takes_writes.clear()
    signing_up = asyncio.create_task(session.register("bob", "token", new=True))
    await until(lambda: session._writes._outbox.on_the_way)
    await cancel(signing_up)
    cluster.leader.takes_writes.set()
    await until(lambda: cluster.model.users.get("bob"))


async def test_the_end_of_the_event_loop_sends_no_abandoned_write_again(cluster: Cluster) -> None:
    cluster.leader.takes_writes.clear()
    async with Client(cluster.router_addresses) as client:
        await cluster.met_by(client)
        session = client.session()
        await abandon_posts([session])
        await until(lambda: cluster.leader.streams)
        await cancel(*client._tasks._running)  # as `asyncio.run` does, if the program has not closed its client
        assert [item.tries for item in session._writes._outbox._on_the_way.values()] == [1]
        assert "wait for a link" not in [task.get_name() for task in asyncio.all_tasks()]


@pytest.mark.parametrize("turns_earlier", [0, 1])
async def test_the_end_of_the_event_loop_starts_no_wait_for_a_link(cluster: Cluster, turns_earlier: int) -> None:
    cluster.leader.takes_writes.clear()
    async with Client(cluster.router_addresses) as client:
        session = client.session()
        posting = asyncio.create_task(session.post("ada", "abandoned"))
        await until(lambda: session._writes._outbox.on_the_way)
        await cluster.kill_masters()
        await until(lambda: session._writes._sender.task)
        posting.cancel()
        for _ in range(turns_earlier):  # the program cancels the caller as its last step
            await asyncio.sleep(0)
        await cancel(*client._tasks._running)
        for _ in range(5):
            await asyncio.sleep(0)
        assert "wait for a link" not in [task.get_name() for task in asyncio.all_tasks()]
