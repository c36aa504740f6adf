"""A running master for tests of the service."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio

from tests.service.support import Member, members
from tinysns.service.timelines import opening, read_queue


@pytest_asyncio.fixture
async def master(tmp_path: Path) -> AsyncIterator[Member]:
    async with members(tmp_path) as (member,):
        yield member


@pytest.fixture
def stretches_in_odd_seeds(seed: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let a user with one follow read stretches, of a few pages each."""
    if seed % 2:
        monkeypatch.setattr(opening, "_MANY_FOLLOWS", 1)
        monkeypatch.setattr(opening, "_POSTS_PER_FOLLOW", 30 * seed)
        monkeypatch.setattr(read_queue, "MAX_KEPT_BYTES", 800_000 * seed)
