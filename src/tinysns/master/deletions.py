"""Sns/DeletePost: delete a post without a session, for earlier clients and below the level ALL_NUMBERED.

The log item has no number and no stored answer. A second one does no harm: no later post gets the same position.
`found` means that the post existed during the call, and is gone. Calls at the same time can all report that.
"""

import asyncio
from collections.abc import Sequence

import grpc

from tinysns.domain.levels import REMOVALS
from tinysns.domain.names import check_name
from tinysns.domain.writes import Deletion, Effect
from tinysns.master.levels import Levels
from tinysns.replication.interface import NotServing
from tinysns.replication.replica import Replica
from tinysns.rpc.failures import unknown_user
from tinysns.rpc.raw import Context, parse
from tinysns.rpc.tls import OPERATOR, holder
from tinysns.service.call_limits import errors_answered, failed, time_limit
from tinysns.service.reads.admission import check_token, proof_of
from tinysns.service.reads.queries import Queries
from tinysns.service.requests import Method, Requests
from tinysns.service.v1 import SERVICE
from tinysns.storage.lookups import Lookups
from tinysns.wire.v1.sns_pb2 import DeletePostReply, DeletePostRequest


class Deletions:
    """The handler of DeletePost. It is a replication.interface.Listener, to notice when a deletion is applied."""

    def __init__(
        self, replica: Replica, levels: Levels, reads: Queries, requests: Requests, hold_seconds: float
    ) -> None:
        self._replica, self._reads, self._hold_seconds = replica, reads, hold_seconds
        self._levels, self._requests = levels, requests
        self._waiting = set[asyncio.Event]()
        replica.add_listener(self)

    def handlers(self) -> grpc.GenericRpcHandler:
        return grpc.method_handlers_generic_handler(
            SERVICE, {"DeletePost": grpc.unary_unary_rpc_method_handler(self.delete_post)}
        )

    async def delete_post(self, raw: bytes, context: Context) -> bytes:
        async with errors_answered(context, definite=True):
            with self._requests.measuring(Method.WRITE):
                found = await self._delete(parse(DeletePostRequest, raw), context)
        return DeletePostReply(found=found).SerializeToString()

    async def _delete(self, request: DeletePostRequest, context: Context) -> bool:
        deletion = Deletion(request.author, request.position)
        async with time_limit(context, self._hold_seconds):
            await self._check_caller(deletion.author, context)
            if not await self._reads.run(Lookups.has_post, deletion.author, deletion.position):
                return False
            await self._levels.require(REMOVALS, "delete posts")
            self._replica.propose(deletion)
        try:
            async with time_limit(context, self._hold_seconds):
                await self._until_gone(deletion)
        except NotServing as e:
            raise failed(e, definite=False) from None
        return True

    async def _check_caller(self, author: str, context: Context) -> None:
        check_name(author)
        await self._reads.barrier()
        _, token = await self._reads.run(Lookups.token_of, author)
        if holder(context)[1] != OPERATOR:
            check_token(author, token, proof_of(context))
        elif token is None:
            raise unknown_user(author)

    async def _until_gone(self, deletion: Deletion) -> None:
        changed = asyncio.Event()
        self._waiting.add(changed)
        try:
            while await self._reads.run(Lookups.has_post, deletion.author, deletion.position):
                await changed.wait()
                changed.clear()
                await self._reads.barrier()  # raises if this master has stopped serving
        finally:
            self._waiting.discard(changed)

    def applied(self, effects: Sequence[Effect], applied_index: int, deletions: object) -> None:
        self._wake()

    def installed(self, applied_index: int) -> None:
        self._wake()

    def refusing(self, sentence: str) -> None:
        self._wake()

    def _wake(self) -> None:
        for changed in self._waiting:
            changed.set()
