"""Members whose disks run out of space. Only the free space is made up; tests/lab/test_full_disks.py has real disks."""

import asyncio
import itertools
import logging
import os
import shutil
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest
from raftnode import Disk

from tests.replication.cluster import Cluster, Member, running
from tests.storage.logs import Log
from tests.waiting import until
from tinysns.domain.writes import Command, Deletion, Follow, Login, Outcome, Post, Unfollow
from tinysns.master.member_data import reclaim_space
from tinysns.master.snapshot_sender import SnapshotSender
from tinysns.replication import applier, disk_space, survey
from tinysns.replication.disk_space import DiskSpace
from tinysns.replication.interface import NotServing
from tinysns.storage.lookups import Lookups
from tinysns.storage.state import StateMachine

MIB = 1 << 20


@pytest.fixture(autouse=True)
def free(monkeypatch: pytest.MonkeyPatch) -> dict[str, int]:
    """The free bytes on each host. The reserve is 64 MiB."""
    free = dict.fromkeys(("h1", "h2", "h3", "h4"), 1000 * MIB)
    monkeypatch.setattr(
        applier, "measure", lambda s, state: replace(disk_space.measure(s, state), free_bytes=free[s.name])
    )
    monkeypatch.setattr(applier, "CHECKPOINT_SECONDS", 0.05)
    monkeypatch.setattr(survey, "SHORT_PAUSE_SECONDS", 0.1)
    return free


def everywhere(cluster: Cluster, condition: Callable) -> Callable[[], bool]:
    return lambda: all(condition(member) for member in cluster.alive)


def has_room(member: Member) -> bool:
    """A member can learn that the others have room before it measures its own disk, and then refuses writes."""
    return not member.replica.is_short and not member.replica.no_space


def texts(state: StateMachine) -> list[str]:
    lookups = Lookups(state)
    try:
        return [post.text[:2].strip() for post in lookups.newest("bob", 100).posts]
    finally:
        lookups.close()


async def with_posts(cluster: Cluster, count: int) -> None:
    """Bob follows Ann, who has posts of 60 KB."""
    leader = await cluster.settled()
    posts = (Post("ann", (str(number).ljust(60_000),)) for number in range(count))
    for number, write in enumerate((Login("ann"), Login("bob"), Follow("bob", "ann"), *posts), 1):
        await leader.write(5, number, write)


async def restart(cluster: Cluster, node: int) -> None:
    await cluster.members[node].kill()
    await cluster.members[node].start()
    await cluster.settled()


@pytest.mark.parametrize(
    ("free_mb", "reusable_mb", "is_short"), [(64, 0, False), (63, 0, True), (32, 32, False), (31, 1000, True)]
)
def test_free_pages_count_for_up_to_half_of_the_reserve(free_mb: int, reusable_mb: int, is_short: bool) -> None:
    assert DiskSpace(free_mb * MIB, reusable_mb * MIB, 64 * MIB).is_short is is_short


async def test_an_idle_member_on_a_tight_disk_empties_its_logs(tmp_path: Path, free, monkeypatch) -> None:
    monkeypatch.setattr(applier, "_TIGHT_LOG_BYTES", 1)
    monkeypatch.setattr(StateMachine, "has_write_ahead_log", False)  # otherwise, being idle suffices to empty it
    async with running(tmp_path, keep_entries=2) as cluster:
        await with_posts(cluster, 10)
        await cluster.equal()
        member = cluster.members[1]
        assert member.state._opened.wal_bytes() > 0
        assert member.replica.status().first < 10
        free["h1"] = 100 * MIB
        await until(lambda: not member.state._opened.wal_bytes(), "the write-ahead log is empty")
        await until(lambda: member.replica.status().first > 10, "the log is shorter")
        assert not member.replica.problem


