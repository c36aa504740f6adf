"""Members add page checksums to the data of an earlier release, while they write, fail and lack room."""

import asyncio
import itertools
import shutil
import threading
from unittest import mock

import pytest

from tests.replication.cluster import comparing_often, running
from tests.replication.test_comparison import causes, corrupt, fill, under_faults, whole_pass
from tests.storage.edits import EDITS
from tests.waiting import until
from tinysns.domain import levels
from tinysns.domain.problems import Code
from tinysns.domain.writes import Login, Outcome, Post
from tinysns.replication import applier, converter
from tinysns.storage import conversion, wrong_data
from tinysns.storage.entries import LevelRise
from tinysns.storage.lookups import Lookups

OLD = levels.ALL_NUMBERED


@pytest.fixture(autouse=True)
def _quickly(monkeypatch):
    monkeypatch.setattr(applier, "CHECKPOINT_SECONDS", 0.05)
    with comparing_often():
        yield


async def raise_level(cluster):
    async def has_risen():
        leader = await cluster.settled()
        if not leader.replica.problem:
            leader.replica.propose(LevelRise(levels.NEWEST, 0))
        return leader.state.level == levels.NEWEST

    await until(has_risen, pause_seconds=0.05)


async def converted(cluster):
    await until(lambda: all(m.state.has_checksums and not m.replica.converter.needs_log for m in cluster.alive))
    for member in cluster.alive:
        await member.kill()
        await member.start()
        member.state.check()
        assert {path.name for path in (member.folder / "state").iterdir()} == {
            "current",
            member.state.database().parent.name,
        }


@pytest.mark.parametrize("seed", range(3))
async def test_members_convert_among_writes_kills_and_snapshots_and_stay_equal(tmp_path, seed):
    short_log = {"compact_every_entries": 30, "keep_entries": 10}
    async with running(tmp_path, 3, with_network=True, level=OLD, **short_log) as cluster:
        await under_faults(cluster, seed, lambda: raise_level(cluster))
        await converted(cluster)
        await cluster.equal()


async def test_the_only_member_serves_during_a_slow_conversion_whose_copy_then_catches_up(tmp_path, monkeypatch):
    has_copied, may_go_on, note_checksums = threading.Event(), threading.Event(), conversion.note_checksums
    monkeypatch.setattr(
        conversion, "note_checksums", lambda database: (has_copied.set(), may_go_on.wait(60), note_checksums(database))
    )
    async with running(tmp_path, 1, level=OLD, compact_every_entries=5, keep_entries=1) as cluster:
        member, numbers = await cluster.settled(), itertools.count(1)
        await member.write(1, next(numbers), Login("ann"))
        texts = ["larger than the cache of SQLite".ljust(60_000)] * 100
        for text in texts:
            await member.write(1, next(numbers), Post("ann", (text,)))
        await asyncio.sleep(0.2)
        assert not member.state.has_checksums, "the previous release must be able to write to this file"
        await raise_level(cluster)
        await until(has_copied.is_set)
        while not member.state.has_checksums or len(texts) < 210:
            assert not member.replica.converter.cause
            texts.append(str(len(texts)) * 5000)
            assert (await member.write(1, next(numbers), Post("ann", (texts[-1],)))).outcome is Outcome.DONE
            if len(texts) == 200:
                await asyncio.sleep(0.2)  # the log would be compacted meanwhile
                may_go_on.set()
        await converted(cluster)
        with Lookups(member.state).view() as view:
            assert view.database.execute("SELECT text FROM posts ORDER BY position").get == texts


