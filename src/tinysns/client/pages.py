"""The client's calls that return a page of posts or of names.

page = await client.timeline_page("bob")  # the newest 20 posts
while page.more:
    page = await client.timeline_page("bob", page.cursor)
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from numbers import Integral
from types import UnionType

from tinysns.client import results
from tinysns.client._links.link import A, Method, Q
from tinysns.client.errors import Reason, definite, require
from tinysns.client.results import PostPage, UserPage
from tinysns.domain.paging import DEFAULT_LIMIT, check_post_page, check_user_page
from tinysns.rpc import calls
from tinysns.wire.v1.sns_pb2 import PostsRequest, UsersRequest


class Pages(ABC):
    """The part of Client that reads pages. A page includes every write that was acknowledged before its call.

    All methods raise Unreachable, UpgradeNeeded, and Definite for an unknown user, a missing token or a wrong argument.
    """

    async def timeline_page(
        self, user: str, cursor: int | None = 0, *, limit: int = DEFAULT_LIMIT, forwards: bool = False
    ) -> PostPage:
        """Return up to `limit` posts of the timeline of `user`, newest first. `forwards`: oldest first.

        `cursor`: that of the previous page, or the position of any post; 0 or None for the first page.
        Raise CursorAhead for a position that this cluster has not reached.
        """
        _check_posts(user, cursor, limit)
        return await self._posts(PostsRequest(timeline_of=user, cursor=cursor, limit=limit, forwards=forwards))

    async def author_page(
        self, author: str, cursor: int | None = 0, *, limit: int = DEFAULT_LIMIT, forwards: bool = False
    ) -> PostPage:
        """Return posts of one author, with the arguments of `timeline_page`. This needs no token and no follow."""
        _check_posts(author, cursor, limit)
        return await self._posts(PostsRequest(author=author, cursor=cursor, limit=limit, forwards=forwards))

    async def users_page(
        self, cursor: str | None = "", *, limit: int = DEFAULT_LIMIT, prefix: str = "", count: bool = False
    ) -> UserPage:
        """Return up to `limit` users whose names start with `prefix`, and come after `cursor`.

        `cursor`: that of the previous page, or any name; "" or None for the first page.
        `count`: also return the total. The master reads all names with the prefix for it, so ask on one page only.
        """
        _check_users(None, cursor, limit, prefix)
        return await self._users(UsersRequest(cursor=cursor, limit=limit, prefix=prefix, count=count))

    async def followers_page(
        self, user: str, cursor: str | None = "", *, limit: int = DEFAULT_LIMIT, prefix: str = "", count: bool = False
    ) -> UserPage:
        """Return other users that follow `user`, with the arguments of `users_page`."""
        _check_users(user, cursor, limit, prefix)
        request = UsersRequest(followers_of=user, cursor=cursor, limit=limit, prefix=prefix, count=count)
        return await self._users(request)

    async def following_page(
        self, user: str, cursor: str | None = "", *, limit: int = DEFAULT_LIMIT, prefix: str = "", count: bool = False
    ) -> UserPage:
        """Return other users that `user` follows, with the arguments of `users_page`."""
        _check_users(user, cursor, limit, prefix)
        request = UsersRequest(followed_by=user, cursor=cursor, limit=limit, prefix=prefix, count=count)
        return await self._users(request)

    async def _posts(self, request: PostsRequest) -> PostPage:
        return results.decode_post_page(await self._read("a page of posts", calls.post_page, request), request)

    async def _users(self, request: UsersRequest) -> UserPage:
        return results.decode_user_page(await self._read("a list", calls.user_page, request), request)

    @abstractmethod
    async def _read(self, what: str, method: Method[Q, A], request: Q) -> A:
        """Return the first answer of any master. Raise Unreachable, or Definite with the master's error as its cause.

        `what` names the call in notices about long waits.
        """


def _check_posts(user: str, cursor: int | None, limit: int) -> None:
    _check_type(cursor, Integral | None, "a cursor is the position of a post as an int, or None for the first page")
    _check_type(limit, Integral, "a limit is a whole number")
    require(check_post_page, user, cursor or 0, limit)


def _check_users(user: str | None, cursor: str | None, limit: int, prefix: str) -> None:
    _check_type(cursor, str | None, "a cursor is a user name, or None for the first page")
    _check_type(limit, Integral, "a limit is a whole number")
    _check_type(prefix, str | None, "a prefix is a str")
    require(check_user_page, user, cursor or "", limit, prefix)


def _check_type(value: object, kind: type | UnionType, rule: str) -> None:
    if not isinstance(value, kind):
        raise definite(Reason.INVALID, f"{rule}, not {value!r:.80}")
