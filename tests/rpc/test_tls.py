"""Clients trust the current content of their CA file, and servers open only the configured ports."""

import asyncio
import os
import shutil
from pathlib import Path

import grpc

from tests import certificates
from tests.sockets import listening
from tinysns.local.ports import free_ports
from tinysns.rpc.server import Server
from tinysns.rpc.tls import MASTER, opener_for_clients, server_credentials
from tinysns.runtime.settings import Tls


async def test_a_client_keeps_working_after_the_ca_is_replaced(tmp_path: Path) -> None:
    ca, open_to_master = tmp_path / "ca.pem", None
    for folder in (tmp_path / "old", tmp_path / "new"):
        certificates.make(folder, "h1.master")
        shutil.copy(folder / "ca.pem", ca)
        open_to_master = open_to_master or opener_for_clients(ca, MASTER)
        own = folder / "h1.master.pem"
        server = grpc.aio.server()
        tls = Tls(ca=ca, certificate=own, key=own, listen="")
        port = server.add_secure_port("127.0.0.1:0", server_credentials(tls, for_clients=True))
        await server.start()
        async with open_to_master(f"127.0.0.1:{port}") as channel:
            await asyncio.wait_for(channel.channel_ready(), 60)
        await server.stop(None)


async def test_a_process_without_an_inner_port_listens_only_on_its_client_port(tmp_path: Path) -> None:
    certificates.make(tmp_path, "h1.master")
    own, (port,) = tmp_path / "h1.master.pem", free_ports(1)
    server = Server(tls=Tls(ca=tmp_path / "ca.pem", certificate=own, key=own, listen=""))
    before = listening(os.getpid())
    await server.start([], [], f"127.0.0.1:{port}")
    assert listening(os.getpid()) - before == {f"127.0.0.1:{port}"}
    async with opener_for_clients(tmp_path / "ca.pem", MASTER)(f"127.0.0.1:{port}") as channel:
        await asyncio.wait_for(channel.channel_ready(), 60)
    await server.stop(0)
