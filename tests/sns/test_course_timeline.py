"""The course's timeline: a backlog of 20, then live posts, and what is refused."""

import asyncio

import grpc
import pytest

from tests.sns.support import START_NS, Chat, CourseTimeline, Member, failure, until
from tinysns.course.held_posts import HeldPosts
from tinysns.domain.names import MAX_TEXT_BYTES
from tinysns.rpc.failures import info
from tinysns.wire.csce438.sns_pb2 import Message


async def test_backlog_is_the_newest_20_and_a_later_follower_sees_fewer(master: Member) -> None:
    await master.login("author", "early", "late")
    await master.follow("early", "author")
    await master.post("author", *(f"p{i}\n" for i in range(25)))
    await master.follow("late", "author")
    await master.post("author", "p25\n", "p26\n")
    async with CourseTimeline(master, "early") as early, CourseTimeline(master, "late") as late:
        await master.post("author", "live\n")
        assert await early.read(21) == [*(f"p{i}\n" for i in range(26, 6, -1)), "live\n"]
        assert await late.read(3) == ["p26\n", "p25\n", "live\n"]


async def test_a_post_carries_author_time_and_its_text_as_it_came(master: Member) -> None:
    await master.login("author", "reader")
    await master.follow("reader", "author")
    async with CourseTimeline(master, "reader") as reader:
        await master.post("author", "ä\0\r\n")
        got = await asyncio.wait_for(reader.call.read(), 60)
    assert (got.username, got.msg) == ("author", "ä\0\r\n")
    assert got.timestamp.ToNanoseconds() >= START_NS


async def test_set_stream_with_a_newline_is_a_post(master: Member) -> None:
    await master.login("author", "reader")
    await master.follow("reader", "author")
    await master.post("author", "Set Stream\n", "Set Stream")
    async with CourseTimeline(master, "reader") as reader:
        assert await reader.read(2) == ["Set Stream", "Set Stream\n"]


async def test_ten_users_see_each_other_live_in_one_order_and_never_themselves(master: Member) -> None:
    users = [f"u{i}" for i in range(10)]
    await master.login(*users)
    for user in users:
        await master.follow(user, *(other for other in users if other != user))
    streams = [await CourseTimeline(master, user).__aenter__() for user in users]
    for n in range(5):
        for stream in streams:
            await stream.say(f"{stream.user} {n}\n")
    seen = await asyncio.gather(*(stream.read(45) for stream in streams))
    await master.post("u0", "last\n")
    for stream, texts in zip(streams[1:], seen[1:], strict=True):
        assert await stream.read(1) == ["last\n"]
        assert not [text for text in texts if text.startswith(stream.user + " ")]
        # Two readers agree on the order of what both see.
        own, first = f"{stream.user} ", "u0 "
        assert [t for t in texts if not t.startswith(first)] == [t for t in seen[0] if not t.startswith(own)]
    for stream in streams:
        stream.call.cancel()


async def test_follow_and_unfollow_count_for_an_open_stream(master: Member) -> None:
    await master.login("author", "reader", "other")
    await master.follow("reader", "other")
    async with CourseTimeline(master, "reader") as reader:
        await master.post("author", "before\n")
        await master.follow("reader", "author")
        await master.post("author", "while\n")
        await master.unfollow("reader", "author")
        await master.post("author", "after\n")
        await master.post("other", "end\n")
        assert await reader.read(2) == ["while\n", "end\n"]


@pytest.mark.parametrize("text", ["Set Stream", "Set Stream\n", "INIT", "conn-establish", "First_time_timeline", ""])
async def test_the_first_message_opens_the_timeline_whatever_it_says_and_is_no_post(master: Member, text: str) -> None:
    await master.login("ann", "reader")
    await master.follow("reader", "ann")
    call = master.course.Timeline(timeout=60)
    await call.write(Message(username="ann", msg=text))
    await call.initial_metadata()
    await call.write(Message(username="ann", msg="a post\n"))
    async with CourseTimeline(master, "reader") as reader:
        assert await reader.read(1) == ["a post\n"]
    call.cancel()


async def test_no_first_message(master: Member) -> None:
    call = master.course.Timeline(timeout=60)
    await call.done_writing()
    error = await failure(call)
    assert (error.code(), info(error)) == (grpc.StatusCode.INVALID_ARGUMENT, ("NO_FIRST_MESSAGE", True))
    assert "username of its reader" in error.details()


@pytest.mark.parametrize("user", ["nobody", ""])
async def test_unknown_user(master: Member, user: str) -> None:
    call = master.course.Timeline(timeout=60)
    await call.write(Message(username=user, msg="INIT"))
    error = await failure(call)
    assert error.code() is grpc.StatusCode.NOT_FOUND
    assert repr(user) in error.details()


