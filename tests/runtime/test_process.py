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


LEAVING_CLIENTS = """
import asyncio, logging, sys
import grpc
from grpc_health.v1 import health_pb2
from tinysns.local.ports import free_ports
from tinysns.rpc.server import Health, Server
from tinysns.runtime.process import run

LONG = health_pb2.HealthCheckRequest(service="x" * 3_000_000).SerializeToString()  # an unknown field of the response
reports = []
logging.getLogger("grpc._cython.cygrpc").addFilter(lambda record: reports.append(record.getMessage()) or True)

async def main(_):
    answered = asyncio.Event()

    async def check(_, request, __):
        answered.set()
        return 1 / 0 if request.service else health_pb2.HealthCheckResponse.FromString(LONG)

    Health.Check = check
    (port,) = free_ports(1)
    server = Server()
    await server.start([f"127.0.0.1:{port}"], ())
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}", [("grpc.http2.bdp_probe", 0)]) as channel:
        start = channel.unary_stream("/grpc.health.v1.Health/Check")  # as a stream, the response stays unread
        for _ in range(1000):
            answered.clear()
            call = start(b"")
            await answered.wait()
            call.cancel()
            if "ExecuteBatchError" in str(reports):
                break
        else:
            raise AssertionError("gRPC reports no failed send; check if runtime/process.py still needs its filter")
        await start(health_pb2.HealthCheckRequest(service="fails").SerializeToString()).code()
    await server.stop(0)

sys.exit(run("master", main))
"""


def test_a_client_that_leaves_during_the_last_send_is_not_logged_and_hides_no_error() -> None:
    ended = subprocess.run((sys.executable, "-c", LEAVING_CLIENTS), capture_output=True, text=True, timeout=120)
    assert ended.returncode == 0, ended.stderr
    assert "ExecuteBatchError" not in ended.stderr
    assert "ZeroDivisionError" in ended.stderr
