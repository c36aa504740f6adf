"""Start and stop the router."""

from tinysns.routing.serving import RoutingServer
from tinysns.rpc.server import PortInUse
from tinysns.runtime import failed_starts, metrics, systemd
from tinysns.runtime.process import CannotStart, Process
from tinysns.runtime.settings import RouterSettings
from tinysns.runtime.tasks import Tasks


async def run_router(settings: RouterSettings, process: Process) -> None:
    """Serve until the process is asked to stop. Raise CannotStart."""
    tasks = Tasks(process.crash)
    server = RoutingServer(settings.name, settings.members, settings.routers, settings.tls_routers, settings, tasks)
    try:
        await server.start()
    except PortInUse as e:
        raise CannotStart(str(e)) from e
    try:
        metrics.serve(settings.metrics, server.figures)
        failed_starts.started()
        await process.stopping.wait()
        systemd.notify("STOPPING=1")
    finally:
        await server.stop()
        await tasks.stop()
