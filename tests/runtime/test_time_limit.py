"""A time limit tells its own end from a cancellation, in any task."""

import asyncio
import re
from contextlib import suppress
from pathlib import Path

import pytest

import tinysns.client
from tinysns.runtime.time_limit import TimeLimit


async def wait_too_long(earlier_requests: int, *, is_cancelled: bool) -> None:
    task = asyncio.current_task()
    assert task is not None
    for _ in range(earlier_requests):
        task.cancel()
        with suppress(asyncio.CancelledError):
            await asyncio.sleep(0)
    async with TimeLimit(0):
        if is_cancelled:
            asyncio.get_running_loop().call_soon(task.cancel)
        await asyncio.Event().wait()


@pytest.mark.parametrize("earlier_requests", [0, 1, 2])
async def test_a_limit_ends_with_a_timeout(earlier_requests: int) -> None:
    with pytest.raises(TimeoutError):
        await asyncio.create_task(wait_too_long(earlier_requests, is_cancelled=False))


@pytest.mark.parametrize("earlier_requests", [0, 1, 2])
async def test_a_cancellation_that_meets_the_end_of_a_limit_is_kept(earlier_requests: int) -> None:
    with pytest.raises(asyncio.CancelledError):
        await asyncio.create_task(wait_too_long(earlier_requests, is_cancelled=True))


def test_the_library_uses_no_other_time_limit() -> None:
    other = re.compile(r"asyncio\.timeout|from asyncio\b.*\btimeout")
    files = Path(tinysns.client.__file__).parent.rglob("*.py")
    assert [file.name for file in files if other.search(file.read_text("utf-8"))] == [], "use TimeLimit"
