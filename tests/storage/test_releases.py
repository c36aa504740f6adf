"""A state that an earlier release wrote opens, and stays the same however often it is opened."""

import json
from pathlib import Path

import pytest

from tests.storage import releases
from tests.storage.logs import digest
from tinysns.storage.state import StateMachine


@pytest.mark.parametrize("host", releases.HOSTS)
@pytest.mark.parametrize("release", releases.RELEASES)
def test_a_state_of_an_earlier_release_opens_twice(release: str, host: str, tmp_path: Path) -> None:
    releases.unpack(release, tmp_path)
    data = tmp_path / host / "data"
    cluster_id = json.loads((data / "cluster.json").read_text())["cluster_id"]
    found = []
    for _ in range(2):
        machine = StateMachine.open(data / "state", cluster_id)
        found.append(digest(machine))
        machine.close()
    assert found[0] == found[1]
    assert found[0][0] > 0
    if unapplied := releases.details(release).unapplied.get(host):
        assert found[0][0] == unapplied[0], "a cluster with this data must apply the rest of the log"
