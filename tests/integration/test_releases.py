"""A cluster goes on with the data that an earlier release left."""

import asyncio
import json
from collections.abc import Callable
from contextlib import closing

import grpc
import pytest

from bench.stub import channel_to
from tests.integration.checks import digests_agree, reported_deletions, status_of
from tests.integration.older_master import OLDER, OLDER_MASTER
from tests.storage import releases
from tinysns.client import Client, Definite, TimelinePost
from tinysns.domain import levels
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster, until
from tinysns.operators import members
from tinysns.rpc.bearer import bearer
from tinysns.rpc.tls import MASTER, opener_for_clients
from tinysns.storage.layout import database_in_force
from tinysns.storage.schema import connect
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2_grpc import SnsStub

pytestmark = pytest.mark.cluster

# These releases did not store their limit. They can hold far more posts than it, if it was set late.
LIMITS = {"0.1.1": 100, "0.2.0": 100}


async def limit_is_stored(service: LocalCluster, limit: int) -> None:
    def stored(host: str) -> int:
        with closing(connect(database_in_force(service.folder / host / "data/state"), read_only=True)) as database:
            return database.execute("SELECT limit_posts FROM meta").fetchone()[0]

    async def on_all() -> bool:
        return all(stored(host) == limit for host in service.names)

    await until(on_all, f"all masters have stored the limit {limit}")


async def check_user(service: LocalCluster, client: Client, name: str, user: releases.User) -> None:
    assert await client.list(name) == user.listing
    histories = await asyncio.gather(*(client.history(name, only=(one,)) for one in service.client_masters.values()))
    assert dict(zip(service.names, histories, strict=True)) == dict.fromkeys(service.names, user.timeline), name


async def check_that_only_its_token_opens(
    service: LocalCluster, stranger: Client, name: str, user: releases.User
) -> None:
    async with Client(service.client_routers, ca=service.ca, token=user.token, limits=HOWEVER_SLOW) as owner:
        await check_user(service, owner, name, user)
    for token in ("", *user.former_tokens):
        with pytest.raises(Definite, match=f"'{name}' is registered"):
            await stranger.user(name, token=token).history()


async def check_repetition(service: LocalCluster, master: str, recorded: releases.Command) -> None:
    metadata = (("authorization", f"Bearer {recorded.token}"),) if recorded.token else ()
    async with opener_for_clients(service.ca, MASTER)(master) as channel:
        write = channel.stream_stream("/tinysns.v1.Sns/Write", None, sns_pb2.Answers.FromString)
        call = write(iter([bytes.fromhex(recorded.command)]), metadata=metadata, timeout=120)
        (answer,) = [answer async for message in call for answer in message.answers]
    assert (sns_pb2.Outcome.Name(answer.outcome), answer.position) == (recorded.outcome, recorded.position), master


async def check_unary_repetition(service: LocalCluster, master: str, recorded: releases.UnaryWrite) -> None:
    async with opener_for_clients(service.ca, MASTER)(master) as channel:
        call = channel.unary_unary(f"/tinysns.v1.Sns/{recorded.method}")
        try:
            reply = await call(bytes.fromhex(recorded.request), metadata=bearer(recorded.token), timeout=120)
            found = "OK", reply.hex()
        except grpc.aio.AioRpcError as e:
            found = e.code().name, ""
    assert found == (recorded.status, recorded.reply), (master, recorded.method)


async def repeat_writes(service: LocalCluster, client: Client, details: releases.Details) -> None:
    """Compare with the recorded answers. The timelines show afterwards if a write took effect twice."""
    masters = service.client_masters.values()
    for write in details.unary:
        await asyncio.gather(*(check_unary_repetition(service, master, write) for master in masters))
    for command in details.commands:
        await asyncio.gather(*(check_repetition(service, master, command) for master in masters))
    for post in details.keys:
        assert await client.user(post.author, token=post.token).post(post.texts, key=post.key) == post.position
        async with channel_to(masters, service.ca) as channel:
            request = sns_pb2.CreatePostRequest(author=post.author, texts=post.texts, key=post.key)
            assert (await SnsStub(channel).CreatePost(request, metadata=bearer(post.token))).position == post.position
    for name, token in details.sign_ups:
        await client.user(name, token=token).register(token, new=True)  # only a repetition is not refused


async def check_reads(service: LocalCluster, client: Client, release: str, *deleted_since: TimelinePost) -> None:
    details, masters = releases.details(release), service.client_masters.values()
    for name, user in releases.users(release).items():
        await (check_that_only_its_token_opens if user.token else check_user)(service, client, name, user)
    for author, posts in releases.posts_by_author(release).items():
        assert list((await client.author_page(author, limit=1000, forwards=True)).posts) == posts
    for author, position in details.deleted:
        assert await client.get_post(author, position) is None
    for one in details.resumed:
        wanted = sorted([*one.deletions, *((post.author, post.position) for post in deleted_since)])
        reads = (reported_deletions(client, one.user, one.after_position, m, len(wanted)) for m in masters)
        assert await asyncio.gather(*reads) == [wanted] * len(masters)


