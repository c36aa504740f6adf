"""Measures the baselines: how long this machine takes for the least work that a figure of the service contains."""

import os
import time
from pathlib import Path

from bench.cluster.context import Effort
from bench.results import Sink
from chaos.runner.baseline import BaselineClient, start_server
from chaos.runner.baseline_server import BaselineServer
from chaos.traffic.helpers import Helper

_WRITE = b"x" * 256
_BLOCK_BYTES = 1 << 20


def baseline_echo(effort: Effort, sink: Sink, folder: Path) -> None:
    """Measure round trips on a bidirectional stream to the baseline server, 100 a second."""
    with start_server() as server, Helper("the baseline client", BaselineClient) as client:
        client.call(BaselineClient.connect, 0, server.call(BaselineServer.listen))
        sink.add("baseline_echo", "ms", client.call(BaselineClient.echo, effort.baseline_echoes))


def baseline_fsync(effort: Effort, sink: Sink, folder: Path) -> None:
    """Measure fdatasync on the disk of `folder`, after a small append."""
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / "baseline-fsync"
    descriptor = os.open(path, os.O_RDWR | os.O_CREAT | os.O_TRUNC)
    try:
        os.pwrite(descriptor, b"0" * _BLOCK_BYTES, 0)
        os.fsync(descriptor)
        appends = [_synced_ms(descriptor, _BLOCK_BYTES + n * len(_WRITE)) for n in range(effort.baseline_writes)]
    finally:
        os.close(descriptor)
        path.unlink()
    sink.add("baseline_fsync", "ms", appends)


def _synced_ms(descriptor: int, offset: int) -> float:
    begin = time.monotonic_ns()
    os.pwrite(descriptor, _WRITE, offset)
    os.fdatasync(descriptor)
    return (time.monotonic_ns() - begin) / 1e6
