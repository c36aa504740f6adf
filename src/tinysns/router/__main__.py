"""python -m tinysns.router CONFIG: run the router, which gives clients the addresses of the masters."""

import argparse
import sys
from functools import partial
from pathlib import Path

from tinysns.runtime.failed_starts import cannot_start, run_release


def _serve(config: Path) -> int:
    from tinysns.router.router_process import run_router
    from tinysns.runtime.process import Process, run
    from tinysns.runtime.settings import RouterSettings, SettingsError, load

    try:
        settings = load(config, RouterSettings)
    except SettingsError as e:
        return cannot_start("router", e)

    async def work(process: Process) -> None:
        await run_router(settings, process)

    return run("router", work)


def main() -> int:
    """Run the router, and return the exit status."""
    parser = argparse.ArgumentParser(prog="python -m tinysns.router", description=__doc__)
    parser.add_argument("config", type=Path)
    return run_release("router", partial(_serve, parser.parse_args().config))


if __name__ == "__main__":
    sys.exit(main())
