"""A failure of the backup router does not stop the slave, which starts it again."""

import asyncio
import contextlib
import logging
import socket
from collections.abc import AsyncIterator
from pathlib import Path

import grpc
import pytest

from tests.router.support import free_address, members
from tests.waiting import until
from tinysns.router.policy import Routing
from tinysns.router.server import RoutingServer
from tinysns.rpc.channels import open_channel
from tinysns.runtime.settings import RoutingSettings, SlaveSettings
from tinysns.slave import backup_router
from tinysns.slave.backup_router import BackupRouter
from tinysns.wire.v1 import router_pb2 as pb
from tinysns.wire.v1 import router_pb2_grpc

DEADLINE_SECONDS = 60.0


@pytest.fixture(autouse=True)
def _soon(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(backup_router, "AGAIN_SECONDS", 0.05)


@contextlib.asynccontextmanager
async def running(address: str) -> AsyncIterator[None]:
    """A backup router there, closed in order."""
    slave = SlaveSettings("h2", "127.0.0.1:2", Path("run"), members(2), ("127.0.0.1:1", address), ())
    here = BackupRouter(slave, RoutingSettings(listen=address))
    task = asyncio.create_task(here.run())
    yield
    await asyncio.wait_for(here.close(), DEADLINE_SECONDS)
    await task


async def ask(address: str) -> pb.Masters:
    """Ask the backup router as soon as it answers."""
    async with asyncio.timeout(DEADLINE_SECONDS):
        while True:
            with contextlib.suppress(grpc.aio.AioRpcError):
                async with open_channel(address) as channel:
                    return await router_pb2_grpc.RouterStub(channel).GetMasters(pb.MastersRequest(), timeout=1)


async def test_a_backup_router_answers_like_a_router() -> None:
    at = free_address()
    async with running(at):
        masters = await ask(at)
        assert (masters.router_name, list(masters.routers)) == ("h2", ["127.0.0.1:1", at])


async def test_a_backup_router_reports_a_taken_port_once_and_binds_it_when_free(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    at, attempts, start = free_address(), list[str](), RoutingServer.start

    async def counted(self: RoutingServer) -> None:
        attempts.append(at)
        await start(self)

    monkeypatch.setattr(RoutingServer, "start", counted)
    taken = socket.create_server(("127.0.0.1", int(at.rpartition(":")[2])))
    async with running(at):
        await until(lambda: len(attempts) >= 3)
        taken.close()
        await ask(at)
    complaints = [r.getMessage() for r in caplog.records if r.levelno >= logging.ERROR]
    assert len(complaints) == 1
    assert complaints[0].startswith(f"there is no backup router on this host: cannot listen on {at}")


async def test_a_backup_router_restarts_after_a_crash(monkeypatch: pytest.MonkeyPatch) -> None:
    at, crashes, watch_silence = free_address(), list[str](), Routing.watch_silence

    async def watch_silence_once_badly(self: Routing) -> None:
        if not crashes:
            crashes.append("once")
            raise AssertionError("a bug")
        await watch_silence(self)

    monkeypatch.setattr(Routing, "watch_silence", watch_silence_once_badly)
    async with running(at):
        await ask(at)
    assert crashes


@pytest.mark.parametrize("step", ["start", "stop"])
async def test_a_crash_while_it_opens_or_closes_does_not_affect_the_slave(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, step: str
) -> None:
    at, crashes, right = free_address(), list[str](), getattr(RoutingServer, step)

    async def once_badly(self: RoutingServer) -> None:
        await right(self)
        if not crashes:
            crashes.append("once")
            raise AssertionError("a bug")

    monkeypatch.setattr(RoutingServer, step, once_badly)
    async with running(at):
        await ask(at)
    assert crashes
    assert not any(task.get_name() == "silence" for task in asyncio.all_tasks())
    assert "there is no backup router on this host: AssertionError('a bug')" in caplog.text
