"""Decide whether the read replicas can serve all reads, or whether reads spill over to the voters.

The signal is the *demand*: the utilization that the busiest replica would have if the replicas also took over the
voters' reads. Since it does not depend on where the reads currently go, a spillover does not end by its own success,
routers agree without coordination, and a replica that joins a loaded cluster gets only its share.

This module has no clock and no IO. Callers pass monotonic times.
"""

import math
from collections.abc import Sequence

from tinysns.wire.v1.router_pb2 import KnownMaster

START_DEMAND = 0.8
END_DEMAND = 0.6
HOLD_SECONDS = 30.0  # a spillover ends when the demand has stayed below END_DEMAND for this long


def demand(masters: Sequence[KnownMaster]) -> float:
    """Without a replica among `masters`, return the demand for the first one."""
    replicas = [master.state.utilization for master in masters if master.reader]
    of_voters = sum(master.state.read_utilization for master in masters if not master.reader)
    return max(replicas, default=0.0) + of_voters / max(1, len(replicas))


class Spillover:
    def __init__(self) -> None:
        self.of_reads = False
        """whether the voters share the pages, lists and histories"""
        self.of_timelines = False
        """whether they also share the live timelines of a crowd"""
        self._began_at = self._needed_at = -math.inf

    def update(self, demand: float, crowd_seconds: float, now: float) -> None:
        if demand > (END_DEMAND if self.of_reads else START_DEMAND):
            if not self.of_reads:
                self.of_reads = True
                self._began_at = now
            self._needed_at = now
            # A crowd saturates the replicas while it connects to them, which must not send it away again.
            self.of_timelines |= now - self._began_at >= 2 * crowd_seconds
        elif now - self._needed_at >= HOLD_SECONDS:
            self.of_reads = self.of_timelines = False
