"""Sns/DeletePost. With a key and from the level ALL_NUMBERED on, it is like any unary write (service/unary_writes.py).

Otherwise, the log item has no number and no stored answer. A second one does no harm: no later post gets the same
position. `found` then means that the post existed during the call, and is gone. Concurrent calls can all report that.
"""

import asyncio
from collections.abc import Sequence

import grpc

from tinysns.domain.levels import ALL_NUMBERED, REMOVALS
from tinysns.domain.names import check_name
from tinysns.domain.writes import Deletion, Effect, Outcome
from tinysns.master.levels import Levels
from tinysns.replication.interface import NotServing, Overloaded
from tinysns.replication.replica import Replica
from tinysns.rpc.call_ends import Handler
from tinysns.rpc.failures import CallFailed, unknown_user
from tinysns.rpc.raw import Context, parse
from tinysns.rpc.server import Handlers
from tinysns.rpc.tls import OPERATOR, holder
from tinysns.service.call_limits import errors_answered, failed, overloaded, time_limit
from tinysns.service.reads.admission import check_token, proof_of
from tinysns.service.requests import Method
from tinysns.service.services import Services
from tinysns.service.v1 import SERVICE
from tinysns.storage.lookups import Lookups
from tinysns.wire.v1.sns_pb2 import DeletePostReply, DeletePostRequest


class Deletions:
    """The handler of DeletePost. It is a replication.interface.Listener, to notice when a deletion is applied."""

    def __init__(self, replica: Replica, levels: Levels, services: Services, hold_seconds: float) -> None:
        self._replica, self._reads, self._hold_seconds = replica, services.reads, hold_seconds
        self._levels, self._requests, self._writes = levels, services.counters.requests, services.writes
        self._waiting = set[asyncio.Event]()
        replica.add_listener(self)

    def add_to(self, server: Handlers) -> None:
        handler: Handler = grpc.unary_unary_rpc_method_handler(self.delete_post)
        server.add_registered_method_handlers(SERVICE, {"DeletePost": handler})

    async def delete_post(self, raw: bytes, context: Context) -> bytes:
        request = parse(DeletePostRequest, raw)
        deletion = Deletion(request.author, request.position)
        if request.key and self._replica.level >= ALL_NUMBERED:
            found = (await self._writes.write(deletion, request.key, context)).outcome is Outcome.DONE
        else:
            async with errors_answered(context, definite=True):
                with self._requests.measuring(Method.WRITE):
                    found = await self._delete(deletion, context, may_be_retry=bool(request.key) or _is_retry(context))
        return DeletePostReply(found=found).SerializeToString()

    async def _delete(self, deletion: Deletion, context: Context, *, may_be_retry: bool) -> bool:
        """`may_be_retry`: an earlier attempt can still take effect, so no temporary failure is definite."""
        may_apply = may_be_retry
        try:
            async with time_limit(context, self._hold_seconds):
                await self._check_caller(deletion.author, context)
                if not await self._reads.run(Lookups.has_post, deletion.author, deletion.position):
                    return False
                await self._levels.require(REMOVALS, "delete posts")
                self._replica.propose(deletion)
            may_apply = True
            async with time_limit(context, self._hold_seconds):
                await self._until_gone(deletion)
        except NotServing as e:
            raise failed(e, definite=not may_apply) from None
        except Overloaded as e:
            raise overloaded(e, definite=not may_apply) from None
        except CallFailed as e:
            if may_apply and e.code is grpc.StatusCode.UNAVAILABLE:
                e.definite = False
            raise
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


def _is_retry(context: Context) -> bool:
    """Return whether the caller's retry policy has sent this call before (gRFC A6)."""
    return any(key == "grpc-previous-rpc-attempts" for key, _ in context.invocation_metadata() or ())
