"""A double of the service in a thread of its own, because a command runs its own event loop."""

import gc
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from tests.cli.reporting import ReportingCluster
from tests.client.double import Service
from tinysns.cli import client_config
from tinysns.cli.__main__ import main
from tinysns.operators import status

Sns = Callable[..., Result]


@pytest.fixture
def service(monkeypatch: pytest.MonkeyPatch) -> Iterator[Service]:
    running = Service(ReportingCluster)
    monkeypatch.setenv("SNS_ROUTERS", ",".join(running.cluster.router_addresses))
    yield running
    running.stop()


@pytest.fixture
def sns(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Sns:
    """Runs a command line; this machine's own settings do not count."""
    monkeypatch.setattr(client_config, "CONFIG", tmp_path / "client.toml")
    monkeypatch.setattr(status, "_ANSWER_SECONDS", 60.0)  # the dead refuse at once, and who is late is not dead
    gc.collect()  # gRPC prints when it collects a call of an earlier test, and CliRunner would capture that
    return lambda *arguments, **more: CliRunner().invoke(main, arguments, **more)
