"""The calls that a beginner tries first work, or say what to do."""

import asyncio
import pickle
import socket
import sys
import typing
from pathlib import Path
from typing import Any

import pytest

import tinysns.client
from tests.client.double import NOWHERE, Cluster
from tests.client.virtual_time import takes
from tinysns.client import (
    BadAddress,
    BlockingClient,
    BlockingUser,
    Client,
    Definite,
    NotConfigured,
    Outcome,
    Refusal,
    SnsError,
    Unreachable,
    User,
)
from tinysns.domain.pace import crowd_seconds
from tinysns.domain.writes import Follow, Login


@pytest.fixture
def names(monkeypatch: pytest.MonkeyPatch) -> dict[str, list[str]]:
    """The IP addresses of host names, in place of DNS. Each name can be looked up once."""
    known = dict[str, list[str]]()

    def getaddrinfo(name: str, port: None, **_: object) -> list[tuple[Any, ...]]:
        if name not in known:
            raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")
        return [(0, 0, 0, "", (address, 0)) for address in known.pop(name)]

    monkeypatch.setattr(socket, "getaddrinfo", getaddrinfo)
    return known


@pytest.mark.real_grpc
async def test_a_host_name_is_looked_up_once_and_may_have_addresses_without_a_router(
    cluster: Cluster, names: dict[str, list[str]]
) -> None:
    host, _, port = cluster.router_addresses[0].rpartition(":")
    with socket.socket() as closed:
        closed.bind(("127.0.0.99", int(port)))
        names["sns.test"] = ["::ffff:127.0.0.99", host]  # as localhost, with an IPv6 address first
        async with Client(f"gone.test:{port}, sns.test:{port}") as client:
            await client.user("ada").login()
            await cluster.masters[0].kill()
            await client.user("ada").post("hello")
    assert cluster.posted == ["hello"]


@pytest.mark.real_grpc
async def test_an_unknown_host_name_is_named(names: dict[str, list[str]]) -> None:
    with pytest.raises(Unreachable, match=r"gone\.test:3010: Name or service not known"):
        await Client("gone.test:3010").connect()


@pytest.mark.parametrize("address", ["localhost", "3010", "::1:3010", "10.0.0.256:3010", "a b:3010", "h1:0", "a..b:1"])
def test_an_invalid_address_is_refused_without_a_look_up(address: str) -> None:
    with pytest.raises(BadAddress, match="localhost:3010"):
        Client(address)


