"""Running clusters, ended whatever happens."""

import itertools
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.integration.checks import assert_no_alarm, print_exits
from tests.integration.options import with_defaults
from tinysns.domain.advice import Place
from tinysns.local.local_cluster import LocalCluster

_cases = itertools.count(1)


@pytest.fixture
def make_service(tmp_path: Path) -> Iterator[Callable[..., LocalCluster]]:
    """Make a cluster for one test. Its options are merged with the defaults of options.py."""
    with ExitStack() as stack:

        def make(hosts: int = 3, **options: Any) -> LocalCluster:
            return stack.enter_context(LocalCluster(tmp_path, hosts, **with_defaults(options)))

        yield make
        print_exits(tmp_path)
    assert_no_alarm(tmp_path)


@pytest.fixture(scope="module")
def _shared_service(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    options = with_defaults(getattr(request.module, "CLUSTER", {}))
    with LocalCluster(tmp_path_factory.mktemp("service"), **options) as service:
        yield service
    assert_no_alarm(service.folder)


@pytest.fixture
async def service(_shared_service: LocalCluster) -> AsyncIterator[LocalCluster]:
    """A cluster that is ready. All tests of a file share it.

    The file can set options in `CLUSTER`, which are merged with the defaults of options.py.
    Processes that an earlier test has killed run again. No slave or router may end by itself.
    """
    _shared_service.start()
    await _shared_service.ready()
    yield _shared_service
    print_exits(_shared_service.folder)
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
