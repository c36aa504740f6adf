"""The course gateway: serves the interfaces of the course, on the ports of routers and masters.

Course clients have neither sessions nor cursors, and never repeat a call. The gateway translates their calls into
writes, reads and timelines of the service (backend.py). The service executes each write once, and keeps timelines
complete.

The gateway hides failures of masters: posts and timelines each continue on another master. A post takes this way:

1. streams.py reads it from the client's stream.
2. held_posts.py holds it until it is stored. Posts that arrive during a write become the next write.
3. On a router, router/proxy.py writes it with the client library. On a master, service/course_backend.py writes it.

New posts for the client come back through the same backend. This module serves all other calls.
"""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, TypeAlias

import grpc

from tinysns.course.backend import Service, WriteSession
from tinysns.course.interfaces import Interface, interfaces
from tinysns.course.streams import Streams
from tinysns.course.texts import DIALECTS, Dialect
from tinysns.domain.names import Refused
from tinysns.domain.writes import Login, Outcome, Write, check_write
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context
from tinysns.runtime.settings import ServingSettings
from tinysns.runtime.tasks import Tasks
from tinysns.wire.csce438.sns_pb2 import Reply

Unary: TypeAlias = Callable[[bytes, Context], Awaitable[bytes]]


class Gateway:
    """The handlers of all course interfaces."""

    def __init__(self, service: Service, tasks: Tasks, settings: ServingSettings) -> None:
        self._service, self._settings = service, settings
        self._interfaces = interfaces(DIALECTS[settings.dialect])
        self._idle: list[WriteSession] = []  # at most as many as there were concurrent calls
        self.names = tuple(interface.service for interface in self._interfaces)
        """full names of the gRPC services, for reflection"""
        self.streams = Streams(service, tasks)

    def handlers(self) -> tuple[grpc.GenericRpcHandler, ...]:
        return tuple(
            grpc.method_handlers_generic_handler(interface.service, self._methods(interface))
            for interface in self._interfaces
        )

    async def write(self, write: Write, context: Context) -> Outcome:
        """Execute a write and return its outcome. Raise CallFailed.

        Concurrent calls use different sessions, so they neither wait for each other nor fail together. If the outcome
        is unknown, the session is dropped.
        """
        session = self._idle.pop() if self._idle else self._service.session()
        answer = await session.write(write, self._seconds(context))
        self._idle.append(session)
        return answer.outcome

    def _methods(self, interface: Interface) -> "dict[str, grpc.RpcMethodHandler[Any, Any]]":
        unary: dict[str, Unary] = {name: partial(self._answer_read, interface, name) for name in interface.reads}
        unary |= {name: partial(self._answer_write, interface, *what) for name, what in interface.writes.items()}
        unary |= dict.fromkeys(interface.ignored, _answer_empty)
        return {
            **{name: grpc.unary_unary_rpc_method_handler(serve) for name, serve in unary.items()},
            interface.timeline: grpc.stream_stream_rpc_method_handler(partial(self.streams.serve, interface)),
        }

    async def _answer_read(self, interface: Interface, method: str, raw: bytes, context: Context) -> bytes:
        return await self._service.read(interface, method, raw, self._seconds(context))

    async def _answer_write(
        self, interface: Interface, make: Callable[[str, str], Write], texts: Dialect, raw: bytes, context: Context
    ) -> bytes:
        request = interface.parse_request(raw)
        write = make(request.username, next(iter(request.arguments), ""))
        if not _is_valid(write):
            text = texts.reply(write, Outcome.DENIED)  # such a name cannot exist
        elif isinstance(write, Login) and await self._is_second_login(write.user, context):
            text = texts.already_in
        else:
            text = texts.reply(write, await self.write(write, context))
        if text is None:
            raise CallFailed(
                grpc.StatusCode.UNAVAILABLE, "NOT_EXECUTED", "no room in the log for this write; try again"
            )
        return Reply(msg=text).SerializeToString()

    async def _is_second_login(self, user: str, context: Context) -> bool:
        return self._settings.single_login and await self._service.has_timeline(user, self._seconds(context))

    def _seconds(self, context: Context) -> float:
        return context.time_remaining() or self._settings.hold_seconds


async def _answer_empty(_: bytes, __: Context) -> bytes:
    return b""


def _is_valid(write: Write) -> bool:
    try:
        check_write(write)
    except Refused:
        return False
    return True
