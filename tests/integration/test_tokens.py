"""A registered name is served only with its token."""

import asyncio
import string
from contextlib import aclosing
from functools import partial
from hashlib import sha256

import grpc
import pytest

from tests.integration.checks import digests_agree
from tinysns.client import Client, Definite
from tinysns.domain.names import MAX_BATCH_BYTES, MAX_BATCH_POSTS
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster
from tinysns.rpc.channels import open_channel
from tinysns.wire.csce438 import sns_pb2 as course_pb2
from tinysns.wire.csce438 import sns_pb2_grpc as course_pb2_grpc
from tinysns.wire.v1 import sns_pb2, sns_pb2_grpc

pytestmark = [pytest.mark.cluster, pytest.mark.tier("main")]

CLUSTER = {"hosts": 2}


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
            stranger.timeline_page("ida"),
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
            assert (await stranger.following_page("ida")).users == ("jon",)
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
        links = client._pool.connected()
        assert sum(link.timelines for link in links) == len(users)
        assert {token for link in links for token in (*link._writes, *link._timelines)} == {""}
        assert (await users[0].following_page()).users == (author.name,)
        assert await users[0].delete_post(await users[0].post("mine"))
        for token in ("", f"token of {users[1].name}", "too long for a shared stream " * 50 + "!"):
            other = client.user(users[0].name, token=token)
            for refused in (other.post("not mine"), other.history(), other.timeline_page(), anext(other.timeline())):
                with pytest.raises(Definite, match="is registered"):
                    await refused
        await author.post("again")
        assert {(await anext(timeline)).text for timeline in timelines} == {"again"}


async def test_the_stream_of_a_long_token_ends_with_its_last_timeline(service: LocalCluster, tag: str) -> None:
    async with service.client() as client:
        author, user = client.user(f"{tag}author"), client.user(f"{tag}follower")
        await author.login()
        await user.register("long" * 4096)  # the limit
        await user.follow(author.name)
        async with aclosing(user.timeline()) as timeline:
            for text in ("before a history", "after it"):
                await author.post(text)
                assert (await anext(timeline)).text == (await user.history())[-1].text == text
        assert {token for link in client._pool.connected() for token in link._timelines} == {""}


async def test_a_token_is_either_refused_or_works_in_every_call(service: LocalCluster, tag: str) -> None:
    async with service.client() as client:
        user = client.user(tag)
        for token in ("x" * 20_000, "café", "line\n", "a\tb", "\0", "\x7f", "\ud800"):
            for register in (user.register, partial(client.session().register, tag)):
                with pytest.raises(ValueError, match="a token has"):
                    await register(token)
        for token in (" ", " both ends ", "Bearer x", string.punctuation, "x" * 600 + " ", "~" * 16_384):
            await user.register(token)
            assert await user.delete_post(await user.post("hello", key=token))
            assert await user.history() == [*(await user.timeline_page()).posts]
        await user.post(["x" * (MAX_BATCH_BYTES // MAX_BATCH_POSTS)] * MAX_BATCH_POSTS)
        for link in client._pool.connected():
            link.evict()
            assert not link._writes, "a stream that has ended is not kept"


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
