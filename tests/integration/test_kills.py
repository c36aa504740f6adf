"""SIGKILL of each kind of process, while a client posts and another one reads."""

import asyncio
import os
import signal
from functools import partial
from pathlib import Path

import pytest

from tests.integration.course_clients import SNS, Stream, User
from tests.integration.stub_traffic import stub_traffic
from tests.integration.traffic import Traffic
from tinysns.cli import why
from tinysns.domain import pace
from tinysns.local.local_cluster import LocalCluster, until

pytestmark = pytest.mark.cluster

# A hung master is killed soon, but not one that a busy machine keeps waiting for a moment.
CLUSTER = {"settings": {"slave": {"silence_seconds": 4.0}}}


@pytest.mark.tier("main")
async def test_kills_of_the_leader_lose_and_duplicate_nothing(service: LocalCluster) -> None:
    async with Traffic(service) as traffic:
        for _ in range(3):
            await traffic.goes_on()
            leader = await service.leader()
            before = await service.master_status(leader)
            service.kill_master(leader)
            await traffic.goes_on()
            new_leader = await service.leader()
            after = await service.master_status(leader)
            leading = await service.master_status(new_leader)
            assert after.pid != before.pid
            assert after.incarnation == before.incarnation + 1
            assert leading.term > before.term


@pytest.mark.tier("main")
async def test_kills_of_any_master_fail_no_call_of_a_generated_stub(service: LocalCluster) -> None:
    async with stub_traffic(service) as traffic:
        for kills_leader in (True, False, True):
            leader = await service.leader()
            service.kill_master(next(name for name in service.names if (name == leader) == kills_leader))
            await traffic.goes_on()


async def test_a_second_kill_in_the_pause_of_a_failover_loses_nothing(service: LocalCluster) -> None:
    async with Traffic(service) as traffic:
        await traffic.goes_on()
        first = await service.leader()
        others = [name for name in ("h2", "h3", "h4") if name != first]  # in the order of succession
        service.kill_master(first)
        await asyncio.sleep(pace.FAILOVER_SECONDS / 2)
        service.kill_master(others[0])
        await traffic.goes_on()
        await service.ready()


async def test_the_host_of_the_router_is_last_in_the_succession(service: LocalCluster) -> None:
    """On a busy machine any voter can win, so native/sim/tests/rules/elections.rs tests the elections."""
    for name in service.names:
        listed = (await service.master_status(name, 60)).listed
        assert [(member.name, member.node) for member in listed] == [("h2", 2), ("h3", 3), ("h4", 4), ("h1", 1)]


def test_each_process_has_its_name_and_a_master_has_no_child(service: LocalCluster) -> None:
    master = service.master_pid("h1")
    for role, pid in {"master": master, "slave": service.pid("h1"), "router": service.pid("router")}.items():
        assert Path(f"/proc/{pid}/comm").read_text() == f"tinysns-{role}\n"
    assert Path(f"/proc/{master}/task/{master}/children").read_text() == ""


async def test_each_host_knows_the_new_leader_and_the_reason(service: LocalCluster) -> None:
    dead = await service.leader()
    service.kill_master(dead)
    leader = await service.leader()
    told: dict[str, str] = {}

    async def has_logged_election(name: str) -> bool:  # a master logs it after a pause
        told.clear()
        told.update(why.lines(await asyncio.to_thread(why.look, service.folder / name)))
        return "lacks this election" not in told.get("because", "")

    for name in service.names:
        await until(partial(has_logged_election, name), f"{name} logs the election")
        assert told["leads"].startswith(f"{leader} since ")
        if name == dead:
            assert "killed by SIGKILL" in told["master"]
        else:
            assert told["because"].startswith(f"leader {dead} of term ")


async def test_kills_of_standbys_are_not_an_outage(service: LocalCluster) -> None:
    async with Traffic(service) as traffic:
        leader = await service.leader()
        term = (await service.master_status(leader)).term
        for name in service.names:
            if name != leader:
                await traffic.goes_on(1)
                service.kill_master(name)
                await traffic.goes_on()
                await service.leader()
        assert (await service.master_status(leader)).term == term


