"""`sns` with slow elections in its playground, so that only a fault replaces the leader, also on a busy machine."""

from typing import Any

from tinysns.cli.__main__ import main
from tinysns.local.local_cluster import LocalCluster
from tinysns.play import playground


def undisturbed_cluster(*arguments: Any, settings: dict[str, Any], **options: Any) -> LocalCluster:
    settings["master"]["consensus"] = {"election_ms": 1500, "disk_stall_ms": 60_000}
    return LocalCluster(*arguments, settings=settings, **options)


if __name__ == "__main__":
    playground.LocalCluster = undisturbed_cluster
    main(prog_name="sns")
