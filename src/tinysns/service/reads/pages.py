"""The queries of GetPosts and GetUsers. Only the page of a timeline needs a token."""

from collections.abc import Callable
from functools import partial
from typing import TypeAlias

from tinysns.codec import serialised_with_posts
from tinysns.domain.paging import DEFAULT_LIMIT, check_post_page, check_user_page
from tinysns.domain.positions import end_of
from tinysns.rpc.failures import unknown_user
from tinysns.rpc.raw import parse
from tinysns.service.reads.admission import check_cursor, check_token
from tinysns.storage import pages
from tinysns.storage.lookups import Lookups
from tinysns.storage.views import ReadView
from tinysns.wire.v1 import sns_pb2

Query: TypeAlias = Callable[[bytes, ReadView], bytes]
"""Takes the caller's proof, and returns the serialised page. Raises CallFailed."""


def of_posts(raw: bytes) -> Query:
    request = parse(sns_pb2.PostsRequest, raw)
    request.limit = request.limit or DEFAULT_LIMIT
    check_post_page(request.author or request.timeline_of, request.cursor, request.limit)
    return partial(_post_page, request)


def of_users(raw: bytes) -> Query:
    request = parse(sns_pb2.UsersRequest, raw)
    request.limit = request.limit or DEFAULT_LIMIT
    user = (request.followers_of or request.followed_by) if request.HasField("source") else None
    check_user_page(user, request.cursor, request.limit, request.prefix)
    return partial(_user_page, request)


def read(lookups: Lookups, query: Query, proof: bytes) -> bytes:
    with lookups.view() as view:
        return query(proof, view)


def _post_page(request: sns_pb2.PostsRequest, proof: bytes, view: ReadView) -> bytes:
    user = request.author or request.timeline_of
    token = pages.token_of(view, user)
    if token is None or not request.author:  # an author's posts need no token, because anyone can follow the author
        check_token(user, token, proof)
    check_cursor(request.cursor, view.applied_index)
    select = pages.by_author if request.author else pages.timeline
    rows, more = select(view, user, request.cursor, request.limit, forwards=request.forwards)
    return serialised_with_posts(sns_pb2.PostPage(more=more, timeline_cursor=end_of(view.applied_index)), rows)


def _user_page(request: sns_pb2.UsersRequest, _: bytes, view: ReadView) -> bytes:
    user, of = request.followers_of or request.followed_by, pages.Names.USERS
    if user:
        if pages.token_of(view, user) is None:
            raise unknown_user(user)
        of = pages.Names.FOLLOWERS if request.followers_of else pages.Names.FOLLOWING
    users, more = pages.names(view, of, user, request.prefix, request.cursor, request.limit)
    total = pages.count_names(view, of, user, request.prefix) if request.count else 0
    return sns_pb2.UserPage(users=users, more=more, total=total).SerializeToString()
