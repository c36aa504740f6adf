"""A cluster in the process of the test (double.py), and a client of it.

Tests run in virtual time, with the client's real durations. The marker `real_grpc` is for what only real gRPC and a
real clock can show: closing, forks, threads and slow lines. Those clients have long deadlines, for a busy machine.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from functools import partial

import pytest

from tests.client.double import Cluster
from tests.client.network import Network
from tests.client.virtual_time import VirtualLoop, in_memory
from tinysns.client import Client, Limits, Session

# For real time: no timeout of the client ends within SOON_SECONDS, the longest wait of a test.
PATIENT = Limits(deadline_seconds=120.0, try_seconds=120.0, connect_seconds=60.0)
SOON_SECONDS = 60.0


def pytest_asyncio_loop_factories(item: pytest.Item) -> dict[str, Callable[[], asyncio.AbstractEventLoop]]:
    return {"real": asyncio.new_event_loop} if item.get_closest_marker("real_grpc") else {"virtual": VirtualLoop}


@pytest.fixture(autouse=True)
def network(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[Network | None]:
    if request.node.get_closest_marker("real_grpc"):
        patient_limits = partial(Limits, deadline_seconds=60.0, connect_seconds=60.0)
        monkeypatch.setattr("tinysns.client.client.Limits", patient_limits)
        yield None
    else:
        with in_memory() as network:
            yield network


@pytest.fixture
async def cluster() -> AsyncIterator[Cluster]:
    async with Cluster() as cluster:
        yield cluster


@pytest.fixture
async def client(cluster: Cluster) -> AsyncIterator[Client]:
    async with Client(cluster.router_addresses) as client:
        await cluster.met_by(client)
        yield client


@pytest.fixture
async def session(client: Client) -> Session:
    """A session in which ada has logged in."""
    session = client.session()
    await session.login("ada")
    return session