@pytest.mark.tier("main")
async def test_a_master_survives_its_slave_and_the_next_slave_restarts_it(service: LocalCluster) -> None:
    async with Traffic(service) as traffic:
        leader = await service.leader()
        before = await service.master_status(leader)
        service.kill(leader)
        await traffic.goes_on()
        service.revive(leader)
        await traffic.goes_on()
        after = await service.master_status(leader)
        assert (after.pid, after.incarnation, after.term) == (before.pid, before.incarnation, before.term)
        service.kill_master(leader)

        async def restarted() -> bool:
            status = await service.master_status(leader)
            return status is not None and status.incarnation == before.incarnation + 1 and status.serving

        await until(restarted, "the new slave restarts the master that it had adopted")


@pytest.mark.tier("main")
async def test_the_death_of_the_router_is_not_noticed_by_connected_clients(service: LocalCluster) -> None:
    async with Traffic(service) as traffic:
        await traffic.goes_on()
        service.kill("router")
        await traffic.goes_on(100)
        service.kill_master(await service.leader())  # not even with a failover meanwhile
        await traffic.goes_on(100)
        service.revive("router")
        await traffic.goes_on()
        async with service.client() as newcomer:
            assert traffic.author in (await newcomer.list(traffic.follower)).following


@pytest.mark.parametrize("of", ["the leader", "a standby"])
async def test_a_hung_master_is_replaced(service: LocalCluster, of: str) -> None:
    async with Traffic(service) as traffic:
        leader = await service.leader()
        hung = leader if of == "the leader" else next(n for n in service.names if n != leader)
        pid = service.master_pid(hung)
        os.kill(pid, signal.SIGSTOP)
        await traffic.goes_on(100)

        async def replaced() -> bool:
            status = await service.master_status(hung)
            return status is not None and status.pid != pid and status.serving

        await until(replaced, "the hung master was killed and replaced")
        await traffic.goes_on()


async def test_an_orderly_stop_takes_the_master_along_and_hands_leadership_over(service: LocalCluster) -> None:
    async with Traffic(service) as traffic:
        leader = await service.leader()
        pid = service.master_pid(leader)
        status = await asyncio.to_thread(service.stop_slave, leader)
        assert status == 0
        with pytest.raises(ProcessLookupError):
            os.kill(pid, 0)
        await traffic.goes_on()
        service.revive(leader)
        await service.leader()


@pytest.mark.tier("main")
async def test_a_killed_quorum_comes_back_by_itself_with_everything(service: LocalCluster) -> None:
    async with Traffic(service) as traffic:
        await traffic.goes_on()
        for name in service.names:
            service.kill_master(name)
        await traffic.goes_on()


async def type_until_it_ends(stream: Stream) -> None:
    while True:
        await stream.type("x" * 1000)


@pytest.mark.parametrize("leads", [True, False])
async def test_a_master_that_is_asked_to_stop_stores_what_it_has_read_on_its_own_port(
    service: LocalCluster, leads: bool
) -> None:
    """Clients of the course look at no status."""
    leader = await service.leader()
    name = leader if leads else next(other for other in service.names if other != leader)
    pid, log = service.master_pid(name), service.folder / f"{name}.log"
    said = log.stat().st_size
    author = User(SNS, service.masters[name], f"stopped-{leads}")
    try:
        await author.login()
        async with author.timeline() as stream:
            await stream.type(*["x" * 1000] * 500)  # more than is under way at once: it is read and stored
            typing = asyncio.create_task(type_until_it_ends(stream))
            os.kill(pid, signal.SIGTERM)
            await stream.failure()
            await asyncio.wait([typing])
    finally:
        await author.close()

    async def ended() -> bool:
        return f"the master (pid {pid}) has ended" in log.read_text()

    await until(ended, "its slave says that it has ended")
    assert "may be missing" not in log.read_bytes()[said:].decode()
