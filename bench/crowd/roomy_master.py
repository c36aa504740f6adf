"""Runs a master without a limit on the connections to a port.

    python -P THIS_FILE -m tinysns.master CONFIG

A master derives that limit from its file descriptors. A deploy allows enough of them, but a benchmark has no root.
"""

import runpy
import sys
from collections.abc import Sequence
from typing import Any

import grpc  # its variables come from the environment of the benchmark

_LIMIT = "grpc.max_allowed_incoming_connections"
_create_server = grpc.aio.server


def _without_limit(*, options: Sequence[tuple[str, Any]] = (), **others: Any) -> grpc.aio.Server:
    return _create_server(options=[option for option in options if option[0] != _LIMIT], **others)


if __name__ == "__main__":
    grpc.aio.server = _without_limit  # type: ignore[assignment]  # masters pass only keyword arguments
    sys.argv[:3] = ["tinysns.master"]
    runpy.run_module("tinysns.master", run_name="__main__", alter_sys=True)
