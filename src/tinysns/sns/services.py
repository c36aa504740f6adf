"""Add the service to the server of a master."""

from collections.abc import Callable
from dataclasses import dataclass

import grpc

from tinysns.course.gateway import Gateway
from tinysns.course.texts import SPRING2019, Dialect
from tinysns.replication.interface import Submitter
from tinysns.rpc.server import Handlers
from tinysns.runtime.tasks import Tasks
from tinysns.sns import native
from tinysns.sns.counters import Counters
from tinysns.sns.fanout import Hub
from tinysns.sns.local import LocalService
from tinysns.sns.older_routers import MasterGateway
from tinysns.sns.queries import Queries
from tinysns.sns.timelines import Timelines
from tinysns.storage.reader import Reader


@dataclass(frozen=True, slots=True)
class Services:
    """The parts that `add_services` created."""

    names: tuple[str, ...]
    """full names of the gRPC services, for reflection"""
    counters: Counters
    reads: Queries
    gateway: Gateway

    async def stop_streams(self) -> None:
        """End the timelines of course clients, once all posts received from them are stored. Call this while the master
        still accepts writes, because course clients never send a post again."""
        await self.gateway.streams.close()

    def close(self) -> None:
        """Close the reads. Call this after the server has stopped."""
        self.reads.close()


def add_services(
    server: grpc.aio.Server | Handlers,
    submitter: Submitter,
    reader: Reader,
    hub: Hub,
    tasks: Tasks,
    new_session: Callable[[], int],
    *,
    hold_seconds: float = 10.0,
    dialect: Dialect = SPRING2019,
    single_login: bool = False,
) -> Services:
    """Add all interfaces to a server that has not started, and add `hub` as a listener to `submitter`.

    `new_session`: returns random session ids, for the writes of course clients.
    `hold_seconds`: how long a call without a deadline can wait for a leader.
    `dialect`: the reply texts of csce438.SNSService.
    `single_login`: reject logins over a course interface while the user has a timeline open here.
    """
    counters = Counters()
    reads = Queries(reader, submitter, counters)
    timelines = Timelines(hub, reads, counters)
    submitter.add_listener(hub)
    own = native.NativeService(submitter, hub, reads, timelines, counters, hold_seconds)
    service = LocalService(submitter, reads, timelines, counters, new_session, hold_seconds)
    gateway = MasterGateway(submitter, service, tasks, dialect, hold_seconds, single_login=single_login)
    server.add_generic_rpc_handlers((own.handlers(), *gateway.handlers()))
    return Services((native.SERVICE, *gateway.names), counters, reads, gateway)
