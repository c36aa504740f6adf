"""Record the data, a backup and the answers of this checkout's release: python -m tests.storage.releases.record

The cluster has a reader, ended follows, deleted and expired posts, keys, sign-ups, and tokens that the owner and an
operator have replaced. Its hosts are killed at the end, so that the files are those that a crash leaves.
"""

import asyncio
import hashlib
import json
import lzma
import random
import shutil
import tarfile
import tempfile
from dataclasses import asdict, astuple, replace
from pathlib import Path

from google.protobuf.message import Message

from bench.stub import channel_to
from tests.integration.checks import digests_agree, reported_deletions
from tests.storage.releases import HOSTS, Details, KeyedPost, Members, ResumedTimeline, UnaryWrite
from tinysns import __version__
from tinysns.client import Client
from tinysns.local.local_cluster import LocalCluster
from tinysns.rpc.bearer import bearer
from tinysns.storage import backups
from tinysns.wire.v1 import sns_pb2
from tinysns.wire.v1.sns_pb2_grpc import SnsStub

HERE = Path(__file__).parent
NAMES = [f"u{n}" for n in range(8)]
TEXTS = ("hello", "grüße, 世界 🌍", "two\nlines", "'; DROP TABLE posts; --", "long " * 400)
OWNER, FORMER_TOKEN, TOKEN = "owner", "a former token of the owner", "the token of the owner"
SIGNED_UP, SIGN_UP_TOKEN = "signed-up", "the token of a sign-up"
STUB, STUB_TOKEN, OPERATOR_TOKEN = "stub", "the token of a stub", "a token that an operator has set"
RETENTION_POSTS = 200
POSTS = 500  # between two marks, so that the posts of a test drop none of these


async def post_with_key(client: Client, author: str, texts: list[str], key: str, token: str = "") -> KeyedPost:
    return KeyedPost(author, token, texts, key, await client.user(author, token=token).post(texts, key=key))


async def write(client: Client) -> tuple[list[KeyedPost], list[tuple[str, int]]]:
    """Return the posts that have a key, and author and position of the deleted ones."""
    chance, users = random.Random(0), {name: client.user(name) for name in NAMES}
    for user in users.values():
        await user.login()
    await client.user(OWNER).register(FORMER_TOKEN)
    await client.user(OWNER, token=FORMER_TOKEN).register(TOKEN)
    await client.user(OWNER, token=TOKEN).follow("u3")
    await users["u1"].follow("u3")  # the tests rely on it, so the loop leaves u1 alone
    await client.user(SIGNED_UP).register(SIGN_UP_TOKEN, new=True)
    keys, deleted, follows = list[KeyedPost](), list[tuple[str, int]](), set[tuple[str, str]]()
    for n in range(POSTS):
        name, other = chance.sample(NAMES, 2)
        position = await users[name].post(f"{n}: {chance.choice(TEXTS)}")
        if n % 17 == 0:
            await users[name].delete_post(position)
            deleted.append((name, position))
        if n % 50 == 0:
            keys.append(await post_with_key(client, name, chance.sample(TEXTS, 2), f'key "é" {n}'))
        if n % 7 == 0 and name != "u1":
            await (users[name].unfollow if (name, other) in follows else users[name].follow)(other)
            follows ^= {(name, other)}
    keys.append(await post_with_key(client, OWNER, ["with a token"], "key", TOKEN))
    keys.append(await post_with_key(client, "u3", ["a repetition must not bring this back"], "key"))
    await users["u3"].delete_post(keys[-1].position)
    return keys, [*deleted, ("u3", keys[-1].position)]


