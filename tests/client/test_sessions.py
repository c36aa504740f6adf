"""A session's writes take effect exactly once and in order, whatever happens to the masters and to the messages."""

import asyncio
import gc
from collections.abc import Iterator
from unittest import mock

import pytest
import uvloop

from tests.client.double import Cluster
from tests.client.virtual_time import ROUND_TRIPS_SECONDS, takes
from tests.waiting import until
from tinysns.client import Client, Definite, Indefinite, Refusal, Session, Unreachable
from tinysns.client._links import timing
from tinysns.client.errors import UnknownOutcome
from tinysns.domain.pace import ROUTER_HEARTBEAT_SECONDS
from tinysns.domain.writes import Answer, Login, Outcome, Post
from tinysns.runtime.alarm import Alarm
from tinysns.service.call_limits import OVERLOADED_RETRY_SECONDS


async def test_each_write_returns_its_outcome(client: Client) -> None:
    session = client.session()
    assert (await session.login("ada")).outcome is Outcome.DONE
    assert (await session.login("ada")).outcome is Outcome.WELCOME_BACK
    await session.login("bob")
    await session.follow("bob", "ada")
    with pytest.raises(Refusal, match="'bob' follows 'ada' already") as caught:
        await session.follow("bob", "ada")
    assert caught.value.outcome is Outcome.ALREADY_FOLLOWING
    assert caught.value.definite
    with pytest.raises(Refusal, match="'eve' has never logged in"):
        await session.post("eve", ["x"])
    first = await session.post("ada", ["one", "two"])
    assert [(p.position, p.text) for p in await client.history("bob")] == [(first, "one"), (first + 1, "two")]
    listing = await client.list("ada")
    assert listing.followers == ("ada", "bob")
    assert listing.following == ()


async def test_an_idle_client_keeps_its_log_index_current() -> None:
    """Otherwise, the next write would look like one from an expired session."""
    async with Cluster() as cluster, Client(cluster.router_addresses) as client:
        session = client.session()
        await session.login("ada")
        async with Client(cluster.router_addresses) as other:
            for _ in range(20):
                await other.session().login("bob")
        index = cluster.model.index
        await asyncio.sleep(ROUTER_HEARTBEAT_SECONDS + ROUND_TRIPS_SECONDS)
        await session.login("ada")
        assert cluster.log.commands[-1].since >= index


async def test_malformed_input_never_gets_a_number(cluster: Cluster, client: Client) -> None:
    session = client.session()
    with pytest.raises(Definite, match="a user name has 1 to 64"):
        await session.login("no spaces")
    with pytest.raises(Definite, match="1 to 65536 bytes"):
        await session.post("ada", [""])
    await session.login("ada")
    assert cluster.model.index == 1


async def test_the_window_bounds_what_is_in_flight(cluster: Cluster, client: Client) -> None:
    session = client.session(window=2)
    await session.login("ada")
    cluster.hang_masters()
    answers = [session._writes.submit(Post("ada", ("x",))) for _ in range(2)]
    with pytest.raises(RuntimeError, match="no room"):
        session._writes.submit(Post("ada", ("y",)))
    with pytest.raises(Unreachable), takes(3):
        await session._writes.room(deadline_seconds=3)
    cluster.resume_masters()
    assert [(await a).outcome for a in answers] == [Outcome.DONE] * 2
    await session._writes.room()


async def test_a_call_that_has_waited_for_room_has_only_the_rest_of_its_time(cluster: Cluster, client: Client) -> None:
    session = client.session(window=1)
    cluster.hang_masters()
    session._writes.submit(Login("ada"))
    waiting = asyncio.create_task(session.login("bob"))
    await asyncio.sleep(4)
    cluster.fault = lambda: "refuse" if "ada" in cluster.model.users else ""
    cluster.resume_masters()
    with pytest.raises(Indefinite), takes(6):
        await waiting


async def test_a_call_that_gets_room_just_at_its_deadline_gets_no_more_time(cluster: Cluster, client: Client) -> None:
    """The clock of uvloop counts whole milliseconds, so exactly no time can be left."""
    session = client.session(window=1)
    session._writes.submit(Login("ada"))
    clock = mock.patch.object(asyncio.get_running_loop(), "time", side_effect=[0.0, 10.0])
    with pytest.raises(Unreachable, match="earlier writes"), clock, mock.patch.object(session._writes, "room"):
        await session.login("bob")


async def test_killed_leader_costs_no_write_and_no_timeout(cluster: Cluster, session: Session) -> None:
    assert session._writes.master == cluster.leader.address
    await cluster.leader.kill()
    with takes(0):
        await session.post("ada", ["after"])
    assert session._writes.master == cluster.masters[1].address


async def test_hung_leader_is_left_after_one_try(cluster: Cluster, session: Session) -> None:
    cluster.leader.hang()
    with takes(0.2):
        await session.post("ada", ["after"])
    assert cluster.posted == ["after"]
    assert [master.streams for master in cluster.masters] == [1, 1, 0], "nobody is asked twice"
    assert session._writes.master == cluster.masters[1].address


