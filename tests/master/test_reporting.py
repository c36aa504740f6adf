"""A master explains why it cannot report to a router."""

import logging
from pathlib import Path

import grpc
import pytest

from tests import certificates
from tests.direct import plain_channel
from tests.waiting import until
from tinysns.domain.advice import with_remedy
from tinysns.local.ports import free_ports
from tinysns.master import reporting
from tinysns.master.reporting import RouterLinks
from tinysns.rpc.tls import ROUTER, opener, server_credentials
from tinysns.runtime.settings import Tls
from tinysns.runtime.tasks import Tasks
from tinysns.wire.v1 import router_pb2


@pytest.mark.parametrize(
    ("believes", "why"), [("new", "CERTIFICATE_VERIFY_FAILED"), ("both", "Socket closed")], ids=["master", "router"]
)
async def test_a_tls_handshake_that_keeps_failing_is_reported_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture, believes: str, why: str
) -> None:
    """After half a change of certificates: the router has the old ones, and the master has the new ones."""
    monkeypatch.setattr(reporting, "REFUSED_SECONDS", 0.01)
    for name in ("old", "new"):
        certificates.make(tmp_path / name, "h1.router", "h2.master")
    authorities = {name: (tmp_path / name / "ca.pem").read_bytes() for name in ("old", "new")}
    (tmp_path / "both.pem").write_bytes(b"".join(authorities.values()))
    ca = tmp_path / ("both.pem" if believes == "both" else "new/ca.pem")
    routers, masters = tmp_path / "old/h1.router.pem", tmp_path / "new/h2.master.pem"
    server = grpc.aio.server()
    credentials = server_credentials(Tls(ca=tmp_path / "old/ca.pem", certificate=routers, key=routers, listen=""))
    address = f"127.0.0.1:{server.add_secure_port('127.0.0.1:0', credentials)}"
    await server.start()
    opened, open_channel = list[str](), opener(Tls(ca=ca, certificate=masters, key=masters, listen=""), ROUTER)

    def counted(to: str) -> grpc.aio.Channel:
        opened.append(to)
        return open_channel(to)

    links, tasks = RouterLinks([address], counted, router_pb2.Message, tls=True), Tasks(print)
    links.start(tasks)
    with caplog.at_level(logging.ERROR):
        await until(lambda: len(opened) > 5)
    await tasks.stop()
    await server.stop(None)
    (problem,) = links.problems
    assert f"TLS handshake with the router {address} failed ({why})" in problem.sentence
    assert caplog.messages == [with_remedy(problem)]


async def test_a_router_that_is_away_is_no_problem_of_certificates() -> None:
    opened = list[str]()

    def counted(to: str) -> grpc.aio.Channel:
        opened.append(to)
        return plain_channel(to)

    address = f"127.0.0.1:{free_ports(1)[0]}"
    links, tasks = RouterLinks([address], counted, router_pb2.Message, tls=True), Tasks(print)
    links.start(tasks)
    await until(lambda: len(opened) > 3)
    await tasks.stop()
    assert not links.problems