@pytest.mark.parametrize("at", ["the start", "the copy", "the exchange"])
async def test_a_member_without_room_says_so_and_serves_until_there_is_room(tmp_path, monkeypatch, at):
    async with running(tmp_path, 1, level=OLD) as cluster:
        await fill(cluster)
        member, usage = cluster.members[1], shutil.disk_usage(tmp_path)
        await member.write(3, 1, Post("ann", ("x",) * 2000))
        digest, free_bytes = Lookups(member.state).digest()[1], {"the start": 1 << 20, "the copy": 0}.get(at)
        with monkeypatch.context() as full:
            if at == "the start":
                full.setattr(conversion, "shutil", mock.Mock(disk_usage=lambda _: usage._replace(free=free_bytes)))
            elif at == "the copy":
                usages = itertools.cycle([usage._replace(free=converter._SPARE_BYTES), usage._replace(free=0)])
                full.setattr(conversion.row_copies, "shutil", mock.Mock(disk_usage=lambda _: next(usages)))
            else:
                full.setattr(conversion.wrong_data, "write_mark", mock.Mock(side_effect=OSError("No space left")))
            await raise_level(cluster)
            cause = await until(lambda: member.replica.converter.cause)
            assert cause.code == Code.CHECKSUMS_MISSING
            assert "MiB free" in cause.sentence or "No space left" in cause.sentence
            await until(lambda: not (member.folder / "state/converting").exists())
            assert (member.replica.problem, Lookups(member.state).digest()[1]) == ("", digest)
        await converted(cluster)
        assert Lookups(member.state).digest()[1] == digest


async def test_invalid_data_gets_no_checksums_and_keeps_being_served(tmp_path):
    async with running(tmp_path, 1, level=OLD) as cluster:
        await fill(cluster)
        member = cluster.members[1]
        await corrupt(member, "UPDATE users SET since = -1 WHERE name = 'cora'")
        await raise_level(cluster)
        cause = await until(lambda: member.replica.converter.cause)
        assert (cause.code, "table users" in cause.sentence) == (Code.DATA_DAMAGED, True)
        assert (await member.write(3, 1, Login("dan"))).outcome is Outcome.DONE
        assert not member.state.has_checksums


async def test_a_corrupt_copy_is_made_again_and_not_blamed_on_its_source(tmp_path, monkeypatch):
    async with running(tmp_path, 1, level=OLD) as cluster:
        await fill(cluster)
        with monkeypatch.context() as faulty:
            faulty.setattr(conversion, "note_checksums", lambda copy: copy.execute("UPDATE users SET since = -1"))
            await raise_level(cluster)
            cause = await until(lambda: cluster.members[1].replica.converter.cause)
        assert (cause.code, "converting" in cause.sentence) == (Code.CHECKSUMS_MISSING, True)
        await converted(cluster)


async def test_nothing_is_applied_during_an_exchange_whose_caller_was_cancelled(tmp_path):
    async with running(tmp_path, 1) as cluster:
        member, has_begun, may_end = await cluster.settled(), threading.Event(), threading.Event()
        await member.write(1, 1, Login("ann"))
        exchange = asyncio.ensure_future(member.replica._applier.run(lambda: (has_begun.set(), may_end.wait(60))))
        await until(has_begun.is_set)
        exchange.cancel()
        index, login = member.state.applied_index, asyncio.ensure_future(member.write(1, 2, Login("bob")))
        await until(lambda: member.native.status().handed_out > index)
        await asyncio.sleep(0.1)
        applied_index = member.state.applied_index
        may_end.set()
        assert (applied_index, (await login).outcome) == (index, Outcome.DONE)


async def test_a_conversion_keeps_what_the_comparison_knows(tmp_path, monkeypatch):
    async with running(tmp_path, 3, level=OLD) as cluster:
        await fill(cluster)
        wrong = cluster.members[3]
        await corrupt(wrong, EDITS["posts"])
        await until(lambda: wrong_data.read_mark(wrong.state.database()))
        await whole_pass(cluster, passes=1)
        wrong_data.write_sources(wrong.state.database(), {9})
        monkeypatch.setattr(wrong.replica.data, "take_report", mock.AsyncMock())
        await raise_level(cluster)
        await until(lambda: wrong.state.has_checksums and not wrong.replica.converter.needs_log)
        assert (causes(cluster), wrong.replica.data.sources) == ({3: "posts"}, {9})
        assert wrong.replica.data.compared_seconds_ago is not None
        cluster.alarms.found.clear()
