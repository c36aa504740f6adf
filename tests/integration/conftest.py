"""Running clusters, ended whatever happens."""

import itertools
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.integration.crashes import UNDISTURBED
from tests.integration.forgiving_slave import FORGIVING
from tests.integration.patient_master import PATIENT_MASTER
from tinysns.domain.advice import Place
from tinysns.local.local_cluster import LocalCluster

CLUSTER = {
    # A hung master is killed soon, but not one that a busy machine keeps waiting for a moment.
    "settings": {"slave": {"silence_seconds": 4.0}, "master": {"consensus": UNDISTURBED}},
    "run_master": PATIENT_MASTER,
    "run_slave": FORGIVING,
}
_cases = itertools.count(1)


@pytest.fixture
def make_service(tmp_path: Path) -> Iterator[Callable[..., LocalCluster]]:
    """For a test that needs one of its own."""
    with ExitStack() as stack:

        def make(hosts: int = 3, **options: Any) -> LocalCluster:
            return stack.enter_context(LocalCluster(tmp_path, hosts, **options))

        yield make


@pytest.fixture(scope="module")
def _shared_service(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    with LocalCluster(tmp_path_factory.mktemp("service"), **getattr(request.module, "CLUSTER", CLUSTER)) as service:
        yield service


@pytest.fixture
async def service(_shared_service: LocalCluster) -> AsyncIterator[LocalCluster]:
    """A cluster that is ready. All tests of a file share it, and the file can set its options in `CLUSTER`.

    Processes that an earlier test has killed run again. No slave or router may end by itself.
    """
    _shared_service.start()
    await _shared_service.ready()
    yield _shared_service
    _shared_service.check_processes()


@pytest.fixture
def tag() -> str:
    """A prefix for user names that no other test has."""
    return f"case{next(_cases)}."


@pytest.fixture
def as_deployed(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let status and diagnosis in this process give the advice for a deployment, although the cluster is local."""
    for module in ("cli.status_table", "cli.why"):
        monkeypatch.setattr(f"tinysns.{module}.place_in", lambda *_: Place.DEPLOYED)
