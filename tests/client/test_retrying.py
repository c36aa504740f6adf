"""The time that a slow cluster needs to get a long enough timeout does not grow with its hosts."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from tinysns.client._links import timing
from tinysns.client._links.retrying import Tries
from tinysns.client._links.routes import Route
from tinysns.client._links.stream import Late, LinkLost


async def factors(masters: int, tries: int, *, links_stay: bool) -> list[int]:
    """Return the timeout factor of each try, when no master answers."""
    links = [Mock(ready=links_stay) for _ in range(masters)]
    calls = Tries(Mock(connected=lambda only: links, changed=AsyncMock(), route=Route()), SimpleNamespace())
    found = []
    for number in range(tries):
        found.append(calls.backoff.timeout_factor)
        await calls.failed(links[number % masters], (Late if links_stay else LinkLost)("does not answer"))
    calls.backoff.succeeded()
    assert calls.backoff.timeout_factor == 1
    return found


@pytest.mark.parametrize("masters", [3, 7, 12])
async def test_the_timeout_doubles_after_two_silent_masters(masters: int) -> None:
    assert await factors(masters, 10, links_stay=True) == [1, 1, 2, 2, 4, 4, 8, 8, *[timing.MAX_TIMEOUT_FACTOR] * 2]


async def test_lost_links_do_not_count_as_timeouts() -> None:
    assert await factors(12, 4, links_stay=False) == [1, 1, 1, 1]
