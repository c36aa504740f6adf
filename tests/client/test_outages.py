"""The link waits, and not its users: it checks the health once for all, and all work leaves a master together."""

import asyncio
import gc
from contextlib import AsyncExitStack, closing
from unittest.mock import AsyncMock

import pytest

from tests.client.double import Cluster
from tests.client.hanging import Context, Serve
from tests.client.masters import Master
from tests.client.virtual_time import takes
from tests.waiting import until
from tinysns.client import Client, Indefinite, Limits, Session, Unreachable
from tinysns.client._links import timing
from tinysns.client._links.link import State
from tinysns.client._links.retry import Work
from tinysns.client._links.watchdog import Watchdog, excuse_own_delay
from tinysns.client._writes.sender import Sender
from tinysns.domain import pace
from tinysns.domain.writes import Follow, Login, Post
from tinysns.runtime.tasks import Tasks

MANY = 30


def refuse(cluster: Cluster, sentence: str = "no contact with a leader") -> None:
    for master in cluster.masters:
        master.refusing = sentence


async def all_links_fail(client: Client) -> None:
    await until(lambda: [link.state for link in client._pool.connected()] == [State.FAILING] * 3)


async def some_health_checks(cluster: Cluster) -> None:
    before = cluster.leader.health_checks
    await until(lambda: cluster.leader.health_checks >= before + 3)


async def fail_after_sending(cluster: Cluster, client: Client, sessions: list[Session]) -> None:
    """Start an outage, and let a post of each session fail in it."""
    refuse(cluster)
    with takes(Limits().deadline_seconds):
        answers = [session._writes.submit(Post("ada", ("failed",))) for session in sessions]
        errors = await asyncio.gather(*answers, return_exceptions=True)
    assert {type(error) for error in errors} == {Indefinite}
    await all_links_fail(client)
    await some_health_checks(cluster)


async def until_long_pause(cluster: Cluster) -> None:
    """Make the client one of a crowd. Return when its pauses between health checks have grown to seconds."""
    cluster.clients = 1_500
    cluster.tell_routers()
    await asyncio.sleep(pace.MAX_CROWD_SECONDS)
    before = cluster.leader.health_checks
    await until(lambda: cluster.leader.health_checks > before)


def count_senders(client: Client) -> int:
    gc.collect()
    return sum(type(found) is Sender and found._picker is client._picker for found in gc.get_objects())


async def test_failed_writes_cause_no_work_until_a_master_serves(cluster: Cluster, client: Client) -> None:
    await client.session().login("ada")
    await fail_after_sending(cluster, client, [client.session() for _ in range(MANY)])
    streams = [master.streams for master in cluster.masters]
    await some_health_checks(cluster)
    assert [master.streams for master in cluster.masters] == streams
    assert sum(task.get_name() == "wait for a link" for task in asyncio.all_tasks()) <= 1
    await until(lambda: gc.collect() >= 0 and not len(client._queues))
    refuse(cluster, "")
    await until(lambda: len(cluster.posted) == MANY)
    await until(lambda: not count_senders(client))
    assert cluster.posted == ["failed"] * MANY


async def test_a_failed_write_goes_out_when_its_masters_are_back(cluster: Cluster, client: Client) -> None:
    session = client.session()
    await session.login("ada")
    await fail_after_sending(cluster, client, [session])
    await cluster.kill_masters()
    await until(lambda: not client.connected)
    refuse(cluster, "")
    await cluster.masters[2].start()
    await until(lambda: cluster.posted == ["failed"])


async def test_a_closed_session_sends_nothing_again_and_passes_its_turn_on(cluster: Cluster, client: Client) -> None:
    await client.session().login("ada")
    sessions = [client.session() for _ in range(3)]
    await fail_after_sending(cluster, client, sessions)
    for session in sessions[:2]:
        await session._writes.close()
    refuse(cluster, "")
    await until(lambda: cluster.posted)
    await sessions[2].post("ada", "next")
    assert cluster.posted == ["failed", "next"]


async def test_a_closed_client_keeps_no_failed_write(cluster: Cluster, client: Client) -> None:
    await fail_after_sending(cluster, client, [client.session() for _ in range(3)])
    await until(lambda: gc.collect() >= 0 and not len(client._queues))
    await client.close()
    await until(lambda: not count_senders(client))


@pytest.mark.parametrize("window", [1, 2])
async def test_a_failed_write_goes_out_before_the_next_one(cluster: Cluster, client: Client, window: int) -> None:
    session = client.session(window)
    await session.login("ada")
    await fail_after_sending(cluster, client, [session])
    assert cluster.posted == []
    refuse(cluster, "")
    await session.post("ada", "next")
    assert cluster.posted == ["failed", "next"]


@pytest.mark.parametrize("writing", [0, 1], ids=["it has its turn", "it is in line"])
async def test_a_new_write_does_not_wait_behind_failed_ones_for_the_long_pause_of_a_crowd(
    cluster: Cluster, client: Client, writing: int
) -> None:
    await client.session().login("ada")
    sessions = [client.session(), client.session()]
    await fail_after_sending(cluster, client, sessions)
    await until_long_pause(cluster)
    refuse(cluster, "")
    with takes(0):
        await sessions[writing].post("ada", "next")
    await until(lambda: sorted(cluster.posted) == ["failed", "failed", "next"])


async def test_only_health_checks_reach_masters_that_refuse(cluster: Cluster, client: Client, session: Session) -> None:
    refuse(cluster)
    calls = [asyncio.ensure_future(client.list("ada"))]
    await all_links_fail(client)
    before = [(master.streams, master.lists, master.timelines) for master in cluster.masters]
    for n in range(MANY):
        calls += map(asyncio.ensure_future, (client.history("ada"), client.list("ada"), client.user(f"u{n}").login()))
    await some_health_checks(cluster)
    assert [(master.streams, master.lists, master.timelines) for master in cluster.masters] == before
    refuse(cluster, "")
    await asyncio.gather(*calls)


