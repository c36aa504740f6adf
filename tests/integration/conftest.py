"""Running clusters, ended whatever happens."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.integration.dying import UNDISTURBED
from tests.integration.forgiving_slave import FORGIVING
from tests.integration.patient_master import PATIENT_MASTER
from tinysns.local.local_cluster import LocalCluster


@pytest.fixture
def make_service(tmp_path: Path) -> Iterator[Callable[..., LocalCluster]]:
    """For a test that needs one of its own."""
    with ExitStack() as stack:

        def make(hosts: int = 3, **options: Any) -> LocalCluster:
            return stack.enter_context(LocalCluster(tmp_path, hosts, **options))

        yield make


@pytest.fixture(scope="module")
def _shared_service(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalCluster]:
    # A hung master is killed soon, but not one that a busy machine keeps waiting for a moment.
    with LocalCluster(
        tmp_path_factory.mktemp("service"),
        settings={"slave": {"silence_seconds": 4.0}, "master": {"consensus": UNDISTURBED}},
        run_master=PATIENT_MASTER,
        run_slave=FORGIVING,
    ) as service:
        yield service


@pytest.fixture
def service(_shared_service: LocalCluster) -> LocalCluster:
    """Four hosts, the same for all tests of a file: users should have names of their own. What was killed is started
    again before the next test; `ready` waits until it serves."""
    _shared_service.start()
    return _shared_service
