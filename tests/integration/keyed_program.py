"""Makes keyed posts and deletions for another process, with the library of the previous release.

Arguments: the CA file and the routers. It prints the path of the library, and then answers each line of its input.
A line is JSON: the user, the token, a method of User, its argument, and its options.
"""

import asyncio
import json
import sys

import tinysns
from tinysns.client import Client, Limits


async def main(ca: str, *routers: str) -> None:
    print(tinysns.__file__, flush=True)
    async with Client(routers, ca=ca, limits=Limits(deadline_seconds=120.0, connect_seconds=120.0)) as client:
        while line := await asyncio.to_thread(sys.stdin.readline):
            name, token, method, argument, options = json.loads(line)
            answer = await getattr(client.user(name, token=token), method)(argument, **options)
            print(json.dumps(answer), flush=True)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
