"""Every method of every port, called by everybody there can be: who is answered is what the table says."""

import asyncio
import contextlib
import importlib
import os
import pkgutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import AsyncExitStack, aclosing
from functools import partial
from hashlib import sha256
from pathlib import Path

import grpc
import pytest
from click.testing import CliRunner, Result
from google.protobuf.descriptor import FileDescriptor
from grpc_health.v1 import health_pb2
from grpc_reflection.v1alpha import reflection_pb2
from hypothesis import given, settings
from hypothesis import strategies as st

from tests import certificates
from tests.integration.checks import digests_agree
from tests.integration.messages import MESSAGES
from tinysns import wire
from tinysns.cli.__main__ import main
from tinysns.client import Client, Definite
from tinysns.client.shared_timelines import SharedTimeline, SharedTimelines
from tinysns.client.status import cluster_status
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster
from tinysns.rpc.callers import ANYBODY, CALLERS, HOST
from tinysns.rpc.channels import Opener, open_channel
from tinysns.rpc.failures import info
from tinysns.rpc.tls import opener, opener_for_clients
from tinysns.runtime.settings import Tls
from tinysns.wire.csce438 import sns_pb2 as course_pb2
from tinysns.wire.csce438 import sns_pb2_grpc as course_pb2_grpc
from tinysns.wire.v1 import router_pb2, router_pb2_grpc, sns_pb2, sns_pb2_grpc

ROLES = ("master", "router", "operator")
HEALTH = "/grpc.health.v1.Health/Check"
LISTENS_SECONDS = 0.5  # to streams that last
MAX_MIB = 64  # that a process may take for whatever it is sent
EXAMPLES = 40 * int(os.environ.get("FUZZ", "1"))  # `make fuzz` asks for more
CLUSTER = {"hosts": 2, "metrics": True}


def certified(cluster: LocalCluster, name: str, role: str, authority: str = "pki") -> Opener:
    """Opens channels to inner ports of this role, with a certificate like "h1.operator"."""
    folder = cluster.folder / authority
    return opener(Tls(folder / "ca.pem", folder / f"{name}.pem", folder / f"{name}.pem"), role)


def descriptors() -> Iterator[FileDescriptor]:
    yield from (health_pb2.DESCRIPTOR, reflection_pb2.DESCRIPTOR)
    for module in pkgutil.walk_packages(wire.__path__, "tinysns.wire."):
        if module.name.endswith("_pb2"):
            yield importlib.import_module(module.name).DESCRIPTOR


METHODS = [
    f"/{service.full_name}/{method.name}"
    for descriptor in descriptors()
    for service in descriptor.services_by_name.values()
    for method in service.methods
]


async def answer(channel: grpc.aio.Channel, method: str) -> str:
    """To one empty message: "answered", "refused", "not served", or what is wrong with this test."""
    call = channel.unary_stream(method)(b"", timeout=120)  # on the wire all kinds of calls are alike
    try:
        async for _ in call:
            break
    except grpc.aio.AioRpcError as e:
        if e.code() in (grpc.StatusCode.UNIMPLEMENTED, grpc.StatusCode.PERMISSION_DENIED):
            return "refused" if info(e)[0] == "STRANGER" else "not served"
        return "answered" if info(e)[0] != e.code().name else str(e)
    finally:
        call.cancel()
    return "answered"


async def answers(channel: grpc.aio.Channel) -> dict[str, str]:
    """Of all methods that are served there."""
    async with channel:
        found = dict(zip(METHODS, await asyncio.gather(*(answer(channel, m) for m in METHODS)), strict=True))
    return {method: what for method, what in found.items() if what != "not served"}


def right(served: dict[str, str], role: str = "") -> dict[str, str]:
    """What the table says, for somebody on this host with a certificate of this role, or without one."""
    return {method: "answered" if CALLERS.get(method) in (ANYBODY, HOST, role) else "refused" for method in served}


def listening(pid: int) -> set[str]:
    """Where this process does so, by TCP or UDP."""
    sockets = {os.readlink(file) for file in Path(f"/proc/{pid}/fd").iterdir() if file.is_symlink()}
    tables = [Path(f"/proc/{pid}/net/{table}").read_text() for table in ("tcp", "tcp6", "udp", "udp6")]
    rows = [line.split() for table in tables for line in table.splitlines()[1:]]
    open_to_all = [row for row in rows if row[3] in ("0A", "07") and f"socket:[{row[9]}]" in sockets]  # of TCP, of UDP
    ports = [int(row[1].rpartition(":")[2], 16) for row in open_to_all]
    return {f"127.0.0.1:{port}" for port in ports}