async def write_with_stub(cluster: LocalCluster) -> tuple[UnaryWrite, ...]:
    """Sign up, let an operator replace the token, and write with the new one. Return the writes after the change."""
    recorded = []
    async with channel_to(cluster.client_masters.values(), cluster.ca) as channel:
        stub, token_sha256 = SnsStub(channel), hashlib.sha256(STUB_TOKEN.encode()).digest()

        async def call(method: str, request: Message) -> Message:
            reply = await getattr(stub, method)(request, metadata=bearer(OPERATOR_TOKEN))
            sent, received = request.SerializeToString().hex(), reply.SerializeToString().hex()
            recorded.append(UnaryWrite(method, sent, OPERATOR_TOKEN, "OK", received))
            return reply

        await stub.SignUp(sns_pb2.SignUpRequest(user=STUB, token_sha256=token_sha256, key="sign up"))
        async with Client([cluster.router], to_master=cluster.to_master) as operator:
            await operator.user(STUB).register(OPERATOR_TOKEN)
        await call("Follow", sns_pb2.FollowRequest(user=STUB, target="u3", key="follow"))
        await call("CreatePost", sns_pb2.CreatePostRequest(author=STUB, texts=["kept"], key="post é"))
        post = await call("CreatePost", sns_pb2.CreatePostRequest(author=STUB, texts=["deleted"], key="post"))
        await call("DeletePost", sns_pb2.DeletePostRequest(author=STUB, position=post.position, key="delete"))
    return tuple(recorded)


async def details(
    cluster: LocalCluster, client: Client, keys: list[KeyedPost], deleted: list[tuple[str, int]]
) -> Details:
    status, timeline = await cluster.master_status(HOSTS[0]), await client.history("u1")
    assert status is not None
    resumed = [
        ResumedTimeline("u1", cursor, await reported_deletions(client, "u1", cursor, cluster.client_masters[HOSTS[0]]))
        for cursor in (timeline[0].position, timeline[-1].position)
    ]
    return Details(
        members=Members([*status.voters], [*status.learners], status.next_node),
        keys=tuple(keys),
        sign_ups=((SIGNED_UP, SIGN_UP_TOKEN),),
        deleted=tuple(deleted),
        resumed=tuple(resumed),
        level=status.level,
        limit_posts=RETENTION_POSTS,
    )


async def registered(client: Client, name: str, token: str, former_token: str) -> dict[str, object]:
    timeline = [*map(astuple, await client.user(name, token=token).history())]
    listing = astuple(await client.list(name))
    return {"list": listing, "timeline": timeline, "token": token, "former_tokens": [former_token]}


async def answers(client: Client) -> dict[str, object]:
    pages = {name: await client.author_page(name, limit=1000, forwards=True) for name in NAMES}
    return {
        "lists": {name: astuple(await client.list(name)) for name in NAMES},
        "timelines": {name: [*map(astuple, await client.history(name))] for name in NAMES},
        "authors": {name: [*map(astuple, page.posts)] for name, page in pages.items()},
        "registered": {
            OWNER: await registered(client, OWNER, TOKEN, FORMER_TOKEN),
            STUB: await registered(client, STUB, OPERATOR_TOKEN, STUB_TOKEN),
        },
    }


async def record(folder: Path) -> None:
    settings = {"master": {"retention_posts": RETENTION_POSTS}}
    with LocalCluster(folder, len(HOSTS) - 1, readers=1, settings=settings) as cluster:
        cluster.start()
        await cluster.ready()
        async with cluster.client() as client:
            keys, deleted = await write(client)
            unary = await write_with_stub(cluster)
            await digests_agree(cluster)
            found = await answers(client) | asdict(replace(await details(cluster, client, keys, deleted), unary=unary))
        for host in HOSTS:
            cluster.kill_host(host)
    copy = shutil.copytree(folder / HOSTS[0] / "data", folder / "copy")  # SQLite would change the files
    backups.make(copy / "state", backup := folder / "backup.db", 0, 0)
    (HERE / f"backup-{__version__}.db.xz").write_bytes(lzma.compress(backup.read_bytes()))
    (HERE / f"answers-{__version__}.json.xz").write_bytes(lzma.compress(json.dumps(found).encode()))
    with tarfile.open(HERE / f"data-{__version__}.tar.xz", "w:xz") as archive:
        for host in HOSTS:
            archive.add(folder / host / "data", f"data-{__version__}/{host}/data")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        asyncio.run(record(Path(temporary)))
