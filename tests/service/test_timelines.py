"""tinysns.v1.Sns.Timeline: each post once and in order, from every cursor, and despite faults."""

import asyncio
import random
from pathlib import Path

import grpc
import pytest

from tests.service.support import Member, NativeTimeline, Writer, delay_backlogs, fails, members
from tests.waiting import until
from tinysns.client._links.picker import Picker
from tinysns.client._links.pool import Pool
from tinysns.client._reads.cursor import Cursor
from tinysns.client._reads.history import History
from tinysns.client._reads.timeline import batches_of
from tinysns.client.route import Route
from tinysns.client.waits import Waits
from tinysns.domain.names import MAX_NAME_CHARACTERS, MAX_TEXT_BYTES
from tinysns.rpc.channels import MAX_MESSAGE_BYTES, SMALL_WINDOWS, open_channel
from tinysns.runtime.tasks import Tasks
from tinysns.service.reads import load
from tinysns.service.timelines import budget, feed
from tinysns.service.timelines.feed import MAX_BACKLOG_POSTS
from tinysns.storage.pages import PAGE_CHARACTERS
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2 import Follow, Post, Unfollow
from tinysns.wire.v1.sns_pb2_grpc import SnsStub


async def create_users(master: Member) -> None:
    await master.login("ann", "bob", "cem", "follower")
    await master.follow("follower", "ann", "bob")


@pytest.fixture
async def master(master: Member) -> Member:
    await create_users(master)
    return master


async def test_a_timeline_sends_its_history_and_then_live_posts(master: Member) -> None:
    await master.post("ann", "1", "2")
    await master.post("bob", "3")
    async with NativeTimeline(master, "follower") as timeline:
        await master.post("cem", "not followed")
        await master.post("follower", "no echo")
        await master.post("ann", "4")
        assert await timeline.read(4) == ["1", "2", "3", "4"]
        assert [p.author for p in timeline.posts] == ["ann", "ann", "bob", "ann"]
    async with NativeTimeline(master, "follower", timeline.posts[1].position) as later:
        assert await later.read(2) == ["3", "4"]


async def test_until_now_ends_though_posts_keep_coming(master: Member) -> None:
    before = [str(i) for i in range(300)]  # several pages
    await master.post("ann", *before)

    async def post_for_ever() -> None:
        while True:
            await master.post("ann", *("later" for _ in range(100)))

    posting = asyncio.create_task(post_for_ever())
    try:
        async with NativeTimeline(master, "follower", until_now=True) as history:
            texts = await history.rest()
    finally:
        posting.cancel()
        await asyncio.gather(posting, return_exceptions=True)
    assert texts[:300] == before
    assert set(texts[300:]) <= {"later"}
    async with NativeTimeline(master, "cem", until_now=True) as nothing:
        assert await nothing.rest() == []


async def test_a_backlog_has_the_end_of_the_timeline_and_the_newest_cursor(master: Member) -> None:
    await master.post("ann", *(f"p{i}" for i in range(5)))
    await master.post("bob", "before the unfollow")
    await master.unfollow("follower", "bob")
    await master.post("bob", "after the unfollow")
    async with NativeTimeline(master, "follower", newest=3, backlog=True) as timeline:
        first = await asyncio.wait_for(timeline.call.read(), 60)
        assert [post.text for post in first.posts] == ["p3", "p4", "before the unfollow"]
        assert first.cursor > first.posts[-1].position
        await master.post("ann", "live")
        assert await timeline.read(1) == ["live"]
    async with NativeTimeline(master, "follower", first.cursor) as again:
        assert await again.read(1) == ["live"]
    async with NativeTimeline(master, "ann", newest=3, backlog=True) as nothing:
        empty = await asyncio.wait_for(nothing.call.read(), 60)
        assert (len(empty.posts), empty.cursor > first.cursor) == (0, True)


async def test_a_backlog_that_no_message_could_hold_is_refused_and_not_read(master: Member) -> None:
    request = sns_pb2.TimelineRequest(user="follower", newest=MAX_BACKLOG_POSTS + 1, backlog=True)
    assert await fails(master.sns.Timeline(request, timeout=60), "INVALID_ARGUMENT") == ("LONG_BACKLOG", True)
    assert MAX_BACKLOG_POSTS * (MAX_TEXT_BYTES + MAX_NAME_CHARACTERS + 32) < MAX_MESSAGE_BYTES