async def test_the_tests_cover_every_listening_port(service: LocalCluster) -> None:
    pids = [service.pid("router"), *map(service.pid, service.names), *map(service.master_pid, service.names)]
    for_anybody = {*service.routers, *service.masters.values(), *service.slaves.values()}
    over_tls = {*service.client_routers, *service.client_masters.values()}
    hosts = service.hosts.values()
    inner = {address for host in hosts for address in (host.inner_router, host.inner_master)}
    frames = {host.peers for host in hosts}  # no gRPC: native/node/src/link/tests.rs
    figures = {
        address for host in hosts for address in host.metrics.values()
    }  # nor here: tests/runtime/test_scrapes.py
    assert set[str]().union(*map(listening, pids)) == for_anybody | over_tls | inner | frames | figures


async def test_a_caller_without_a_certificate_gets_only_public_methods(service: LocalCluster) -> None:
    served = set[str]()
    for address in (service.router, service.backup_routers["h2"], service.masters["h1"], service.slaves["h1"]):
        found = await answers(open_channel(address))
        assert found == right(found)
        served |= found.keys()
    assert served >= CALLERS.keys(), "there is nothing in the table that nobody serves"


async def test_a_certificate_gives_no_more_rights_on_client_ports(service: LocalCluster) -> None:
    for callee, address in (("router", service.client_routers[1]), ("master", service.client_masters["h1"])):
        for channel in (
            opener_for_clients(service.ca, callee)(address),
            certified(service, "h2.master", callee)(address),
        ):
            found = await answers(channel)
            assert found == right(found)
            assert "/tinysns.v1.Sns/Write" in found or callee == "router"


async def test_a_tls_client_is_routed_only_to_tls_ports(service: LocalCluster) -> None:
    async with service.client() as client:
        told = client.route
        assert {*told.order, told.leader} == set(service.client_masters.values())
        assert told.routers == service.client_routers
        status = await cluster_status(service.client_routers[:1], service.ca)
        assert {m.address for m in status.masters} == set(service.client_masters.values())
        assert status.problems() == ()
    plain = await service.route(service.router)
    assert plain is not None
    assert {plain.primary, *plain.backups} == set(service.masters.values())


@pytest.mark.parametrize("role", ROLES)
async def test_a_certificate_gives_the_methods_of_its_role(service: LocalCluster, role: str) -> None:
    inner = {
        "master": [service.hosts["h1"].inner_master],
        "router": [host.inner_router for host in service.hosts.values()],
    }
    for callee, addresses in inner.items():
        for address in addresses:
            found = await answers(certified(service, f"h2.{role}", callee)(address))
            assert found == right(found, role)


async def test_inner_ports_refuse_callers_without_a_certificate_of_this_cluster(service: LocalCluster) -> None:
    certificates.make(service.folder / "other", "h1.master")
    (service.folder / "other/ca.pem").write_bytes((service.folder / "pki/ca.pem").read_bytes())  # it believes us
    for callee, address in (("master", service.hosts["h1"].inner_master), ("router", service.hosts["h1"].inner_router)):
        for channel in (open_channel(address), certified(service, "h1.master", callee, "other")(address)):
            async with channel:
                with pytest.raises(grpc.aio.AioRpcError) as refused:
                    await channel.unary_unary(HEALTH)(b"", timeout=60)
                assert refused.value.code() is grpc.StatusCode.UNAVAILABLE


async def test_a_host_cannot_report_for_another_host(service: LocalCluster) -> None:
    state = router_pb2.MasterState(name="h1", incarnation=1 << 40, serving=False)
    async with certified(service, "h2.master", "router")(service.hosts["h1"].inner_router) as channel:
        call = router_pb2_grpc.RouterStub(channel).DualPing()
        await call.write(router_pb2.Message(text=service.masters["h1"], state=state))
        assert await call.code() is grpc.StatusCode.FAILED_PRECONDITION
        assert "h2 sent a report for 'h1'" in await call.details()


