"""BlockingClient offers all calls to scripts that have no event loop."""

import asyncio
import gc
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator

import pytest

from tests.client.double import NOWHERE, Cluster, Service
from tests.router.support import free_address
from tests.waiting import until
from tinysns.client import Definite, Limits, Refusal, Route, TimelinePost, Unreachable, Wait, blocking
from tinysns.client._routes import routes
from tinysns.client._routes.routes import Routes
from tinysns.client.blocking import BlockingClient

pytestmark = pytest.mark.real_grpc


@pytest.fixture(name="cluster")
def _cluster() -> Iterator[Cluster]:
    service = Service()
    yield service.cluster
    service.stop()


def test_a_script_logs_in_posts_and_reads_a_timeline(cluster: Cluster) -> None:
    with BlockingClient(cluster.router_addresses) as client:
        client.login("ada")
        client.login("bob")
        client.follow("bob", "ada")
        first = client.post("ada", ["one", "two"])
        assert [post.text for post in client.history("bob")] == ["one", "two"]
        assert [post.text for post in client.history("bob", first)] == ["two"]
        texts = []
        for post in client.timeline("bob"):
            texts.append(post.text)
            if len(texts) == 2:
                break
        assert texts == ["one", "two"]
        assert client.list("ada").followers == ("ada", "bob")
        with pytest.raises(Refusal, match="does not follow"):
            client.unfollow("ada", "bob")


def test_one_call_takes_any_number_of_posts(cluster: Cluster) -> None:
    with BlockingClient(cluster.router_addresses) as client:
        client.login("ada")
        assert client.post_all("ada", (str(n) for n in range(5000))) == 5000
        assert cluster.posted == [str(n) for n in range(5000)]
        assert client.post_all("ada", ()) == 0
        with pytest.raises(Definite, match="65536") as caught:
            client.post_all("ada", (*map(str, range(640)), "x" * 70_000, "never"))
        assert caught.value.posted == 640
        assert len(cluster.model.posts) == 5640


def test_interrupting_a_timeline_ends_it_and_leaves_the_client_usable(cluster: Cluster) -> None:
    with BlockingClient(cluster.router_addresses) as client:
        client.login("ada")

        def interrupt() -> None:
            asyncio.run(until(lambda: any(master.timelines for master in cluster.masters)))
            os.kill(os.getpid(), signal.SIGINT)

        threading.Thread(target=interrupt).start()
        with pytest.raises(KeyboardInterrupt):
            for _ in client.timeline("ada"):
                pass
        assert client.list("ada").users == ("ada",)


def _begun(client: BlockingClient) -> Iterator[TimelinePost]:
    """A timeline of which one post was read."""
    client.login("ada")
    client.login("bob")
    client.follow("bob", "ada")
    client.post("ada", ["one"])
    posts = client.timeline("bob")
    assert next(posts).text == "one"
    return posts


def test_a_timeline_that_outlives_its_client_ends_without_warnings(cluster: Cluster) -> None:
    with BlockingClient(cluster.router_addresses) as client:
        posts = _begun(client)
    del posts
    for call in (lambda: client.login("ada"), lambda: client.user("ada"), client.connect):
        with pytest.raises(RuntimeError, match=r"a closed BlockingClient .* creates a new one"):
            call()


def test_the_garbage_collector_does_not_block_the_thread_of_all_clients(cluster: Cluster) -> None:
    errors: list[str] = []

    class Bot:
        def __init__(self) -> None:
            self.client, self.itself = BlockingClient(cluster.router_addresses).connect(), self
            self.posts = _begun(self.client)

        def __del__(self) -> None:
            try:
                self.client.post("ada", "bye")
            except RuntimeError as e:
                errors.append(str(e))
            self.client.close()

    def collect(bots: list[Bot]) -> None:
        bots.clear()  # it refers to itself, so only the collector frees it
        gc.collect()

    with BlockingClient(cluster.router_addresses) as other:
        bots = [Bot()]
        inner = bots[0].client._client
        blocking._loop_of(os.getpid()).call_soon_threadsafe(collect, bots)
        assert other.list("ada").followers == ("ada", "bob")
        other._run(until(lambda: not inner.connected))
    assert ["cannot wait on its own thread" in error for error in errors] == [True]


