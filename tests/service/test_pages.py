"""GetPosts and GetUsers: their results, their errors, and their cost for a master.

A *page* is a part of a list of posts or names. Its last item is the *cursor* for the next page. Together, the pages
must hold each item once and in order, including every write that was answered before.

The tests call masters without consensus (support.py). `fails` returns the reason of an error, and whether the call
certainly had no effect.
"""

import asyncio
import random

import apsw
import pytest

from tests.service.support import Member, NativeTimeline, fails, members
from tinysns.domain.names import MAX_TEXT_BYTES
from tinysns.domain.paging import MAX_PAGE_POSTS, MAX_PAGE_USERS
from tinysns.wire.v1.sns_pb2 import PostsRequest, UsersRequest


async def all_pages(master: Member, **request) -> list:
    """Request one page after the other, and return all their posts."""
    posts, more = [], True
    while more:
        page = await master.sns.GetPosts(PostsRequest(cursor=posts[-1].position if posts else 0, **request))
        posts += page.posts
        more = page.more
    return posts


@pytest.mark.parametrize("seed", range(3))
async def test_pages_in_both_directions_have_the_posts_of_the_timeline_stream(master: Member, seed: int) -> None:
    rng, authors = random.Random(seed), ["ann", "bob", "cid", "dan"]
    await master.login("eve", *authors)
    for number in range(60):
        await rng.choice((master.follow, master.unfollow))("eve", rng.choice(authors))
        await master.post(rng.choice(authors), *(f"{number}/{n}" for n in range(rng.randint(1, 3))))
    async with NativeTimeline(master, "eve", until_now=True) as stream:
        assert await stream.rest()
    for limit in (3, 0, MAX_PAGE_POSTS):
        assert await all_pages(master, timeline_of="eve", limit=limit, forwards=True) == stream.posts
        assert await all_pages(master, timeline_of="eve", limit=limit) == stream.posts[::-1]


async def test_a_page_of_the_longest_posts_fits_a_message(master: Member) -> None:
    await master.login("ann")
    await master.post("ann", *["\N{GRINNING FACE}" * (MAX_TEXT_BYTES // 4)] * 70)
    assert len(await all_pages(master, author="ann", limit=MAX_PAGE_POSTS)) == 70


async def test_pages_wait_for_writes_that_another_master_has_answered(tmp_path) -> None:
    async with members(tmp_path, 2) as (one, two):
        two.submitter.stop_applying()
        await one.login("ann")
        await one.post("ann", "hello")
        posts, users = two.sns.GetPosts(PostsRequest(author="ann")), two.sns.GetUsers(UsersRequest())
        assert not (await asyncio.wait([asyncio.ensure_future(call) for call in (posts, users)], timeout=0.1))[0]
        two.submitter.resume_applying()
        assert ([post.text for post in (await posts).posts], (await users).users) == (["hello"], ["ann"])


async def test_wrong_requests_are_refused_even_without_a_leader(master: Member) -> None:
    master.submitter.refuse("no leader")
    for call, value in (
        (master.sns.GetPosts(PostsRequest(author="ann", limit=MAX_PAGE_POSTS + 1)), "1001"),
        (master.sns.GetPosts(PostsRequest()), "''"),
        (master.sns.GetUsers(UsersRequest(limit=MAX_PAGE_USERS + 1)), "10001"),
        (master.sns.GetUsers(UsersRequest(followers_of="")), "''"),
        (master.sns.GetUsers(UsersRequest(prefix="a%")), "a%"),
        (master.sns.GetUsers(UsersRequest(cursor="x" * 65)), "xxx"),
    ):
        assert await fails(call, "INVALID_ARGUMENT", value) == ("REFUSED", True)
    assert await fails(master.sns.GetUsers(UsersRequest()), "UNAVAILABLE") == ("NOT_SERVING", True)


async def test_unknown_users_and_foreign_cursors_are_errors(master: Member) -> None:
    await master.login("ann")
    for call in (
        *(master.sns.GetPosts(PostsRequest(**{source: "eve"})) for source in ("timeline_of", "author")),
        *(master.sns.GetUsers(UsersRequest(**{source: "eve"})) for source in ("followers_of", "followed_by")),
    ):
        assert await fails(call, "NOT_FOUND", "eve") == ("UNKNOWN_USER", True)
    for forwards in (True, False):
        call = master.sns.GetPosts(PostsRequest(timeline_of="ann", cursor=(1 << 64) - 1, forwards=forwards))
        assert await fails(call, "OUT_OF_RANGE") == ("CURSOR_AHEAD", True)


async def test_the_timeline_of_a_registered_name_needs_its_token_but_its_own_posts_do_not(master: Member) -> None:
    await master.login("ann")
    await master.post("ann", "hello")
    await master.register("ann")
    await fails(master.sns.GetPosts(PostsRequest(timeline_of="ann")), "PERMISSION_DENIED", "ann")
    assert [post.text for post in await all_pages(master, author="ann")] == ["hello"]


async def test_a_page_takes_one_transaction_and_no_report_to_routers(master: Member) -> None:
    await master.login("ann", "bob")
    await master.follow("ann", "bob")
    await master.post("bob", "hello")
    statements, reports = [], []
    master.counters.on_streams = lambda: reports.append(1)
    with master.lookups.view() as view:
        view.database.trace_v2(apsw.SQLITE_TRACE_STMT, lambda event: statements.append(event["sql"]))
    assert len((await master.sns.GetPosts(PostsRequest(timeline_of="ann"))).posts) == 1
    assert (await master.sns.GetUsers(UsersRequest(followed_by="ann"))).users == ["bob"]
    assert (statements.count("BEGIN"), reports) == (2, [])
    assert not any("count(*) FROM" in statement for statement in statements)
