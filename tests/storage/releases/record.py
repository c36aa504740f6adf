"""Record the data and the answers of this checkout's release: python -m tests.storage.releases.record

The cluster has a reader, ended follows, deleted and expired posts, and a replaced token. Its hosts are killed at the
end, so that the files are those that a crash leaves.
"""

import asyncio
import json
import lzma
import random
import tarfile
import tempfile
from dataclasses import astuple
from pathlib import Path

from tests.integration.checks import digests_agree
from tests.storage.releases import HOSTS
from tinysns import __version__
from tinysns.client import Client
from tinysns.local.local_cluster import LocalCluster

HERE = Path(__file__).parent
NAMES = [f"u{n}" for n in range(8)]
TEXTS = ("hello", "grüße, 世界 🌍", "two\nlines", "'; DROP TABLE posts; --", "long " * 400)
OWNER, FORMER_TOKEN, TOKEN = "owner", "a former token of the owner", "the token of the owner"
RETENTION_POSTS = 200


async def write(client: Client) -> None:
    chance, users = random.Random(0), {name: client.user(name) for name in NAMES}
    for user in users.values():
        await user.login()
    await client.user(OWNER).register(FORMER_TOKEN)
    await client.user(OWNER, token=FORMER_TOKEN).register(TOKEN)
    await client.user(OWNER, token=TOKEN).follow("u3")
    await users["u1"].follow("u3")  # the tests rely on it, so the loop leaves u1 alone
    follows: set[tuple[str, str]] = set()
    for n in range(3 * RETENTION_POSTS):
        name, other = chance.sample(NAMES, 2)
        position = await users[name].post(f"{n}: {chance.choice(TEXTS)}", key=f"key {n}" if n % 50 == 0 else None)
        if n % 17 == 0:
            await users[name].delete_post(position)
        if n % 7 == 0 and name != "u1":
            await (users[name].unfollow if (name, other) in follows else users[name].follow)(other)
            follows ^= {(name, other)}


async def answers(cluster: LocalCluster, client: Client) -> dict[str, object]:
    owner, status = client.user(OWNER, token=TOKEN), await cluster.master_status(HOSTS[0])
    assert status is not None
    pages = {name: await client.author_page(name, limit=1000, forwards=True) for name in NAMES}
    of_owner = {"list": astuple(await client.list(OWNER)), "timeline": [*map(astuple, await owner.history())]}
    return {
        "lists": {name: astuple(await client.list(name)) for name in NAMES},
        "timelines": {name: [*map(astuple, await client.history(name))] for name in NAMES},
        "authors": {name: [*map(astuple, page.posts)] for name, page in pages.items()},
        "registered": {OWNER: of_owner | {"token": TOKEN, "former_tokens": [FORMER_TOKEN]}},
        "members": {"voters": [*status.voters], "learners": [*status.learners], "next_node": status.next_node},
    }


async def record(folder: Path) -> None:
    settings = {"master": {"retention_posts": RETENTION_POSTS}}
    with LocalCluster(folder, len(HOSTS) - 1, readers=1, settings=settings) as cluster:
        cluster.start()
        await cluster.ready()
        async with cluster.client() as client:
            await write(client)
            await digests_agree(cluster)
            found = await answers(cluster, client)
        for host in HOSTS:
            cluster.kill_host(host)
    (HERE / f"answers-{__version__}.json.xz").write_bytes(lzma.compress(json.dumps(found).encode()))
    with tarfile.open(HERE / f"data-{__version__}.tar.xz", "w:xz") as archive:
        for host in HOSTS:
            archive.add(folder / host / "data", f"data-{__version__}/{host}/data")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        asyncio.run(record(Path(temporary)))
