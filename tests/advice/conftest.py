"""One cluster for all tests of this folder."""

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

from tests.advice.rewording import rewords, switch
from tests.chaos.planted.planting import cluster_with

if TYPE_CHECKING:
    from tests.advice.commands import Operator
    from tinysns.local.local_cluster import LocalCluster


@pytest.fixture(scope="package")
def _shared_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator["LocalCluster"]:
    from tests.integration.options import UNDISTURBED

    folder = tmp_path_factory.mktemp("advice") / "playbooks"  # no name in a path may change a diagnosis
    with cluster_with([rewords], folder, can_be_cut=True, settings={"master": {"consensus": UNDISTURBED}}) as cluster:
        yield cluster


@pytest.fixture
def operator(_shared_cluster: "LocalCluster") -> Iterator["Operator"]:
    """The operator of a healthy cluster. The commands give the steps for deployed hosts, until a test sets `place`."""
    from tests.advice.commands import Operator

    _shared_cluster.start()
    found = Operator(_shared_cluster)
    found.finds_all_healthy()
    yield found
    switch(_shared_cluster.folder).unlink(missing_ok=True)
    _shared_cluster.cuts.remove_all()