async def test_newest_begins_with_the_last_posts_of_those_followed(master: Member) -> None:
    await master.post("ann", *(f"a{i}" for i in range(30)))
    await master.post("bob", "b0", "b1")
    await master.post("ann", "a30")
    for count, expected in ((1, ["a30"]), (3, ["b0", "b1", "a30"]), (4, ["a29", "b0", "b1", "a30"])):
        async with NativeTimeline(master, "follower", newest=count, until_now=True) as timeline:
            assert await timeline.rest() == expected
    async with NativeTimeline(master, "follower", newest=1000, until_now=True) as timeline:
        assert len(await timeline.rest()) == 33
    async with NativeTimeline(master, "follower", timeline.posts[-2].position, newest=5, until_now=True) as later:
        assert await later.rest() == ["a30"]  # a cursor is never moved back
    async with NativeTimeline(master, "cem", newest=5) as live:
        await master.follow("cem", "ann")
        await master.post("ann", "a31")
        assert await live.read(1) == ["a31"]


@pytest.mark.parametrize("quiet", [False, True])
@pytest.mark.parametrize("stored", [[], ["old"]])
async def test_a_start_at_the_newest_posts_always_gives_a_cursor(master: Member, quiet: bool, stored: list) -> None:
    for text in stored:
        await master.post("ann", text)
    async with NativeTimeline(master, "follower", newest=1, quiet=quiet) as timeline:
        first = await asyncio.wait_for(timeline.call.read(), 60)
    assert ([post.text for post in first.posts], first.caught_up) == (stored, quiet)
    await master.post("ann", "1", "2")
    async with NativeTimeline(master, "follower", first.cursor, until_now=True) as resumed:
        assert first.cursor
        assert await resumed.rest() == ["1", "2"]


async def test_an_unfollow_leaves_the_newest_posts_in_the_timeline(master: Member) -> None:
    await master.post("ann", "a0", "a1")
    await master.post("bob", "b0")
    await master.post("ann", "a2")
    await master.unfollow("follower", "bob")
    async with NativeTimeline(master, "follower", newest=2, until_now=True) as timeline:
        assert await timeline.rest() == ["b0", "a2"]
    await master.unfollow("follower", "ann")
    async with NativeTimeline(master, "follower", newest=2, until_now=True) as timeline:
        assert await timeline.rest() == ["b0", "a2"]


async def test_follow_and_unfollow_count_at_their_place_in_the_log(master: Member) -> None:
    writer = Writer(master, 7)
    async with NativeTimeline(master, "follower") as live:
        for i in range(30):  # pipelined: most share an entry with their neighbours
            await writer.post("cem", [f"before {i}"])
            await writer.send(writer.command(follow=Follow(user="follower", target="cem")))
            await writer.post("cem", [f"while {i}"])
            await writer.send(writer.command(unfollow=Unfollow(user="follower", target="cem")))
            await writer.post("cem", [f"after {i}"])
        await writer.post("ann", ["end"])
        expected = [*(f"while {i}" for i in range(30)), "end"]
        await writer.answers(30 * 5 + 1)
        assert await live.read(31) == expected
    async with NativeTimeline(master, "follower") as history:
        assert await history.read(31) == expected


@pytest.mark.seconds
@pytest.mark.parametrize("seed", range(6))
@pytest.mark.usefixtures("stretches_in_odd_seeds")
async def test_random_reconnects_on_random_members_while_posting_and_following(tmp_path: Path, seed: int) -> None:
    """The follower sees the posts whose authors it followed at their place in the log, in order."""
    rng = random.Random(seed)
    async with members(tmp_path, 3, seed) as all_members:
        await create_users(all_members[0])
        expected: list[str] = []
        followed = {"ann", "bob"}
        writer = Writer(all_members[0], 7)
        commands = []
        for i in range(250):
            author = rng.choice(("ann", "bob", "cem", "follower"))
            if rng.random() < 0.15:
                change, kind = (
                    ({"unfollow": Unfollow(user="follower", target=author)}, followed.discard)
                    if author in followed
                    else ({"follow": Follow(user="follower", target=author)}, followed.add)
                )
                if author != "follower":
                    kind(author)
                commands.append(writer.command(**change))
            texts = [f"{i}.{j}" for j in range(rng.randint(1, 5))]
            commands.append(writer.command(post=Post(author=author, texts=texts)))
            if author in followed:
                expected += texts
        commands.append(writer.command(post=Post(author="dan", texts=["not a user"])))

        async def write() -> None:
            for command in commands:
                await writer.send(command)

        async def take_answers() -> None:
            await writer.answers(len(commands))

        work = [asyncio.create_task(write()), asyncio.create_task(take_answers())]
        seen: list[sns_pb2.TimelinePost] = []
        while len(seen) < len(expected):
            cursor = seen[-1].position if seen else 0
            async with NativeTimeline(rng.choice(all_members), "follower", cursor) as timeline:
                wanted = min(rng.randint(1, 120), len(expected) - len(seen))
                await timeline.read(wanted)
                # A client can lose posts that were sent to it, so resume from any earlier cursor.
                seen += timeline.posts[: rng.randint(1, len(timeline.posts))]
        assert [post.text for post in seen] == expected
        assert [p.position for p in seen] == sorted({p.position for p in seen})
        await asyncio.gather(*work)


