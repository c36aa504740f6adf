"""The calls of tinysns.v1.Sns that return a page: GetPosts and GetUsers.

A call passes the read barrier, and then makes one trip to a thread. There, one transaction checks the caller's token
and reads the page.
"""

from collections.abc import Callable
from functools import partial

import grpc

from tinysns.domain.paging import DEFAULT_LIMIT, check_post_page, check_user_page
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context, parse
from tinysns.service.admission import check_cursor, check_token, proof_of
from tinysns.service.call_limits import errors_answered, time_limit
from tinysns.service.queries import Queries
from tinysns.service.v1 import SERVICE
from tinysns.storage import pages
from tinysns.storage.reader import Reader
from tinysns.storage.views import ReadView
from tinysns.wire.v1 import sns_pb2

_Query = Callable[[ReadView], bytes]  # returns the serialised page, or raises CallFailed


class PageService:
    """Handlers of GetPosts and GetUsers."""

    def __init__(self, reads: Queries, hold_seconds: float) -> None:
        self._reads = reads
        self._hold_seconds = hold_seconds

    def handlers(self) -> grpc.GenericRpcHandler:
        return grpc.method_handlers_generic_handler(
            SERVICE,
            {
                "GetPosts": grpc.unary_unary_rpc_method_handler(self.get_posts),
                "GetUsers": grpc.unary_unary_rpc_method_handler(self.get_users),
            },
        )

    async def get_posts(self, raw: bytes, context: Context) -> bytes:
        async with errors_answered(context, definite=True):
            request = parse(sns_pb2.PostsRequest, raw)
            request.limit = request.limit or DEFAULT_LIMIT
            check_post_page(request.author or request.timeline_of, request.cursor, request.limit)
            return await self._read(partial(_post_page, request, proof_of(context)), context)
        raise AssertionError("errors_answered ends the call")

    async def get_users(self, raw: bytes, context: Context) -> bytes:
        async with errors_answered(context, definite=True):
            request = parse(sns_pb2.UsersRequest, raw)
            request.limit = request.limit or DEFAULT_LIMIT
            user = (request.followers_of or request.followed_by) if request.HasField("source") else None
            check_user_page(user, request.cursor, request.limit, request.prefix)
            return await self._read(partial(_user_page, request, proof_of(context)), context)
        raise AssertionError("errors_answered ends the call")

    async def _read(self, query: _Query, context: Context) -> bytes:
        async with time_limit(context, self._hold_seconds):
            await self._reads.barrier()
        return await self._reads.run(_in_one_view, query)


def _in_one_view(reader: Reader, query: _Query) -> bytes:
    with reader.view() as view:
        try:
            return query(view)
        except CallFailed as e:  # inside the view, an error would close the database connection
            refusal = e
    raise refusal


def _post_page(request: sns_pb2.PostsRequest, proof: bytes, view: ReadView) -> bytes:
    user = request.author or request.timeline_of
    token = pages.token_of(view, user)
    if token is None or not request.author:  # an author's posts need no token, because anyone can follow the author
        check_token(user, token, proof)
    check_cursor(request.cursor, view.applied_index)
    read = pages.by_author if request.author else pages.timeline
    rows, more = read(view, user, request.cursor, request.limit, forwards=request.forwards)
    page = sns_pb2.PostPage(more=more)
    for position, author, time_unix_ns, text in rows:
        page.posts.add(position=position, author=author, text=text, time_unix_ns=time_unix_ns)
    return page.SerializeToString()


def _user_page(request: sns_pb2.UsersRequest, proof: bytes, view: ReadView) -> bytes:
    user, of = request.followers_of or request.followed_by, pages.Names.USERS
    if user:
        check_token(user, pages.token_of(view, user), proof)
        of = pages.Names.FOLLOWERS if request.followers_of else pages.Names.FOLLOWING
    users, more = pages.names(view, of, user, request.prefix, request.cursor, request.limit)
    total = pages.count_names(view, of, user, request.prefix) if request.count else 0
    return sns_pb2.UserPage(users=users, more=more, total=total).SerializeToString()
