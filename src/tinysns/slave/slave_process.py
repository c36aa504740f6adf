"""Start and stop the slave: it adopts or starts the master, watches it, and stops it when the slave is stopped."""

import time
from collections.abc import Iterable

from tinysns.domain.supervision import Rules
from tinysns.rpc.server import PortInUse, Server
from tinysns.runtime import failed_starts, metrics, recent_log, systemd
from tinysns.runtime.access import no_access
from tinysns.runtime.metrics import Figure
from tinysns.runtime.process import CannotStart, Process
from tinysns.runtime.settings import SlaveSettings
from tinysns.runtime.tasks import Tasks
from tinysns.slave.backup_router import BackupRouter
from tinysns.slave.heartbeat_socket import HeartbeatSocket, has_listener
from tinysns.slave.slave_service import SlaveService
from tinysns.slave.stopping import MARK_NAME
from tinysns.slave.watcher import Watcher
from tinysns.wire.v1 import slave_pb2, slave_pb2_grpc

SOCKET_NAME = "slave.sock"
_DRAIN_SECONDS = 0.1
# Shortest delay before a restart. A new master needs much processor time for its imports. On a machine with few
# cores, the delay first leaves that time to the election, and to clients that move to other masters.
_STAND_ASIDE_SECONDS = 0.05


async def run_slave(settings: SlaveSettings, process: Process) -> None:
    """Run until the process is asked to stop and the master has ended. Raise CannotStart."""
    tasks = Tasks(process.crash)
    watcher = Watcher(_rules(settings), settings.master_command, settings.runtime, tasks)
    backup_router = None
    if settings.backup_router is not None:
        backup_router = BackupRouter(settings, settings.backup_router)
    server = Server(hosts=[member.slave for member in settings.members])
    service = SlaveService(settings, time.time_ns(), watcher)
    slave_pb2_grpc.add_SlaveServicer_to_server(service, server.handlers)

    async def all_figures() -> Iterable[Figure]:
        routing = await backup_router.figures() if backup_router is not None else ()
        status = service.status()
        return (
            Figure("tinysns_slave_master_running", status.master_pid != 0, "1 if its master's process lives"),
            Figure(
                "tinysns_slave_master_restarts_total", status.restarts, "Masters that it started after the first one"
            ),
            *routing,
        )

    try:
        heartbeats = await _listen(server, settings, watcher)
        watcher.begin()
        await watcher.begun.wait()
        await server.set_serving(True)
        if backup_router is not None:  # after the master, which is more urgent
            tasks.start("backup router", backup_router.run())
        metrics.serve(settings.metrics, all_figures)
        failed_starts.started()
        await process.stopping.wait()
        systemd.notify("STOPPING=1")
        watcher.stop()
        await watcher.finished.wait()
        heartbeats.close()
        if backup_router is not None:
            await backup_router.close()
    finally:
        await server.stop(_DRAIN_SECONDS)
        await tasks.stop()


def _rules(settings: SlaveSettings) -> Rules:
    return Rules(
        restart_delay_seconds=max(settings.restart_delay_seconds, _STAND_ASIDE_SECONDS),
        silence_seconds=settings.silence_seconds,
        stuck_seconds=settings.stuck_seconds,
        start_seconds=settings.start_seconds,
        stop_seconds=settings.stop_seconds,
    )


async def _listen(server: Server, settings: SlaveSettings, watcher: Watcher) -> HeartbeatSocket:
    runtime = settings.runtime
    local = runtime / SOCKET_NAME
    if not runtime.is_dir():
        raise CannotStart(f"the runtime folder {runtime} does not exist; systemd creates it (RuntimeDirectory=)")
    if has_listener(local):
        raise CannotStart(f"another slave runs on this host already: it listens on {local}")
    name = slave_pb2.DESCRIPTOR.services_by_name["Slave"].full_name
    try:
        # Take the port first. Only one slave can have it, so a remaining socket is stale and can be replaced.
        await server.start([settings.listen], [name])
        heartbeats = HeartbeatSocket(local, watcher.heartbeat)
        (runtime / MARK_NAME).unlink(missing_ok=True)
        recent_log.keep(runtime, "slave")
    except PortInUse as e:
        raise CannotStart(str(e)) from e
    except OSError as e:
        raise CannotStart(
            no_access(e) or f"cannot use the runtime folder {runtime}: {e.strerror}; check its owner"
        ) from e
    return heartbeats
