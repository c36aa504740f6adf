"""Timelines of course clients at the proxy: only the client ends them, and nothing is lost, doubled or swapped."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Any

import grpc
import pytest

from tests.routing.proxying import Router, World, running
from tests.waiting import until
from tinysns.client import Session, calls, timeline
from tinysns.client.shared_timelines import SharedTimeline
from tinysns.course.held_posts import MAX_HELD_BYTES
from tinysns.domain.names import MAX_TEXT_BYTES
from tinysns.routing import proxy
from tinysns.rpc.channels import SMALL_WINDOWS, open_channel
from tinysns.rpc.failures import info
from tinysns.sns import shared_stream
from tinysns.wire.csce438 import sns_pb2, sns_pb2_grpc
from tinysns.wire.hw2 import messenger_pb2, messenger_pb2_grpc
from tinysns.wire.v1 import sns_pb2 as own_pb2

KIB = 1024


class Timeline:
    """A client of csce438 in timeline mode."""

    def __init__(self, router: Router, user: str, **options: Any) -> None:
        self.user = user
        self.call = sns_pb2_grpc.SNSServiceStub(router.channel).Timeline(**options)

    async def __aenter__(self) -> "Timeline":
        await self.say("Set Stream")
        await self.call.initial_metadata()
        return self

    async def __aexit__(self, *_: object) -> None:
        self.call.cancel()

    async def say(self, *texts: str) -> None:
        for text in texts:
            await self.call.write(sns_pb2.Message(username=self.user, msg=text))

    async def say_blindly(self, *texts: str) -> None:
        """Who writes behind the end is told something else by grpc.aio itself (grpc/grpc#36066)."""
        with contextlib.suppress(grpc.aio.AioRpcError, asyncio.InvalidStateError):
            await self.say(*texts)

    async def read(self, count: int) -> list[str]:
        return [(await asyncio.wait_for(self.call.read(), 60)).msg for _ in range(count)]

    async def failure(self) -> grpc.aio.AioRpcError:
        try:
            async with asyncio.timeout(60):
                async for _ in self.call:
                    pass
        except grpc.aio.AioRpcError as e:
            return e
        raise AssertionError("the stream has ended well")


@pytest.fixture
async def world() -> AsyncIterator[World]:
    async with running() as world:
        yield world


@pytest.fixture
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proxy, "_TRY_SECONDS", 0.1)


async def test_a_backlog_is_the_newest_20_of_those_followed_now_newest_first_and_live_posts_follow(
    world: World,
) -> None:
    world.write(login=own_pb2.Login(user="left"))
    world.write(follow=own_pb2.Follow(user="reader", target="left"))
    world.post("p0\n")
    world.write(post=own_pb2.Post(author="left", texts=["not followed any more\n"]))
    world.write(unfollow=own_pb2.Unfollow(user="reader", target="left"))
    world.post(*(f"p{i}\n" for i in range(1, 20)))
    async with Timeline(world.router, "reader") as reader:
        world.post("live\n", "and\n")
        assert await reader.read(22) == [*(f"p{i}\n" for i in range(19, -1, -1)), "live\n", "and\n"]


async def test_both_interfaces_have_their_messages(world: World) -> None:
    world.post("line\n")
    call = messenger_pb2_grpc.MessengerServerStub(world.router.channel).Chat()
    await call.write(messenger_pb2.Message(username="reader", msg="Set Stream"))
    message = await call.read()
    assert (message.username, message.msg, message.timestamp.ToNanoseconds()) == ("ann", "line", 1)
    await call.write(messenger_pb2.Message(username="reader", msg=""))
    await until(lambda: world.posted == ["line\n", "\n"])
    call.cancel()


@pytest.mark.parametrize("seed", range(3))
async def test_posts_take_effect_once_and_in_order_whatever_masters_and_answers_are_lost(
    seed: int, impatient: None
) -> None:
    async with (
        running(seed=seed) as world,
        Timeline(world.router, "ann") as ann,
        Timeline(world.router, "reader") as reader,
    ):
        world.cluster.unruly = True
        world.cluster.faults = {"lose the command": 0.02, "lose the answer": 0.05, "refuse": 0.05, "be late": 0.05}
        texts = [f"{n}\n" for n in range(300)]
        reading = asyncio.create_task(reader.read(len(texts)))
        async with world.kills():
            for text in texts:
                await ann.say(text)
                await asyncio.sleep(0.002)
        assert await reading == texts
        assert world.posted == texts


