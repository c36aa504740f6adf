"""terminal_client.py ADDRESS USER: a course client as a process. It posts its input and prints its timeline."""

import asyncio
import sys

from tests.integration.course_clients import SNS, Stream, User


async def post_input(stream: Stream) -> None:
    while line := await asyncio.to_thread(sys.stdin.readline):
        await stream.type_blindly(line.rstrip("\n"))


async def main(address: str, name: str) -> None:
    async with User(SNS, address, name).timeline() as stream:
        print("open", flush=True)
        posting = asyncio.create_task(post_input(stream))
        async for message in stream.call:
            print(message.msg, end="", flush=True)
        await posting


asyncio.run(main(*sys.argv[1:]))
