"""`on_wait` gets one notice when a wait becomes long, and one when it ends."""

import asyncio
import time
from contextlib import aclosing
from dataclasses import replace

import pytest

from tests.client.double import Cluster
from tests.waiting import fast_forward, until
from tinysns.client import Client, Indefinite, Limits, Wait
from tinysns.client.waits import Waits
from tinysns.domain.writes import Follow, Login, Post

LIMITS = Limits(deadline_seconds=60.0, try_seconds=0.05, connect_seconds=60.0, notice_seconds=1.0)


async def test_an_outage_causes_one_notice_at_its_start_and_one_at_its_end() -> None:
    told: list[Wait] = []
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=LIMITS, on_wait=told.append) as client:
        session = client.session()
        await session.login("ada")
        async with aclosing(client.timeline_batches("ada", heartbeat_ms=50)) as batches:
            await anext(batches)
            told.clear()  # a busy machine may have been slow until here
            await cluster.kill_masters()
            waiting = [asyncio.ensure_future(w) for w in (session.login("ada"), client.list("ada"), anext(batches))]
            await until(lambda: told)
            assert not any(future.done() for future in waiting), "it is told while they wait"
            await cluster.start_masters()
            await asyncio.gather(*waiting)
    begun, over = told
    assert not begun.over
    assert begun.seconds >= LIMITS.notice_seconds
    assert over.over
    assert over.seconds >= begun.seconds


@pytest.mark.parametrize(("more_seconds", "are_over"), [(900, [False, True]), (1100, [False, True, False, True])])
async def test_a_younger_wait_gets_the_whole_time_again_after_a_notice(more_seconds: int, are_over: list[bool]) -> None:
    told: list[Wait] = []
    waits, loop = Waits(told.append, 1000.0), asyncio.get_running_loop()

    async def let_pass(seconds: float) -> None:
        end = loop.time() + seconds
        await fast_forward(lambda: loop.time() >= end, seconds)

    with (older := waits.waiting("a list")):
        await let_pass(500)
        with waits.waiting("a write"):
            await let_pass(600)
            older.end()
            await let_pass(more_seconds)
    assert [wait.over for wait in told] == are_over


async def test_a_failover_causes_no_notice() -> None:
    told: list[Wait] = []
    # A failover that waited for any timeout would be told, one on a busy machine is not.
    limits = Limits(deadline_seconds=120.0, try_seconds=120.0, connect_seconds=60.0, notice_seconds=60.0)
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=limits, on_wait=told.append) as client:
        session = client.session()
        await session.login("ada")
        await cluster.leader.kill()
        await session.login("ada")
        assert not told


async def test_idle_timelines_sessions_and_consumers_cause_no_notice() -> None:
    told: list[Wait] = []
    limits = replace(LIMITS, try_seconds=60.0)  # a timeline that leaves a late master does wait
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=limits, on_wait=told.append) as client:
        session = client.session()
        await session.login("ada")
        async with aclosing(client.timeline_batches("ada", heartbeat_ms=50)) as batches:
            await anext(batches)
            told.clear()  # a busy machine may have been slow until here
            await asyncio.sleep(1.2 * LIMITS.notice_seconds)  # the consumer thinks
            longest_seconds = 0.0
            for _ in range(25):  # and then waits for longer than that in all
                begun = time.monotonic()
                await anext(batches)
                longest_seconds = max(longest_seconds, time.monotonic() - begun)
        assert not told or longest_seconds >= LIMITS.notice_seconds, "told, though this machine did not stand still"


async def test_a_call_that_gives_up_waits_no_longer() -> None:
    told: list[Wait] = []
    limits = Limits(deadline_seconds=60.0, try_seconds=0.1, connect_seconds=60.0, notice_seconds=30.0)
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=limits, on_wait=told.append) as client:
        session = client.session()
        await session.login("ada")
        cluster.hang_masters()
        writing = asyncio.create_task(session.login("ada"))
        await fast_forward(writing.done, limits.deadline_seconds + 1)
        assert isinstance(writing.exception(), Indefinite)
        assert [w.over for w in told] == [False, True]
        assert "does not answer" in told[0].reason


@pytest.mark.parametrize("has_on_wait", [False, True])
async def test_an_outage_logs_one_warning_unless_the_program_takes_notices(
    has_on_wait: bool, caplog: pytest.LogCaptureFixture
) -> None:
    told: list[Wait] = []
    on_wait = told.append if has_on_wait else None
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=LIMITS, on_wait=on_wait) as client:
        await cluster.kill_masters()
        await until(lambda: not client.connected)
        caplog.clear()  # a busy machine may have been slow until here
        reading = [asyncio.ensure_future(anext(client.timeline_batches("ada"))) for _ in range(100)]
        loop = asyncio.get_running_loop()
        end = loop.time() + 20
        await fast_forward(lambda: loop.time() > end, 20)
        for future in reading:
            future.cancel()
        await asyncio.wait(reading)
    warnings = [record.getMessage() for record in caplog.records if record.name == "tinysns.client"]
    assert len(warnings) == (0 if has_on_wait else 1)
    assert all("'ada'" in warning and cluster.masters[0].address in warning for warning in warnings)


def test_a_second_try_to_connect_gets_notices_on_its_own_loop() -> None:
    told: list[Wait] = []
    waits = Waits(told.append, 30.0)

    async def wait(notices: int) -> None:
        with waits.waiting("the connection"):
            await fast_forward(lambda: len(told) == notices, 60)

    asyncio.run(wait(0))
    asyncio.run(wait(1))


async def test_an_error_in_on_wait_is_logged_and_ends_nothing(caplog: pytest.LogCaptureFixture) -> None:
    told: list[Wait] = []

    def on_wait(wait: Wait) -> None:
        told.append(wait)
        if wait.over:
            raise BrokenPipeError

    limits = Limits(deadline_seconds=60.0, connect_seconds=60.0, notice_seconds=0.2)
    async with Cluster() as cluster, Client(cluster.router_addresses, limits=limits, on_wait=on_wait) as client:
        cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"))
        async with client.timeline("bob") as timeline:
            await cluster.kill_masters()
            await until(lambda: told and not told[-1].over)
            await cluster.start_masters()
            cluster.write(Post("ada", ("hello",)))
            assert (await anext(timeline)).text == "hello"
    assert "BrokenPipeError" in caplog.text
