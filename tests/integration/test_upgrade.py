"""Masters of an earlier release are replaced one by one while a client posts.

The earlier release is its Python code from the repository, around the native member of this checkout.
"""

import asyncio
from collections.abc import Callable

import pytest

from tests.integration.checks import digests_agree
from tests.integration.earlier_releases import NEIGHBOURS, unpack
from tests.integration.test_releases import limit_is_stored
from tests.storage.logs import lower_level
from tinysns import __version__
from tinysns.client import Client, Definite
from tinysns.domain import levels
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.operators import members

pytestmark = [pytest.mark.cluster, pytest.mark.git]

LIMIT = 300
LEVELS = {"0.3.0": levels.REMOVALS, "0.4.0": levels.ONE_LIMIT}
# Runs the code in the folder `release` beside the settings, if there is one.
RUN_MASTER = """
import os, runpy, sys
sys.path.insert(0, os.path.join(os.path.dirname(sys.argv[1]), "release"))
runpy.run_module("tinysns.master", run_name="__main__")
"""


class Author:
    """Posts numbers without a pause, and checks after each that the service has kept the right ones."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self.count = 0

    async def post_forever(self) -> None:
        ann = self._client.user("ann")
        await ann.login()
        while True:
            await ann.post(str(self.count))
            self.count += 1
            page = await self._client.author_page("ann", limit=1000, forwards=True)
            # A mark is due after each LIMIT posts. Neither an upgrade nor a rollback may drop or keep others.
            first = max(0, self.count // LIMIT - 1) * LIMIT
            assert [int(post.text) for post in page.posts] == list(range(first, self.count))

    async def posts(self, count: int) -> None:
        wanted = self.count + count

        async def has_posted() -> bool:
            return self.count >= wanted

        await until(has_posted, f"{wanted} posts", 600)


@pytest.mark.parametrize("earlier", NEIGHBOURS)
async def test_a_cluster_with_a_limit_keeps_its_posts_through_upgrade_and_rollback(
    make_service: Callable[..., LocalCluster], tmp_path_factory: pytest.TempPathFactory, earlier: str
) -> None:
    code, level_rises = unpack(earlier, tmp_path_factory.mktemp("release")), LEVELS[earlier] < levels.NEWEST
    service = make_service(settings={"master": {"retention_posts": LIMIT}}, run_master=("-c", RUN_MASTER))
    links = {name: service.folder / name / "release" for name in service.names}
    service.create()
    for name, link in links.items():
        link.symlink_to(code)
        if level_rises:
            lower_level(service.folder / name / "data/state", LEVELS[earlier])
    service.start()
    await service.ready()
    await limit_is_stored(service, LIMIT)

    async def raise_level() -> None:
        await members.raise_level([service.router], 120, service.to_master)

    async def install(name: str, release: str) -> None:
        service.stop_slave(name)
        links[name].symlink_to(code) if release == earlier else links[name].unlink()
        service.revive(name)
        await service.leader()
        assert (await service.master_status(name, 60)).release == release
        await author.posts(70)

    async with service.client() as client, asyncio.TaskGroup() as tasks:
        author = Author(client)
        posting = tasks.create_task(author.post_forever())
        await author.posts(2 * LIMIT + 10)
        for release in (__version__, earlier, __version__):
            await install("h1", release)
            if level_rises:
                with pytest.raises(Definite):
                    await raise_level()
            await install("h2", release)
            await install("h3", release)
        await raise_level()
        await author.posts(LIMIT)
        posting.cancel()
    await digests_agree(service)
    if not level_rises:
        return

    service.stop_slave("h3")
    links["h3"].symlink_to(code)
    service.revive("h3")

    async def refuses_the_data() -> bool:
        return "the state has schema version 4" in (service.folder / "h3.log").read_text()

    await until(refuses_the_data, "the earlier release refuses to start")
