"""Members compare their data while they write and fail. `running` fails any test on an unexpected alarm."""

import asyncio
import contextlib
import itertools
import json
import random
import re
import threading
from collections import Counter
from unittest import mock

import pytest

from tests.replication.cluster import comparing_often, running
from tests.replication.faults import FAULTS
from tests.replication.soak import Session, World, break_things
from tests.storage.edits import EDITS, edit
from tests.waiting import until
from tinysns.domain import comparison
from tinysns.domain.events import DataDiffers
from tinysns.domain.membership import Part
from tinysns.domain.problems import Code
from tinysns.domain.writes import Deletion, Follow, Login, Outcome, Post, Register
from tinysns.master.member_changes import Members
from tinysns.replication import applier, comparer, snapshot_fetcher
from tinysns.replication.interface import NotServing
from tinysns.replication.problems import Problems
from tinysns.storage import parts, wrong_data
from tinysns.storage.integrity import expected_tables
from tinysns.storage.lookups import Lookups
from tinysns.wire.v1 import master_pb2 as pb

SEEDS = [*enumerate(EDITS)]


@pytest.fixture(autouse=True)
def _quickly(monkeypatch):
    monkeypatch.setattr(applier, "CHECKPOINT_SECONDS", 0.05)
    with comparing_often():
        yield
        monkeypatch.undo()  # later, it would restore the values of this block for all further tests


async def fill(cluster):
    """Write the rows that EDITS changes."""
    member = await cluster.settled()
    writes = Login("ann"), Login("bob"), Register("cora", b"t" * 32), Follow("bob", "ann")
    for number, write in enumerate((*writes, Post("ann", ("deleted", "pay 100"))), start=1):
        answer = await member.write(1, number, write)
    assert (await member.write(2, 1, Deletion("ann", answer.position))).outcome is Outcome.DONE
    await cluster.equal()


async def corrupt(member, *statements):
    await asyncio.to_thread(edit, member.state.database(), *statements)


async def whole_pass(cluster, passes=2):
    """Return once each member has completed so many passes. The second one has begun after this call."""
    loop = asyncio.get_running_loop()
    for _ in range(passes):
        began = loop.time()

        def has_ended(member, began=began):
            age = member.replica.data.compared_seconds_ago
            return age is not None and age < loop.time() - began - 0.001

        await until(lambda has_ended=has_ended: all(map(has_ended, cluster.alive)), "a pass of all members", 120)


def causes(cluster):
    return {m.node: m.replica.data.cause.fields["table"] for m in cluster.alive if m.replica.data.is_wrong}


def disputes(cluster):
    found = (member.replica.data.cause for member in cluster.alive)
    return Counter(cause.sentence for cause in found if cause and cause.code == Code.DATA_DISPUTED)


def rejecting(cluster):
    return [m.node for m in cluster.alive if m.replica.cause and m.replica.cause.code == Code.DATA_DIFFERS]


async def under_faults(cluster, seed, midway):
    """Write during faults, call `midway` between two of them, and compare while the writes go on."""
    await fill(cluster)
    world = World(cluster, seed + 1)
    work = [asyncio.ensure_future(paced(Session(world, number))) for number in range(1, 3)]
    try:
        await break_things(world, 0.5, FAULTS, work)
        await midway()
        await break_things(world, 0.5, FAULTS, work)
        await whole_pass(cluster)
        assert not any(task.done() for task in work)
    finally:
        world.over.set()
        await asyncio.gather(*work)


async def paced(session):
    """Write in bursts with pauses, so that members are asked for indexes that come too early, or never."""
    await session.deliver()
    while not session.world.over.is_set():
        session.writes.append(session._write())
        await session.deliver()
        await asyncio.sleep(session.chance.choice((0, 0, 0, 0, 0.005, 0.05)))


def test_each_table_has_an_edit():
    assert EDITS.keys() == expected_tables().keys()


