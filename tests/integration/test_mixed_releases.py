"""Libraries and servers one release apart deliver each post once and in order, through a kill of the leader."""

import asyncio
import os
from collections.abc import Callable
from contextlib import aclosing
from pathlib import Path
from subprocess import PIPE, check_output

import pytest

from tests.integration.options import QUICK_ELECTIONS, UNPATCHED
from tests.integration.posting_program import LAST
from tests.integration.previous_release import VERSION, assert_runs, library, python, servers
from tinysns.client import Refusal, User
from tinysns.local.local_cluster import LocalCluster, until

pytestmark = [pytest.mark.cluster, pytest.mark.git, pytest.mark.programs]

PROGRAM = Path(__file__).with_name("posting_program.py")
POSTS = 100  # of each author, before and after the kill
AS_RELEASED = UNPATCHED | {"settings": {"master": QUICK_ELECTIONS}}  # the checks hold with any leader


def test_the_clients_of_the_benchmarks_load_with_the_previous_library() -> None:
    """`--against` runs them so."""
    modules = "bench.peers.tiny, bench.peers.workloads, bench.crowd.audience, bench.mix.users, bench.scale.workers"
    program = f"import tinysns, {modules}; print(tinysns.__version__)"
    environment = os.environ | {"PYTHONPATH": str(library())}
    assert check_output((python(), "-c", program), env=environment, text=True).strip() == VERSION


async def test_the_previous_library_works_with_these_servers(make_service: Callable[..., LocalCluster]) -> None:
    code = library()
    service = make_service(**AS_RELEASED)
    service.start()
    await service.ready()
    command = (python(), "-P", PROGRAM, service.ca, *service.client_routers)
    environment = os.environ | {"PYTHONPATH": str(code)}
    child = await asyncio.create_subprocess_exec(*command, stdin=PIPE, stdout=PIPE, env=environment)
    try:
        async with asyncio.timeout(120):
            assert Path((await child.stdout.readline()).decode()).is_relative_to(code)
            lines = [await child.stdout.readline() for _ in range(POSTS)]
            service.kill_master(await service.leader())
            async with service.client() as client:
                newest = (await client.author_page("ann", limit=1)).posts[0]
                with pytest.raises(Refusal, match="token"):
                    await client.user("ann").post("without the token")
            lines += [await child.stdout.readline() for _ in range(len(lines), int(newest.text) + POSTS)]
            child.stdin.close()
            lines += (await child.stdout.read()).splitlines()
            assert await child.wait() == 0
    finally:
        if child.returncode is None:
            child.kill()
            await child.wait()
    *received, posted = map(int, lines)
    assert received == list(range(posted))


class Poster:
    """Posts numbers as one user, and records that user's live timeline."""

    def __init__(self, user: User) -> None:
        self.user = user
        self.posted = 0
        self.received: list[str] = []

    async def post_until(self, stop: asyncio.Event) -> None:
        while not stop.is_set():
            await self.user.post(f"{self.user.name} {self.posted}")
            self.posted += 1
        await self.user.post(LAST)

    async def read(self) -> None:
        async with aclosing(self.user.timeline()) as timeline:
            async for post in timeline:
                if post.text == LAST:
                    return
                self.received.append(post.text)


async def test_this_library_works_with_the_previous_servers(
    make_service: Callable[..., LocalCluster], tmp_path_factory: pytest.TempPathFactory
) -> None:
    program = tmp_path_factory.mktemp("release") / "python"
    program.write_text(f'#!/bin/sh\nPYTHONPATH={servers()} exec {python()} "$@"\n')
    program.chmod(0o755)
    service = make_service(python=program, **AS_RELEASED)
    service.start()
    await service.ready()
    for name in service.names:
        await assert_runs(service, name, VERSION)

    async def have_received(counts: list[int]) -> bool:
        return all(len(poster.received) >= count for poster, count in zip(posters, counts, strict=True))

    async with asyncio.timeout(120), service.client() as client:
        posters = [Poster(client.user(name)) for name in ("ann", "bob", "eve")]
        pairs = list(zip(posters, posters[1:] + posters[:1], strict=True))
        for poster in posters:
            await poster.user.login()
            await poster.user.register(f"a token that protects {poster.user.name}")
        for follower, author in pairs:
            await follower.user.follow(author.user.name)
        stop = asyncio.Event()
        async with asyncio.TaskGroup() as tasks:
            for poster in posters:
                tasks.create_task(poster.post_until(stop))
                tasks.create_task(poster.read())
            await until(lambda: have_received([POSTS] * len(posters)), "posts before the kill")
            service.kill_master(await service.leader())
            wanted = [author.posted + POSTS for _, author in pairs]
            await until(lambda: have_received(wanted), "posts after the kill")
            stop.set()
    for follower, author in pairs:
        assert follower.received == [f"{author.user.name} {number}" for number in range(author.posted)]
