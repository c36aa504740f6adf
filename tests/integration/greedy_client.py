"""A client that sends too much, or does not read: python -m tests.integration.greedy_client CASE ADDRESS

It prints the number of its calls once they have started. A case that *hangs* then stops itself, like a closed laptop.
"""

import asyncio
import os
import signal
import sys
from contextlib import suppress
from itertools import chain, repeat

import grpc

from tests.course.clients import CourseClient
from tests.direct import plain_channel
from tinysns.wire.csce438.sns_pb2 import Message
from tinysns.wire.v1 import sns_pb2 as pb

AUTHOR, READER, SPAMMER = "author", "reader", "spammer"
TEXT = 65_000 * "x"
LONG_PAGE = pb.PostsRequest(timeline_of=READER).SerializeToString()
LIST = pb.ListRequest(user=READER).SerializeToString()
_SNS = "/tinysns.v1.Sns/"


async def connections(address, count):
    channels = [plain_channel(address, [("grpc.use_local_subchannel_pool", 1)]) for _ in range(count)]
    await asyncio.gather(*(channel.channel_ready() for channel in channels))
    return channels


async def unary(address, method, request, channels, calls):
    channels = await connections(address, channels)
    return [channel.unary_unary(method)(request) for channel in channels for _ in range(calls)]


def long_posts(address):
    """All have one key, so they do not fill the disk."""
    request = pb.CreatePostRequest(author=SPAMMER, texts=15 * [TEXT], key="the same").SerializeToString()
    return unary(address, _SNS + "CreatePost", request, 1, 1500)


async def later(message):
    """The server then waits on all streams at once, and gRPC receives their messages side by side."""
    await asyncio.sleep(1.5)
    yield message


async def long_writes(address):
    command = pb.Command(session=1, number=1, post=pb.Post(author=SPAMMER, texts=15 * [TEXT]))
    message = pb.Commands(commands=[command]).SerializeToString()
    (channel,) = await connections(address, 1)
    return [channel.stream_stream(_SNS + "Writes")(later(message)) for _ in range(2500)]


async def unread_answers(address):
    """Short invalid writes: the answers to the first ones fill each stream's window, and the others keep coming."""

    def message(count, text):
        command = pb.Command(session=1, number=1, post=pb.Post(author="not a name!", texts=[text]))
        return pb.Commands(commands=count * [command]).SerializeToString()

    async def write(call):
        for one in chain(repeat(message(256, "x"), 3), repeat(message(1, 16_000 * "x"))):
            await call.write(one)
            await asyncio.sleep(0.01)

    channel = plain_channel(address, [("grpc.http2.bdp_probe", 0)])
    calls = [channel.stream_stream(_SNS + "Writes")() for _ in range(40)]
    await asyncio.wait([asyncio.create_task(write(call)) for call in calls], timeout=6)
    return calls


async def timelines(address):
    request = pb.TimelineRequest(user=READER).SerializeToString()
    channels = await connections(address, 20)
    return [channel.unary_stream(_SNS + "Timeline")(request) for channel in channels for _ in range(300)]


async def course_timelines(address):
    streams = [CourseClient(channel).timeline(READER) for channel in await connections(address, 20) for _ in range(150)]
    await asyncio.gather(*(stream.say("Set Stream") for stream in streams))
    return streams


async def course_lists(address):
    channels = await connections(address, 50)
    return [CourseClient(channel).call("List", READER, timeout=None) for channel in channels for _ in range(8)]


async def long_course_messages(address):
    message = Message(username=SPAMMER, msg=15 * TEXT).SerializeToString()
    (channel,) = await connections(address, 1)
    return [channel.stream_stream("/csce438.SNSService/Timeline")(later(message)) for _ in range(2500)]


CASES = {  # how to start its calls, and whether it hangs
    "long posts": (long_posts, False),
    "long writes": (long_writes, False),
    "half-sent posts": (long_posts, True),
    "unread answers": (unread_answers, True),
    "unread pages": (lambda address: unary(address, _SNS + "GetPosts", LONG_PAGE, 1, 4000), True),
    "unread lists": (lambda address: unary(address, _SNS + "List", LIST, 100, 4), True),
    "unread timelines": (timelines, True),
    "unread course lists": (course_lists, True),
    "unread course timelines": (course_timelines, True),
    "long course messages": (long_course_messages, False),
}


async def main(case, address):
    start, hangs = CASES[case]
    calls = await start(address)
    await asyncio.sleep(0.3)
    print(len(calls), flush=True)
    if hangs:
        os.kill(os.getpid(), signal.SIGSTOP)
    for call in calls:
        with suppress(grpc.RpcError):
            await call.code()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