async def test_a_registered_name_is_served_only_with_its_token(service: LocalCluster) -> None:
    def with_token(token: str) -> Client:
        return Client(service.client_routers, ca=service.ca, token=token, limits=HOWEVER_SLOW)

    async with service.client() as stranger, with_token("old") as owner:
        await owner.session().register("ida", "old")
        await owner.session().login("jon")
        await owner.session().follow("ida", "jon")
        for refused in (
            stranger.session().post("ida", ["not she"]),
            stranger.session().register("ida", "mine"),
            stranger.history("ida"),
            stranger.list("ida"),
            stranger.timeline_page("ida"),
            stranger.followers_page("ida"),
            stranger.following_page("ida"),
        ):
            with pytest.raises(Definite, match="'ida' is registered"):
                await refused
        async with aclosing(owner.timeline("ida")) as timeline:
            await stranger.session().post("jon", ["hello"])
            assert (await anext(timeline)).text == "hello"
            await owner.session().register("ida", "new")
            with pytest.raises(Definite, match="'ida' is registered"):  # an open timeline ends, too
                await anext(timeline)
        async with with_token("new") as owner_now:
            assert [post.text for post in await owner_now.history("ida")] == ["hello"]
            assert [post.text for post in (await owner_now.timeline_page("ida")).posts] == ["hello"]
            assert (await owner_now.following_page("ida")).users == ("jon",)
            await owner_now.session().post("ida", ["for everyone"])
        assert [post.text for post in (await stranger.author_page("ida")).posts] == ["for everyone"]
    await digests_agree(service)


async def test_one_client_serves_many_registered_users_on_one_stream(service: LocalCluster, tag: str) -> None:
    async with service.client() as client:
        author, users = client.user(f"{tag}author"), [client.user(f"{tag}{n}") for n in range(20)]
        await author.login()
        await asyncio.gather(*(user.register(f"token of {user.name}") for user in users))
        await asyncio.gather(*(user.follow(author.name) for user in users))
        timelines = [user.timeline() for user in users]
        await author.post("hello")
        assert {(await anext(timeline)).text for timeline in timelines} == {"hello"}
        calls = [call for link in client._masters.connected() for call in link.calls]
        assert sum(isinstance(call, SharedTimeline) for call in calls) == len(users)
        assert (await users[0].following_page()).users == (author.name,)
        assert await users[0].delete_post(await users[0].post("mine"))
        for token in ("", f"token of {users[1].name}", "too long for a shared stream " * 50 + "!"):
            other = client.user(users[0].name, token=token)
            for refused in (other.post("not mine"), other.history(), other.timeline_page(), anext(other.timeline())):
                with pytest.raises(Definite, match="is registered"):
                    await refused
        await author.post("again")
        assert {(await anext(timeline)).text for timeline in timelines} == {"again"}


