"""A cluster goes on with the data that an earlier release left."""

import asyncio
import json
import sqlite3
from collections.abc import Callable
from contextlib import closing

import pytest

from bench.stub import channel_to
from tests.integration.checks import digests_agree, reported_deletions
from tests.integration.older_master import OLDER, OLDER_MASTER
from tests.storage import releases
from tinysns.client import Client, Definite, TimelinePost, UpgradeNeeded
from tinysns.client._links import retry
from tinysns.domain import levels
from tinysns.local.local_cluster import HOWEVER_SLOW, LocalCluster, until
from tinysns.operators import members
from tinysns.rpc.bearer import bearer
from tinysns.rpc.tls import MASTER, opener_for_clients
from tinysns.storage.layout import database_in_force
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2_grpc import SnsStub

pytestmark = pytest.mark.cluster

# These releases did not store their limit. They can hold far more posts than it, if it was set late.
LIMITS = {"0.1.1": 100, "0.2.0": 100}


async def limit_is_stored(service: LocalCluster, limit: int) -> None:
    def stored(host: str) -> int:
        with closing(sqlite3.connect(database_in_force(service.folder / host / "data/state"))) as database:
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


async def check_answers(service: LocalCluster, client: Client, release: str, *deleted_since: TimelinePost) -> None:
    """Compare with the recorded answers. Repeat writes first: the timelines then show if one took effect twice."""
    details, masters = releases.details(release), service.client_masters.values()
    for command in details.commands:
        await asyncio.gather(*(check_repetition(service, master, command) for master in masters))
    for post in details.keys:
        author = client.user(post.author, token=post.token)
        for _ in range(2):  # the first write goes alone; from level 5 on, the second one is numbered
            assert await author.post(post.texts, key=post.key) == post.position
        async with channel_to(masters, service.ca) as channel:
            request = sns_pb2.CreatePostRequest(author=post.author, texts=post.texts, key=post.key)
            assert (await SnsStub(channel).CreatePost(request, metadata=bearer(post.token))).position == post.position
    for name, token in details.sign_ups:
        await client.user(name, token=token).register(token, new=True)  # only a repetition is not refused
    for name, user in releases.users(release).items():
        await (check_that_only_its_token_opens if user.token else check_user)(service, client, name, user)
    for author, posts in releases.posts_by_author(release).items():
        assert list((await client.author_page(author, limit=1000, forwards=True)).posts) == posts
    for author, position in details.deleted:
        assert await client.get_post(author, position) is None
    for one in details.resumed:
        wanted = sorted([*one.deletions, *((post.author, post.position) for post in deleted_since)])
        found = await asyncio.gather(*(reported_deletions(client, one.user, one.after_position, m) for m in masters))
        assert found == [wanted] * len(masters)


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
    """Check that posts survive a kill, and can be deleted, at the level of the release. Return the posts."""
    timeline = releases.users(release)["u1"].timeline  # u1 follows u3
    await client.user("u3").post(["first", "second"])
    first, second = await client.history("u1", timeline[-1].position)
    assert [(post.author, post.text) for post in (first, second)] == [("u3", "first"), ("u3", "second")]
    restarted = await service.leader()
    if release >= "0.3.0":
        service.kill_host(restarted)
    else:
        service.kill_master(restarted)  # a deletion needs all voters
        await service.leader()
    assert await client.delete_post("u3", first.position)
    service.revive_host(restarted)
    await service.leader()
    assert await client.history("u1", only=(service.client_masters[restarted],)) == [*timeline, second]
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
        await check_answers(service, client, release)
        await check_states(service, details, details.level)
        deleted = await post_and_delete(service, client, release)

    await members.raise_level(service.routers, 120, service.to_master)
    for host in service.names:
        service.kill_master(host)
    await service.ready()
    async with service.client() as client:
        await check_answers(service, client, release, *deleted)
        session = client.session()
        await session.login("newcomer")
        await session.follow("newcomer", "u3")
        await session.post("u3", ["written at the new level"])
        (new,) = await client.history("newcomer")
        assert (new.author, new.text) == ("u3", "written at the new level")
        assert await client.history("u1", releases.users(release)["u1"].timeline[-1].position) == [new]
    await check_states(service, details, levels.NEWEST)


async def test_data_of_0_2_0_needs_all_voters_for_a_deletion_until_its_level_rises(
    make_service: Callable[..., LocalCluster], monkeypatch: pytest.MonkeyPatch
) -> None:
    service = make_service(len(releases.HOSTS), run_master=OLDER_MASTER)
    releases.unpack("0.2.0", service.folder)
    service.start()
    await service.ready()
    leader = await service.leader()
    standby = next(name for name in reversed(service.names) if name != leader)
    first, second, *_ = (post for post in releases.users("0.2.0")["u1"].timeline if post.author == "u3")

    async def raise_level() -> None:
        await members.raise_level([service.router], 120, service.to_master)

    async with service.client() as client:
        (service.folder / standby / OLDER).touch()
        with pytest.raises(UpgradeNeeded, match=standby):
            await client.delete_post(first.author, first.position)
        with pytest.raises(Definite, match=f"{standby} runs an older release"):
            await raise_level()
        (service.folder / standby / OLDER).unlink()

        service.stop_slave(standby)
        async with service.client() as hasty:
            monkeypatch.setattr(retry, "_WAITING_SHARE", 0.0)
            monkeypatch.setattr(members, "_WAITING_SHARE", 0.0)
            with pytest.raises(Definite, match=f"{standby} does not answer"):
                await hasty.delete_post(first.author, first.position)
            with pytest.raises(Definite, match=f"{standby} does not answer"):
                await raise_level()
            monkeypatch.undo()
        assert first in await client.history("u1")
        deleting = asyncio.ensure_future(client.delete_post(first.author, first.position))
        service.revive(standby)
        assert await deleting

        await raise_level()
        service.stop_slave(standby)
        assert await client.delete_post(second.author, second.position)