async def test_one_short_member_leaves_the_work_to_the_others_and_reports_its_space(tmp_path: Path, free) -> None:
    async with running(tmp_path) as cluster:
        await with_posts(cluster, 0)
        short = await cluster.lead(1)
        for free_mb in (62, 40):
            free["h1"] = free_mb * MIB
            await until(lambda mb=free_mb: f"nearly full ({mb} MiB" in short.replica.problem, "the figure is current")
        await until(lambda: cluster.leader not in (short, None), "another member leads")
        with pytest.raises(NotServing, match="nearly full"):
            await short.write(6, 1, Post("ann", ("x",)))
        assert (await cluster.members[2].write(6, 1, Post("ann", ("x",)))).outcome is Outcome.DONE


@pytest.mark.parametrize(
    ("before", "inodes", "is_news"),
    [(Disk.SCARCE, 1000, False), (Disk.SCARCE, 100, True), (Disk.STALLED, 1000, True)],
    ids=["few bytes", "few inodes", "stalled"],
)
async def test_a_shortage_is_never_reported_with_ample_free_space(
    tmp_path: Path, free, caplog: pytest.LogCaptureFixture, before: int, inodes: int, is_news: bool
) -> None:
    """The native member also measures, and can be the first to find room."""
    free["h1"] = 20 * MIB
    async with running(tmp_path) as cluster:
        problems = cluster.members[1].replica._problems
        await until(lambda: problems.is_short, "the member is short of space")
        problems.disk_changed(Mock(disk=before, stalled_seconds=1), Mock(free_bytes=15 * MIB, free_inodes=inodes))
        assert ("(15 MiB" in caplog.text) == (before == Disk.SCARCE)
        caplog.clear()
        problems.disk_changed(Mock(disk=Disk.GOOD), Mock(free_bytes=400 * MIB, free_inodes=1000))
        assert "(20 MiB" in problems.disk
        assert (problems.disk in caplog.text) == is_news


@pytest.mark.parametrize("size", [3, 4])
async def test_without_a_quorum_with_room_all_serve_but_refuse_posts(tmp_path: Path, free, size: int) -> None:
    async with running(tmp_path, size) as cluster:
        await with_posts(cluster, 1)
        free["h1"] = free["h2"] = 60 * MIB
        await until(everywhere(cluster, lambda m: "h1, h2" in m.replica.no_space), "all know it")
        for node, member in cluster.members.items():
            assert not member.replica.problem
            assert (await member.write(10 + node, 1, Login("bob"))).outcome is Outcome.WELCOME_BACK
            assert (await member.write(10 + node, 2, Post("ann", ("x",)))).outcome is Outcome.NO_SPACE
            assert (await member.write(10 + node, 3, Unfollow("bob", "bob"))).outcome is Outcome.INVALID_TARGET
            await asyncio.wait_for(member.replica.read_barrier(), 60)
            assert texts(member.state) == ["0"]
        assert (await member.write(5, 4, Post("ann", ("0",)))).outcome is Outcome.DONE, "a retry of the stored post"
        free["h1"] = 1000 * MIB
        await until(everywhere(cluster, lambda m: not m.replica.no_space), "all accept posts")
        assert (await member.write(11, 2, Post("ann", ("x",)))).outcome is Outcome.NO_SPACE, "a late copy"
        assert (await member.write(11, 4, Post("ann", ("1",)))).outcome is Outcome.DONE
        assert texts(member.state) == ["0", "1"]


