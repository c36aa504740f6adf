"""busy: checks that the service does not take a busy machine for a fault.

Two processes use all CPU time that they get, while one author posts 500 times a second.
"""

import sys
import time
from contextlib import ExitStack

from chaos import helpers as processes
from chaos.bench.bench_context import BenchContext
from chaos.bench.checked_traffic import single_author
from tinysns.domain import events

_HOGS = 2
_EVERY_MS = 2.0
_HOG = "while True: pass"
_HEALTHY_SECONDS = 120.0


def busy(session: BenchContext) -> None:
    """Run the scenario, and add one value for each measure. Raises Lost if a post was lost."""
    cluster, seconds = session.cluster, session.effort.busy_minutes * 60
    session.on_progress(f"busy: {_HOGS} CPU-bound processes and 500 posts/s for {seconds:g} s")
    before = cluster.wait_healthy()
    sizes = {name: path.stat().st_size for name, path in cluster.logs().items()}
    with ExitStack() as stack:
        run = stack.enter_context(single_author(session, "busy", _EVERY_MS, cluster.standby().host.master))
        session.log_in(run.name)  # follows nobody, so its streams are silent
        masters = [host.master for host in cluster.inventory.masters]
        watcher = processes.start_module("chaos.bench.ended_streams", run.name, *masters)
        stack.callback(processes.end, [watcher])
        processes.ask(watcher)
        hogs = [processes.start((sys.executable, "-c", _HOG)) for _ in range(_HOGS)]
        stack.callback(processes.end, hogs)
        time.sleep(seconds)  # the measured time
        ended = int(processes.ask(watcher, "ended"))
        processes.end(hogs)
    after = cluster.wait_healthy(_HEALTHY_SECONDS)
    blamed = 0
    for name, path in cluster.logs().items():
        with path.open("rb") as log:
            log.seek(sizes[name])
            lines = log.read().decode(errors="replace").splitlines()
            blamed += sum(isinstance(events.read(line)[1], events.DiskStalled) for line in lines)
    restarts = after.restarts_since(before)
    posts = len(run.writers[0].acknowledged)
    for name, value in (
        ("busy_leader_changes", after.term - before.term),
        ("busy_streams_ended", ended),
        ("busy_disk_blamed", blamed),
        ("busy_masters_restarted", restarts),
        ("busy_posts_per_second", posts / seconds),
    ):
        session.sink.add(name, "", [value])
    waits = [(w.answered_ns - w.invoked_ns) / 1e6 for w in run.writers[0].acknowledged]
    session.sink.add("busy_write_ms", "ms", waits)
    session.on_progress(
        f"busy: {after.term - before.term} new terms, {ended} streams ended, {blamed} disk stalls reported,"
        f" {restarts} masters restarted, {posts / seconds:.0f} posts/s"
    )