async def test_a_timeline_goes_on_behind_its_backlog_when_nothing_was_read_since(world: World) -> None:
    world.write(login=own_pb2.Login(user="left"))
    world.write(follow=own_pb2.Follow(user="reader", target="left"))
    world.post("old\n")
    world.write(post=own_pb2.Post(author="left", texts=["of one who was followed\n"]))
    world.write(unfollow=own_pb2.Unfollow(user="reader", target="left"))
    async with Timeline(world.router, "reader") as reader:
        assert await reader.read(1) == ["old\n"]
        await world.cluster.masters[0].kill()
        world.post("new\n")
        assert await reader.read(1) == ["new\n"]


async def test_an_opening_waits_for_a_master_and_so_do_posts_behind_it(world: World) -> None:
    await world.kill_all()
    ann = Timeline(world.router, "ann")
    await ann.say("Set Stream", "one\n", "two\n")
    await ann.call.done_writing()
    await asyncio.sleep(0.3)
    assert not ann.call.done()
    await world.cluster.masters[1].start()
    await until(lambda: world.posted == ["one\n", "two\n"])
    world.write(follow=own_pb2.Follow(user="ann", target="reader"))
    world.write(post=own_pb2.Post(author="reader", texts=["an answer\n"]))
    assert await ann.read(1) == ["an answer\n"], "who has ended its side reads on"
    ann.call.cancel()


@pytest.mark.parametrize("name", ["nobody", "no name!"])
async def test_an_unknown_user_is_refused_with_words_and_posts_nothing(world: World, name: str) -> None:
    silent, typing = Timeline(world.router, name), Timeline(world.router, name)
    await silent.say("Set Stream")
    error = await silent.failure()
    assert error.code() is grpc.StatusCode.NOT_FOUND
    assert repr(name) in error.details()
    await typing.say_blindly("Set Stream", "a post\n")
    await typing.failure()
    assert world.posted == []


@pytest.mark.parametrize(
    ("user", "text", "word"),
    [("reader", "as somebody else\n", "'reader'"), ("ann", "", "1 to"), ("ann", "x" * (MAX_TEXT_BYTES + 1), "1 to")],
)
async def test_before_a_bad_post_ends_the_stream_with_words_all_before_it_is_stored(
    world: World, user: str, text: str, word: str
) -> None:
    async with Timeline(world.router, "ann") as ann:
        await world.kill_all()
        await ann.say(*(f"{n}\n" for n in range(50)))
        await ann.call.write(sns_pb2.Message(username=user, msg=text))
        await ann.say("behind it\n")
        await asyncio.sleep(0.1)
        await world.start_all()
        error = await ann.failure()
    assert error.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert word in error.details()
    assert world.posted == [f"{n}\n" for n in range(50)]


async def test_a_post_that_only_masters_refuse_ends_the_stream_with_their_words(world: World) -> None:
    world.cluster.invalid_text = "bad\n"
    async with Timeline(world.router, "ann") as ann:
        await world.kill_all()  # or it might be refused before this client has ended its side
        await ann.say("bad\n")
        await ann.call.done_writing()
        await world.start_all()
        error = await ann.failure()
    assert (error.code(), info(error)) == (grpc.StatusCode.INVALID_ARGUMENT, ("REFUSED", False))
    assert error.details() == "that text is not wanted here"


async def test_an_answer_of_a_newer_release_ends_neither_the_router_nor_the_stream(world: World) -> None:
    world.cluster.newer_text = "new\n"
    async with Timeline(world.router, "ann") as ann:
        for text in ("a\n", "new\n", "b\n"):
            await ann.say(text)
            await until(lambda text=text: world.posted[-1:] == [text])


async def test_who_comes_while_a_router_stops_is_sent_away_with_words(world: World) -> None:
    await world.router.gateway.streams.close()
    late, typing = Timeline(world.router, "ann"), Timeline(world.router, "ann")
    await late.say("Set Stream")
    error = await late.failure()
    assert (error.code(), info(error)) == (grpc.StatusCode.UNAVAILABLE, ("STOPPING", True))
    await typing.say_blindly("Set Stream", "a post\n")
    await typing.failure()
    assert world.posted == []


async def test_a_client_that_types_more_than_is_held_waits_for_a_master(world: World) -> None:
    size = 60 * KIB
    async with Timeline(world.router, "ann") as ann:
        await world.kill_all()
        texts = [f"{n} ".ljust(size, "x") for n in range(100)]
        typing = asyncio.create_task(ann.say(*texts))
        room, most_bytes = world.router.gateway.streams._room, MAX_HELD_BYTES // size * size
        await until(lambda: room.held_bytes == most_bytes)
        await asyncio.sleep(0.3)
        assert (room.held_bytes, typing.done()) == (most_bytes, False)
        await world.start_all()
        await typing
        await until(lambda: len(world.cluster.model.posts) == len(texts))
        assert world.posted == texts