async def test_a_session_follows_the_leader_and_keeps_its_order(
    cluster: Cluster, client: Client, session: Session
) -> None:
    answers = []
    for n in range(300):
        await session._writes.room()
        answers.append(session._writes.submit(Post("ada", (str(n),))))
        if n == 150:
            cluster.elect()
    await asyncio.gather(*answers)
    await until(lambda: client.route.leader == cluster.leader.address)
    await session.login("ada")  # the news may have come behind the last post
    assert session._writes.master == cluster.leader.address
    assert cluster.posted == [str(n) for n in range(300)]


async def test_an_unanswered_write_is_indefinite_and_later_writes_continue(cluster: Cluster, session: Session) -> None:
    cluster.hang_masters()
    with pytest.raises(Indefinite, match="may still take effect"), takes(10):
        await session.post("ada", "given up")
    cluster.resume_masters()
    await session.post("ada", ["next"])
    assert cluster.posted == ["given up", "next"]


async def test_write_that_was_never_sent_is_definite(cluster: Cluster, client: Client) -> None:
    session = client.session()
    await cluster.kill_masters()
    await until(lambda: not client.connected)
    with pytest.raises(Definite, match="not sent"), takes(10):
        await session.login("ada")
    await cluster.start_masters()
    assert (await session.login("bob")).outcome is Outcome.DONE
    assert list(cluster.model.users) == ["bob"]


async def test_an_overloaded_service_is_retried_only_after_its_delay(cluster: Cluster, session: Session) -> None:
    """Else those who are refused would be most of the load."""
    cluster.faults = {"be full": 1.0}
    before, answer = (
        sum(master.streams for master in cluster.masters),
        session._writes.submit(Post("ada", ("patience",))),
    )
    with takes(5 * OVERLOADED_RETRY_SECONDS):
        await until(lambda: sum(master.streams for master in cluster.masters) >= before + 5)
    cluster.faults = {}
    assert (await answer).outcome is Outcome.DONE


async def test_a_new_route_does_not_end_the_pause_that_an_overloaded_master_has_set(
    cluster: Cluster, client: Client, session: Session
) -> None:
    cluster.faults = {"be full": 1.0}
    answer = session._writes.submit(Post("ada", ("too early",)))
    await until(lambda: any(link.pauses.asked for link in client._pool.connected()))
    cluster.faults = {}
    cluster.elect()
    with takes(OVERLOADED_RETRY_SECONDS):
        await answer


async def test_an_expired_session_is_replaced_if_no_write_can_be_duplicated(cluster: Cluster, session: Session) -> None:
    cluster.log.forget_sessions()
    await session.post("ada", ["under a new session"])
    assert cluster.posted == ["under a new session"]


async def test_an_expired_session_is_indefinite_for_a_retried_write(cluster: Cluster, session: Session) -> None:
    cluster.hang_masters()
    answer = session._writes.submit(Post("ada", ("tried twice",)))
    await until(lambda: session._writes.master)
    first = session._writes.master
    await until(lambda: session._writes.master not in ("", first))
    cluster.log.forget_sessions(long_ago=True)
    cluster.resume_masters()
    with pytest.raises(Indefinite, match="has expired"):
        await answer
    await session.post("ada", ["next"])
    assert cluster.posted[-1] == "next"


async def test_invalid_on_the_wire_fails_that_write_only(cluster: Cluster, session: Session) -> None:
    cluster.invalid_text = "bad"
    answers = [session._writes.submit(Post("ada", (text,))) for text in ("a", "bad", "b", "c")]
    results = await asyncio.gather(*answers, return_exceptions=True)
    assert [type(r) for r in results] == [Answer, Definite, Answer, Answer]
    assert str(results[1]) == "that text is not wanted here"
    assert cluster.posted == ["a", "b", "c"]


async def test_an_outcome_of_a_newer_release_is_indefinite_and_the_session_goes_on(
    cluster: Cluster, session: Session
) -> None:
    cluster.newer_text = "new"
    answers = [session._writes.submit(Post("ada", (text,))) for text in ("a", "new", "b")]
    results = await asyncio.gather(*answers, return_exceptions=True)
    assert [type(r) for r in results] == [Answer, UnknownOutcome, Answer]
    assert not results[1].definite


async def test_an_unreferenced_session_is_released() -> None:
    async with Cluster() as cluster, Client(cluster.router_addresses) as client:
        for _ in range(10):
            await client.session().login("ada")
        await asyncio.sleep(timing.IDLE_STREAM_SECONDS + ROUND_TRIPS_SECONDS)
        gc.collect()
        assert not len(client._queues)