def test_close_returns_while_its_caller_holds_what_the_thread_of_all_clients_needs(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The garbage collector can close a client inside a handler of logs, whose lock that thread also takes."""
    monkeypatch.setattr(blocking, "_MAX_CLOSE_SECONDS", 0.01)
    lock = threading.Lock()
    with BlockingClient(cluster.router_addresses) as other:
        client = BlockingClient(cluster.router_addresses).connect()
        with lock:
            blocking._loop_of(os.getpid()).call_soon_threadsafe(lock.acquire)
            client.close()
        other._run(until(lambda: not client._client.connected))


def test_a_close_before_the_first_connect_creates_no_event_loop_and_lasts(monkeypatch: pytest.MonkeyPatch) -> None:
    """The garbage collector can close it while asyncio creates the first loop, and holds a lock for that."""
    client = BlockingClient([NOWHERE])
    with monkeypatch.context() as patch:
        patch.setattr(blocking, "_loops", {})
        patch.delattr(blocking, "_loop_of")
        client.close()
    with pytest.raises(RuntimeError, match="closed"):
        client.connect()


_MANY = """
import sys
from tinysns.client import BlockingClient
for _ in range(10):
    with BlockingClient(sys.argv[1:]) as client:
        client.login("ada")
        client.list("ada")
"""


def test_clients_in_sequence_cause_no_warnings(cluster: Cluster) -> None:
    command = (sys.executable, "-c", _MANY, *cluster.router_addresses)
    ran = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert (ran.returncode, ran.stderr) == (0, "")


_FORKS = """
import os, sys
from tinysns.client import BlockingClient
with BlockingClient(sys.argv[1:]) as client:
    client.login("ada")
    child = os.fork()
    if child == 0:
        client.login("bob")
    print("the child ended with", os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    client.login("cid")
"""


def test_use_after_a_fork_names_the_remedy_and_the_parent_continues(cluster: Cluster) -> None:
    command = (sys.executable, "-c", _FORKS, *cluster.router_addresses)
    ran = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert "RuntimeError: gRPC does not survive os.fork" in ran.stderr
    assert (ran.returncode, ran.stdout) == (0, "the child ended with 1\n")
    assert set(cluster.model.users) == {"ada", "cid"}


def test_use_before_connecting_names_the_remedy() -> None:
    client = BlockingClient([NOWHERE])
    for call in (lambda: client.login("ada"), lambda: client.list("ada"), lambda: next(client.timeline("ada"))):
        with pytest.raises(RuntimeError, match="is not connected; use: with"):
            call()


def test_masters_that_cannot_be_reached_are_named(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    """A router may tell addresses of a network in which this machine is not."""
    elsewhere = Route((NOWHERE, free_address()), NOWHERE, 1, tuple(cluster.router_addresses))
    monkeypatch.setattr(routes, "decode", lambda _: elsewhere)
    limits = Limits(deadline_seconds=0.3, try_seconds=0.1, connect_seconds=60.0)
    with BlockingClient(cluster.router_addresses, limits=limits) as client:
        for call in (lambda: client.login("ada"), lambda: client.list("ada"), lambda: client.history("ada")):
            with pytest.raises(Definite, match=", ".join(elsewhere.order)):
                call()


def test_without_a_service_the_client_gives_up_after_its_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    asked, find = list[float](), Routes.find

    async def watched(self: Routes, deadline_seconds: float) -> None:
        asked.append(deadline_seconds)
        await find(self, deadline_seconds)

    monkeypatch.setattr(Routes, "find", watched)
    with (
        pytest.raises(Unreachable, match="nothing listens there"),
        BlockingClient([NOWHERE], limits=Limits(connect_seconds=2.0)),
    ):
        pass
    assert asked == [2.0]


def test_on_wait_can_use_a_second_client(cluster: Cluster) -> None:
    notices: list[bool] = []

    def on_wait(wait: Wait) -> None:
        with BlockingClient(cluster.router_addresses) as second:
            second.login("monitor")
        notices.append(wait.over)

    limits = Limits(deadline_seconds=60.0, connect_seconds=60.0, notice_seconds=0.0)
    with BlockingClient(cluster.router_addresses, limits=limits, on_wait=on_wait) as client:
        assert notices == [False, True], "connecting was a wait, and both notices came before it returned"
        assert client.list("monitor").users == ("monitor",)
