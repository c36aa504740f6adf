"""The course gateway on both of its back ends: a test that uses `port` runs once on a master, and once on a router."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.course.clients import CourseClient
from tests.router.support import Router, report, running
from tests.service.support import Member, members


class Port(CourseClient):
    """A client of the master's gateway, or of a router in front of that master."""

    def __init__(self, master: Member, router: Router | None = None) -> None:
        super().__init__((router or master).channel)
        self._master, self._router = master, router
        self.streams = (router or master.services).gateway.streams

    @property
    def held_bytes(self) -> int:
        return self.streams._pool.held_bytes

    @asynccontextmanager
    async def outage(self) -> AsyncIterator[None]:
        """Let nothing be stored during the block: a router has no master, and a master has no leader."""
        if self._router:
            await self._master.kill()
            yield
            await self._master.start()
        else:
            self._master.submitter.stop_applying()
            yield
            self._master.submitter.resume_applying()


@pytest.fixture
def settings() -> dict[str, Any]:
    """The settings that differ from the defaults. Parametrize a test with others."""
    return {}


@pytest.fixture
async def master(tmp_path: Path, settings: dict[str, Any]) -> AsyncIterator[Member]:
    async with members(tmp_path, **settings) as (member,):
        yield member


@pytest.fixture(params=["master", "router"])
async def port(request: pytest.FixtureRequest, master: Member, settings: dict[str, Any]) -> AsyncIterator[Port]:
    if request.param == "master":
        yield Port(master)
    else:
        async with running([master.address], **settings) as router:
            report(router.routing, 1)
            yield Port(master, router)


@pytest.fixture
async def friends(master: Member) -> None:
    """The users ann, bob and follower. The follower follows ann."""
    await master.login("ann", "bob", "follower")
    await master.follow("follower", "ann")
