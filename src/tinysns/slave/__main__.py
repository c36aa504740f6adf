"""python -m tinysns.slave CONFIG: run the slave, which starts and watches the master. Only the systemd unit uses the
modes announce-stop and stop-master."""

import argparse
import sys
from functools import partial
from pathlib import Path

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC
from tinysns.runtime.process_name import name_process
from tinysns.slave import stopping

_MODES = {"announce-stop": stopping.announce_stop, "stop-master": stopping.stop_master}


def _serve(config: Path) -> int:
    name_process("slave")
    # Imported here and below, to keep announce-stop and stop-master fast: a new slave has to wait for them.
    from tinysns.runtime.failed_starts import run_release

    status = run_release("slave", partial(_watch, config))
    if status != 0:
        stopping.pause_beside_master()
    return status


def _watch(config: Path) -> int:
    from tinysns.runtime.process import run
    from tinysns.slave.process import run_slave

    return run("slave", partial(run_slave, config))


def main() -> int:
    """Run the given mode, and return the exit status."""
    parser = argparse.ArgumentParser(prog="python -m tinysns.slave", description=__doc__)
    parser.add_argument("mode", nargs="?", choices=("serve", *_MODES), default="serve")
    parser.add_argument("config", type=Path)
    arguments = parser.parse_args()
    return _MODES.get(arguments.mode, _serve)(arguments.config)


if __name__ == "__main__":
    sys.exit(main())
