"""Decide whether the read replicas can serve all reads, or whether reads spill over to the voters.

A spillover starts when a replica is nearly saturated. Load on a voter starts none, because it may come from clients
that ignore the route, and the others must not be sent after them.

The replicas' utilization cannot end a spillover, which lowers it. So the end depends on the *demand*: the read rate of
all masters, as a share of what the replicas can serve. Their capacity is the best rate per utilization seen during the
spillover, since reads cost more at a low rate. If it is too optimistic, the next spillover measures it again.

Without a replica, the voters stand in for the first one, so that it gets only its share when it joins a loaded cluster.

This module has no clock and no IO. Callers pass monotonic times.
"""

import math
from collections.abc import Sequence

from tinysns.wire.v1.router_pb2 import KnownMaster

START_UTILIZATION = 0.8
END_DEMAND = 0.6
HOLD_SECONDS = 30.0  # a spillover ends when the demand has stayed below END_DEMAND for this long


class Spillover:
    def __init__(self) -> None:
        self.of_reads = False
        """whether the voters share the pages, lists and histories"""
        self.of_timelines = False
        """whether they also share the live timelines of a crowd"""
        self._capacity = 0.0  # of one replica, as a read rate
        self._began_at = self._needed_at = -math.inf

    def update(self, masters: Sequence[KnownMaster], crowd_seconds: float, now: float) -> None:
        replicas = [master.state for master in masters if master.reader]
        voters = [master.state for master in masters if not master.reader]
        seen = max((one.read_rate / one.utilization for one in replicas or voters if one.utilization), default=0.0)
        self._capacity = max(seen, self._capacity) if self.of_reads else seen
        read_rate = sum(master.state.read_rate for master in masters)
        is_demand_high = read_rate > END_DEMAND * self._capacity * max(1, len(replicas))
        is_saturated = any(replica.utilization > START_UTILIZATION for replica in replicas)
        if is_saturated or (is_demand_high and (self.of_reads or not replicas)):
            if not self.of_reads:
                self.of_reads = True
                self._began_at = now
            self._needed_at = now
            # A crowd saturates the replicas while it connects to them, which must not send it away again.
            self.of_timelines |= now - self._began_at >= 2 * crowd_seconds
        elif now - self._needed_at >= HOLD_SECONDS:
            self.of_reads = self.of_timelines = False
