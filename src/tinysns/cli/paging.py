"""Read as many pages as a command needs. Each page is current when it is read, so they are not one snapshot."""

from collections.abc import AsyncIterator, Awaitable
from functools import partial
from typing import Protocol

from tinysns.client import Client, Listing, PostPage, UserPage
from tinysns.domain.paging import MAX_PAGE_POSTS, MAX_PAGE_USERS


class ReadPosts(Protocol):
    def __call__(self, cursor: int, /, *, limit: int, forwards: bool) -> Awaitable[PostPage]: ...


class ReadUsers(Protocol):
    def __call__(self, cursor: str, /, *, limit: int, prefix: str, count: bool = False) -> Awaitable[UserPage]: ...


async def post_pages(read: ReadPosts, cursor: int, limit: int | None, forwards: bool) -> AsyncIterator[PostPage]:
    """Yield pages with `limit` posts in all, or with all posts. Raise SnsError."""
    more = True
    while more and limit != 0:
        page = await read(cursor, limit=min(limit or MAX_PAGE_POSTS, MAX_PAGE_POSTS), forwards=forwards)
        yield page
        cursor, more, limit = page.cursor, page.more, limit and limit - len(page.posts)


async def users(read: ReadUsers, cursor: str = "", limit: int | None = None, prefix: str = "") -> UserPage:
    """Return one long page with `limit` names, or with all names. Raise SnsError."""
    names, more = list[str](), True
    while more and len(names) != limit:
        missing = limit - len(names) if limit else MAX_PAGE_USERS
        page = await read(cursor, limit=min(missing, MAX_PAGE_USERS), prefix=prefix)
        names += page.users
        cursor, more = page.cursor, page.more
    return UserPage(tuple(names), cursor, more)


async def listing(client: Client, user: str) -> Listing:
    """Return what `Client.list` does, however long the lists are. Raise SnsError."""
    followers = await users(partial(client.followers_page, user))
    following = await users(partial(client.following_page, user))
    everyone = await users(client.users_page)  # last, so that it includes all names of the other lists
    return Listing(everyone.users, tuple(sorted((*followers.users, user))), following.users)
