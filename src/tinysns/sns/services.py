"""Add the service to the server of a master."""

from tinysns.replication.interface import Submitter
from tinysns.rpc.server import Handlers
from tinysns.runtime.settings import ServingSettings
from tinysns.runtime.tasks import Tasks
from tinysns.sns import native
from tinysns.sns.counters import Counters
from tinysns.sns.fanout import Hub
from tinysns.sns.local import LocalService
from tinysns.sns.older_routers import MasterGateway
from tinysns.sns.queries import Queries
from tinysns.sns.timelines import Timelines
from tinysns.storage.reader import Reader


class Services:
    """All interfaces for clients. They are added to `server`, which must not have started."""

    def __init__(
        self, server: Handlers, submitter: Submitter, reader: Reader, tasks: Tasks, settings: ServingSettings
    ) -> None:
        self.hub, self.counters = Hub(), Counters()
        self.reads = Queries(reader, submitter, self.counters)
        submitter.add_listener(self.hub)
        timelines = Timelines(self.hub, self.reads, self.counters)
        own = native.NativeService(submitter, self.hub, self.reads, timelines, self.counters, settings.hold_seconds)
        service = LocalService(submitter, self.reads, timelines, self.counters, settings.hold_seconds)
        self.gateway = MasterGateway(submitter, service, tasks, settings)
        server.add_generic_rpc_handlers((own.handlers(), *self.gateway.handlers()))
        self.names = (native.SERVICE, *self.gateway.names)
        """full names of the gRPC services, for reflection"""

    async def stop_streams(self) -> None:
        """End the timelines of course clients, once all posts received from them are stored. Call this while the master
        still accepts writes, because course clients never send a post again."""
        await self.gateway.streams.close()
