"""`on_wait` gets one notice when a wait becomes long, and one when it ends."""

import asyncio
from contextlib import aclosing

import pytest

from tests.client.double import Cluster
from tests.client.virtual_time import VirtualLoop, now, takes
from tests.waiting import until
from tinysns.client import Client, Indefinite, Limits, Wait
from tinysns.client.low_level import timeline_batches
from tinysns.client.waits import Waits
from tinysns.domain.writes import Follow, Login, Post


async def test_an_outage_causes_one_notice_at_its_start_and_one_at_its_end() -> None:
    told: list[Wait] = []
    async with Cluster() as cluster, Client(cluster.router_addresses, on_wait=told.append) as client:
        session = client.session()
        await session.login("ada")
        async with aclosing(timeline_batches(client, "ada", heartbeat_ms=50)) as batches:
            await anext(batches)
            await cluster.kill_masters()
            began = now()
            waiting = [asyncio.ensure_future(w) for w in (session.login("ada"), client.list("ada"), anext(batches))]
            with takes(1):
                await until(lambda: told)
            await cluster.start_masters()
            await asyncio.gather(*waiting)
            waited_seconds = now() - began
    assert [wait.over for wait in told] == [False, True]
    assert [wait.seconds for wait in told] == pytest.approx([1, waited_seconds], abs=0.06)  # one heartbeat


@pytest.mark.parametrize(("more_seconds", "are_over"), [(0.99, [False, True]), (1.01, [False, True, False, True])])
async def test_a_younger_wait_gets_the_whole_time_again_after_a_notice(
    more_seconds: float, are_over: list[bool]
) -> None:
    told: list[Wait] = []
    waits = Waits(told.append, Limits().notice_seconds)
    with (older := waits.waiting("a list")):
        await asyncio.sleep(0.5)
        with waits.waiting("a write"):
            await asyncio.sleep(0.6)
            older.end()
            await asyncio.sleep(more_seconds)
    assert [wait.over for wait in told] == are_over


@pytest.mark.parametrize("how", ["kill", "hang"])
async def test_a_failover_causes_no_notice(how: str) -> None:
    told: list[Wait] = []
    async with Cluster() as cluster, Client(cluster.router_addresses, on_wait=told.append) as client:
        session = client.session()
        await session.login("ada")
        async with client.timeline("ada") as timeline:
            await cluster.leader.kill() if how == "kill" else cluster.leader.hang()
            await asyncio.gather(session.login("ada"), timeline.get(5))
    assert not told


async def test_idle_timelines_sessions_and_consumers_cause_no_notice() -> None:
    told: list[Wait] = []
    async with Cluster() as cluster, Client(cluster.router_addresses, on_wait=told.append) as client:
        await client.session().login("ada")
        async with aclosing(timeline_batches(client, "ada", heartbeat_ms=200)) as batches:
            await anext(batches)
            await asyncio.sleep(5)  # the consumer thinks
            for _ in range(50):  # and then waits for longer than that in all
                await anext(batches)
    assert not told


async def test_a_call_that_gives_up_waits_no_longer() -> None:
    told: list[Wait] = []
    async with Cluster() as cluster, Client(cluster.router_addresses, on_wait=told.append) as client:
        session = client.session()
        await session.login("ada")
        cluster.hang_masters()
        with pytest.raises(Indefinite), takes(10):
            await session.login("ada")
        await asyncio.sleep(0)
        assert [w.over for w in told] == [False, True]
        assert "does not answer" in told[0].reason


@pytest.mark.parametrize("has_on_wait", [False, True])
async def test_an_outage_logs_one_warning_unless_the_program_takes_notices(
    has_on_wait: bool, caplog: pytest.LogCaptureFixture
) -> None:
    told: list[Wait] = []
    on_wait = told.append if has_on_wait else None
    async with Cluster() as cluster, Client(cluster.router_addresses, on_wait=on_wait) as client:
        await cluster.kill_masters()
        await until(lambda: not client.connected)
        reading = [asyncio.ensure_future(anext(timeline_batches(client, "ada"))) for _ in range(100)]
        await asyncio.sleep(20)
        for future in reading:
            future.cancel()
        await asyncio.wait(reading)
    warnings = [record.getMessage() for record in caplog.records if record.name == "tinysns.client"]
    assert len(warnings) == (0 if has_on_wait else 1)
    assert all("'ada' has waited for 5 s" in warning and cluster.masters[0].address in warning for warning in warnings)


def test_a_second_try_to_connect_gets_notices_on_its_own_loop() -> None:
    told: list[Wait] = []
    waits = Waits(told.append, Limits().notice_seconds)

    async def wait(seconds: float) -> None:
        with waits.waiting("the connection"):
            await asyncio.sleep(seconds)

    for seconds in (0.5, 1.5):
        with asyncio.Runner(loop_factory=VirtualLoop) as runner:
            runner.run(wait(seconds))
    assert [wait.over for wait in told] == [False, True]


async def test_an_error_in_on_wait_is_logged_and_ends_nothing(caplog: pytest.LogCaptureFixture) -> None:
    told: list[Wait] = []

    def on_wait(wait: Wait) -> None:
        told.append(wait)
        if wait.over:
            raise BrokenPipeError

    async with Cluster() as cluster, Client(cluster.router_addresses, on_wait=on_wait) as client:
        cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"))
        async with client.timeline("bob") as timeline:
            await cluster.kill_masters()
            await until(lambda: told and not told[-1].over)
            await cluster.start_masters()
            cluster.write(Post("ada", ("hello",)))
            assert (await anext(timeline)).text == "hello"
    assert "BrokenPipeError" in caplog.text
