"""Call every gRPC method of a port."""

import asyncio
import importlib
import pkgutil
from collections.abc import Iterator

import grpc
from google.protobuf.descriptor import FileDescriptor
from grpc_health.v1 import health_pb2
from grpc_reflection.v1alpha import reflection_pb2

from tinysns import wire
from tinysns.local.local_cluster import LocalCluster
from tinysns.rpc.channels import Opener
from tinysns.rpc.failures import info
from tinysns.rpc.tls import opener
from tinysns.runtime.settings import Tls


def certified(cluster: LocalCluster, name: str, role: str, ca_folder: str = "pki") -> Opener:
    """Return an opener for inner ports of this role, with a certificate like "h1.operator"."""
    folder = cluster.folder / ca_folder
    return opener(Tls(folder / "ca.pem", folder / f"{name}.pem", folder / f"{name}.pem"), role)


def descriptors() -> Iterator[FileDescriptor]:
    yield from (health_pb2.DESCRIPTOR, reflection_pb2.DESCRIPTOR)
    for module in pkgutil.walk_packages(wire.__path__, "tinysns.wire."):
        if module.name.endswith("_pb2"):
            yield importlib.import_module(module.name).DESCRIPTOR


METHODS = [
    f"/{service.full_name}/{method.name}"
    for descriptor in descriptors()
    for service in descriptor.services_by_name.values()
    for method in service.methods
]


async def answer(channel: grpc.aio.Channel, method: str) -> str:
    """Send one empty message. Return "answered", "refused", "not served", or an unexpected error."""
    call = channel.unary_stream(method)(b"", timeout=120)  # on the wire all kinds of calls are alike
    try:
        async for _ in call:
            break
    except grpc.aio.AioRpcError as e:
        if e.code() in (grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.PERMISSION_DENIED):
            return "refused" if info(e)[0] == "STRANGER" else "not served"
        return "answered" if info(e)[0] != e.code().name else str(e)
    finally:
        call.cancel()
    return "answered"


async def answers(channel: grpc.aio.Channel) -> dict[str, str]:
    """Return the answer of each method that the port serves, and close the channel."""
    async with channel:
        found = dict(zip(METHODS, await asyncio.gather(*(answer(channel, m) for m in METHODS)), strict=True))
    return {method: what for method, what in found.items() if what != "not served"}
