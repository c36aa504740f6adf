"""The exit status and the log show why a process ended."""

import contextlib
import socket
import subprocess
import sys
from pathlib import Path

import pytest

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
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}", [("grpc.enable_http_proxy", 0)]) as channel:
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
    options = [("grpc.http2.bdp_probe", 0), ("grpc.enable_http_proxy", 0)]
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}", options) as channel:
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


FORGES_PRIORITIES = """
import logging, sys, threading, warnings
from tinysns.runtime.process import CannotStart, run

TEXT = "said\\n<0>forged\\0<0>forged" + "\\udc80" * 60_000

class Leaves:
    def __del__(self):
        fail()

def fail():
    raise ValueError(TEXT)

async def main(_):
    log = logging.getLogger("test")
    log.info("info %s", TEXT)
    log.warning("warning %s", TEXT)
    log.info("failover", extra={"journal_level": logging.WARNING})
    logging.getLogger("grpc._cython.cygrpc").warning("Aborting method due to server stop.")
    log.error("error", exc_info=ValueError(TEXT))
    warnings.warn("deprecated " + TEXT)
    Leaves()
    (thread := threading.Thread(target=fail)).start()
    thread.join()
    raise CannotStart("cannot start " + TEXT)

run("master", main)
fail()
"""


def standard_error(address: str) -> list[bytes]:
    """Return the lines that the program writes to a socket with this relative path."""
    Path(address).parent.mkdir(parents=True)
    with socket.create_server(address, family=socket.AF_UNIX) as server, socket.socket(socket.AF_UNIX) as stream:
        stream.connect(address)
        with subprocess.Popen((sys.executable, "-c", FORGES_PRIORITIES), stderr=stream.fileno()):
            stream.close()
            with server.accept()[0] as connection, connection.makefile("rb") as received:
                return received.read().replace(b"\0", b"\n").splitlines()


def test_each_line_in_the_journal_has_the_priority_of_its_message(tmp_path: Path) -> None:
    with contextlib.chdir(tmp_path):  # the whole path would be too long for a socket
        lines = standard_error("run/systemd/journal/stdout")
    assert {line[:3] for line in lines} == {b"<3>", b"<4>", b"<6>"}
    assert max(map(len, lines)) < 48 * 1024  # journald would split it, and read a prefix in the rest
    priorities = {line[3:].rpartition(b": ")[2]: line[:3] for line in lines}
    expected = {b"info said": b"<6>", b"warning said": b"<4>", b"failover": b"<4>", b"deprecated said": b"<4>"}
    expected |= {b"Aborting method due to server stop.": b"<6>"}
    assert priorities.items() >= (expected | {b"cannot start said": b"<3>"}).items()
    assert lines.count(b"<3>ValueError: said") == 4


def test_another_destination_gets_no_priorities(tmp_path: Path) -> None:
    with contextlib.chdir(tmp_path):
        lines = standard_error("run/another/stdout")
    assert b"INFO master test: failover" in lines
    assert not [line for line in lines if line.startswith((b"<3>", b"<4>", b"<6>"))]


@pytest.mark.parametrize(("level", "has_info", "is_ignored"), [("warning", False, False), ("loud", True, True)])
def test_a_variable_sets_the_log_level_and_a_typo_stops_no_process(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, level: str, has_info: bool, is_ignored: bool
) -> None:
    monkeypatch.setenv("TINYSNS_LOG", level)
    with contextlib.chdir(tmp_path):
        lines = standard_error("run/another/stdout")
    assert b"WARNING master test: warning said" in lines
    assert (b"INFO master test: failover" in lines) == has_info
    assert any(b"ignoring TINYSNS_LOG='loud'" in line for line in lines) == is_ignored
