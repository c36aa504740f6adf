"""Add the service to the server of a master."""

from tinysns.course.gateway import Gateway
from tinysns.domain import levels
from tinysns.replication.interface import Submitter
from tinysns.rpc.server import Handlers
from tinysns.runtime.settings import ServingSettings
from tinysns.runtime.tasks import Tasks
from tinysns.service import v1
from tinysns.service.counters import Counters
from tinysns.service.course_backend import LocalService
from tinysns.service.reads.queries import NewRunner, Queries
from tinysns.service.reads.query_runner import QueryRunner
from tinysns.service.timelines.feed import Timelines
from tinysns.service.timelines.hub import Hub
from tinysns.service.unary_writes import UnaryWrites
from tinysns.storage.lookups import Lookups


class Services:
    """All interfaces for clients. They are added to `server`, which must not have started.

    The queries of `new_runner` are the only work of tinysns.v1.Sns that depends on threads or on the real time.
    """

    def __init__(
        self,
        server: Handlers,
        submitter: Submitter,
        lookups: Lookups,
        tasks: Tasks,
        settings: ServingSettings,
        new_runner: NewRunner = QueryRunner,
    ) -> None:
        self.hub, self.counters = Hub(tasks, lambda: submitter.level < levels.WHOLE_DAY), Counters()
        self.reads = Queries(lookups, submitter, self.counters, new_runner)
        submitter.add_listener(self.hub)
        timelines = self.timelines = Timelines(self.hub, self.reads, self.counters)
        v1.SnsService(submitter, timelines, settings.hold_seconds).add_to(server)
        writes = UnaryWrites(submitter, self.counters, settings.hold_seconds)
        server.add_registered_method_handlers(v1.SERVICE, writes.handlers())  # with their own queues, like reads
        service = LocalService(submitter, timelines, settings.hold_seconds)
        self.gateway = Gateway(service, tasks, settings)
        server.add_generic_rpc_handlers(self.gateway.handlers())
        self.names = (v1.SERVICE, *self.gateway.names)
        """full names of the gRPC services, for reflection"""

    async def stop_streams(self) -> None:
        """End the timelines of course clients, once all posts received from them are stored. Call this while the master
        still accepts writes, because course clients never send a post again."""
        await self.gateway.streams.close()
