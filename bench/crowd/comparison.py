"""Measures what the checks of the masters' data cost, and how soon they find a wrong row or a corrupt page."""

import os
import sqlite3
import time
from collections.abc import Callable, Sequence
from contextlib import closing

from bench import accounting
from bench.crowd.cluster import CrowdCluster
from bench.results import Measure, single
from chaos.errors import CannotRun
from chaos.hosts.status import look
from tinysns.operators.states import MasterState

_POLL_SECONDS = 1.0
_STATUS_SHARE = 0.05  # of the time that has passed is the pause between two queries, which also cost the masters CPU
_DELETE_LAST_FOLLOW = """
DELETE FROM follows
WHERE (user, target, since) = (SELECT user, target, since FROM follows ORDER BY 1 DESC, 2 DESC, 3 DESC LIMIT 1)
"""


def first_pass(row: str, cluster: CrowdCluster) -> Measure:
    """Wait until a new cluster has compared all its data. The CPU time includes the other work of an idle master."""
    pids = cluster.master_pids()
    before_bytes = {host: accounting.reset_peak(pid) for host, pid in pids.items()}
    with accounting.watching(pids) as span:
        masters = _wait(
            cluster, lambda masters: all(m.compared_seconds_ago is not None for m in masters), _STATUS_SHARE
        )
    grown_bytes = max(accounting.resident_bytes(pid, peak=True) - before_bytes[host] for host, pid in pids.items())
    busiest_percent = max(span.used_ns.values()) / 1e7 / span.seconds
    seconds = span.seconds - min(master.compared_seconds_ago or 0 for master in masters)
    return single(row, max(0, seconds), "s", {"CPU %": busiest_percent, "MiB": grown_bytes / 2**20})


def detection(row: str, cluster: CrowdCluster) -> Measure:
    """Delete a standby's row that a pass compares last. Right after a pass is the worst time for that."""
    host = cluster.standby().name
    (path,) = (cluster.local.folder / host).glob("data/state/*/sns.db")
    (cluster.local.folder / "restored").unlink()  # no other scenario may use this data
    with closing(sqlite3.connect(path, timeout=60)) as database, database:
        database.execute(_DELETE_LAST_FOLLOW)
    began = time.monotonic()
    masters = _wait(cluster, lambda masters: any(master.data_cause for master in masters), 0)
    if (blamed := [master.name for master in masters if master.has_wrong_data]) != [host]:
        raise CannotRun(f"a row was deleted on {host}, but the masters that reject clients are {blamed}")
    return single(row, time.monotonic() - began, "s")


def corruption(row: str, cluster: CrowdCluster) -> Measure:
    """Flip a bit in the last page of a standby, which no client reads. The scan is at a random place by then."""
    host, pids = cluster.standby().name, cluster.master_pids()
    (path,) = (cluster.local.folder / host).glob("data/state/*/sns.db")
    (cluster.local.folder / "restored").unlink()  # no other scenario may use this data
    with path.open("r+b") as file:
        offset = path.stat().st_size - 100
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, offset)[0] ^ 1]), offset)
    began = time.monotonic()
    _wait(cluster, lambda masters: all(master.pid != pids[host] for master in masters), 0)
    found_at = time.monotonic()
    _wait(cluster, lambda masters: any(master.serving and master.recent_repairs for master in masters), 0)
    return single(row, found_at - began, "s", {"repair s": time.monotonic() - found_at})


def _wait(
    cluster: CrowdCluster, is_done: Callable[[Sequence[MasterState]], bool], pause_share: float
) -> Sequence[MasterState]:
    began = time.monotonic()
    while not is_done(masters := look(cluster.inventory).masters):
        # No event reports it. Polls cost the masters CPU time, so a long wait makes them rarer.
        time.sleep(max(_POLL_SECONDS, pause_share * (time.monotonic() - began)))
    return masters
