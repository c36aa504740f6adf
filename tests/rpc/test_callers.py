"""The permitted callers in a cluster without certificates. tests/integration/test_access.py covers those with them."""

from collections.abc import AsyncIterator, Callable
from types import SimpleNamespace

import grpc
import pytest

from tinysns.rpc.callers import ANYBODY, CALLERS, HOST, MAX_REQUEST_BYTES, Guard
from tinysns.rpc.failures import CallFailed
from tinysns.rpc.tls import MASTER, OPERATOR, ROUTER


class Ended(Exception):
    """The call was ended with this status."""


class Call:
    """A call from this peer, in the notation of gRPC."""

    def __init__(self, peer: str) -> None:
        self._peer = peer

    def peer(self) -> str:
        return self._peer

    async def abort_with_status(self, status: grpc.Status) -> None:
        raise Ended(status.code, status.details)


async def serve(_request: object, _context: Call) -> str:
    return "answered"


async def answered(method: str, peer: str, request: bytes = b"", serve: Callable[..., object] = serve) -> str:
    async def served(_details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler:
        return grpc.unary_stream_rpc_method_handler(serve)

    guard = Guard(["10.67.0.11:3011", "[fd00::2]:3011"], certified=False)
    handler = await guard.intercept_service(served, SimpleNamespace(method=method))
    return await handler.unary_stream(request, Call(peer))


@pytest.mark.parametrize(
    "peer",
    [
        "ipv4:10.67.0.11:40312",
        "ipv6:%5Bfd00::2%5D:40312",
        "ipv6:[::ffff:10.67.0.11]:40312",
        "ipv4:127.0.0.1:40312",
        "ipv6:%5B::1%5D:40312",
        "unix:",
    ],
)
async def test_hosts_of_the_cluster_and_this_one_are_answered(peer: str) -> None:
    assert await answered("/tinysns.v1.Master/FetchState", peer) == "answered"


@pytest.mark.parametrize("peer", ["ipv4:10.67.0.1:40312", "ipv6:%5Bfd00::3%5D:40312"])
async def test_a_stranger_is_refused_with_the_remedy(peer: str) -> None:
    assert await answered("/tinysns.v1.Master/GetStatus", peer) == "answered"
    with pytest.raises(Ended, match="hosts of the cluster only") as ended:
        await answered("/tinysns.v1.Master/FetchState", peer)
    assert ended.value.args[0] is grpc.StatusCode.PERMISSION_DENIED


async def test_a_caller_without_an_address_is_not_served_and_not_logged(caplog: pytest.LogCaptureFixture) -> None:
    with pytest.raises(CallFailed) as failed:
        await answered("/tinysns.v1.Master/FetchState", "unknown")
    assert failed.value.code is grpc.StatusCode.CANCELLED
    assert not caplog.records


def test_methods_that_change_the_cluster_or_export_its_data_are_not_public() -> None:
    """This checks the table. tests/integration/test_access.py checks that the processes obey it."""
    router, master = "/tinysns.v1.Router", "/tinysns.v1.Master"
    assert {method: caller for method, caller in CALLERS.items() if caller != ANYBODY} == {
        f"{router}/AddMaster": MASTER,
        f"{router}/DualPing": MASTER,
        f"{master}/FetchState": MASTER,
        f"{master}/TransferLeadership": OPERATOR,
        f"{master}/ChangeMember": OPERATOR,
        f"{master}/RaiseLevel": OPERATOR,
        f"{master}/GetLog": OPERATOR,
        f"{master}/GetSlice": MASTER,
        f"{master}/ReportSlice": MASTER,
        "/tinysns.v1.Sns/HasTimeline": ROUTER,
        "/tinysns.v1.Slave/GetDiary": HOST,
        "/tinysns.v1.Slave/CallBack": HOST,
    }


async def test_a_method_that_the_table_lacks_is_refused() -> None:
    with pytest.raises(Ended, match="is not available"):
        await answered("/tinysns.v1.Master/Forgotten", "ipv4:127.0.0.1:40312")


async def test_the_request_of_a_stream_has_a_size_limit() -> None:
    for method in ("/tinysns.v1.Sns/Timeline", "/grpc.health.v1.Health/Watch"):
        assert await answered(method, "ipv4:192.0.2.1:40312", bytes(MAX_REQUEST_BYTES)) == "answered"
        with pytest.raises(Ended, match="longer than 1024 bytes"):
            await answered(method, "ipv4:192.0.2.1:40312", bytes(MAX_REQUEST_BYTES + 1))


async def test_a_stream_handler_must_not_be_a_generator() -> None:
    """A generator cannot be closed while it waits for its next answer: "already running"."""

    async def serve(_request: object, _context: Call) -> AsyncIterator[str]:
        yield "answered"

    with pytest.raises(TypeError, match="async_generator"):
        await answered("/tinysns.v1.Router/Watch", "unix:", serve=serve)
