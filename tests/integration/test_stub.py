"""A generated stub with only the published config writes exactly once through faults. test_kills.py has a short run."""

import asyncio
import os
import random
import signal
from collections.abc import Callable
from hashlib import sha256

import pytest

from bench.stub import channel_to
from tests.direct import plain_channel
from tests.integration.course_clients import SNS, User
from tests.integration.methods import certified
from tests.integration.options import QUICK_ELECTIONS
from tests.integration.stub_traffic import new_key, stub_traffic
from tests.service.support import fails
from tinysns.client import Definite
from tinysns.domain.names import MAX_BATCH_BYTES
from tinysns.local.local_cluster import LocalCluster
from tinysns.rpc.bearer import bearer
from tinysns.rpc.channels import MAX_MESSAGE_COMMANDS
from tinysns.storage.session_limit import MAX_SESSIONS
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2_grpc import SnsStub

pytestmark = pytest.mark.cluster

CLUSTER = {"hosts": 3, "can_be_cut": True, "settings": {"master": QUICK_ELECTIONS}}


@pytest.mark.minutes
async def test_no_call_fails_in_fifty_kills_of_any_master(make_service: Callable[..., LocalCluster]) -> None:
    service, chance = make_service(4), random.Random(1)
    service.start()
    async with stub_traffic(service) as traffic:
        for kill in range(50):
            leader = await service.leader()
            await asyncio.sleep(0.6)  # the stub reconnects to the last victim
            service.kill_master(chance.choice(service.names) if kill % 2 else leader)
            await traffic.goes_on()


async def test_no_call_fails_in_a_rolling_restart(service: LocalCluster) -> None:
    async with stub_traffic(service) as traffic:
        for name in service.names:
            await asyncio.to_thread(service.stop_slave, name)
            await traffic.goes_on()
            service.revive(name)
            await service.ready()


async def test_no_call_fails_when_the_leader_is_partitioned(service: LocalCluster) -> None:
    async with stub_traffic(service) as traffic:
        service.cuts.file([await service.leader()]).touch()
        try:
            await traffic.goes_on()
        finally:
            service.cuts.remove_all()


async def test_one_retry_outlasts_a_host_that_hangs(service: LocalCluster) -> None:
    """No slave kills this master, and its kernel acknowledges all data, so only the keepalive can notice."""
    async with stub_traffic(service, retries=1) as traffic:
        leader = await service.leader()
        pids = service.pid(leader), service.master_pid(leader)
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        try:
            await traffic.goes_on()
        finally:
            for pid in reversed(pids):
                os.kill(pid, signal.SIGCONT)


