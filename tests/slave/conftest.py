"""Hosts for the tests of the slave."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.slave.support import Host


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Host]:
    with closing(Host(tmp_path)) as host:
        yield host