@pytest.mark.parametrize(("seed", "table"), SEEDS)
async def test_exactly_the_member_with_one_wrong_row_is_found_among_other_faults(tmp_path, seed, table):
    async with running(tmp_path, 3 + seed % 2, with_network=True) as cluster:
        victim = cluster.members[random.Random(seed).choice(cluster.nodes)]
        await under_faults(cluster, seed, lambda: corrupt(victim, EDITS[table]))
        assert causes(cluster) == {victim.node: table.removeprefix("older_")}
        # While another voter is down, the victim stands alone against too few others.
        blame = rf"the data of h{victim.node} differs|\(h{victim.node} against|against h{victim.node}\)"
        assert [alarm for alarm in cluster.alarms.found if not re.search(blame, alarm)] == []
        cluster.alarms.found.clear()


@pytest.mark.parametrize("seed", dict(SEEDS))
async def test_the_same_faults_raise_no_alarm_with_retention_and_snapshots(tmp_path, seed):
    short_log = {"compact_every_entries": 30, "keep_entries": 10}
    async with running(tmp_path, 3 + seed % 2, with_network=True, retention_posts=40, **short_log) as cluster:
        await under_faults(cluster, seed, lambda: asyncio.sleep(0))
        assert not cluster.alarms.found


async def test_a_wrong_leader_hands_over_and_only_votes_also_after_a_restart_until_its_data_is_right(tmp_path):
    async with running(tmp_path, 3) as cluster:
        await fill(cluster)
        wrong = await cluster.lead(1)
        await corrupt(wrong, EDITS["posts"])
        await until(lambda: rejecting(cluster) == [1] and cluster.leader not in (None, wrong))
        await until(lambda: wrong_data.read_mark(wrong.state.database()))
        await wrong.kill()
        await wrong.start()
        assert causes(cluster) == {1: "posts"}
        await until(lambda: all(1 in member.replica.slow_members for member in cluster.alive), "it is aside")
        with pytest.raises(NotServing, match="differs"):
            await wrong.write(3, 1, Login("dan"))

        killed = await cluster.settled()
        await killed.kill()
        (other,) = (member for member in cluster.alive if member is not wrong)
        assert (await other.write(3, 1, Login("dan"))).outcome is Outcome.DONE
        await whole_pass(cluster)
        assert causes(cluster) == {1: "posts"}, "no majority has confirmed its data"
        await killed.start()
        assert not any("no majority" in alarm for alarm in cluster.alarms.found)

        await corrupt(wrong, "UPDATE posts SET text = 'pay 100'")
        await until(lambda: not causes(cluster) and not wrong_data.read_mark(wrong.state.database()))
        await wrong.kill()
        await wrong.start()
        assert not causes(cluster)
        cluster.alarms.found.clear()


async def test_a_snapshot_ends_the_mark_with_the_wrong_data(tmp_path):
    async with running(tmp_path, 3, compact_every_entries=5, keep_entries=1) as cluster:
        await fill(cluster)
        leader, wrong = await cluster.lead(1), cluster.members[3]
        await corrupt(wrong, EDITS["users"])
        await until(lambda: [*wrong.folder.glob("state/*/sns.db-differs")])
        await wrong.kill()
        for number in range(1, 40):
            await leader.write(3, number, Login("ann"))
        await until(lambda: all(m.native.status().first > wrong.state.applied_index + 2 for m in cluster.alive))
        await wrong.start()
        await until(lambda: wrong.replica.snapshots_installed)
        assert (causes(cluster), [*wrong.folder.glob("state/*/sns.db-differs")]) == ({}, [])
        cluster.alarms.found.clear()