@pytest.mark.seconds
async def test_a_slow_client_is_bounded_and_catches_up(master: Member, monkeypatch: pytest.MonkeyPatch) -> None:
    limit = 64 * 1024
    monkeypatch.setattr("tinysns.service.timelines.subscription.MAX_QUEUED_BYTES", limit)
    writer = Writer(master, 7)
    async with NativeTimeline(master, "follower") as slow:
        (subscription,) = master.hub.subscriptions_of("follower")
        most = 0
        for i in range(200):  # 12 MB: more than gRPC takes on its way
            await writer.post("ann", [f"{i}.{j} ".ljust(2000, "x") for j in range(30)])
            await writer.answers(1)
            most = max(most, subscription.queued_bytes)
        assert most <= limit
        texts = await slow.read(6000)
        assert [text.split()[0] for text in texts] == [f"{i}.{j}" for i in range(200) for j in range(30)]
        await until(lambda: subscription.collecting)
        await master.post("ann", "live")
        assert (await slow.read(6001))[-1] == "live"


async def test_state_is_replaced_under_open_streams(tmp_path: Path) -> None:
    async with members(tmp_path, 2) as (source, master):
        await create_users(source)
        await source.post("ann", "1")
        async with NativeTimeline(master, "follower") as timeline, NativeTimeline(master, "follower") as other:
            await timeline.read(1)
            master.submitter.stop_applying()
            await source.post("ann", "2", "3")
            await source.unfollow("follower", "ann")
            await source.follow("follower", "cem")
            await source.post("ann", "not followed any more")
            await source.post("cem", "4")
            await master.submitter.install(source.state, tmp_path / "copy")
            master.submitter.resume_applying()
            await source.post("ann", "still not")
            await source.post("cem", "5")
            assert await timeline.read(5) == ["1", "2", "3", "4", "5"]
            assert await other.read(5) == ["1", "2", "3", "4", "5"]