async def test_a_client_that_does_not_read_stops_its_master_and_nobody_else(world: World) -> None:
    async with Timeline(world.router, "reader") as slow, Timeline(world.router, "reader") as other:
        texts = [f"{n}".ljust(32 * KIB, "x") for n in range(400)]
        for text in texts:
            world.post(text)
        reading = asyncio.create_task(other.read(len(texts)))
        assert await reading == texts
        master = world.cluster.masters[0]
        sent = -1
        while sent < master.sent:
            sent = master.sent
            await asyncio.sleep(0.2)
        assert sent < 2 * len(texts), "some windows are on the way to the slow one, not all"
        assert await slow.read(len(texts)) == texts
    opened = sum(master.timelines for master in world.cluster.masters)
    assert opened > 2, "the slow one's was closed meanwhile, and went on from its cursor"


async def test_a_long_backlog_does_not_close_the_timeline_of_who_reads_it(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(timeline, "_SILENT_HEARTBEATS", 300)  # a busy machine is slow, and that is no silence
    texts = [f"{n}".ljust(60 * KIB, "x") for n in range(20)]
    world.post(*texts)
    async with Timeline(world.router, "reader") as reader:
        assert await reader.read(len(texts)) == texts[::-1]
        world.post("live")
        assert await reader.read(1) == ["live"]
    assert [master.timelines for master in world.cluster.masters] == [1, 0, 0]


async def test_a_timeline_that_is_closed_in_the_middle_of_a_message_does_not_end_those_that_share_its_stream(
    world: World,
) -> None:
    texts = [f"{n}".ljust(32 * KIB, "x") for n in range(60)]
    world.post(*texts)
    request = own_pb2.TimelineRequest(user="reader").SerializeToString()
    async with open_channel(world.cluster.masters[0].address, SMALL_WINDOWS) as channel:
        stream = calls.timelines(channel)()
        await stream.write(own_pb2.TimelineOrder(timeline=1, open=request))
        await until(lambda: world.cluster.masters[0].timelines)
        await stream.write(own_pb2.TimelineOrder(timeline=1))  # nothing was read: the message is still being written
        await stream.write(own_pb2.TimelineOrder(timeline=2, open=request))
        seen: list[str] = []
        while len(seen) < len(texts):
            news = await asyncio.wait_for(stream.read(), 60)
            seen += [post.text for post in own_pb2.Posts.FromString(news.posts).posts if news.timeline == 2]
    assert seen == texts


async def test_one_timeline_too_many_on_a_stream_is_refused_and_not_served(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(shared_stream, "MOST_SHARED_TIMELINES", 0)
    world.post("one")
    request = own_pb2.TimelineRequest(user="reader").SerializeToString()
    async with open_channel(world.cluster.masters[0].address) as channel:
        stream = calls.timelines(channel)()
        await stream.write(own_pb2.TimelineOrder(timeline=1, open=request))
        assert (await stream.read()).end.code == grpc.StatusCode.RESOURCE_EXHAUSTED.value[0]
        await stream.done_writing()
        assert await stream.read() is grpc.aio.EOF
    assert world.cluster.masters[0].timelines == 0


async def test_a_client_that_goes_in_the_middle_of_a_message_is_no_failure_of_its_timelines(
    world: World, caplog: pytest.LogCaptureFixture
) -> None:
    world.post(*(f"{n}".ljust(32 * KIB, "x") for n in range(60)))
    request = own_pb2.TimelineRequest(user="reader").SerializeToString()
    async with open_channel(world.cluster.masters[0].address, SMALL_WINDOWS) as channel:
        stream = calls.timelines(channel)()
        for number in range(1, 20):
            await stream.write(own_pb2.TimelineOrder(timeline=number, open=request))
        await until(lambda: world.cluster.masters[0].timelines == 19)
    await until(lambda: not any(task.get_name() == "shared timeline" for task in asyncio.all_tasks()))
    assert "a timeline failed" not in caplog.text


async def test_a_master_that_refused_the_stream_of_all_timelines_is_asked_again(world: World) -> None:
    world.post("one")
    for master in world.cluster.masters:
        master.full = True
    reader = Timeline(world.router, "reader")
    opening = asyncio.create_task(reader.__aenter__())
    await until(lambda: all(master.turned_away for master in world.cluster.masters))
    for master in world.cluster.masters:
        master.full = False
    async with await asyncio.wait_for(opening, 20):
        assert await reader.read(1) == ["one"]


async def test_masters_of_an_older_release_serve_each_timeline_by_itself(world: World) -> None:
    world.cluster.is_older = True
    async with Timeline(world.router, "reader") as reader, Timeline(world.router, "reader") as other:
        world.post("one", "two")
        assert await reader.read(2) == await other.read(2) == ["one", "two"]


async def test_a_client_that_goes_away_leaves_nothing_behind_but_its_posts(world: World, impatient: None) -> None:
    waits = world.router.proxy._waits
    waits._after_seconds = 0.0
    async with Timeline(world.router, "ann") as ann:
        await until(lambda: waits._long)
        await world.kill_all()
        await ann.say("one\n", "two\n")
        streams = world.router.gateway.streams
        await until(lambda: streams._room.held_bytes == len("one\ntwo\n"))
    await until(lambda: not streams._open)
    await world.start_all()
    await until(lambda: world.posted == ["one\n", "two\n"])
    await until(lambda: not streams._room.writers)
    await until(lambda: not any(link.timelines or link.calls for link in links(world)))
    assert not waits._long


async def test_a_stream_that_is_not_used_costs_no_stream_of_writes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proxy, "_TRY_SECONDS", 60.0)
    sessions = list[Session]()

    def recorded(*arguments: Any, **more: Any) -> Session:
        sessions.append(Session(*arguments, **more))
        return sessions[-1]

    monkeypatch.setattr(proxy, "Session", recorded)
    async with running() as world, Timeline(world.router, "ann") as ann:
        master = world.cluster.masters[0]
        assert master.streams == 0
        for n in range(3):
            await ann.say(f"{n}\n", f"{n}, again\n")
            await until(lambda n=n: len(world.posted) == 2 * n + 2 and not writing(world))
            assert master.streams == n + 1
            (session,) = sessions
            session._stream._rest_seconds = 0.0  # the time in which it might have been used is over
            session._stream._watch()
            await until(lambda: not any(link.calls - self_calls(world) for link in links(world)))
        assert len(world.cluster.model.sessions) == 3 + 1, "the session stays the same"


async def test_a_session_that_is_forgotten_loses_no_post(world: World, impatient: None) -> None:
    async with Timeline(world.router, "ann") as ann:
        for n in range(6):
            world.cluster.forgotten.update(world.cluster.model.sessions)
            if n % 2:
                world.cluster.faults = {"refuse": 1.0}  # the second try is told that the session is forgotten
            await ann.say(f"{n}\n")
            await asyncio.sleep(0.05)
            world.cluster.faults = {}
            await until(lambda n=n: len(world.posted) == n + 1)
    assert world.posted == [f"{n}\n" for n in range(6)]


async def test_a_stopping_router_stores_what_it_has_read_and_lets_its_clients_go_with_words(world: World) -> None:
    async with Timeline(world.router, "ann") as ann, Timeline(world.router, "reader") as reader:
        await world.kill_all()
        await ann.say("one\n", "two\n")
        await until(lambda: world.router.gateway.streams._room.held_bytes == len("one\ntwo\n"))
        closing = asyncio.create_task(world.router.gateway.streams.close())
        await world.start_all()
        await closing
        assert world.posted == ["one\n", "two\n"]
        for timeline, had_no_effect in ((ann, False), (reader, True)):
            error = await timeline.failure()
            assert (error.code(), info(error)) == (grpc.StatusCode.UNAVAILABLE, ("STOPPING", had_no_effect))
            assert "this server is stopping" in error.details()


async def test_the_deadline_of_a_stream_holds(world: World) -> None:
    opening = sns_pb2.Message(username="reader", msg="Set Stream")  # as one: it may be over before another write
    call = world.router.channel.unary_stream(
        "/csce438.SNSService/Timeline", request_serializer=sns_pb2.Message.SerializeToString
    )(opening, timeout=0.5)
    assert await call.code() is grpc.StatusCode.DEADLINE_EXCEEDED


async def test_under_balanced_each_stream_goes_where_the_load_is_least() -> None:
    async with running("balanced") as world:
        for loaded in range(3):
            for i, master in enumerate(world.cluster.masters):
                world.router.say(master, open_streams=0 if i == loaded else 5)
            before = world.cluster.masters[loaded].timelines
            async with Timeline(world.router, "reader"):
                assert world.cluster.masters[loaded].timelines == before + 1


def writing(world: World) -> bool:
    """Whether the router holds a post of anybody."""
    return bool(world.router.gateway.streams._room.writers)


def links(world: World) -> list[Any]:
    return list(world.router.proxy._masters._links.values())


def self_calls(world: World) -> set[Any]:
    """The timelines, which stay."""
    return {call for link in links(world) for call in link.calls if isinstance(call, SharedTimeline)}
