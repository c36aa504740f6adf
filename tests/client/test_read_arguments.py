"""None as a cursor means the start, and an argument of another wrong type explains itself."""

from collections.abc import AsyncIterator
from contextlib import aclosing
from functools import partial
from unittest.mock import AsyncMock

import pytest

from tests.client.double import Cluster
from tinysns.client import Client, Definite, Reason, low_level
from tinysns.domain.writes import Follow, Login, Post
from tinysns.wire.v1.sns_pb2 import PostPage, UserPage

TIMELINES = ["timeline", "timeline_batches", "history", "history_batches"]
POST_PAGES = ["timeline_page", "author_page"]
USER_PAGES = ["users_page", "followers_page", "following_page"]


async def first_result(client: Client, call: str, *arguments: object, **options: object) -> object:
    user = () if call == "users_page" else ("bob",)
    method = partial(getattr(low_level, call), client) if call.endswith("_batches") else getattr(client, call)
    result = method(*user, *arguments, **options)
    if isinstance(result, AsyncIterator):
        async with aclosing(result):
            return await anext(result)
    return await result


async def test_a_timeline_without_a_cursor_begins_with_the_first_post(cluster: Cluster, client: Client) -> None:
    cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"), Post("ada", ("first", "second")))
    assert client.user("bob").timeline(None).cursor == 0
    for call in TIMELINES:
        assert "first" in repr(await first_result(client, call, None, newest=None))


async def test_a_page_without_a_cursor_is_the_first_one(client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    for call in POST_PAGES + USER_PAGES:
        read = AsyncMock(return_value=PostPage() if call in POST_PAGES else UserPage())
        monkeypatch.setattr(client, "_read", read)
        assert await first_result(client, call, None) == await first_result(client, call)
        assert read.call_args_list[0] == read.call_args_list[1]


async def test_an_error_shows_the_value_of_a_wrong_type(client: Client) -> None:
    cases = [
        *((call, name, value) for call in TIMELINES for name in ("after_position", "newest") for value in ("5", "")),
        *((call, "cursor", value) for call in POST_PAGES for value in ("5", "", 1.5)),
        *((call, name, value) for call in USER_PAGES for name in ("cursor", "prefix") for value in (0, 5)),
        *((call, "limit", value) for call in POST_PAGES + USER_PAGES for value in ("5", None, 1.5)),
    ]
    for call, name, value in cases:
        with pytest.raises(Definite, match=f"not {value!r}") as raised:
            await first_result(client, call, **{name: value})
        assert raised.value.reason is Reason.INVALID
    with pytest.raises(Definite, match="not '5'"):
        await client.timeline("bob").get("5")
