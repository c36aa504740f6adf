"""Authors that post with keys and delete without a pause, through this library and the previous one."""

import asyncio
import json
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from random import Random
from subprocess import PIPE

from tests.integration import previous_release
from tests.integration.subscribers import SECONDS, Post, plain
from tests.waiting import until
from tinysns.client import Client, Timeline
from tinysns.local.local_cluster import LocalCluster

PROGRAM = Path(__file__).with_name("keyed_program.py")


class EarlierLibrary:
    """The calls of keyed_program.py."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self._process, self._turn = process, asyncio.Lock()

    async def call(self, name: str, token: str, method: str, argument: str | int, **options: str) -> int:
        async with self._turn:
            self._process.stdin.write(json.dumps([name, token, method, argument, options]).encode() + b"\n")
            line = await self._process.stdout.readline()
        assert line, f"{method} has failed in the earlier library; see its standard error"
        return json.loads(line)


@asynccontextmanager
async def earlier_library(service: LocalCluster, code: Path) -> AsyncIterator[EarlierLibrary]:
    command = (previous_release.python(), "-P", PROGRAM, service.ca, *service.client_routers)
    environment = os.environ | {"PYTHONPATH": str(code)}
    process = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE, env=environment)
    try:
        assert Path((await process.stdout.readline()).decode()).is_relative_to(code)
        yield EarlierLibrary(process)
    finally:
        if process.returncode is None:
            process.kill()
        await process.communicate()


class KeyedTraffic:
    """One author, and a follower whose timeline stays open. `token`: that of the author, or empty."""

    def __init__(self, client: Client, earlier: EarlierLibrary, name: str, token: str) -> None:
        self._client, self._earlier, self._token, self._random = client, earlier, token, Random(name)
        self._author, self._follower = client.user(name), client.user(f"{name}.follower")
        self._posts = list[Post]()  # also the deleted ones
        self._keyed = list[Post]()  # the key of each is its text
        self._deleted = set[int]()
        self._received, self._received_deletions = list[Post](), set[int]()
        self._rounds, self._is_stopping = 0, False

    async def run(self) -> None:
        await self._author.login()
        if self._token:
            await self._author.register(self._token)
        await self._follower.login()
        await self._follower.follow(self._author.name)
        async with asyncio.TaskGroup() as tasks, self._follower.timeline(deletions=True) as timeline:
            tasks.create_task(self._read(timeline))
            while not self._is_stopping:
                await self._round()
                self._rounds += 1

    async def goes_on(self) -> None:
        """Wait until a whole round has begun and ended."""
        wanted = self._rounds + 2
        await until(lambda: self._rounds >= wanted, seconds=SECONDS)

    def stop(self) -> None:
        self._is_stopping = True

    async def check_master(self, address: str) -> None:
        kept = [post for post in self._posts if post.position not in self._deleted]
        assert plain(await self._client.history(self._follower.name, only=[address])) == kept

    async def _read(self, timeline: Timeline) -> None:
        async for post in timeline:
            if post.deleted:
                self._received_deletions.add(post.position)
            else:
                self._received += plain([post])

    async def _round(self) -> None:
        """Add three posts, delete up to three of earlier rounds, and repeat keys, even those of deleted posts."""
        name = self._author.name
        kept = [post.position for post in self._posts if post.position not in self._deleted]
        targets = self._random.sample(kept, min(3, len(kept) // 2))
        texts = [f"café {len(self._posts) + n}" for n in range(3)]
        positions = [await self._earlier_post(texts[0])]
        answers = await asyncio.gather(
            self._author.post(texts[1], key=texts[1]),
            *map(self._author.delete_post, targets[1:]),
            self._author.post(texts[2]),
        )
        positions += [answers[0], answers[-1]]
        assert all(answers[1:-1]), "each deletion finds its post"
        for target in targets[:1]:
            assert await self._earlier.call(name, self._token, "delete_post", target)
            assert not await self._author.delete_post(target)
        posts = [Post(position, name, text) for position, text in zip(positions, texts, strict=True)]
        self._posts += posts
        self._keyed += posts[:2]
        self._deleted.update(targets)

        for post in (self._keyed[0], posts[0], self._random.choice(self._keyed)):
            assert await self._author.post(post.text, key=post.text) == post.position
        assert await self._earlier_post(posts[1].text) == posts[1].position
        await until(lambda: len(self._received) >= len(self._posts), seconds=SECONDS)
        assert self._received == self._posts
        await until(lambda: self._received_deletions >= self._deleted, seconds=SECONDS)
        assert self._received_deletions == self._deleted

    async def _earlier_post(self, text: str) -> int:
        return await self._earlier.call(self._author.name, self._token, "post", text, key=text)
