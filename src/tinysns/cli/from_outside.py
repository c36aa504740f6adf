"""Ask the slaves of the other hosts whether they can connect to this host, for `sns why`."""

import asyncio
from collections.abc import Collection

import grpc

from tinysns.domain.problems import Code, Problem
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.runtime.settings import RouterSettings, SlaveSettings
from tinysns.slave.call_back import CONNECT_SECONDS, addresses_in, closed
from tinysns.wire.v1 import slave_pb2

_ANSWER_SECONDS = 2 * CONNECT_SECONDS


async def check(settings: SlaveSettings | RouterSettings) -> list[Problem]:
    """Return a problem if a port is open only from this host, or if no other host answers."""
    ip = settings.listen.rpartition(":")[0]
    others = dict(sorted((member.name, member.slave) for member in settings.members if member.name != settings.name))
    if not others:
        return []
    own = {address for address in addresses_in(settings) if address.startswith(f"{ip}:")}
    listening = own - await closed(own)
    replies = await asyncio.gather(*(_closed_for(slave, listening) for slave in others.values()))
    if all(reply is None for reply in replies):
        return [Problem(Code.OTHERS_SILENT, f"no slave of another host answers: {', '.join(others)}")]
    blocked = {address for reply in replies for address in reply or ()}
    blocked -= await closed(blocked)  # a process may have ended since the first test
    if not blocked:
        return []
    hosts = ", ".join(name for name, reply in zip(others, replies, strict=True) if reply)
    ports = ", ".join(sorted(address.rpartition(":")[2] for address in blocked))
    return [
        Problem(Code.PORT_BLOCKED, f"a firewall or the network keeps {hosts} from these ports of this host: {ports}")
    ]


async def _closed_for(slave: str, addresses: Collection[str]) -> list[str] | None:
    """Return None if the slave does not answer. A slave that refuses the call reports nothing."""
    request = slave_pb2.CallBackRequest(addresses=addresses)
    try:
        async with open_channel(slave) as channel:
            reply = await calls.call_back(channel)(request, timeout=_ANSWER_SECONDS)
    except grpc.aio.AioRpcError as e:
        return [] if e.code() is grpc.StatusCode.PERMISSION_DENIED else None
    return list(reply.closed)
