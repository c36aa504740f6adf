"""Add the service to the server of a master."""

from collections.abc import Mapping

import grpc

from tinysns.course.backend import Service
from tinysns.course.gateway import Gateway
from tinysns.domain.writes import Command, Outcome, Write
from tinysns.replication.interface import NotServing, Overloaded, Submitter
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.raw import Context
from tinysns.rpc.server import Handlers
from tinysns.runtime.settings import ServingSettings
from tinysns.runtime.tasks import Tasks
from tinysns.service import v1
from tinysns.service.call_limits import failed, time_limit
from tinysns.service.counters import Counters
from tinysns.service.course_backend import LocalService
from tinysns.service.fanout import Hub
from tinysns.service.feed import Timelines
from tinysns.service.pages import PageService
from tinysns.service.queries import Queries
from tinysns.storage.reader import Reader

SESSION_KEY, NUMBER_KEY = "tinysns-session", "tinysns-number"
_MAX_UINT64 = (1 << 64) - 1


class Services:
    """All interfaces for clients. They are added to `server`, which must not have started."""

    def __init__(
        self, server: Handlers, submitter: Submitter, reader: Reader, tasks: Tasks, settings: ServingSettings
    ) -> None:
        self.hub, self.counters = Hub(), Counters()
        self.reads = Queries(reader, submitter, self.counters)
        submitter.add_listener(self.hub)
        timelines = self.timelines = Timelines(self.hub, self.reads, self.counters)
        own = v1.SnsService(submitter, timelines, settings.hold_seconds)
        service = LocalService(submitter, timelines, settings.hold_seconds)
        self.gateway = MasterGateway(submitter, service, tasks, settings)
        pages = PageService(self.reads, settings.hold_seconds)
        server.add_generic_rpc_handlers((own.handlers(), pages.handlers(), *self.gateway.handlers()))
        self.names = (v1.SERVICE, *self.gateway.names)
        """full names of the gRPC services, for reflection"""

    async def stop_streams(self) -> None:
        """End the timelines of course clients, once all posts received from them are stored. Call this while the master
        still accepts writes, because course clients never send a post again."""
        await self.gateway.streams.close()


class MasterGateway(Gateway):
    """A gateway that also accepts the writes that routers of older releases forward, during an upgrade.

    Such a router forwards the calls of course clients unchanged. It adds a session and a number to the metadata of each
    write. If the master dies, it sends the write to another one, with the same session and number.

    Delete this class when no cluster has such routers.
    """

    def __init__(self, submitter: Submitter, service: Service, tasks: Tasks, settings: ServingSettings) -> None:
        super().__init__(service, tasks, settings)
        self._submitter = submitter

    async def write(self, write: Write, context: Context) -> Outcome:
        metadata = {key: str(value) for key, value in context.invocation_metadata() or ()}
        if not {SESSION_KEY, NUMBER_KEY} & metadata.keys():
            return await super().write(write, context)
        session, number = (_checked(metadata, key) for key in (SESSION_KEY, NUMBER_KEY))
        try:
            async with time_limit(None, self._seconds(context)):
                answer = await self._submitter.submit(Command(session, number, write))
        except (NotServing, Overloaded) as e:
            raise failed(e, definite=False) from None
        if answer.outcome in (Outcome.GAP, Outcome.SESSION_EXPIRED):  # the router then starts a new session
            definite = answer.outcome is Outcome.GAP or bool(answer.expected)
            sentence = "this write does not continue its session"
            raise CallFailed(grpc.StatusCode.FAILED_PRECONDITION, answer.outcome.name, sentence, definite=definite)
        return answer.outcome


def _checked(metadata: Mapping[str, str], key: str) -> int:
    text = metadata.get(key, "")
    if text.isdecimal() and len(text) <= len(str(_MAX_UINT64)) and 1 <= int(text) <= _MAX_UINT64:
        return int(text)
    sentence = f"the metadata {key} must be a decimal number from 1 to {_MAX_UINT64}, not {text[:40]!r}"
    raise CallFailed(grpc.StatusCode.INVALID_ARGUMENT, "BAD_ID", sentence)
