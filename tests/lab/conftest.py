"""Fixtures that let every test of the lab run alone, and in any order.

A test that takes `service` leaves the hosts as it found them. After one that takes `disposable`, and after every
failure, the next test gets the hosts as they were saved after the deploy.
"""

import os
from collections.abc import Iterator
from unittest import mock

import pytest

from tests.lab import own_lab
from tests.lab.own_lab import Lab
from tests.lab.service import Service


@pytest.fixture(scope="session")
def root_file_systems() -> None:
    if os.geteuid():
        pytest.fail("the lab's tests need root; run them with sudo, or run `make test`")
    own_lab.build_root_file_systems()


@pytest.fixture(scope="session")
def _lab_of_this_process(root_file_systems: None) -> Iterator[Lab]:
    with own_lab.unused_lab() as lab:
        yield lab


@pytest.fixture(scope="module")
def lab(_lab_of_this_process: Lab) -> Iterator[Lab]:
    """The lab, in any state. Playbooks and `lab/hosts` use it until the end of this file."""
    with mock.patch.dict(os.environ, _lab_of_this_process.environment, clear=True):
        yield _lab_of_this_process


@pytest.fixture
def deployed(lab: Lab, request: pytest.FixtureRequest) -> Iterator[Service]:
    """The service on four hosts, which may not be healthy yet."""
    lab.deploy()
    failures = request.session.testsfailed
    with Service() as service:
        yield service
    lab.is_as_deployed &= request.session.testsfailed == failures


@pytest.fixture
def service(deployed: Service, lab: Lab) -> Iterator[Service]:
    """The service on four hosts, healthy before and after the test."""
    lab.is_as_deployed = False  # if it does not become healthy
    deployed.healthy()
    yield deployed
    deployed.healthy()
    lab.is_as_deployed = True


@pytest.fixture
def disposable(deployed: Service, lab: Lab) -> Service:
    """The healthy service on four hosts, which the test may leave in any state."""
    lab.is_as_deployed = False
    deployed.healthy()
    return deployed
