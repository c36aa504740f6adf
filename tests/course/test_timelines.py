"""The timelines of course clients, on masters and on routers: nothing is lost, duplicated or out of order."""

import asyncio
import contextlib
from types import SimpleNamespace

import grpc
import pytest

from tests.course.clients import CHAT
from tests.course.conftest import Port
from tests.service.support import START_NS, Member, NativeTimeline, delay_backlogs, fails, round_trips
from tests.waiting import until
from tinysns.course.held_posts import MAX_HELD_BYTES
from tinysns.course.interfaces import interfaces
from tinysns.course.texts import SPRING2019
from tinysns.domain.names import MAX_TEXT_BYTES
from tinysns.storage.schema import connect
from tinysns.wire.csce438.sns_pb2 import Message

pytestmark = pytest.mark.usefixtures("friends")
# The chat of 2017 is the same timeline, but its lines have no end.
both_kinds = pytest.mark.parametrize(("method", "end"), [("Timeline", "\n"), (CHAT, "")], ids=["timeline", "chat"])


def stored(master: Member) -> list[str]:
    """Return the posts of all authors."""
    with contextlib.closing(connect(master.state.database(), read_only=True)) as database:
        return [text for (text,) in database.execute("SELECT text FROM posts ORDER BY position")]


async def refusal(master: Member, port: Port, user: str, method: str, code: str, details: str) -> tuple[str, bool]:
    """Check that this timeline does not open, and stores nothing for a client that types at once."""
    silent, typing = port.timeline(user, method), port.timeline(user, method)
    await silent.say("Set Stream")
    with contextlib.suppress(grpc.aio.AioRpcError, asyncio.InvalidStateError):  # see grpc/grpc#36066
        await typing.say("Set Stream", "a post\n")
    assert await typing.call.code() is not grpc.StatusCode.OK
    assert stored(master) == []
    return await fails(silent.call, code, details)


@both_kinds
async def test_the_backlog_has_the_newest_20_posts_of_the_timeline(
    master: Member, port: Port, method: str, end: str
) -> None:
    await master.follow("follower", "bob")
    await master.post("ann", *(f"p{i}\n" for i in range(25)))
    await master.post("bob", "p-bob\n")
    await master.unfollow("follower", "bob")
    await master.post("bob", "after the unfollow\n")
    await master.follow("bob", "ann")
    await master.post("ann", "p25\n", "p26\n")
    async with port.timeline("follower", method) as early, port.timeline("bob", method) as late:
        await master.post("ann", "p27\n", "p28\n")
        assert await early.read(22) == [f"p{i}{end}" for i in (26, 25, "-bob", *range(24, 7, -1), 27, 28)]
        assert await late.read(4) == [f"p{i}{end}" for i in (26, 25, 27, 28)]