@pytest.mark.parametrize("seed", range(3))
async def test_state_is_replaced_while_posts_come(tmp_path: Path, seed: int) -> None:
    rng = random.Random(seed)
    async with members(tmp_path, 2, seed) as (source, master):
        await create_users(source)
        writer = Writer(source, 7)
        async with NativeTimeline(master, "follower") as timeline:
            for i in range(60):
                await writer.post(rng.choice(("ann", "bob")), [str(i)])
                if i % 20 == 10:
                    await writer.answers(i + 1 - 20 * (i // 20) if i < 20 else 20)
                    await master.submitter.install(source.state, tmp_path / f"copy{i}")
            assert await timeline.read(60) == [str(i) for i in range(60)]


async def test_a_cursor_that_is_ahead_of_this_member_gets_nothing_twice(tmp_path: Path) -> None:
    async with members(tmp_path, 2) as (one, two):
        await create_users(one)
        await one.post("ann", "1", "2", "3")
        await until(lambda: two.submitter.applied_index == one.submitter.applied_index)
        two.submitter.stop_applying()
        await one.post("ann", "4", "5")
        async with NativeTimeline(one, "follower") as fresh:
            await fresh.read(5)
        stale = NativeTimeline(two, "follower", fresh.cursor)
        await until(lambda: two.submitter.waiting_reads)
        two.submitter.resume_applying()
        async with stale:
            await one.post("bob", "6")
            assert await stale.read(1) == ["6"]


@pytest.mark.parametrize("ahead", [1, 1 << 16, 1 << 40, 1 << 62, (1 << 64) - 1])
async def test_a_cursor_ahead_of_the_cluster_is_refused_and_0_begins_again(master: Member, ahead: int) -> None:
    await master.post("ann", "1")
    end = (master.submitter.applied_index << 16) + 0xFFFF
    refused = NativeTimeline(master, "follower", min(end + ahead, 2**64 - 1))
    assert await fails(refused.call, "OUT_OF_RANGE", "begin again from 0") == ("CURSOR_AHEAD", True)
    async with NativeTimeline(master, "follower") as timeline:
        assert await timeline.read(1) == ["1"]


async def test_a_cursor_within_the_last_entry_is_not_ahead(master: Member) -> None:
    end = (master.submitter.applied_index << 16) + 0xFFFF
    async with NativeTimeline(master, "follower", end) as timeline:
        await master.post("ann", "next")
        assert await timeline.read(1) == ["next"]


async def test_an_idle_timeline_gets_heartbeats(master: Member) -> None:
    async with NativeTimeline(master, "follower", heartbeat_ms=10) as timeline:
        for _ in range(3):
            message = await asyncio.wait_for(timeline.call.read(), 60)
            assert list(message.posts) == []
        await master.post("ann", "x")
        assert await timeline.read(1) == ["x"]


async def test_large_history_comes_in_messages_of_bounded_size(master: Member) -> None:
    writer = Writer(master, 7)
    for i in range(20):
        await writer.post("ann", [f"{i}.{j} ".ljust(60_000) for j in range(16)])
        await writer.answers(1)
    sizes = []
    call = master.sns.Timeline(sns_pb2.TimelineRequest(user="follower"), timeout=60)
    seen = 0
    while seen < 320:
        message = await call.read()
        sizes.append(message.ByteSize())
        seen += len(message.posts)
    call.cancel()
    assert max(sizes) <= 300 * 1024


async def test_an_unknown_user_is_not_found(master: Member) -> None:
    await fails(NativeTimeline(master, "nobody").call, "NOT_FOUND", "nobody")


async def test_a_client_that_disconnects_leaves_nothing_behind(master: Member) -> None:
    async with NativeTimeline(master, "follower") as timeline:
        assert master.hub.subscriptions == 1
    timeline.call.cancel()
    await until(lambda: master.hub.subscriptions == 0)
    assert master.hub._audience._by_author == {}
    assert master.counters.open_streams == 0


async def test_one_timeline_too_many_is_refused(master: Member, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(feed, "MAX_TIMELINES", 1)
    async with NativeTimeline(master, "follower"):
        assert await fails(NativeTimeline(master, "follower").call, "RESOURCE_EXHAUSTED") == (
            "TOO_MANY_TIMELINES",
            True,
        )


@pytest.mark.parametrize("backlog", [True, False])
async def test_a_post_after_the_opening_is_live_however_slow_the_disk(master: Member, backlog: bool) -> None:
    await master.post("ann", "1", "2")
    posted = delay_backlogs(master)
    async with NativeTimeline(master, "follower", newest=1, backlog=backlog) as follower:
        await master.post("ann", "3")
        posted.set()
        assert await follower.read(2) == ["2", "3"]


LONG_TEXTS = [f"{n}".ljust(32 * 1024, "x") for n in range(60)]  # far more than a small window lets through


def opening(number: int) -> sns_pb2.TimelineOrder:
    return sns_pb2.TimelineOrder(timeline=number, open=sns_pb2.TimelineRequest(user="follower").SerializeToString())


async def test_a_shared_timeline_cannot_be_opened_over_one_that_is_open(master: Member) -> None:
    stream = master.sns.Timelines(timeout=60)
    for _ in range(2):
        await stream.write(opening(1))
    assert await fails(stream, "INVALID_ARGUMENT") == ("BAD_ORDER", True)
    await until(lambda: master.hub.subscriptions == 0)


async def test_one_shared_timeline_too_many_is_refused(master: Member, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(feed, "MAX_STREAM_TIMELINES", 0)
    await master.post("ann", "one")
    stream = master.sns.Timelines(timeout=60)
    await stream.write(opening(1))
    assert (await stream.read()).end.code == grpc.StatusCode.RESOURCE_EXHAUSTED.value[0]
    await stream.done_writing()
    assert await stream.read() is grpc.aio.EOF
    assert master.counters.local_reads == 0


async def test_closing_a_shared_timeline_in_the_middle_of_a_message_ends_no_other_one(master: Member) -> None:
    await master.post("ann", *LONG_TEXTS)
    async with open_channel(master.address, SMALL_WINDOWS) as channel:
        stream = SnsStub(channel).Timelines(timeout=60)
        await stream.write(opening(1))
        await stream.initial_metadata()  # it comes with the beginning of the first message
        await stream.write(sns_pb2.TimelineOrder(timeline=1))
        await stream.write(opening(2))
        seen: list[str] = []
        while len(seen) < len(LONG_TEXTS):
            news = await stream.read()
            seen += [post.text for post in sns_pb2.Posts.FromString(news.posts).posts if news.timeline == 2]
    assert seen == LONG_TEXTS


async def test_a_client_that_leaves_in_the_middle_of_a_message_is_no_failure(
    master: Member, caplog: pytest.LogCaptureFixture
) -> None:
    await master.post("ann", *LONG_TEXTS)
    async with open_channel(master.address, SMALL_WINDOWS) as channel:
        stream = SnsStub(channel).Timelines(timeout=60)
        for number in range(1, 20):
            await stream.write(opening(number))
        await stream.initial_metadata()
        await until(lambda: master.counters.open_streams == 19)
    await until(lambda: not any("timeline" in task.get_name() for task in asyncio.all_tasks()))
    assert not [record for record in caplog.records if record.levelname == "ERROR"]
    assert (master.counters.open_streams, master.hub.budget.held_bytes) == (0, 0)


async def test_a_stream_that_is_not_read_stops_the_queries_of_its_timelines(master: Member) -> None:
    await master.post("ann", *LONG_TEXTS)
    async with open_channel(master.address, SMALL_WINDOWS) as channel:
        stream = SnsStub(channel).Timelines(timeout=60)
        for number in range(1, 201):
            await stream.write(opening(number))
        await until(lambda: master.counters.local_reads == 200)
        async with NativeTimeline(master, "follower") as other:  # its queries come after all that the stream may make
            assert await other.read(len(LONG_TEXTS)) == LONG_TEXTS
        assert 0 < master.hub.budget.held_bytes < load.MAX_RUNNING * 4 * PAGE_CHARACTERS, "three copies of each"


async def test_streams_that_are_not_read_make_pages_shorter_and_stop_no_other(
    master: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    limit, streams = 2 * 1024 * 1024, 40
    monkeypatch.setattr(budget, "MAX_BYTES", limit)
    await master.post("ann", *LONG_TEXTS)
    async with open_channel(master.address, SMALL_WINDOWS) as channel:
        calls = [
            SnsStub(channel).Timeline(sns_pb2.TimelineRequest(user="follower"), timeout=60) for _ in range(streams)
        ]
        await asyncio.gather(*(call.initial_metadata() for call in calls))
        async with NativeTimeline(master, "follower") as other:
            assert await other.read(len(LONG_TEXTS)) == LONG_TEXTS
        post_bytes = 5 * 33 * 1024  # three copies count for a page, and two for a message
        assert master.hub.budget.held_bytes < limit + streams * post_bytes, "one more post for each"


async def test_a_timeline_that_has_caught_up_has_no_task(master: Member) -> None:
    await master.post("ann", "old")
    stream = master.sns.Timelines(timeout=60)
    await stream.write(opening(1))
    await stream.read()
    tasks = len(asyncio.all_tasks())
    for number in range(2, 102):
        await stream.write(opening(number))
        await stream.read()
    await until(lambda: len(asyncio.all_tasks()) <= tasks)
    assert master.counters.open_streams == 101


async def test_a_history_ends_for_a_program_that_reads_slower_than_others_post(master: Member) -> None:
    await master.post("ann", *LONG_TEXTS)
    crashes, texts = list[BaseException](), list[str]()
    tasks = Tasks(crashes.append)
    picker = Picker(Pool(tasks, 60.0))
    picker.pool.set_route(Route((master.address,)))
    request = sns_pb2.TimelineRequest(user="follower", until_now=True)
    history = History(picker, Waits(None, 60.0).waiting("a history"), Cursor(request), (), "")
    try:
        async for batch in batches_of(history):
            texts += [post.text for post in batch]
            assert len(texts) < 3 * len(LONG_TEXTS), "each new opening has moved the end"
            await master.post("ann", *LONG_TEXTS[: 2 * len(batch)])
            await until(lambda: not master.hub.subscriptions)  # the client closes it, because nothing is read
    finally:
        picker.close("the test has ended")
        await tasks.stop()
    assert texts[: len(LONG_TEXTS)] == LONG_TEXTS
    assert not crashes


@pytest.mark.parametrize("until_now", [False, True], ids=["live", "history"])
async def test_the_timeline_of_a_registered_name_does_not_open_without_its_token(
    master: Member, until_now: bool
) -> None:
    await master.login("author", "owner")
    await master.follow("owner", "author")
    await master.post("author", "hello")
    await master.register("owner")
    async with NativeTimeline(master, "owner", until_now=until_now) as timeline:
        with pytest.raises(grpc.aio.AioRpcError, match="PERMISSION_DENIED"):
            await timeline.read(1)
