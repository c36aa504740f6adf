"""python -m tinysns.master CONFIG: run the master. python -m tinysns.master found --invite ID | --confirm | --join ID
CONFIG: create the data of a member, as the playbook deploy.yml does."""

import argparse
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import tinysns.runtime.grpc_defaults  # noqa: F401  # before gRPC
from tinysns.runtime.failed_starts import cannot_start, run_release
from tinysns.runtime.process_name import name_process


def _run(arguments: argparse.Namespace, founds: bool) -> int:
    # Imported here, so that the process has its name while these imports run, and `run_release` can explain them.
    from tinysns.master import founding
    from tinysns.runtime.access import no_access
    from tinysns.runtime.process import CannotStart, run
    from tinysns.runtime.settings import MasterSettings, load

    try:
        if not founds:  # `run` first records which settings this process loads
            from tinysns.master.process import Master  # with gRPC, which `found` does not need

            return run("master", lambda process: Master(load(arguments.config, MasterSettings), process).run())
        settings = load(arguments.config, MasterSettings)
        if arguments.invite:
            founding.invite(settings, arguments.invite)
        elif arguments.confirm:
            founding.confirm(settings)
        else:
            founding.join(settings, arguments.join)
    except CannotStart as e:
        return cannot_start("master", e)
    except OSError as e:
        if why := no_access(e):
            return cannot_start("master", CannotStart(why))
        raise
    return 0


def main(words: Sequence[str]) -> int:
    """Run the command in `words`, and return the exit status."""
    founds = words[:1] == ["found"]
    if not founds:
        name_process("master")
    parser = argparse.ArgumentParser(prog="python -m tinysns.master", description=__doc__)
    if founds:
        parser.add_argument("found", choices=["found"])
        steps = parser.add_mutually_exclusive_group(required=True)
        steps.add_argument("--invite", metavar="CLUSTER_ID", help="prepare this host for a new cluster (phase 1)")
        steps.add_argument("--confirm", action="store_true", help="create the member (phase 2)")
        steps.add_argument("--join", metavar="CLUSTER_ID", help="prepare this empty host to join a cluster")
    parser.add_argument("config", type=Path)
    return run_release("master", partial(_run, parser.parse_args(words), founds))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
