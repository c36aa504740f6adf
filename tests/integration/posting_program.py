"""Posts numbers and prints a live timeline, with the library of the previous release.

Arguments: the CA file and the routers. It posts until its standard input ends.
It prints the path of the library, a line for each post of the timeline, and finally the number of its posts.
"""

import asyncio
import sys

import tinysns
from tinysns.client import Client, Limits

TOKEN = "a token that protects both names"
LAST = "last"


async def main(ca: str, *routers: str) -> None:
    print(tinysns.__file__, flush=True)
    ann, bob = "ann", "bob"
    limits = Limits(deadline_seconds=120.0, connect_seconds=120.0)
    async with Client(routers, ca=ca, token=TOKEN, limits=limits) as client:
        session = client.session()
        for user in (ann, bob):
            await session.login(user)
            await session.register(user, TOKEN)
        await session.follow(bob, ann)
        reading = asyncio.create_task(print_timeline(client, bob))
        input_ended = asyncio.create_task(asyncio.to_thread(sys.stdin.read))
        count = 0
        while not input_ended.done():
            await session.post(ann, [str(count)])
            count += 1
        await session.post(ann, [LAST])
        await reading
    print(count)


async def print_timeline(client: Client, user: str) -> None:
    async for post in client.timeline(user):
        if post.text == LAST:
            return
        print(post.text, flush=True)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