async def test_a_registered_user_reads_from_a_master_that_ignores_tokens_in_requests(
    service: LocalCluster, tag: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Release 0.2.0 does not know that field."""
    open_shared = SharedTimelines.open

    def without_token(stream: SharedTimelines, request: sns_pb2.TimelineRequest, idle: float | None) -> SharedTimeline:
        return open_shared(stream, sns_pb2.TimelineRequest(user=request.user), idle)

    monkeypatch.setattr(SharedTimelines, "open", without_token)
    async with service.client() as client:
        author, reader = client.user(f"{tag}author"), client.user(f"{tag}reader")
        await author.login()
        await reader.register("token")
        await reader.follow(author.name)
        await author.post("hello")
        assert (await anext(reader.timeline())).text == "hello"


async def test_course_clients_are_refused_a_registered_name_in_their_dialect(service: LocalCluster) -> None:
    async with service.client() as client:
        await client.session().register("kim", "token")
        await client.session().login("leo")
    for address in (service.router, service.masters["h2"]):
        async with open_channel(address) as channel:
            stub = course_pb2_grpc.SNSServiceStub(channel)
            assert (await stub.Login(course_pb2.Request(username="kim"), timeout=60)).msg == "Invalid Username"
            follow = course_pb2.Request(username="kim", arguments=["leo"])
            assert (await stub.Follow(follow, timeout=60)).msg == "Follow Failed -- Invalid Username"
            timeline = stub.Timeline(timeout=60)
            await timeline.write(course_pb2.Message(username="kim", msg="Set Stream"))
            assert await timeline.code() is grpc.StatusCode.PERMISSION_DENIED
            assert "'kim' is registered" in await timeline.details()


async def test_a_token_without_tls_is_refused_with_a_warning(service: LocalCluster) -> None:
    async with open_channel(service.masters["h1"]) as channel:
        call = sns_pb2_grpc.SnsStub(channel).List(
            sns_pb2.ListRequest(user="kim"), metadata=(("authorization", "Bearer token"),), timeout=60
        )
        assert await call.code() is grpc.StatusCode.PERMISSION_DENIED
        assert "others may have read it" in await call.details()


async def test_a_proof_sent_by_a_client_is_ignored(service: LocalCluster) -> None:
    async with service.client() as client, open_channel(service.masters["h2"]) as channel:
        await client.session().register("nat", "token")
        call = sns_pb2_grpc.SnsStub(channel).Write(timeout=60)
        proof = sha256(b"token").digest()  # which masters know, and whoever reads a backup
        await call.write(sns_pb2.Command(session=1, number=1, proof=proof, login=sns_pb2.Login(user="nat")))
        assert [answer.outcome for answer in (await call.read()).answers] == [sns_pb2.DENIED]


async def test_sns_stores_tokens_readable_only_by_their_owner(
    service: LocalCluster, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("SNS_ROUTERS", ",".join(service.client_routers))
    monkeypatch.setenv("SNS_CA", str(service.ca))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))

    async def sns(*arguments: str) -> Result:
        return await asyncio.to_thread(CliRunner().invoke, main, arguments)

    file = tmp_path / "tinysns/tokens/mia.token"
    tokens = []
    for _ in range(2):  # the second time for a new one
        said = await sns("register", "mia")
        assert said.output == f"mia is registered; the token is in {file}\n"
        assert file.stat().st_mode & 0o777 == 0o600
        tokens.append(file.read_text())
    assert tokens[0] != tokens[1]
    assert (await sns("post", "mia", "hello")).exit_code == 0
    token = file.rename(tmp_path / "elsewhere").read_text()
    assert "is registered" in (await sns("post", "mia", "hello")).stderr
    monkeypatch.setenv("SNS_TOKEN", token)
    assert (await sns("revoke", "mia")).exit_code == 0
    monkeypatch.delenv("SNS_TOKEN")
    assert (await sns("post", "mia", "hello")).exit_code == 0
    written = [file for file in service.folder.rglob("*") if file.is_file()]  # logs, diaries, the log, the state
    assert written
    assert not [file for file in written if any(token.encode() in file.read_bytes() for token in tokens)]


def resident_mib(pid: int) -> int:
    return int(Path(f"/proc/{pid}/statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE") >> 20


async def unforeseen(channel: grpc.aio.Channel, method: str, messages: Sequence[bytes]) -> str:
    """The error that a handler did not expect; empty: it answered, refused, or goes on."""
    call = channel.stream_stream(method)(timeout=LISTENS_SECONDS)
    try:
        with contextlib.suppress(Exception):  # of many kinds, if the call has ended already; `read` tells how
            for message in messages:
                await call.write(message)
            await call.done_writing()
        while await call.read() is not grpc.aio.EOF:
            pass
    except grpc.aio.AioRpcError as e:
        details = e.details() or ""
        if e.code() is grpc.StatusCode.UNKNOWN and "DecodeError" not in details:  # so gRPC says that it is no message
            return f"{method}: {details}"
    return ""


async def methods_to_try(door: Callable[[], grpc.aio.Channel]) -> list[str]:
    """Return the methods of this port, and one that it does not serve: no handler reads the messages of those."""
    served = await answers(door())
    return [*served, next(method for method in METHODS if method not in served)]


def test_random_messages_cause_no_crash_and_no_memory_growth(service: LocalCluster) -> None:
    """Of strangers, and of a master that has gone mad."""
    with asyncio.Runner() as runner:
        processes = ("router", *service.names)
        before = {
            pid: resident_mib(pid) for pid in (*map(service.pid, processes), *map(service.master_pid, service.names))
        }

        doors = [partial(open_channel, a) for a in (service.router, service.masters["h1"], service.slaves["h1"])]
        doors.append(partial(certified(service, "h2.master", "router"), service.hosts["h1"].inner_router))
        doors.append(partial(certified(service, "h2.master", "master"), service.hosts["h1"].inner_master))
        methods = {door: runner.run(methods_to_try(door)) for door in doors}

        @settings(max_examples=EXAMPLES, deadline=None)
        @given(messages=st.lists(MESSAGES, min_size=1, max_size=3))
        def send_to_all(messages: list[bytes]) -> None:
            async def send() -> set[str]:
                async with AsyncExitStack() as stack:
                    channels = {door: await stack.enter_async_context(door()) for door in doors}
                    calls = (unforeseen(channels[door], method, messages) for door in doors for method in methods[door])
                    return set(await asyncio.gather(*calls))

            assert runner.run(send()) == {""}

        async def is_as_before() -> None:
            await service.ready()
            async with service.client() as client:
                await client.session().login("eve")
            await digests_agree(service)

        send_to_all()
        runner.run(is_as_before())
    assert before.keys() >= {service.master_pid(name) for name in service.names}, "none of them has ended"
    assert {pid: mib for pid, was in before.items() if (mib := resident_mib(pid)) > was + MAX_MIB} == {}
