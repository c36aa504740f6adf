"""Members together: elections, failover, retries, snapshots, failing disks."""

import asyncio
import logging
import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.replication.bad_disks import SmallDisk, small_disk
from tests.replication.cluster import Member, running
from tests.replication.faults import hanging_database
from tests.waiting import until
from tinysns.domain import pace
from tinysns.domain.events import Elected
from tinysns.domain.names import MAX_BATCH_BYTES, MAX_BATCH_POSTS, MAX_NAME_CHARACTERS
from tinysns.domain.writes import Follow, Login, Outcome, Post, check_write
from tinysns.replication import applier, replica
from tinysns.replication.interface import NotServing, Overloaded
from tinysns.storage.schema import connect


@pytest.mark.parametrize("size", [3, 4])
async def test_writes_at_any_member_are_applied_at_all(tmp_path: Path, size: int) -> None:
    async with running(tmp_path, size) as cluster:
        await cluster.settled()
        for node, member in cluster.members.items():
            answer = await member.write(session=node, number=1, write=Login(f"user{node}"))
            assert answer.outcome is Outcome.DONE
        await cluster.equal()


async def test_a_write_that_was_answered_is_seen_by_a_read_at_any_other_member(tmp_path: Path) -> None:
    async with running(tmp_path) as cluster:
        await cluster.settled()
        for number in range(1, 20):
            writer, queried = cluster.members[number % 3 + 1], cluster.members[(number + 1) % 3 + 1]
            answer = await writer.write(9, number, Login(f"user{number}"))
            await asyncio.wait_for(queried.replica.read_barrier(), 60)
            assert queried.replica.applied_index >= answer.position >> 16


@pytest.mark.parametrize("size", [3, 4])
async def test_a_killed_leader_is_replaced_and_waiting_writes_are_answered_once(tmp_path: Path, size: int) -> None:
    async with running(tmp_path, size) as cluster:
        leader = await cluster.settled()
        other = next(m for m in cluster.alive if m is not leader)
        await other.write(5, 1, Login("ann"))
        writes = [asyncio.ensure_future(other.write(5, n, Post("ann", (f"post {n}",)))) for n in range(2, 60)]
        await asyncio.sleep(0.002)
        await leader.kill()
        answers = await asyncio.gather(*writes)
        assert {a.outcome for a in answers} == {Outcome.DONE}
        positions = [a.position for a in answers]
        assert positions == sorted(set(positions))
        again = [await other.write(5, n, Post("ann", (f"post {n}",))) for n in range(2, 60)]
        assert [a.position for a in again] == positions
        await leader.start()
        await cluster.settled()
        await cluster.equal()


def without_timers(member: Member) -> dict[str, float]:
    """Let only events start a campaign, so that votes cannot split. native/sim tests elections with all timers.

    The cluster needs one timeout for its first leader. Only the first incarnation of member 1 has it.
    """
    never = dict.fromkeys(("election_per_rank", "silence"), 600_000.0)
    if (member.node, member.incarnation) == (1, 1):
        return never
    return never | dict.fromkeys(("election", "suspect", "succession"), 600_000.0)


async def fail_over(leader: Member, caplog: pytest.LogCaptureFixture) -> list[Elected]:
    """Kill the leader, and check that the one campaign after its loss wins the next term. Return what was logged."""
    cluster, term = leader.cluster, leader.replica.view.term

    def elections() -> list[Elected]:
        events = (record.msg for record in caplog.records)
        return [event for event in events if isinstance(event, Elected) and event.term > term]

    caplog.clear()
    with caplog.at_level(logging.INFO):
        await leader.kill()
        await until(lambda: len(elections()) >= len(cluster.alive), "all survivors have logged the new leader")
    for member in cluster.alive:
        await member.write(session=10 * term + member.node, number=1, write=Login("ann"))
    campaigns = [election for election in elections() if election.lost_term == term and election.asked_ms]
    assert [(campaign.here, campaign.term) for campaign in campaigns] == [(True, term + 1)], elections()
    return elections()