@pytest.mark.parametrize(
    ("message", "word"),
    [
        (Message(username="bob", msg="as somebody else\n"), "'bob'"),
        (Message(username="ann", msg=""), "0"),
        (Message(username="ann", msg="x" * (MAX_TEXT_BYTES + 1)), str(MAX_TEXT_BYTES)),
    ],
)
async def test_a_bad_post_ends_the_stream_and_those_before_it_are_stored(
    master: Member, message: Message, word: str
) -> None:
    await master.login("ann", "bob", "reader")
    await master.follow("reader", "ann", "bob")
    async with CourseTimeline(master, "ann") as ann:
        await ann.say("good\n")
        await ann.call.write(message)
        error = await failure(ann.call)
    assert error.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert word in error.details()
    async with CourseTimeline(master, "reader") as reader:
        assert await reader.read(1) == ["good\n"]


async def test_more_posts_than_may_wait_arrive_in_order(master: Member) -> None:
    await master.login("author", "reader")
    await master.follow("reader", "author")
    texts = [f"{i}\n" for i in range(1000)]
    async with CourseTimeline(master, "reader") as reader:
        master.submitter.stop_applying()
        posting = asyncio.create_task(master.post("author", *texts))
        await asyncio.sleep(0.05)
        master.submitter.go_on()
        await posting
        assert await reader.read(1000) == texts


async def test_a_master_that_does_not_serve_holds_its_streams_and_goes_on_without_a_gap_or_a_double(
    master: Member,
) -> None:
    await master.login("author", "reader")
    await master.follow("reader", "author")
    await master.post("author", "old\n")
    async with CourseTimeline(master, "reader") as reader, CourseTimeline(master, "author") as author:
        assert master.counters.open_streams == 2
        assert await reader.read(1) == ["old\n"]
        for n in range(3):
            master.submitter.stop_applying()
            await author.say(f"{n} in doubt\n")
            await until(lambda: master.submitter.waits, "it was submitted")
            master.submitter.refuse("the disk has stalled")
            master.submitter.go_on()
            await author.say(f"{n} held\n")
            await asyncio.sleep(0.02)
            master.submitter.refuse("")
            assert await reader.read(2) == [f"{n} in doubt\n", f"{n} held\n"]
    # Clients hear of the end before the handlers have ended.
    await until(lambda: master.counters.open_streams == 0, "all streams have ended")
    assert master.hub.subscriptions == 0


async def test_a_client_that_has_ended_its_side_reads_on(master: Member) -> None:
    await master.login("author", "reader")
    await master.follow("reader", "author")
    await master.follow("author", "reader")
    await master.post("author", *(f"p{i}\n" for i in range(25)))
    async with CourseTimeline(master, "reader") as reader, CourseTimeline(master, "author") as author:
        await reader.say("my last one\n")
        await reader.call.done_writing()
        assert await author.read(1) == ["my last one\n"]
        assert await reader.read(20) == [f"p{i}\n" for i in range(24, 4, -1)]
        await author.say("live\n")
        assert await reader.read(1) == ["live\n"]


@pytest.mark.parametrize("timeline", [CourseTimeline, Chat])
async def test_a_client_that_ends_its_side_at_once_gets_all_of_its_backlog_and_live_posts(
    master: Member, timeline: type[CourseTimeline]
) -> None:
    await master.login("author", "reader")
    await master.follow("reader", "author")
    await master.post("author", *(f"p{i}\n" for i in range(20)))
    reader = timeline(master, "reader")
    await reader.say("Set Stream")
    await reader.call.done_writing()
    assert [text.strip() for text in await reader.read(20)] == [f"p{i}" for i in reversed(range(20))]
    await master.post("author", "live\n")
    assert [text.strip() for text in await reader.read(1)] == ["live"]
    reader.call.cancel()


async def test_what_was_read_from_a_client_that_hangs_up_is_stored(
    master: Member, monkeypatch: pytest.MonkeyPatch
) -> None:
    read, add = list[str](), HeldPosts.add

    async def added(self: HeldPosts, text: str) -> None:
        read.append(text)
        await add(self, text)

    monkeypatch.setattr(HeldPosts, "add", added)
    await master.login("author", "reader")
    await master.follow("reader", "author")
    async with CourseTimeline(master, "reader") as reader:
        async with CourseTimeline(master, "author") as author:
            master.submitter.stop_applying()
            await author.say("one\n")
            await until(lambda: master.submitter.waits, "the first is under way")
            await author.say("two\n")
            await until(lambda: len(read) == 2, "both were read")
        await until(lambda: master.counters.open_streams == 1, "the author has gone")
        master.submitter.go_on()
        assert await reader.read(2) == ["one\n", "two\n"]


async def test_a_master_that_stops_in_order_first_stores_what_it_has_read(master: Member) -> None:
    """A client of the course would never know that it is missing."""
    await master.login("author")
    async with CourseTimeline(master, "author") as author:
        master.submitter.stop_applying()
        await author.say("last\n")
        await until(lambda: master.submitter.waits, "it was read")
        stopping = asyncio.create_task(master.services.stop_streams())
        await asyncio.sleep(0.05)
        assert not stopping.done()
        master.submitter.go_on()
        await stopping
        error = await failure(author.call)
    assert error.code() is grpc.StatusCode.UNAVAILABLE
    assert "this server is stopping" in error.details()