async def check_states(service: LocalCluster, details: releases.Details, level: int | None) -> None:
    await digests_agree(service)
    for host in service.names:
        master = await service.master_status(host, 60.0)
        if details.members is not None:
            assert releases.Members([*master.voters], [*master.learners], master.next_node) == details.members
        if level is not None:
            assert master.level == level
    if details.limit_posts is not None:
        await limit_is_stored(service, details.limit_posts)


async def check_client_toml(service: LocalCluster, release: str, monkeypatch: pytest.MonkeyPatch) -> None:
    text = releases.details(release).client_toml.replace("FOLDER", str(service.folder))
    file = service.folder / "recorded.toml"
    file.write_text(text.replace("ROUTERS", json.dumps(service.client_routers)))
    monkeypatch.setenv("SNS_CONFIG", str(file))
    async with Client(limits=HOWEVER_SLOW) as client:
        assert await client.list("u1") == releases.users(release)["u1"].listing


async def post_and_delete(service: LocalCluster, client: Client, release: str) -> list[TimelinePost]:
    """Post, delete at the level of the release while a host is down, and delete at the newest. Return the posts."""
    timeline = releases.users(release)["u1"].timeline  # u1 follows u3
    await client.user("u3").post(["first", "second"], key="a new key")
    first, second = await client.history("u1", timeline[-1].position)
    assert [(post.author, post.text) for post in (first, second)] == [("u3", "first"), ("u3", "second")]
    await repeat_writes(service, client, releases.details(release))
    restarted = await service.leader()
    service.kill_host(restarted)
    assert await client.user("u3").delete_post(first.position)
    service.revive_host(restarted)
    await service.leader()
    assert await client.history("u1", only=(service.client_masters[restarted],)) == [*timeline, second]
    await service.ready()
    await members.raise_level(service.routers, 120, service.to_master)
    async with channel_to(service.masters.values()) as channel:
        request = sns_pb2.DeletePostRequest(author="u3", position=second.position, key="key")
        assert (await SnsStub(channel).DeletePost(request)).found
    await digests_agree(service)
    return [first, second]


@pytest.mark.parametrize("release", releases.RELEASES)
async def test_data_of_an_earlier_release_is_served_whole(
    release: str, make_service: Callable[..., LocalCluster], monkeypatch: pytest.MonkeyPatch
) -> None:
    readers, details = releases.readers(release), releases.details(release)
    settings = {"master": {"retention_posts": details.limit_posts or LIMITS.get(release, 0)}}
    service = make_service(len(releases.HOSTS) - readers, readers=readers, settings=settings)
    releases.unpack(release, service.folder)
    service.start()
    await service.ready()
    if release in LIMITS:
        await limit_is_stored(service, LIMITS[release])
    if details.client_toml:
        await check_client_toml(service, release, monkeypatch)
    async with service.client() as client:
        await check_reads(service, client, release)
        await check_states(service, details, details.level)
        deleted = await post_and_delete(service, client, release)

    for host in service.names:
        service.kill_master(host)
    await service.ready()

    async def are_converted() -> bool:
        return all([(await status_of(service, host)).has_checksums for host in service.names])

    await until(are_converted, "all masters have page checksums")
    async with service.client() as client:
        await repeat_writes(service, client, details)
        await check_reads(service, client, release, *deleted)
        newcomer = client.user("newcomer")
        await newcomer.login()
        await newcomer.follow("u3")
        await client.user("u3").post("written at the new level")
        (new,) = await client.history("newcomer")
        assert (new.author, new.text) == ("u3", "written at the new level")
        assert await client.history("u1", releases.users(release)["u1"].timeline[-1].position) == [new]
    await check_states(service, details, levels.NEWEST)


async def test_the_level_of_old_data_rises_only_when_all_members_can_apply_it(
    make_service: Callable[..., LocalCluster], monkeypatch: pytest.MonkeyPatch
) -> None:
    service = make_service(len(releases.HOSTS), run_master=OLDER_MASTER)
    releases.unpack("0.2.0", service.folder)
    service.start()
    await service.ready()
    leader = await service.leader()
    standby = next(name for name in reversed(service.names) if name != leader)

    async def raise_level() -> None:
        await members.raise_level([service.router], 120, service.to_master)

    (service.folder / standby / OLDER).touch()
    with pytest.raises(Definite, match=f"{standby} runs an older release"):
        await raise_level()
    (service.folder / standby / OLDER).unlink()
    service.stop_slave(standby)
    with monkeypatch.context() as hasty:
        hasty.setattr(members, "_WAITING_SHARE", 0.0)
        with pytest.raises(Definite, match=f"{standby} does not answer"):
            await raise_level()

    service.revive(standby)
    await service.ready()
    await raise_level()
    assert [(await service.master_status(name, 60)).level for name in service.names] == 4 * [levels.NEWEST]
