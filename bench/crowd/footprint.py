"""Measures what posts cost a master apart from CPU time: memory while timelines catch up, and writes to SQLite."""

import asyncio
import re
from contextlib import aclosing
from pathlib import Path

from bench import accounting
from bench.crowd.cluster import CrowdCluster
from bench.crowd.graph import STAR, fan, user
from bench.writers import LibraryWriter, posting, watch_posts
from chaos.waiting import complete

OLD_POSTS, OLD_POST_BYTES = 130, 4_000
WRITERS = 64
_NATIVE_THREADS = ("tinysns-log", "tinysns-loop")


def catching_up_mib(cluster: CrowdCluster, timelines: int) -> float:
    """Let one client read long posts in so many timelines at once, all on the leader. Return by how much it grows."""
    local, host = cluster.local, cluster.leader().name
    pid = local.master_pid(host)

    async def measure() -> float:
        async def read(follower: str) -> None:
            async with aclosing(client.timeline(follower, cursor, only=[local.client_masters[host]])) as posts:
                for _ in range(OLD_POSTS):
                    await anext(posts)

        async with local.client() as client:
            cursor = await client.session().post(STAR, ["x" * OLD_POST_BYTES] * OLD_POSTS) - 1
            before_bytes = accounting.reset_peak(pid)
            await asyncio.gather(*(read(fan(n)) for n in range(timelines)))
        return (accounting.resident_bytes(pid, peak=True) - before_bytes) / 2**20

    return complete(measure())


def written_bytes(cluster: CrowdCluster, seconds: float) -> float:
    """Let unbatched writers post for so long. Return the bytes that a standby writes for each post, without its log."""
    pid, writer = cluster.standby().pid, LibraryWriter(cluster.local.client_routers, cluster.local.ca)
    before = _written_by_python(pid)
    with posting(writer, [*map(user, range(WRITERS))]) as writing:
        _, posted = watch_posts(writing, {}, seconds)
    return (_written_by_python(pid) - before) / sum(len(one.acknowledged_ns) for one in posted)


def _written_by_python(pid: int) -> int:
    """Return the bytes that Python's threads have passed to write calls. gRPC sends with other calls."""

    def of(folder: Path) -> int:
        return int(re.findall(r"wchar: (\d+)", (folder / "io").read_text())[0])

    process = Path(f"/proc/{pid}")
    native = (task for task in (process / "task").iterdir() if (task / "comm").read_text().strip() in _NATIVE_THREADS)
    return of(process) - sum(map(of, native))