@pytest.mark.parametrize(
    ("method", "texts"),
    [
        ("Timeline", ["ä\0\r\n", "Set Stream\n", "Set Stream", "x" * MAX_TEXT_BYTES, "ä" * (MAX_TEXT_BYTES // 2)]),
        (CHAT, ["", "Set Stream", "\n", "two\nlines", "end\r", "x" * MAX_TEXT_BYTES]),
    ],
)
async def test_a_post_arrives_unchanged_with_author_and_time(
    master: Member, port: Port, method: str, texts: list[str]
) -> None:
    async with port.timeline("ann", method) as ann, port.timeline("follower", method) as follower:
        for text in texts:
            await ann.say(text)
            message = await asyncio.wait_for(follower.call.read(), 60)
            (post,) = master.lookups.newest("follower", 1).posts
            assert (message.username, message.msg) == ("ann", text)
            assert message.timestamp.ToNanoseconds() == post.time_unix_ns >= START_NS
    async with port.timeline("follower", method) as later:
        assert await later.read(len(texts)) == texts[::-1]


async def test_users_of_all_interfaces_see_each_other(master: Member, port: Port) -> None:
    for user, target in (("ann", "bob"), ("bob", "ann"), ("follower", "bob")):
        await master.follow(user, target)
    async with port.timeline("ann", CHAT) as old, port.timeline("bob") as new:
        await old.say("from 2017", "")
        assert await new.read(2) == ["from 2017\n", "\n"]
        await new.say("from 2019\n", "no line end")
        assert await old.read(2) == ["from 2019", "no line end"]
    async with port.timeline("follower", CHAT) as follower, NativeTimeline(master, "follower") as native:
        assert await follower.read(4) == ["no line end", "from 2019", "", "from 2017"]
        assert await native.read(4) == ["from 2017\n", "\n", "from 2019\n", "no line end"]


async def test_ten_users_see_each_other_live_in_one_order_and_never_themselves(master: Member, port: Port) -> None:
    users = [f"u{i}" for i in range(10)]
    await master.login(*users)
    for user in users:
        await master.follow(user, *(other for other in users if other != user))
    streams = [await port.timeline(user).__aenter__() for user in users]
    for n in range(5):
        for stream in streams:
            await stream.say(f"{stream.user} {n}\n")
    seen = await asyncio.gather(*(stream.read(45) for stream in streams))
    await master.post("u0", "last\n")
    for stream, texts in zip(streams[1:], seen[1:], strict=True):
        assert await stream.read(1) == ["last\n"]
        assert not [text for text in texts if text.startswith(stream.user + " ")]
        # Two followers agree on the order of what both see.
        own, first = f"{stream.user} ", "u0 "
        assert [t for t in texts if not t.startswith(first)] == [t for t in seen[0] if not t.startswith(own)]


async def test_follow_and_unfollow_count_for_an_open_stream(master: Member, port: Port) -> None:
    async with port.timeline("follower") as follower:
        await master.post("bob", "before\n")
        await master.follow("follower", "bob")
        await master.post("bob", "while\n")
        await master.unfollow("follower", "bob")
        await master.post("bob", "after\n")
        await master.post("ann", "end\n")
        assert await follower.read(2) == ["while\n", "end\n"]


async def test_the_first_message_opens_the_timeline_and_is_never_a_post(port: Port) -> None:
    async with port.timeline("follower") as follower:
        for greeting in ("Set Stream", "Set Stream\n", "INIT", "conn-establish", "First_time_timeline", ""):
            ann = port.timeline("ann")
            await ann.say(greeting)
            await ann.call.initial_metadata()
            await ann.say("a post\n")
            assert await follower.read(1) == ["a post\n"]


async def test_a_timeline_without_a_first_message_is_refused(port: Port) -> None:
    call = port.timeline("ann").call
    await call.done_writing()
    assert await fails(call, "INVALID_ARGUMENT", "send the username first") == ("NO_FIRST_MESSAGE", True)


@pytest.mark.parametrize("method", ["Timeline", CHAT])
async def test_an_unknown_user_is_refused_and_posts_nothing(master: Member, port: Port, method: str) -> None:
    for user in ("nobody", "no name!", ""):
        await refusal(master, port, user, method, "NOT_FOUND", repr(user))


@pytest.mark.parametrize(
    ("method", "user", "text", "reason", "details"),
    [
        ("Timeline", "bob", "as another user\n", "OTHER_USER", "'bob'"),
        ("Timeline", "ann", "x" * (MAX_TEXT_BYTES + 1), "REFUSED", "1 to 65536 bytes"),
        ("Timeline", "ann", "ä" * (MAX_TEXT_BYTES // 2 + 1), "REFUSED", "1 to 65536 bytes"),
        (CHAT, "bob", "as another user", "OTHER_USER", "'bob'"),
        (CHAT, "ann", "x" * (MAX_TEXT_BYTES + 1), "REFUSED", "1 to 65536 bytes"),
    ],
    ids=lambda value: value[:10],
)
async def test_a_bad_post_ends_the_stream_once_those_before_it_are_stored(
    master: Member, port: Port, method: str, user: str, text: str, reason: str, details: str
) -> None:
    good = [str(n) for n in range(50)]
    async with port.timeline("ann", method) as ann:
        async with port.outage():
            await ann.say(*good[:25], *([] if method == CHAT else [""]), *good[25:])  # a bare Enter is skipped
            await ann.say(text, user=user)
            await ann.say("after it\n")
            await until(lambda: port.held_bytes >= len("".join(good)))
            await round_trips(port.channel)
        assert await fails(ann.call, "INVALID_ARGUMENT", details) == (reason, False)
    assert [text.strip() for text in stored(master)] == good


async def test_a_malformed_message_ends_the_stream_once_earlier_posts_are_stored(master: Member, port: Port) -> None:
    call = port.channel.stream_stream("/csce438.SNSService/Timeline")()
    for text in ("Set Stream", "good\n"):
        await call.write(Message(username="ann", msg=text).SerializeToString())
    await call.write(b"\x0a\x03ann\x12\x09cut")
    await fails(call, "INVALID_ARGUMENT", "UTF-8")
    assert stored(master) == ["good\n"]


@both_kinds
async def test_a_client_that_ends_its_side_before_the_timeline_opens_loses_nothing(
    master: Member, port: Port, method: str, end: str
) -> None:
    await master.post("ann", *(f"p{i}\n" for i in range(25)))
    async with port.outage():
        follower = port.timeline("follower", method)
        await follower.say("Set Stream", f"one{end}", f"two{end}")
        await follower.call.done_writing()
        await round_trips(port.channel)
        assert not follower.call.done()
    assert await follower.read(20) == [f"p{i}{end}" for i in range(24, 4, -1)]
    await until(lambda: stored(master)[25:] == ["one\n", "two\n"])
    await master.post("ann", "live\n")
    assert await follower.read(1) == [f"live{end}"]


@pytest.mark.seconds
@both_kinds
async def test_a_client_that_ends_its_side_without_a_post_reads_on(
    master: Member, port: Port, method: str, end: str
) -> None:
    async with port.timeline("follower", method) as follower:
        await follower.call.done_writing()
        await master.post("ann", *(f"{i}\n" for i in range(1000)))
        assert await follower.read(1000) == [f"{i}{end}" for i in range(1000)]


async def test_a_client_that_types_more_than_is_held_waits(master: Member, port: Port) -> None:
    size = 60 * 1024
    texts, max_bytes = [f"{n} ".ljust(size, "x") for n in range(100)], MAX_HELD_BYTES // size * size
    async with port.timeline("ann") as ann:
        async with port.outage():
            typing = asyncio.create_task(ann.say(*texts))
            await until(lambda: port.held_bytes == max_bytes)
            await round_trips(port.channel)
            assert (port.held_bytes, typing.done()) == (max_bytes, False)
        await typing
        await until(lambda: stored(master) == texts)


async def test_streams_continue_after_their_master_has_refused_for_a_while(master: Member, port: Port) -> None:
    await master.post("ann", "old\n")
    async with port.timeline("follower") as follower, port.timeline("ann") as ann:
        await until(lambda: master.counters.open_streams == 2)
        assert await follower.read(1) == ["old\n"]
        for n in range(3):
            await until(lambda: not port.held_bytes)
            master.submitter.stop_applying()
            await ann.say(f"{n} in doubt\n")
            await until(lambda: master.submitter.waits)
            master.submitter.refuse("the disk has stalled")
            master.submitter.resume_applying()
            await ann.say(f"{n} held\n")
            await until(lambda n=n: port.held_bytes == len(f"{n} in doubt\n{n} held\n"))
            master.submitter.refuse("")
            assert await follower.read(2) == [f"{n} in doubt\n", f"{n} held\n"]
    await until(lambda: master.counters.open_streams == 0)
    assert master.hub.subscriptions == 0


async def test_posts_of_a_client_that_hangs_up_are_stored(master: Member, port: Port) -> None:
    async with port.timeline("ann") as ann, port.outage():
        await ann.say("one\n", "two\n")
        await until(lambda: port.held_bytes == len("one\ntwo\n"))
        ann.call.cancel()
        await until(lambda: not port.streams._open)
    await until(lambda: stored(master) == ["one\n", "two\n"])
    await until(lambda: not port.streams._pool.writers)


@pytest.mark.tier("ci")  # it has the newest Python; a cancellation stays pending only from 3.13 on
@pytest.mark.parametrize("turns_before_stop", range(6))
async def test_a_hang_up_during_a_send_leaves_no_cancellation_pending_and_breaks_no_stop(
    master: Member, port: Port, turns_before_stop: int
) -> None:
    hung_up = asyncio.Event()

    async def write(_: bytes) -> None:
        hung_up.set()
        call.cancel()
        raise grpc.aio.InternalError

    async def serve_as_grpc_does() -> None:
        with contextlib.suppress(grpc.aio.InternalError, asyncio.CancelledError):
            await port.streams.serve(interfaces(SPRING2019)[0], None, context)

    context = SimpleNamespace(
        invocation_metadata=lambda: [("username", "follower")],
        send_initial_metadata=lambda _: asyncio.sleep(0),
        read=asyncio.Event().wait,
        write=write,
    )
    await master.post("ann", "one")
    call = asyncio.create_task(serve_as_grpc_does())
    await hung_up.wait()
    for _ in range(turns_before_stop):
        await asyncio.sleep(0)
    await port.streams.close()
    await asyncio.wait([call])
    assert not call.cancelled()


async def test_an_orderly_stop_first_stores_the_received_posts(master: Member, port: Port) -> None:
    async with port.timeline("ann") as ann, port.timeline("follower") as follower:
        async with port.outage():
            await ann.say("one\n", "two\n")
            await until(lambda: port.held_bytes == len("one\ntwo\n"))
            closing = asyncio.create_task(port.streams.close())
            await round_trips(port.channel)
            assert not closing.done()
        await closing
        assert stored(master) == ["one\n", "two\n"]
        assert await fails(ann.call, "UNAVAILABLE", "this server is stopping") == ("STOPPING", False)
        assert await fails(follower.call, "UNAVAILABLE", "this server is stopping") == ("STOPPING", True)


async def test_a_stopping_server_opens_no_timeline(master: Member, port: Port) -> None:
    await port.streams.close()
    assert await refusal(master, port, "ann", "Timeline", "UNAVAILABLE", "stopping") == ("STOPPING", True)


async def test_a_stream_ends_at_its_deadline(port: Port) -> None:
    opening = Message(username="follower", msg="Set Stream").SerializeToString()  # a later write could be too late
    await fails(port.channel.unary_stream("/csce438.SNSService/Timeline")(opening, timeout=0.2), "DEADLINE_EXCEEDED")


@pytest.mark.parametrize("method", ["Timeline", CHAT])
async def test_a_post_after_the_opening_is_live_however_slow_the_disk(master: Member, port: Port, method: str) -> None:
    await master.post("ann", "1", "2")
    posted = delay_backlogs(master)
    async with port.timeline("follower", method) as follower:
        await master.post("ann", "3")
        posted.set()
        assert await follower.read(3) == ["2", "1", "3"]