async def test_a_new_call_does_not_wait_for_the_long_pause_of_a_crowd(
    cluster: Cluster, client: Client, session: Session
) -> None:
    refuse(cluster)
    with pytest.raises(Unreachable):
        await client.list("ada")
    await until_long_pause(cluster)
    refuse(cluster, "")
    with takes(0):
        await client.list("ada")


async def test_a_new_route_ends_the_long_pause_of_a_crowd(cluster: Cluster, client: Client, session: Session) -> None:
    await fail_after_sending(cluster, client, [session])
    await until_long_pause(cluster)
    refuse(cluster, "")
    cluster.elect()
    with takes(0):
        await until(lambda: cluster.posted == ["failed"])


@pytest.mark.parametrize("sign", ["a late write", "a late read", "a late opening", "a new leader"])
async def test_timelines_leave_a_cut_off_master_that_sends_heartbeats(
    cluster: Cluster, client: Client, sign: str
) -> None:
    cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"))
    async with AsyncExitStack() as stack:
        timeline = await stack.enter_async_context(client.timeline("bob"))
        cluster.leader.has_quorum.clear()
        cluster.write(Post("ada", ("during the cut",)))
        if sign == "a late write":
            await client.session().login("ada")
        elif sign == "a late read":
            await client.list("ada")
        elif sign == "a late opening":
            await client.history("ada")
        else:
            cluster.elect()
        assert (await timeline.get(60)).text == "during the cut"


async def test_a_timeline_leaves_a_deposed_leader_whose_earlier_answer_to_a_health_check_arrives_late(
    cluster: Cluster,
) -> None:
    is_delayed, arrives = asyncio.Event(), asyncio.Event()

    async def delay_answer(_master: Master, _context: Context, serve: Serve) -> bytes:
        answer = await serve()
        is_delayed.set()
        await arrives.wait()
        return answer

    cluster.around["GetUsers"] = delay_answer
    async with Client(cluster.router_addresses) as client:
        await cluster.met_by(client)
        cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"))
        async with client.timeline("bob") as timeline:
            client._pool.connected()[0].check_health()
            await is_delayed.wait()
            cluster.leader.refusing = "no contact with a leader"
            cluster.elect()
            await until(lambda: client.route.term == cluster.term)
            arrives.set()
            await until(lambda: cluster.leader.shared_timelines)
            cluster.write(Post("ada", ("during the cut",)))
            assert (await timeline.get(60)).text == "during the cut"


async def test_nothing_moves_while_no_master_answers(cluster: Cluster, client: Client) -> None:
    cluster.write(Login("ada"))
    for master in cluster.masters:
        master.has_quorum.clear()
    reading = asyncio.ensure_future(client.list("ada"))
    spare = client._pool.connected()[1]
    await until(lambda: not spare.ready)  # a long list may be on its way on the other link, so that one stays
    assert cluster.leader.lists == max(master.lists for master in cluster.masters) == 1  # the others may have a hedge
    cluster.leader.has_quorum.set()
    await reading


async def test_a_connection_that_stays_silent_is_replaced(cluster: Cluster, client: Client, session: Session) -> None:
    link, timeout_seconds = client._pool.connected()[0], Limits().try_seconds
    cluster.leader.hang()
    link.check_health()
    with takes(timeout_seconds + timing.SILENT_LINK_SECONDS, 2 * timeout_seconds + timing.SILENT_LINK_SECONDS):
        await until(lambda: not link.ready)
    await until(lambda: cluster.leader.address in client.connected)


async def test_a_master_that_is_full_of_timelines_keeps_its_other_work(
    cluster: Cluster, client: Client, session: Session
) -> None:
    async with client.timeline("ada"):
        cluster.leader.be_full()
        await client.history("ada")
        await session.login("ada")
        assert (session._writes.master, cluster.leader.shared_timelines) == (cluster.leader.address, 1)


async def test_calls_that_have_waited_go_on_in_the_same_turn_of_the_loop(
    cluster: Cluster, client: Client, session: Session
) -> None:
    """A turn of a busy program takes milliseconds. With a turn for each call, the last ones miss their deadlines."""
    refuse(cluster)
    first = asyncio.ensure_future(client.list("ada"))
    await all_links_fail(client)
    waiting = client._waits.waiting("a list")
    picks = [asyncio.ensure_future(client._picker.pick_for_read(Work.READ, waiting)) for _ in range(MANY)]
    await some_health_checks(cluster)
    first.cancel()  # the next one takes its place
    refuse(cluster, "")
    await picks[1]
    assert all(pick.done() for pick in picks)


async def test_one_late_response_does_not_double_a_timeout_that_an_outage_has_raised() -> None:
    is_silent, seconds = asyncio.Event(), timing.MAX_ANSWER_SECONDS
    tasks = Tasks(pytest.fail)
    watchdog = Watchdog(AsyncMock(), tasks, asyncio.Event().wait, is_silent.set, 0.2, lambda: seconds, lambda: 0.0)
    with closing(watchdog):
        watchdog.check_health()
        await asyncio.sleep(0.1)
        watchdog.note_answer()
        with takes(seconds, seconds + 1):
            await is_silent.wait()


async def test_a_client_that_wakes_up_over_a_second_late_blames_no_master_even_with_a_long_timeout() -> None:
    loop = asyncio.get_running_loop()
    loop.call_later(0.1, (answered := loop.create_future()).set_result, None)
    await excuse_own_delay(AsyncMock(), answered, due=loop.time() - 1.3, timeout_seconds=8)
    assert answered.done()
