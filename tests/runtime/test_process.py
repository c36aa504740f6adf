"""The exit status and the log show why a process ended."""

import subprocess
import sys
from pathlib import Path

from tinysns.runtime import recent_log

CRASHES = """
import sys
from pathlib import Path
from tinysns.runtime import recent_log
from tinysns.runtime.process import run

async def main(_):
    recent_log.keep(Path(sys.argv[1]), "master")
    raise OSError(28, "No space left on device")

sys.exit(run("master", main))
"""


def test_a_crash_during_the_start_is_in_the_recent_log(tmp_path: Path) -> None:
    ended = subprocess.run((sys.executable, "-c", CRASHES, tmp_path), capture_output=True, text=True, timeout=120)
    assert ended.returncode == 70, ended.stderr
    assert "No space left on device" in ended.stderr
    assert ["No space left on device" in entry.text for entry in recent_log.read(tmp_path)] == [True]


FAILING_CALLS = """
import asyncio, sys
import grpc
from tinysns.local.ports import free_ports
from tinysns.rpc.server import Health, Server
from tinysns.runtime.process import run

async def main(_):
    Health.Check = lambda *_: 1 / 0
    (port,) = free_ports(1)
    server = Server()
    await server.start([f"127.0.0.1:{port}"], ())
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:
        for request in [b"\\xff", b""] * 20:
            try:
                await channel.unary_unary("/grpc.health.v1.Health/Check")(request)
            except grpc.aio.AioRpcError:
                pass
    await server.stop(0)

sys.exit(run("master", main))
"""


def test_unreadable_calls_are_not_logged_and_failing_ones_do_not_fill_the_journal() -> None:
    ended = subprocess.run((sys.executable, "-c", FAILING_CALLS), capture_output=True, text=True, timeout=120)
    assert ended.returncode == 0, ended.stderr
    assert ended.stderr.count("ERROR master grpc._cython.cygrpc: ") == 1
    assert "ZeroDivisionError" in ended.stderr
    assert "DecodeError" not in ended.stderr