async def test_a_limit_frees_full_disks_once_all_members_have_it(
    tmp_path: Path, free, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    async with running(tmp_path, election_ms=1500) as cluster:  # only a leader with the new limit reports h3
        await with_posts(cluster, 40)
        await cluster.equal()
        cluster.retention_posts = 3
        for node in (1, 2):
            await restart(cluster, node)
        await cluster.lead(1)
        await until(lambda: "once it runs on h3" in caplog.text, "the leader waits for h3")
        free.update(dict.fromkeys(free, 63 * MIB))
        await until(everywhere(cluster, lambda m: m.replica.no_space), "all refuse posts")
        assert len(texts(cluster.members[1].state)) == 40
        await restart(cluster, 3)
        await until(everywhere(cluster, lambda m: texts(m.state) == ["37", "38", "39"]), "the old posts are gone")
        await until(everywhere(cluster, has_room), "there is room")
        assert (await cluster.members[1].write(6, 1, Post("ann", ("x",)))).outcome is Outcome.DONE
        await cluster.equal()


def test_a_start_on_a_full_disk_removes_the_write_ahead_log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    log = Log(StateMachine.create(tmp_path / "running/state", "cluster"))
    log.login("ann")
    log.post("ann", *["x" * 60_000] * 40)
    killed = shutil.copytree(tmp_path / "running", tmp_path / "killed")
    log.machine.close()
    for free_mb, is_left in ((1, True), (10, False)):  # with 1 MiB, the database could not take the posts
        disk = os.statvfs_result((MIB, MIB, 400, free_mb, free_mb, 0, 0, 0, 0, 255))
        monkeypatch.setattr(os, "statvfs", lambda _, disk=disk: disk)
        reclaim_space(killed)
        assert (killed / "state/0/sns.db-wal").exists() is is_left
    state = StateMachine.open(killed / "state", "cluster")
    assert state.applied_index == 2
    state.close()


async def test_a_post_is_deleted_while_all_disks_are_full(tmp_path: Path, free) -> None:
    async with running(tmp_path) as cluster:
        await with_posts(cluster, 1)
        member = cluster.members[1]
        position = (await member.write(11, 1, Post("ann", ("x",)))).position
        free["h1"] = free["h2"] = free["h3"] = 60 * MIB
        await until(everywhere(cluster, lambda m: "h1, h2, h3" in m.replica.no_space), "all know it")
        assert (await member.write(11, 2, Deletion("ann", position))).outcome is Outcome.DONE


async def test_on_full_disks_a_key_has_its_first_answer_or_stays_free(tmp_path: Path, free) -> None:
    async with running(tmp_path) as cluster:
        await with_posts(cluster, 1)
        submit, post = cluster.members[1].replica.submit, Post("ann", ("x",))
        stored = await submit(Command(11, 1, post, key_session=98))
        free["h1"] = free["h2"] = free["h3"] = 60 * MIB
        await until(everywhere(cluster, lambda m: "h1, h2, h3" in m.replica.no_space), "all know it")
        assert await submit(Command(11, 2, post, key_session=98)) == stored
        refused = await submit(Command(11, 3, post, key_session=99))
        free["h1"] = free["h2"] = free["h3"] = 100_000 * MIB
        await until(everywhere(cluster, has_room), "all have space")
        assert await submit(Command(11, 3, post, key_session=99)) == refused
        assert (await submit(Command(11, 4, post, key_session=99))).outcome is Outcome.DONE
        assert (stored.outcome, refused.outcome) == (Outcome.DONE, Outcome.NO_SPACE)


async def test_tight_disks_keep_no_long_log_for_a_copy(tmp_path: Path, free, monkeypatch) -> None:
    """A copy needs room on its source. So on tight disks it may never end, and its log would fill them."""

    requests = []

    async def never(_sender, request, _write) -> None:
        requests.append(request)
        await asyncio.Event().wait()

    async with running(tmp_path, compact_every_entries=10, keep_entries=5, election_ms=4000) as cluster:
        leader = await cluster.settled()
        voters = [leader, next(member for member in cluster.alive if member is not leader)]
        (absent,) = (member for member in cluster.alive if member not in voters)
        numbers = itertools.count(1)

        async def write(count: int) -> None:
            for _ in range(count):
                await leader.write(5, next(numbers), Login("ann"))

        def entries(member: Member) -> int:
            status = member.replica.status()
            return status.last - status.first + 1

        await absent.kill()
        await write(30)
        await until(lambda: entries(leader) < 20, "the log begins after that of the absent member")
        monkeypatch.setattr(SnapshotSender, "send", never)
        await absent.start()
        await until(lambda: requests, "it copies the database")
        snapshot_index = requests[0].at_least_index
        await write(50)
        await until(lambda: leader.replica.status().first > snapshot_index, "the log is compacted up to the snapshot")
        assert entries(leader) >= 50
        free.update(dict.fromkeys(free, 100 * MIB))
        await until(lambda: all(member.replica._compactor.space.is_tight for member in voters), "the disks are tight")
        await write(20)
        await until(lambda: all(entries(member) < 20 for member in voters), "the logs are short")