async def test_a_copy_outvotes_nobody_until_a_pass_has_confirmed_it(tmp_path, monkeypatch):
    async with running(tmp_path, 3, compact_every_entries=5, keep_entries=1) as cluster:
        await fill(cluster)
        right, source, copy = await cluster.lead(1), cluster.members[2], cluster.members[3]
        await copy.kill()
        for number in range(1, 40):
            await right.write(3, number, Login("ann"))
        await until(lambda: all(m.native.status().first > copy.state.applied_index + 2 for m in cluster.alive))
        await corrupt(source, EDITS["posts"])  # the service of this cluster also supplies snapshots during a dispute
        monkeypatch.setattr(snapshot_fetcher, "sources", lambda *_: [source.settings.me])
        await copy.start()
        await until(lambda: copy.replica.snapshots_installed)
        await copy.kill()
        await copy.start()
        await whole_pass(cluster)
        sentence = "the masters differ in the table posts (h1 against h2, h3), and no majority of the voters agrees"
        assert (disputes(cluster), causes(cluster), copy.replica.data.sources) == ({sentence: 3}, {}, {2})

        for member in (source, copy):
            await corrupt(member, "UPDATE posts SET text = 'pay 100'")
        await until(lambda: not disputes(cluster) and not wrong_data.read_sources(copy.state.database()))
        await corrupt(right, EDITS["posts"])
        await until(lambda: causes(cluster) == {1: "posts"})
        cluster.alarms.found.clear()


async def test_without_a_majority_all_serve_and_report_the_sides_until_one_is_there(tmp_path):
    async with running(tmp_path, 4) as cluster:
        await fill(cluster)
        await cluster.members[4].kill()
        await corrupt(cluster.members[3], EDITS["posts"])
        sentence = "the masters differ in the table posts (h1, h2 against h3), and no majority of the voters agrees"
        await until(lambda: disputes(cluster) == {sentence: 3})
        await until(lambda: len([*tmp_path.glob("*/state/*/sns.db-differs")]) == 3)
        await cluster.members[3].kill()
        await cluster.members[3].start()
        assert (disputes(cluster), causes(cluster)) == ({sentence: 3}, {})
        await cluster.members[4].start()
        await until(lambda: rejecting(cluster) == [3] and not disputes(cluster))
        cluster.alarms.found.clear()


async def test_a_dispute_ends_when_one_side_has_left_the_cluster(tmp_path):
    async with running(tmp_path, 2) as cluster:
        await fill(cluster)
        leader = await cluster.lead(1)
        await corrupt(cluster.members[2], EDITS["posts"])
        await until(lambda: leader.replica.data.cause)
        await Members(leader.native, leader.replica).change(2, Part.NONE)
        await until(lambda: not leader.replica.data.cause)
        cluster.alarms.found.clear()


async def test_most_voters_never_reject_clients_together(tmp_path):
    async with running(tmp_path, 3) as cluster:
        await fill(cluster)
        await corrupt(cluster.members[1], EDITS["posts"])
        await until(lambda: rejecting(cluster) == [1])
        await corrupt(cluster.members[2], EDITS["users"])
        await until(lambda: causes(cluster) == {1: "posts", 2: "users"} and not rejecting(cluster))
        await corrupt(cluster.members[2], "UPDATE users SET since = since - 1 WHERE name = 'ann'")
        await until(lambda: causes(cluster) == {1: "posts"} and rejecting(cluster) == [1])
        cluster.alarms.found.clear()


async def test_one_wrong_digest_raises_no_alarm(tmp_path, monkeypatch):
    async with running(tmp_path, 3) as cluster:
        await fill(cluster)
        data = cluster.members[2].replica.data
        digests = data.digests

        async def wrong_once(request):
            reply = await digests(request)
            if "posts" in reply.digests:
                reply.digests["posts"].sha256, data.digests = b"a bit has flipped in memory", digests
            return reply

        monkeypatch.setattr(data, "digests", wrong_once)
        await until(lambda: data.digests == digests)
        await whole_pass(cluster)
        assert not cluster.alarms.found


async def test_a_new_leader_continues_the_pass(tmp_path, monkeypatch):
    async with running(tmp_path, 3) as cluster:
        await fill(cluster)
        leader, data = await cluster.lead(1), cluster.members[3].replica.data
        await leader.write(3, 1, Post("bob", tuple(map(str, range(4000)))))
        await whole_pass(cluster)
        take_report = data.take_report

        async def hand_over_in_each_slice(report):
            await take_report(report)
            if cluster.leader:
                await cluster.leader.replica.transfer_leadership(60)

        monkeypatch.setattr(data, "take_report", hand_over_in_each_slice)
        await corrupt(cluster.members[2], "DELETE FROM posts WHERE text = '3999'")
        await until(lambda: causes(cluster) == {2: "posts"})
        cluster.alarms.found.clear()


