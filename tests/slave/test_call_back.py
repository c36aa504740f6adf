"""A slave tests the ports of other hosts of its cluster, and no others."""

import socket

import pytest

from tests.slave.support import DEADLINE_SECONDS, Host
from tinysns.cli import from_outside
from tinysns.local.ports import free_ports
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.runtime.settings import SlaveSettings, load
from tinysns.wire.v1 import slave_pb2

pytestmark = pytest.mark.cluster


async def test_a_slave_reports_closed_ports_only_of_its_cluster(host: Host) -> None:
    await host.start()
    unlisted = f"127.0.0.1:{free_ports(1)[0]}"
    request = slave_pb2.CallBackRequest(addresses=[host.peer, host.router, unlisted])
    with socket.create_server(("127.0.0.1", int(host.peer.rpartition(":")[2]))):
        async with open_channel(host.address) as channel:
            reply = await calls.call_back(channel)(request, timeout=DEADLINE_SECONDS)
    assert list(reply.closed) == [host.router]


async def test_a_host_is_healthy_only_if_another_one_answers(host: Host) -> None:
    settings = load(host.config, SlaveSettings)
    assert ["h2" in cause.sentence for cause in await from_outside.check(settings)] == [True]
    await host.start()
    assert await from_outside.check(settings) == []