async def test_without_an_address_the_client_finds_the_cluster_as_sns_does(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("SNS_ROUTERS", "SNS_CA"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("SNS_CONFIG", str(tmp_path / "client.toml"))
    with pytest.raises(NotConfigured, match=r"client\.toml"):
        Client()
    (tmp_path / "client.toml").write_text(f'routers = ["{cluster.router_addresses[0]}"]')
    async with Client() as client:
        assert (await client.user("ada").login()).outcome is Outcome.DONE
    monkeypatch.setenv("SNS_ROUTERS", NOWHERE)
    with pytest.raises(Unreachable, match=NOWHERE), takes(3):
        await Client().connect()


async def test_connect_and_close_can_be_repeated_but_a_closed_client_stays_closed(cluster: Cluster) -> None:
    client = Client(cluster.router_addresses[0])
    assert await asyncio.gather(client.connect(), client.connect()) == [client, client]
    await client.user("ada").login()
    await client.close()
    await client.close()
    with pytest.raises(RuntimeError, match="a closed Client"):
        await client.connect()


async def test_a_failed_connect_can_be_repeated(cluster: Cluster) -> None:
    client, cluster.routers[0].empty = Client(cluster.router_addresses), True
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(client.connect(), 0.05)
    cluster.routers[0].empty = False
    async with client:
        await client.user("ada").login()


@pytest.mark.real_grpc
async def test_a_user_reads_the_newest_posts_and_then_new_ones(cluster: Cluster) -> None:
    def script() -> list[str]:
        client = BlockingClient(cluster.router_addresses[0]).connect()
        ada, bob = client.user("ada"), client.user("bob")
        ada.login()
        bob.login()
        bob.follow("ada")
        assert ada.post_all(map(str, range(30))) == 30
        timelines = bob.timeline(newest=2), client.timeline("bob", newest=1)
        texts = [next(timeline).text for timeline in timelines]
        ada.post("new")
        texts += [next(timelines[0]).text, next(timelines[0]).text]
        client.close()
        return texts

    assert await asyncio.to_thread(script) == ["28", "29", "29", "new"]
    async with Client(cluster.router_addresses) as client:
        assert (await anext(client.user("bob").timeline(newest=1))).text == "new"
        with pytest.raises(Definite, match="not -1"):
            await anext(client.timeline("bob", newest=-1))


async def test_in_a_burst_of_users_a_master_that_runs_gets_more_time(cluster: Cluster, client: Client) -> None:
    """Each retry would only add to the writes that wait."""
    cluster.leader.takes_writes.clear()
    with takes(crowd_seconds(50)):
        await asyncio.gather(*(client.user(f"user{n}").login() for n in range(50)))


def test_a_token_that_cannot_be_sent_is_refused_before_any_call() -> None:
    with pytest.raises(ValueError, match="over TLS only"):
        Client(NOWHERE).user("ada", token="secret")
    with pytest.raises(ValueError, match="printable ASCII"):
        Client(NOWHERE).user("ada", token="secret\n")
    with pytest.raises(ValueError, match="at most 16384 characters, not 16385"):
        Client(NOWHERE).user("ada", token="x" * 16385)


_FORGETS_IN_ASYNCIO = """
import asyncio, sys
from tinysns.client import Client
client = Client(sys.argv[1])
ada, bob = client.user("ada"), client.user("bob")
posts = bob.timeline()
async def main():
    await client.connect()
    await ada.post("hello")
    print((await anext(posts)).text)
asyncio.run(main())
"""
_FORGETS_IN_A_SCRIPT = """
import sys
from tinysns.client import BlockingClient
client = BlockingClient(sys.argv[1]).connect()
client.post("ada", "hello")
posts = client.timeline("bob")
print(next(posts).text)
"""
_KEEPS_ONLY_A_TIMELINE = """
import sys
from tinysns.client import BlockingClient
def main():
    global posts
    client = BlockingClient(sys.argv[1]).connect()
    client.post("ada", "hello")
    posts = client.timeline("bob")
    print(next(posts).text)
main()
"""


@pytest.mark.parametrize(
    "program",
    [_FORGETS_IN_ASYNCIO, _FORGETS_IN_A_SCRIPT, _KEEPS_ONLY_A_TIMELINE],
    ids=["asyncio", "blocking", "timeline"],
)
@pytest.mark.real_grpc
async def test_a_program_that_does_not_close_its_client_ends_without_warnings(cluster: Cluster, program: str) -> None:
    cluster.write(Login("ada"), Login("bob"), Follow("bob", "ada"))
    command, pipe = (sys.executable, "-c", program, *cluster.router_addresses), asyncio.subprocess.PIPE
    process = await asyncio.create_subprocess_exec(*command, stdout=pipe, stderr=pipe)
    output, errors = await process.communicate()
    assert (process.returncode, output) == (0, b"hello\n")
    assert not errors, errors.decode()


def test_every_error_survives_pickling() -> None:
    kinds = [kind for kind in vars(tinysns.client).values() if isinstance(kind, type) and issubclass(kind, Exception)]
    for kind in kinds:
        error = Refusal(Outcome.DENIED, "why") if kind is Refusal else kind("why")
        if isinstance(error, SnsError):
            error.posted = 3
        copy = pickle.loads(pickle.dumps(error))
        assert (type(copy), str(copy), vars(copy)) == (kind, "why", vars(error))


def test_the_package_exports_every_type_that_a_call_returns() -> None:
    exported = [getattr(tinysns.client, name) for name in tinysns.client.__all__]
    members = [getattr(kind, name) for kind in exported for name in dir(kind) if not name.startswith("_")]
    functions = [getattr(member, "fget", member) for member in members]
    hints = [getattr(function, "__annotations__", {}).get("return") for function in functions]
    for hint in hints:  # the list grows
        hints += typing.get_args(hint)
        assert hint in exported or not getattr(hint, "__module__", "").startswith("tinysns"), hint


def test_both_kinds_of_user_have_the_same_calls() -> None:
    calls, blocking = ({name for name in vars(kind) if name[0] != "_"} for kind in (User, BlockingUser))
    assert calls - {"session", "timeline_batches"} == blocking