class Reports:
    """Plays the leader for the only member of a cluster. Slices lie between names of users, unless `fields` differ."""

    def __init__(self, member, *, restarts=False):
        self._member, self._restarts = member, restarts

    async def is_wrong_after(self, first, last, *, index_offset=0, **fields):
        member = await self._member.cluster.settled()
        await member.replica.read_barrier()
        index, data = member.state.applied_index, member.replica.data
        assert (await data.digests(pb.SliceRequest(index=index, cursor={"users": ""}, rows=1))).is_read
        cursors = {
            "cursor": {"users": first and f'["{first}"]'},
            "next_cursor": {"users": f'["{last}"]'} if last else {},
        }
        await data.take_report(pb.SliceReport(**{"index": index + index_offset, "compared": [1], **cursors, **fields}))
        if self._restarts:
            await restart(member)
        return member.replica.data.is_wrong


async def restart(*members):
    for member in members:
        await member.kill()
    for member in members:
        await member.start()


@contextlib.asynccontextmanager
async def only_member(folder):
    with mock.patch.object(comparer, "NEW_LEADER_SECONDS", 1e6):
        async with running(folder, 1) as cluster:
            member = await cluster.settled()
            await member.write(1, 1, Login("ann"))
            yield member
            cluster.alarms.found.clear()


@pytest.mark.parametrize("restarts", [False, pytest.param(True, marks=pytest.mark.seconds)])
async def test_a_member_acts_only_on_slices_that_it_has_read_and_is_right_only_after_all_of_them(tmp_path, restarts):
    async with only_member(tmp_path) as member:
        report, wrong = Reports(member).is_wrong_after, {1: "users"}
        assert not await report("", "", wrong=wrong, index_offset=-1)
        with mock.patch.object(wrong_data, "replace_durably", side_effect=OSError("the disk is full")):
            assert await report("", "", wrong=wrong)
        assert await report("", "a")
        assert wrong_data.read_mark(member.state.database())

        report = Reports(member, restarts=restarts).is_wrong_after
        assert [await report("", "a"), await report("b", "")] == [True, True]
        for missed in ({"compared": []}, {"index_offset": -1}, {"is_undecided": True}):
            assert await report("", "", wrong=wrong)
            assert [await report("", "a", **missed), await report("a", "")] == [True, True]
        for doubt in ({"wrong": wrong}, {"is_undecided": True}, {"disputed": "users", "is_undecided": True}):
            assert [await report("a", "", **doubt), await report("", "a")] == [True, True], "it voids earlier slices"
            assert [await report("", "a", **doubt), await report("a", "")] == [True, True]
        assert not await report("", "a")


async def test_a_copy_is_confirmed_although_a_voter_is_absent_in_each_pass(tmp_path):
    async with only_member(tmp_path) as member:
        wrong_data.write_sources(member.state.database(), {2})
        await restart(member)
        report = Reports(member, restarts=True).is_wrong_after
        await report("", "a"), await report("a", "", is_undecided=True), await report("", "b", is_undecided=True)
        assert member.replica.data.sources == {2}
        await report("b", "")
        assert member.replica.data.sources == {2}
        await report("", "b")
        assert not member.replica.data.sources


async def test_a_copy_is_not_confirmed_by_an_earlier_pass_that_skips_its_newest_posts(tmp_path):
    async with only_member(tmp_path) as member:
        wrong_data.write_sources(member.state.database(), {2})
        await restart(member)
        report = Reports(member).is_wrong_after
        start, middle = {"post_keys": ""}, {"post_keys": '["ann", 5]'}
        skipped = parts.past_new_posts({"post_keys": json.dumps(["ann", 1 << 40])}, index=1)
        for cursor, next_cursor in ((middle, skipped), (skipped, {}), (start, middle)):
            await report("", "", cursor=cursor, next_cursor=next_cursor)
        assert member.replica.data.sources == {2}
        await report("", "", cursor=middle, next_cursor=skipped)  # this pass skips only posts after the snapshot
        assert not member.replica.data.sources


