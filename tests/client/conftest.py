"""A double of the service, and a client of it. Clients have long deadlines, unless a test sets others."""

from collections.abc import AsyncIterator
from functools import partial

import pytest

from tests.client.double import Cluster
from tinysns.client import Client, Limits, Session

# With these, a test that needed a timeout for its failover would fail: it waits for SOON_SECONDS at most.
PATIENT = Limits(deadline_seconds=120.0, try_seconds=120.0, connect_seconds=60.0)
SOON_SECONDS = 60.0


@pytest.fixture(autouse=True)
def _patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """The usual limits suit people; what must succeed may take longer on a busy machine."""
    monkeypatch.setattr("tinysns.client.client.Limits", partial(Limits, deadline_seconds=60.0, connect_seconds=60.0))


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    async with Cluster() as cluster:
        yield cluster


@pytest.fixture
def limits() -> Limits | None:
    return None


patient = pytest.mark.parametrize("limits", [PATIENT], ids=["patient"])


@pytest.fixture
async def client(cluster: Cluster, limits: Limits | None) -> AsyncIterator[Client]:
    async with Client(cluster.router_addresses, limits=limits) as client:
        await cluster.met_by(client)
        yield client


@pytest.fixture
async def session(client: Client) -> Session:
    """A session in which ada has logged in."""
    session = client.session()
    await session.login("ada")
    return session