async def test_grpc_also_retries_the_largest_post(service: LocalCluster, tag: str) -> None:
    async with channel_to(service.masters.values()) as channel:
        sns = SnsStub(channel)
        for _ in range(10):  # until the stub uses all masters
            await sns.Login(sns_pb2.LoginRequest(user=tag, key=new_key()))
        victim = service.master_pid(await service.leader())
        os.kill(victim, signal.SIGSTOP)
        asyncio.get_running_loop().call_later(0.5, os.kill, victim, signal.SIGKILL)
        texts = 16 * [MAX_BATCH_BYTES // 16 * "x"]
        posts = (sns.CreatePost(sns_pb2.CreatePostRequest(author=tag, texts=texts, key=new_key())) for _ in range(3))
        assert len({reply.position for reply in await asyncio.gather(*posts)}) == 3


async def test_a_registered_name_writes_and_deletes_only_with_its_token(service: LocalCluster, tag: str) -> None:
    ann, token = f"{tag}ann", bearer("secret")
    async with channel_to(service.client_masters.values(), service.ca) as channel:
        sns = SnsStub(channel)
        await sns.Register(sns_pb2.RegisterRequest(user=ann, token_sha256=sha256(b"secret").digest(), key=new_key()))
        post = sns_pb2.CreatePostRequest(author=ann, texts=["a", "b"], key=new_key())
        first = (await sns.CreatePost(post, metadata=token)).position
        async with service.client() as client:
            assert await client.user(ann, token="secret").post(post.texts[:], key=post.key) == first

        def deletion(position: int) -> sns_pb2.DeletePostRequest:
            return sns_pb2.DeletePostRequest(author=ann, position=position, key=new_key())

        post.key = new_key()
        assert await fails(sns.CreatePost(post), "PERMISSION_DENIED") == ("DENIED", True)
        assert await fails(sns.DeletePost(deletion(first)), "PERMISSION_DENIED") == ("DENIED", True)
        requests = [*len(service.names) * [deletion(first)], deletion(first)]  # a retry on each master, and a new call
        assert [(await sns.DeletePost(one, metadata=token)).found for one in requests] == [True, True, True, False]
        async with certified(service, "h1.operator", "master")(service.hosts["h1"].inner_master) as of_operator:
            assert (await SnsStub(of_operator).DeletePost(deletion(first + 1), timeout=60)).found
        assert (await sns.GetPosts(sns_pb2.PostsRequest(author=ann))).posts == []


async def test_sign_up_verification_and_revoking_fail_closed(service: LocalCluster, tag: str) -> None:
    ann, token = f"{tag}ann", bearer("secret")
    async with channel_to(service.client_masters.values(), service.ca) as channel:
        sns = SnsStub(channel)

        def verify(metadata=()):
            return sns.VerifyToken(sns_pb2.VerifyTokenRequest(user=ann), metadata=metadata)

        def sign_up(secret: bytes):
            return sns.SignUp(sns_pb2.SignUpRequest(user=ann, token_sha256=sha256(secret).digest(), key=new_key()))

        def register(**fields):
            return sns.Register(sns_pb2.RegisterRequest(user=ann, key=new_key(), **fields), metadata=token)

        assert await fails(verify(token), "NOT_FOUND") == ("UNKNOWN_USER", True)
        assert [(await sign_up(b"secret")).is_protected for _ in range(2)] == [True, True]
        assert await fails(sign_up(b"another"), "ALREADY_EXISTS") == ("NAME_TAKEN", True)
        assert await fails(register(), "INVALID_ARGUMENT", "`revoke`") == ("REFUSED", True)
        assert (await verify(token)).is_protected
        for wrong in ((), bearer("another")):
            assert await fails(verify(wrong), "PERMISSION_DENIED") == ("DENIED", True)
        await register(revoke=True)
        assert not (await verify()).is_protected
        assert await fails(verify(token), "PERMISSION_DENIED") == ("NOT_REGISTERED", True)
        assert await fails(sign_up(b"secret"), "ALREADY_EXISTS") == ("NAME_TAKEN", True)
    async with service.client() as client:
        with pytest.raises(Definite, match="the token is empty"):
            await client.user(ann).register("")


async def flood_with_keys(master: str, user: str) -> None:
    """Begin more sessions than level 5 keeps."""
    async with plain_channel(master) as channel:
        stream = SnsStub(channel).Writes()
        for _ in range(MAX_SESSIONS // MAX_MESSAGE_COMMANDS + 2):
            sessions = (random.getrandbits(64) | 1 for _ in range(MAX_MESSAGE_COMMANDS))
            await stream.write(
                sns_pb2.Commands(commands=[{"session": s, "number": 1, "login": {"user": user}} for s in sessions])
            )
            answers = 0
            while answers < MAX_MESSAGE_COMMANDS:
                answers += len((await stream.read()).answers)


async def test_library_and_course_clients_outlast_a_flood_of_keys_and_a_kill(
    make_service: Callable[..., LocalCluster],
) -> None:
    service = make_service()
    service.start()
    await service.ready()
    leader = await service.leader()
    standby = next(name for name in service.names if name != leader)
    students = [
        User(SNS, address, f"student{n}") for n, address in enumerate((service.router, service.masters[standby]))
    ]
    async with service.client() as client:
        ann, bob = client.user("ann"), client.user("bob")
        await asyncio.gather(ann.login(), bob.login(), *(student.login() for student in students))
        for author in ("ann", "student0", "student1"):
            await bob.follow(author)
        async with students[0].timeline() as first, students[1].timeline() as second, bob.timeline() as timeline:

            async def post_once_each(text: str) -> None:
                await asyncio.gather(ann.post(text), first.type(text), second.type(text))
                found = sorted(
                    [(post.author, post.text.strip()) for _ in range(3) for post in [await timeline.get(120)]]
                )
                assert found == [("ann", text), ("student0", text), ("student1", text)]

            await post_once_each("before")
            position = await bob.post("once", key="old")
            await flood_with_keys(service.masters[leader], "bob")
            os.kill(service.master_pid(leader), signal.SIGSTOP)  # the first attempts are lost
            asyncio.get_running_loop().call_later(0.1, service.kill_master, leader)
            await post_once_each("after")
            await post_once_each("last")
            assert await client.user("bob").post("once", key="old") == position
    for student in students:
        await student.close()
