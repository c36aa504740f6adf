"""Sns/DeletePost: delete a post for its author, or for an operator.

A deletion is a log item without a session, because a second one does no harm: no later post gets the same position.
Release 0.2.0 would skip the item and keep the post. So it enters the log only while all members report that they can
apply it.
"""

import asyncio
from collections.abc import Sequence

import grpc

from tinysns.domain.names import check_name
from tinysns.domain.writes import Deletion, Effect
from tinysns.replication.replica import Replica
from tinysns.rpc.failures import CallFailed, unknown_user
from tinysns.rpc.raw import Context, parse
from tinysns.rpc.tls import OPERATOR, holder
from tinysns.runtime.single_flight import SingleFlight
from tinysns.service.admission import check_token, proof_of
from tinysns.service.call_limits import errors_answered, time_limit
from tinysns.service.queries import Queries
from tinysns.service.v1 import SERVICE
from tinysns.storage.reader import Reader
from tinysns.wire.v1.sns_pb2 import DeletePostReply, DeletePostRequest


class Deletions:
    """The handler of DeletePost. It is a replication.interface.Listener, to notice when a deletion is applied."""

    def __init__(self, replica: Replica, reads: Queries, hold_seconds: float) -> None:
        self._replica, self._reads, self._hold_seconds = replica, reads, hold_seconds
        self._others = SingleFlight(replica.survey.ask_members)
        self._waiting = set[asyncio.Event]()
        replica.add_listener(self)

    def handlers(self) -> grpc.GenericRpcHandler:
        return grpc.method_handlers_generic_handler(
            SERVICE, {"DeletePost": grpc.unary_unary_rpc_method_handler(self.delete_post)}
        )

    async def delete_post(self, raw: bytes, context: Context) -> bytes:
        async with errors_answered(context, definite=True), time_limit(context, self._hold_seconds):
            request = parse(DeletePostRequest, raw)
            deletion = Deletion(request.author, request.position)
            await self._check_caller(deletion.author, context)
            if not await self._reads.run(Reader.has_post, deletion.author, deletion.position):
                return DeletePostReply(found=False).SerializeToString()
            await self._check_members()
            self._replica.propose_deletion(deletion)
        async with errors_answered(context, definite=False), time_limit(context, self._hold_seconds):
            await self._until_gone(deletion)
        return DeletePostReply(found=True).SerializeToString()

    async def _check_caller(self, author: str, context: Context) -> None:
        check_name(author)
        await self._reads.barrier()
        _, token = await self._reads.run(Reader.token_of, author)
        if holder(context)[1] != OPERATOR:
            check_token(author, token, proof_of(context))
        elif token is None:
            raise unknown_user(author)

    async def _check_members(self) -> None:
        others = await self._others.get()
        if older := [name for name, status in others.items() if status and not status.deletes_posts]:
            sentence = f"cannot delete posts while {', '.join(older)} runs a release before 0.3.0; finish the upgrade"
            raise CallFailed(grpc.StatusCode.FAILED_PRECONDITION, "UPGRADE_NEEDED", sentence)
        if silent := [name for name, status in others.items() if not status]:
            sentence = f"cannot delete posts while {', '.join(silent)} does not answer; try later, or see `sns status`"
            raise CallFailed(grpc.StatusCode.UNAVAILABLE, "MEMBER_DOWN", sentence)

    async def _until_gone(self, deletion: Deletion) -> None:
        changed = asyncio.Event()
        self._waiting.add(changed)
        try:
            while await self._reads.run(Reader.has_post, deletion.author, deletion.position):
                await changed.wait()
                changed.clear()
                await self._reads.barrier()  # raises if this master has stopped serving
        finally:
            self._waiting.discard(changed)

    def applied(self, effects: Sequence[Effect], applied_index: int) -> None:
        self._wake()

    def installed(self, applied_index: int) -> None:
        self._wake()

    def refusing(self, sentence: str) -> None:
        self._wake()

    def _wake(self) -> None:
        for changed in self._waiting:
            changed.set()
