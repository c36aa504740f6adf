"""busy: checks that the service does not take a busy machine for a fault.

Two processes use all CPU time that they get, while one author posts 500 times a second.
"""

import asyncio
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import ExitStack, suppress

import grpc

from bench.cluster.checked_traffic import one_author, posting
from bench.cluster.context import BenchContext
from chaos.traffic.helpers import Helper, with_death_signal
from tinysns.domain import events
from tinysns.rpc import calls
from tinysns.rpc.channels import open_channel
from tinysns.wire.v1 import sns_pb2

_HOGS = 2
_EVERY_MS = 2.0
_HOG = "while True: pass"
_HEARTBEAT_MS = 200
_AGAIN_SECONDS = 0.2


def busy(session: BenchContext) -> None:
    """Run the scenario, and add one value for each measure. Raises Lost if a post was lost."""
    cluster, seconds = session.cluster, session.effort.busy_minutes * 60
    session.sink.on_progress(f"busy: {_HOGS} CPU-bound processes and 500 posts/s for {seconds:g} s")
    before = cluster.wait_healthy()
    sizes = {name: path.stat().st_size for name, path in cluster.logs().items()}
    with posting(session, "busy", one_author(_EVERY_MS)) as traffic, ExitStack() as stack:
        session.cluster.log_in(traffic.run)  # follows nobody, so its streams are silent
        streams = stack.enter_context(Helper("the counter of streams", _EndedStreams))
        streams.call(_EndedStreams.open, traffic.run, [host.master for host in cluster.inventory.masters])
        for _ in range(_HOGS):
            hog = subprocess.Popen(with_death_signal("TERM", sys.executable, "-c", _HOG), start_new_session=True)
            stack.callback(stack.enter_context(hog).kill)
        time.sleep(seconds)  # the measured time
        ended = streams.call(_EndedStreams.count)
    after = cluster.wait_healthy()
    blamed = 0
    for name, path in cluster.logs().items():
        with path.open("rb") as log:
            log.seek(sizes[name])
            lines = log.read().decode(errors="replace").splitlines()
            blamed += sum(isinstance(events.read(line)[1], events.DiskStalled) for line in lines)
    posts, sink = traffic.seen.acknowledged, session.sink
    sink.add("busy_leader_changes", "", [after.term - before.term])
    sink.add("busy_streams_ended", "", [ended])
    sink.add("busy_disk_blamed", "", [blamed])
    sink.add("busy_masters_restarted", "", [after.restarts_since(before)])
    sink.add("busy_posts_per_second", "", [len(posts) / seconds])
    sink.add("busy_write_ms", "ms", [(write.answered_ns - write.invoked_ns) / 1e6 for write in posts])


class _EndedStreams:
    """Counts timelines that end. The client library would hide that, by opening another one."""

    async def open(self, user: str, masters: Sequence[str]) -> None:
        """Keep a timeline open on each master."""
        self._ended, self._opened = 0, {master: asyncio.Event() for master in masters}
        self._keeping = [asyncio.create_task(self._keep(user, master)) for master in masters]
        await asyncio.gather(*(opened.wait() for opened in self._opened.values()))

    async def count(self) -> int:
        return self._ended

    async def _keep(self, user: str, master: str) -> None:
        request = sns_pb2.TimelineRequest(user=user, heartbeat_ms=_HEARTBEAT_MS)
        while True:
            async with open_channel(master) as channel:
                with suppress(grpc.aio.AioRpcError):  # counted below, for any reason
                    async for _ in calls.timeline(channel)(request):
                        self._opened[master].set()
            self._ended += self._opened[master].is_set()
            await asyncio.sleep(_AGAIN_SECONDS)