async def test_fast_failover_does_not_wait_for_the_election_timeout(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with running(tmp_path, 4, durations_ms=without_timers, election_ms=4000) as cluster:
        for _ in range(4):
            leader = await cluster.settled()
            await fail_over(leader, caplog)
            await leader.start()


async def test_a_member_that_fell_silent_is_not_waited_for(tmp_path: Path) -> None:
    async with running(tmp_path, with_network=True) as cluster:
        leader = await cluster.settled()
        leader.set_patience(False)
        cluster.network.isolate(leader.node)  # a network that drops all data
        await until(lambda: any(m.replica.view.leads for m in cluster.alive if m is not leader), "a leader besides it")
        other = next(m for m in cluster.alive if m is not leader)
        await other.write(3, 1, Login("ann"))
        with pytest.raises((NotServing, TimeoutError)):
            await leader.write(4, 1, Login("bob"), seconds=2.0)
        cluster.network.heal(leader.node)
        await cluster.settled()
        await cluster.equal()


async def test_a_survivor_learns_of_the_death_from_the_others(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    async with running(tmp_path, 4, with_network=True, durations_ms=without_timers, election_ms=4000) as cluster:
        leader = await cluster.settled()
        await leader.write(3, 1, Login("ann"))
        slow = next(m for m in cluster.alive if m is not leader)
        cluster.network.mute(slow.node, leader.node)
        assert any("other members" in election.why for election in await fail_over(leader, caplog))


async def test_one_broken_link_does_not_depose_a_healthy_leader(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    # The links pass through this process. If it waits for the processor, all of them are silent.
    async with running(tmp_path, with_network=True, election_ms=4000) as cluster:
        leader = await cluster.settled()
        term = leader.replica.view.term
        follower = next(m for m in cluster.alive if m is not leader)
        link = (follower.node, leader.node)
        for _ in range(5):
            before = cluster.network.connections(*link)
            cluster.network.drop(*link)
            await until(lambda before=before: cluster.network.connections(*link) > before, "a new connection")
            await cluster.settled()
        assert leader.replica.view.leads
        assert leader.replica.view.term == term
    elections = [record.msg for record in caplog.records if isinstance(record.msg, Elected)]
    assert [e for e in elections if e.lost_term == e.term] == [], "a leader that is back was not elected"


async def test_commands_that_are_lost_on_the_way_are_submitted_again(tmp_path: Path) -> None:
    async with running(tmp_path, with_network=True) as cluster:
        leader = await cluster.settled()
        other = next(m for m in cluster.alive if m is not leader)
        await other.write(5, 1, Login("ann"))
        writes = [asyncio.ensure_future(other.write(5, n, Post("ann", (str(n),)))) for n in range(2, 50)]
        for _ in range(3):
            await asyncio.sleep(0.005)
            cluster.network.drop(other.node, leader.node)
        answers = await asyncio.gather(*writes)
        assert {a.outcome for a in answers} == {Outcome.DONE}
        assert [a.position for a in answers] == sorted(a.position for a in answers)


async def test_the_largest_batch_is_accepted_and_a_larger_one_is_refused_at_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A command that the native member does not take would keep all others of its turn waiting for ever."""
    largest = Post("a" * MAX_NAME_CHARACTERS, ("x" * (MAX_BATCH_BYTES // MAX_BATCH_POSTS),) * MAX_BATCH_POSTS)
    check_write(largest)
    async with running(tmp_path, 1) as cluster:
        leader = await cluster.settled()
        await leader.write(5, 1, Login(largest.author))
        monkeypatch.setattr(replica, "MAX_PENDING_BYTES", 3 << 19)  # one and a half of them
        first, second = (asyncio.ensure_future(leader.write(n, 1, largest, seconds=60)) for n in (6, 7))
        with pytest.raises(Overloaded, match="too many writes are pending"):
            await second
        assert (await first).outcome is Outcome.DONE
        assert (await leader.write(7, 1, largest, seconds=60)).outcome is Outcome.DONE


async def test_a_write_held_by_an_isolated_member_is_not_repeated_after_expiry(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in (("TICK_SECONDS", 0.2), ("KEPT_TICKS", 2), ("TICKS_PER_EXPIRY", 1)):
        monkeypatch.setattr(f"tinysns.storage.ticks.{name}", value)
    async with running(tmp_path, with_network=True) as cluster:
        leader = await cluster.lead(1)
        await leader.write(4, 1, Login("ann"))
        away, post = cluster.members[3], Post("ann", ("only once",))
        await until(lambda: away.replica.applied_index == leader.replica.applied_index, "all are equal")
        await cluster.settled()
        away.set_patience(False)
        cluster.network.isolate(away.node)
        held = asyncio.ensure_future(away.write(5, 1, post, seconds=60))
        await leader.write(5, 1, post)
        began, last_tick = time.monotonic(), leader.state.last_tick
        await until(lambda: leader.state.last_tick > last_tick + 3, "the session has expired")
        assert time.monotonic() - began > 0.39, "three members propose ticks, but those keep their distance"
        with pytest.raises(NotServing):
            await held
        away.set_patience(True)
        cluster.network.heal(away.node)
        await cluster.settled()
        assert (await away.write(5, 2, Login("ann"))).outcome is Outcome.SESSION_EXPIRED  # behind all that it held
        monkeypatch.setattr("tinysns.storage.ticks.TICK_SECONDS", 3600)
        await cluster.equal()
        with connect(leader.state.database(), read_only=True) as database:
            assert database.execute("SELECT text FROM posts").fetchall() == [("only once",)]


async def test_a_member_that_is_too_far_behind_gets_a_snapshot(tmp_path: Path) -> None:
    async with running(tmp_path, 3, compact_every_entries=50, keep_entries=5, election_ms=4000) as cluster:
        leader = await cluster.settled()
        absent = next(m for m in cluster.alive if m is not leader)
        await leader.write(5, 1, Login("ann"))
        await absent.kill()
        for n in range(2, 200):
            await leader.write(5, n, Post("ann", (f"post {n}",)))
        await cluster.equal()  # so that each snapshot has all entries, and the first one is enough
        await until(lambda: all(m.replica.status().first > 10 for m in cluster.alive), "the logs are shorter")
        await absent.start()
        await cluster.settled()
        await until(lambda: absent.replica.applied_index == leader.replica.applied_index, "the absent one caught up")
        assert absent.replica.snapshots_installed == 1
        await cluster.equal()
        await absent.write(6, 1, Follow("ann", "ann"))
        await absent.kill()  # and it starts again from what was installed
        await absent.start()
        await cluster.settled()
        await cluster.equal()


async def test_a_log_of_large_entries_is_cut_long_before_it_has_many(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(applier, "CHECKPOINT_SECONDS", 0.05)
    monkeypatch.setattr(applier, "MAX_LOG_BYTES", 1 << 20)
    async with running(tmp_path, 1) as cluster:
        leader = await cluster.settled()
        await leader.write(5, 1, Login("ann"))
        assert cluster.limits.compact_every_entries > 100
        for number in range(2, 42):
            await leader.write(5, number, Post("ann", ("x" * 60_000,)))
        await until(lambda: leader.replica.status().first > 10, "the log is shorter")


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[SmallDisk]:
    """Of the log of node 1."""
    mounted_at = tmp_path / "h1/disk"
    mounted_at.mkdir(parents=True)
    with small_disk(tmp_path, mounted_at) as disk:
        yield disk


@pytest.mark.root
async def test_a_leader_whose_disk_stalls_hands_over_and_comes_back(tmp_path: Path, disk: SmallDisk) -> None:
    async with running(tmp_path, logs={1: tmp_path / "h1/disk/log"}, disk_stall_ms=1000, election_ms=1500) as cluster:
        leader = await cluster.lead(1)
        await leader.write(5, 1, Login("ann"))
        with disk.frozen():
            pending = asyncio.ensure_future(leader.write(5, 2, Login("bob")))
            await until(lambda: cluster.leader is not leader and cluster.leader is not None, "another one leads")
            with pytest.raises(NotServing, match=re.escape(str(tmp_path / "h1"))):  # it may count as slow at first
                await pending
            await until(lambda: leader.replica.problem.endswith("has not returned"), "the member reports the stall")
            other = await until(lambda: cluster.leader, "a member leads")
            assert (await other.write(5, 2, Login("bob"))).outcome in (Outcome.DONE, Outcome.WELCOME_BACK)
            with pytest.raises(NotServing, match=r"has not returned$"):
                await leader.write(6, 1, Login("cid"))
        await cluster.settled()
        await cluster.equal()


@pytest.mark.root
async def test_a_member_with_a_nearly_full_disk_gives_leadership_back(tmp_path: Path, disk: SmallDisk) -> None:
    async with running(tmp_path, logs={1: tmp_path / "h1/disk/log"}, reserve_bytes=40 << 20) as cluster:
        leader = await cluster.lead(1)
        with disk.filled(but_bytes=30 << 20):
            await until(lambda: cluster.leader not in (leader, None), "another member leads")
            await until(lambda: "nearly full" in leader.replica.problem, "the leader reports the reason")
            with pytest.raises(NotServing, match="nearly full"):
                await leader.write(5, 1, Login("ann"))
            await cluster.members[2].write(5, 1, Login("ann"))
            await asyncio.wait_for(leader.replica.read_barrier(), 60)
        await until(lambda: not leader.replica.problem, "there is room again")
        await leader.write(5, 2, Login("bob"))


@pytest.mark.seconds
async def test_a_leader_whose_database_hangs_steps_aside_and_comes_back(tmp_path: Path) -> None:
    async with running(tmp_path, disk_stall_ms=1000) as cluster:
        slow = await cluster.settled()
        with hanging_database(slow):
            with pytest.raises(NotServing, match="slower than the others: it updates its database late"):
                await slow.write(5, 1, Login("ann"))
            await until(lambda: cluster.leader not in (slow, None), "another member leads")
            assert slow.node in cluster.leader.replica.lost_peers, "routers learn of it, even if its Python hangs"
            assert slow.node in cluster.leader.replica.connected
            await until(lambda: slow.replica.is_aside, "its status says that it still votes")
        await until(lambda: not slow.replica.problem, "it keeps pace again")
        await cluster.equal()


async def test_leadership_is_transferred_on_request(tmp_path: Path) -> None:
    async with running(tmp_path, 4) as cluster:
        leader = await cluster.settled()
        view = await leader.replica.transfer_leadership(60.0)
        assert view.leader not in (0, leader.node)
        await cluster.settled()


async def test_members_of_another_cluster_are_refused(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    async with running(tmp_path) as cluster:
        await cluster.settled()
        member = cluster.members[1]
        await member.kill()
        await until(lambda: not any(1 in m.replica.connected for m in cluster.alive), "its links have ended")
        await member.start(cluster_id="another")
        await until(lambda: caplog.text.count("it belongs to cluster 'another'") >= 2, "both others have refused it")
        assert not any(1 in m.replica.connected for m in cluster.alive if m is not member)
        await member.kill()
        await member.start()
        await cluster.settled()


async def test_without_a_quorum_a_member_refuses_instead_of_letting_clients_hang(tmp_path: Path) -> None:
    async with running(tmp_path, is_patient=False) as cluster:
        leader = await cluster.settled()
        for member in [m for m in cluster.alive if m is not leader]:
            await member.kill()
        with pytest.raises(NotServing, match=r"no contact with a leader$"):
            await leader.write(5, 1, Login("ann"))
        with pytest.raises(NotServing):
            await leader.replica.read_barrier()


async def test_everything_answered_survives_a_kill_of_all(tmp_path: Path) -> None:
    async with running(tmp_path) as cluster:
        leader = await cluster.settled()
        await leader.write(5, 1, Login("ann"))
        positions = [(await leader.write(5, n, Post("ann", (str(n),)))).position for n in range(2, 30)]
        for member in cluster.alive:
            await member.kill()
        for member in cluster.members.values():
            await member.start()
        leader = await cluster.settled()
        again = [(await leader.write(5, n, Post("ann", (str(n),)))).position for n in range(2, 30)]
        assert again == positions
        await cluster.equal()


async def test_a_member_logs_its_first_leader_without_a_pause(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Otherwise, `sns why` on a restarted host names the leader from before the restart."""
    monkeypatch.setattr(pace, "FAILOVER_SECONDS", 3600.0)
    caplog.set_level(logging.INFO)
    async with running(tmp_path) as cluster:
        await cluster.settled()
        await until(
            lambda: sum(isinstance(record.msg, Elected) for record in caplog.records) == len(cluster.alive),
            "all members have logged the leader",
        )