@pytest.mark.parametrize("change", ["another mark", "a flipped bit", "a torn note"])
async def test_outdated_or_corrupt_progress_clears_no_mark(tmp_path, change):
    async with only_member(tmp_path) as member:
        report = Reports(member).is_wrong_after
        await report("", "", wrong={1: "users"}), await report("", "b")
        note = member.state.database().with_name("sns.db-progress")
        if change == "another mark":  # a power cut can keep the synced mark, and lose the progress after it
            wrong_data.write_mark(member.state.database(), DataDiffers(table="posts", host="h1"))
        else:
            content = note.read_bytes()
            note.write_bytes(content.replace(b'"b"', b'"c"') if change == "a flipped bit" else content[:-5])
        await restart(member)
        assert [await report("b", ""), await report("", "b")] == [True, False]


async def test_a_snapshot_inherits_no_progress_even_from_a_report_during_its_installation(tmp_path):
    async with only_member(tmp_path) as member:
        report, state = Reports(member).is_wrong_after, member.state
        await report("", ""), await report("", "a")
        index, staging = state.copy_to(tmp_path / "snapshot"), state.stage()
        staging.write((tmp_path / "snapshot").read_bytes())
        state.install(staging.finish(index, {2}))
        late = pb.SliceReport(index=index, compared=[1], cursor={"users": '["a"]'})
        await member.replica.data.take_report(late)
        member.replica.data.load_notes()
        await member.replica.data.take_report(late)
        await report("a", "")
        await restart(member)
        assert (member.replica.data.compared_seconds_ago, member.replica.data.sources) == (None, {2})
        assert len([*(member.folder / "state").iterdir()]) == 2, "the old folder has gone with its notes"


async def test_a_stalled_disk_blocks_only_one_report(tmp_path, monkeypatch):
    async with only_member(tmp_path) as member:
        data, goes_on = member.replica.data, threading.Event()
        monkeypatch.setattr(wrong_data, "write_progress", write := mock.Mock(side_effect=lambda *_: goes_on.wait(60)))
        for _ in range(3):
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(data.take_report(pb.SliceReport()), 0.1)
        goes_on.set()
        await until(lambda: write.called)
        assert write.call_count == 1


@pytest.mark.seconds
async def test_members_that_are_killed_after_each_slice_complete_a_pass_unless_they_always_miss_the_same_rows(
    tmp_path, monkeypatch
):
    permits, ended, compare_slice = asyncio.Semaphore(0), asyncio.Queue(), comparer.Comparer._compare_slice

    async def on_request(self, cursor):
        await permits.acquire()
        is_under_way = await compare_slice(self, cursor)
        ended.put_nowait(None)
        return is_under_way

    async def slices(is_missed):
        """Yield after each pass. All members restart before each slice, but h3 is down in those that it misses."""
        for _ in range(60):
            cursor = (await cluster.settled()).replica.data.cursor
            await restart(*cluster.alive)
            if victim.up != (not is_missed(cursor)):
                await (victim.kill() if victim.up else victim.start())
            await cluster.settled()
            permits.release()
            await asyncio.wait_for(ended.get(), 60)
            if not (await cluster.settled()).replica.data.cursor:
                if not victim.up:
                    await victim.start()
                yield
        pytest.fail("the passes make no progress")

    def has_reached(number):
        return lambda cursor: (
            "posts" in cursor and (json.loads(cursor["posts"])[1] - first) // 60 == number
        )  # rows in a slice

    monkeypatch.setattr(comparer.Comparer, "_compare_slice", on_request)
    monkeypatch.setattr(comparison, "MAX_SLICE_ROWS", 120)
    async with running(tmp_path, 3) as cluster:
        leader, victim = await cluster.settled(), cluster.members[3]
        await leader.write(1, 1, Login("ann"))
        await leader.write(1, 2, Post("ann", ("",) * 200))
        await cluster.equal()
        with Lookups(leader.state).view() as view:
            first = view.database.execute("SELECT min(position) FROM posts").get
        wrong_data.write_mark(victim.state.database(), DataDiffers(table="posts", host="h3"))
        wrong_data.write_sources(victim.state.database(), {9})

        def known(member):
            data = member.replica.data
            return data.compared_seconds_ago is not None, data.is_wrong, data.sources

        passes = slices(has_reached(1))
        await anext(passes), await anext(passes)
        assert known(victim) == (False, True, {9})
        async for _ in slices(has_reached(2)):
            if all(known(member) == (True, False, set()) for member in cluster.alive):
                break
        await restart(*cluster.alive)
        assert [known(member) for member in cluster.alive] == [(True, False, set())] * 3
        cluster.alarms.found.clear()


