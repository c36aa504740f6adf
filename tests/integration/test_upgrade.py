"""The hosts of the previous release are upgraded one by one, rolled back, and upgraded again, while clients write."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from tests import waiting
from tests.integration.checks import compared_again, digests_agree, status_of
from tests.integration.keyed_traffic import KeyedTraffic, earlier_library
from tests.integration.options import UNPATCHED
from tests.integration.previous_release import VERSION as PREVIOUS
from tests.integration.previous_release import assert_runs, python, servers
from tests.integration.test_releases import limit_is_stored
from tests.integration.traffic import Traffic
from tinysns import __version__
from tinysns.client import Client, Indefinite
from tinysns.domain import levels
from tinysns.local.keeper import HOST_VARIABLE
from tinysns.local.local_cluster import LocalCluster, until
from tinysns.operators import members
from tinysns.operators.status import transfer_leadership
from tinysns.wire.v1.master_pb2 import LEADER, MasterStatus

pytestmark = [pytest.mark.cluster, pytest.mark.git, pytest.mark.programs]

LIMIT = 100


class Hosts:
    """A cluster that the previous release creates. A host runs the code in its folder `release`, if it has one."""

    def __init__(self, make_service: Callable[..., LocalCluster], folder: Path, **options: Any) -> None:
        self.code = servers()
        (folder / "release").symlink_to(self.code)
        program = folder / "python"
        program.write_text(f'#!/bin/sh\nPYTHONPATH=${{{HOST_VARIABLE}:-{folder}}}/release exec {python()} "$@"\n')
        program.chmod(0o755)
        self.service = make_service(python=program, **UNPATCHED, **options)
        for name in self.service.names:
            (self.service.folder / name / "release").symlink_to(self.code)
        self.service.start()

    def restart(self, name: str, release: str) -> None:
        """Kill the processes that still run on the host, and start those of the release."""
        self.service.kill_host(name)
        link = self.service.folder / name / "release"
        link.unlink(missing_ok=True)
        if release == PREVIOUS:
            link.symlink_to(self.code)
        self.service.revive_host(name)

    async def install(self, name: str, release: str, *, kill: bool = False) -> None:
        if not kill:
            await asyncio.to_thread(self.service.stop_slave, name)  # the clients go on writing
        self.restart(name, release)
        await self.service.leader()
        await assert_runs(self.service, name, release)

    async def status(self, name: str) -> MasterStatus:
        return await status_of(self.service, name)

    async def lead_with(self, release: str, traffic: Traffic) -> str:
        """Hand over leadership until a master of the release has committed posts within one term. Return its host."""

        async def has_led() -> str | None:
            name = await self.service.leader()
            before = await self.status(name)
            if before.release != release:
                with suppress(Indefinite):  # an election has come first
                    await transfer_leadership(before.address, self.service.to_master)
                return None
            await traffic.goes_on()
            after = await self.status(name)
            return name if (before.role, after.role, after.term) == (LEADER, LEADER, before.term) else None

        return await waiting.until(has_led, f"a master of release {release} leads", 120)

    async def install_with_snapshot(self, name: str, release: str, traffic: Traffic) -> None:
        """Keep the host down until the others have compacted the entries that it lacks, and start the release there."""

        async def installed() -> bool:
            return (await self.status(name)).snapshots_installed > 0

        await traffic.leave_behind(name)
        await self.install(name, release, kill=True)
        await until(installed, f"{name} has installed a snapshot")

    async def raise_level(self) -> None:
        await members.raise_level(self.service.routers, 120, self.service.to_master)

    async def levels(self) -> set[int]:
        return {(await self.service.master_status(name, 60)).level for name in self.service.names}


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


async def test_masters_of_two_releases_lead_each_other_exchange_snapshots_and_roll_back(
    make_service: Callable[..., LocalCluster], tmp_path_factory: pytest.TempPathFactory
) -> None:
    """After each block, `Traffic` checks that every master has each acknowledged post once, and the same state."""
    settings = {"master": {"consensus": {"keep_entries": 10, "compact_every_entries": 20}}}
    hosts = Hosts(make_service, tmp_path_factory.mktemp("previous"), settings=settings)
    service = hosts.service
    await service.ready()
    async with service.client() as client:  # the snapshots then have further kinds of rows
        eve = client.user("eve")
        await eve.login()
        await eve.register("a token that protects eve")
        await eve.post("kept", key="a key")
        assert await eve.delete_post(await eve.post("deleted"))

    async def assert_releases(*releases: str) -> None:
        for name, release in zip(service.names, releases, strict=True):
            await assert_runs(service, name, release)

    first = "h2"  # handovers reach it by the order of succession
    async with Traffic(service) as traffic:
        await hosts.install_with_snapshot(first, __version__, traffic)
        await assert_releases(PREVIOUS, __version__, PREVIOUS)  # only the previous release can have sent the snapshot
        await hosts.lead_with(__version__, traffic)
        leader = await hosts.lead_with(PREVIOUS, traffic)
        service.kill_host(leader)
        await traffic.goes_on()  # the election and each commit need a master of each release
        await hosts.install(leader, __version__, kill=True)
        await hosts.lead_with(__version__, traffic)
        await compared_again(service, first, leader)  # without an alarm, although each release has written their data

    (last,) = set(service.names) - {first, leader}
    async with Traffic(service) as traffic:
        await hosts.install_with_snapshot(last, PREVIOUS, traffic)
        for name in (leader, first):  # only this release can have sent the snapshot
            await assert_runs(service, name, __version__)

    async with Traffic(service) as traffic:
        service.kill_host(last)
        await traffic.goes_on()  # each committed entry is in both remaining logs, which this release writes
        written = await hosts.status(first)
        for name in (leader, first):
            service.kill_host(name)
        hosts.restart(first, PREVIOUS)

        async def knows_its_term() -> bool:  # a status has the term 0 until the member's first event
            return (await hosts.status(first)).term > 0

        await until(knows_its_term, f"{first} has read its term")
        opened = await hosts.status(first)  # it runs alone, so all that it knows is from its own disk
        assert 1 < opened.first_index < opened.last_index
        assert opened.last_index >= written.commit_index
        assert opened.term >= written.term
        hosts.restart(leader, PREVIOUS)
        await traffic.goes_on()
        await hosts.install(last, PREVIOUS, kill=True)
        await assert_releases(PREVIOUS, PREVIOUS, PREVIOUS)


async def test_a_cluster_with_a_limit_keeps_its_posts_through_upgrade_and_rollback(
    make_service: Callable[..., LocalCluster], tmp_path_factory: pytest.TempPathFactory
) -> None:
    settings = {"master": {"retention_posts": LIMIT}}
    hosts = Hosts(make_service, tmp_path_factory.mktemp("previous"), settings=settings)
    service = hosts.service
    await service.ready()
    await limit_is_stored(service, LIMIT)

    async with service.client() as client, asyncio.TaskGroup() as tasks:
        author = Author(client)
        posting = tasks.create_task(author.post_forever())
        await author.posts(2 * LIMIT + 10)
        for release in (__version__, PREVIOUS, __version__):
            for name in service.names:
                await hosts.install(name, release)
                await author.posts(LIMIT // 4)
        await hosts.raise_level()
        await author.posts(LIMIT)
        posting.cancel()
    await digests_agree(service)


async def test_keys_and_deletions_take_effect_once_through_upgrade_and_rollback(
    make_service: Callable[..., LocalCluster], tmp_path_factory: pytest.TempPathFactory
) -> None:
    hosts = Hosts(make_service, tmp_path_factory.mktemp("previous"))
    service = hosts.service
    await service.ready()

    async def traffic_goes_on() -> None:
        await asyncio.gather(*(one.goes_on() for one in traffic))

    async with service.client() as client, earlier_library(service, hosts.code) as library:
        traffic = [KeyedTraffic(client, library, "ann", ""), KeyedTraffic(client, library, "bob", "the token of bob")]
        async with asyncio.TaskGroup() as tasks:
            for one in traffic:
                tasks.create_task(one.run())
            await traffic_goes_on()
            for release, kill in ((__version__, False), (PREVIOUS, True), (__version__, True)):
                for name in service.names:
                    await hosts.install(name, release, kill=kill)
                    await traffic_goes_on()

            await hosts.raise_level()
            await hosts.install(await service.leader(), __version__, kill=True)
            await traffic_goes_on()
            for one in traffic:
                one.stop()
        for one in traffic:
            await asyncio.gather(*map(one.check_master, service.client_masters.values()))
    await digests_agree(service)
    assert await hosts.levels() == {levels.NEWEST}

    service.stop_slave("h3")
    hosts.restart("h3", PREVIOUS)

    async def refuses_the_data() -> bool:
        return f"the state has schema version {levels.NEWEST}" in (service.folder / "h3.log").read_text()

    await until(refuses_the_data, "the previous release refuses to start")