async def test_an_idle_stream_is_closed_and_the_next_one_is_watched(cluster: Cluster, session: Session) -> None:
    with takes(timing.IDLE_STREAM_SECONDS):
        await until(lambda: session._writes._sender._stream.over)
    await session.login("ada")
    cluster.leader.hang()
    await session.login("ada")
    assert session._writes.master != cluster.leader.address


def test_an_alarm_can_be_moved_at_the_very_moment_when_it_is_due() -> None:
    """The time that is left is then too short for a timer of uvloop, which returns another kind of handle."""

    async def ring() -> None:
        due = asyncio.Event()
        alarm = Alarm(due.set)
        for seconds in (3600, 0.0004, 3600, 0.0004):
            alarm.set(seconds)
        await asyncio.wait_for(due.wait(), 60)

    uvloop.run(ring())


async def test_a_command_that_was_lost_on_its_way_is_sent_again(cluster: Cluster, session: Session) -> None:
    cluster.faults = {"lose the command": 1.0}
    lost = session._writes.submit(Post("ada", ("lost",)))
    await until(lambda: cluster.lost)
    cluster.faults = {}
    with takes(0, timing.CALL_PAUSES_SECONDS[1]):
        await asyncio.gather(lost, session._writes.submit(Post("ada", ("next",))))
    assert cluster.posted == ["lost", "next"]


async def test_concurrent_calls_take_effect_in_their_order_also_when_the_window_is_full(
    cluster: Cluster, client: Client
) -> None:
    session = client.session(window=2)
    await session.login("ada")
    posts: list[asyncio.Task[int]] = []
    for n in range(200):
        posts.append(asyncio.create_task(session.post("ada", [str(n)])))
        if n % 10 == 0:
            await posts[n // 2]  # answers come in between, and with each some room
    await asyncio.gather(*posts)
    assert cluster.posted == [str(n) for n in range(200)]


async def test_a_write_past_its_deadline_does_not_delay_the_others(cluster: Cluster, session: Session) -> None:
    cluster.hang_masters()
    answers = [session._writes.submit(Post("ada", ("x",))) for _ in range(3)]
    answers[2].cancel()
    with takes(10):
        await session._writes.drain()
    assert [type(a.exception()) for a in answers[:2]] == [Indefinite] * 2


@pytest.mark.parametrize("window", [1, 4])
async def test_drain_covers_calls_that_wait_for_room(client: Client, window: int) -> None:
    session = client.session(window=window)
    await session.login("ada")
    posts = [asyncio.create_task(session.post("ada", str(number))) for number in range(5 * window)]
    await asyncio.sleep(0)  # all calls have begun
    await session._writes.drain()
    await session._writes.close()
    positions = await asyncio.gather(*posts)
    assert positions == sorted(set(positions))


async def test_callbacks_of_answers_have_run_after_a_drain(session: Session) -> None:
    answer, counted = session._writes.submit(Post("ada", ("x",))), []

    async def drain_at_the_answer() -> None:
        await answer
        await session._writes.drain()
        assert counted == [answer]

    draining = asyncio.create_task(drain_at_the_answer())
    await asyncio.sleep(0)  # the task now waits, so it wakes before the callback
    answer.add_done_callback(counted.append)
    await draining


async def test_post_all_reports_its_progress_on_failure(cluster: Cluster, client: Client) -> None:
    session = client.session(window=4)
    await session.login("ada")
    assert await session.post_all("ada", map(str, range(1000))) == 1000
    with pytest.raises(Refusal, match="never logged in") as refused:
        await session.post_all("eve", map(str, range(1000)))
    assert refused.value.posted == 0

    def texts() -> Iterator[str]:
        for n in range(1000, 2000):
            if n == 1500:
                cluster.hang_masters()
            yield str(n)

    with pytest.raises((Indefinite, Unreachable)) as caught:
        await session.post_all("ada", texts())
    took_effect = len(cluster.model.posts) - 1000
    assert not caught.value.definite
    assert caught.value.posted <= took_effect < 1000
    assert cluster.posted == [str(n) for n in range(1000 + took_effect)]


async def test_closing_fails_unanswered_writes(cluster: Cluster) -> None:
    async with Client(cluster.router_addresses) as client:
        await cluster.met_by(client)
        session = client.session()
        await session.login("ada")
        cluster.leader.hang()
        answer = session._writes.submit(Post("ada", ("x",)))
        await until(lambda: session._writes._outbox.on_the_way)
        unsent = session._writes.submit(Post("ada", ("y",)))
    with pytest.raises(Indefinite, match="closed"):
        await answer
    with pytest.raises(Definite, match="not sent"):
        await unsent


async def test_closing_while_there_is_no_master_is_no_crash(cluster: Cluster) -> None:
    async with Client(cluster.router_addresses) as client:
        await cluster.kill_masters()
        await until(lambda: not client.connected)
        answer = client.session()._writes.submit(Login("ada"))
        await asyncio.sleep(0)
    with pytest.raises(Definite, match="the session was closed before the answer"):
        await answer
