"""python -m tinysns.router CONFIG: run the router, which gives clients the addresses of the masters."""

import argparse
import sys
from functools import partial
from pathlib import Path

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC
from tinysns.runtime import failed_starts, systemd
from tinysns.runtime.process_name import name_process


def _serve(config: Path) -> int:
    # Imported here, so that `run_release` can explain a failed import.
    from tinysns.router.server import RoutingServer
    from tinysns.runtime.process import Process, run
    from tinysns.runtime.settings import RouterSettings, load

    async def route(process: Process) -> None:
        settings = load(config, RouterSettings)
        server = RoutingServer(settings, process.crash)
        await server.start()
        try:
            if settings.metrics:
                from tinysns.runtime import scrapes  # imported here because it takes 15 ms

                scrapes.serve(settings.metrics, settings.routers, server.figures)
            failed_starts.started("router")
            await process.stopping.wait()
            systemd.notify("STOPPING=1")
        finally:
            await server.stop()

    return run("router", route)


def main() -> int:
    """Run the router, and return the exit status."""
    name_process("router")
    parser = argparse.ArgumentParser(prog="python -m tinysns.router", description=__doc__)
    parser.add_argument("config", type=Path)
    return failed_starts.run_release("router", partial(_serve, parser.parse_args().config))


if __name__ == "__main__":
    sys.exit(main())
