"""Keep gRPC's poller thread from interrupting the event loop of a server with a crowd.

Each sent message wakes that thread. Linux then lets it replace the event loop on its core, at a fifth of the cost of a
delivery. With the policy SCHED_BATCH, the thread takes a free core, or collects many messages later. On a busy machine,
that adds a time slice to each call, so a server with few timelines keeps the usual policy.
"""

import contextlib
import os
import threading

_MANY_TIMELINES = 50
_TARGET = "_poll_wrapper"  # part of the thread's name. With another name in gRPC, deliveries only cost more


class Poller:
    def __init__(self) -> None:
        self._is_batched = False

    def fit(self, timelines: int) -> None:
        """Set the policy for this number of open timelines."""
        if self._is_batched != (timelines >= _MANY_TIMELINES):
            self._is_batched = not self._is_batched
            policy = os.SCHED_BATCH if self._is_batched else os.SCHED_OTHER
            for thread in threading.enumerate():
                if _TARGET in thread.name and thread.native_id:
                    with contextlib.suppress(OSError):  # a sandbox may forbid it
                        os.sched_setscheduler(thread.native_id, policy, os.sched_param(0))