async def test_passes_end_although_requests_arrive_late_and_an_author_outruns_them(tmp_path, monkeypatch):
    async def late(request):
        are_ahead.append(request.index > leader.native.status().last)
        await asyncio.sleep(0.02)
        return await digests(request)

    async def post():
        for number in itertools.count(1):
            await leader.write(3, number, Post("bob", ("",) * 50))

    async with running(tmp_path, 3, retention_posts=500) as cluster:
        await fill(cluster)
        leader, data = await cluster.lead(1), cluster.members[3].replica.data
        digests, are_ahead = data.digests, []
        monkeypatch.setattr(data, "digests", late)
        monkeypatch.setattr(comparison, "MAX_SLICE_ROWS", 120)
        posting = asyncio.ensure_future(post())
        try:
            await whole_pass(cluster, passes=3)
            await until(lambda: any(are_ahead), "the leader names an index that is still to come")
        finally:
            posting.cancel()


async def test_a_costly_slice_is_retried_with_fewer_rows_and_followed_by_a_long_pause(tmp_path, monkeypatch):
    async def costly(request):
        rows.append(request.rows)
        reply = await digests(request)
        if len(rows) == 1:
            return pb.SliceDigests(node=1, applied_index=reply.applied_index, is_too_slow=True, cpu_seconds=1000)
        return reply

    async with running(tmp_path, 2) as cluster:
        await fill(cluster)
        data, rows = (await cluster.lead(1)).replica.data, []
        await until(lambda: cluster.leader.replica._comparer._rows == comparison.MAX_SLICE_ROWS)
        digests = data.digests
        monkeypatch.setattr(data, "digests", costly)
        await until(lambda: len(rows) > 1 and data.compared_seconds_ago > 1, "a pause", 30)
        assert rows[1] < rows[0]


async def test_the_busiest_member_slows_the_comparison_down_but_never_stops_it(tmp_path, monkeypatch):
    idle_seconds = comparison.slice_seconds(1, 0)
    assert [comparison.slice_seconds(1, share) / idle_seconds for share in (0.5, 1)] == pytest.approx([2, 4])
    monkeypatch.setattr(comparison, "slice_seconds", spy := mock.Mock(return_value=0.0))
    async with running(tmp_path, 2) as cluster:
        await cluster.lead(1)
        cluster.members[2].replica.data.utilization = lambda: 0.7
        await until(lambda: spy.called and spy.call_args.args[1] == 0.7)


@pytest.mark.parametrize(("is_repaired", "reason"), [(False, "slower"), (True, "because of its data")])
async def test_a_member_that_is_aside_after_its_repair_is_not_called_slow(tmp_path, is_repaired, reason):
    async with only_member(tmp_path) as member:
        problems = Problems(
            member.settings, mock.Mock(members=lambda: ([1], [])), lambda: None, is_repaired=is_repaired
        )
        problems.contact(leader=1, fetching=False)
        problems.aside_changed(mock.Mock(members={1: "STATE"}))
        assert reason in problems.refusal.sentence
