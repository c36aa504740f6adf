"""Measures how fast single posts reach followers."""

import time

from bench import accounting
from bench.cluster.checked_traffic import one_author, posting
from bench.cluster.context import BenchContext

_WARM_SECONDS = 1.5  # for connections and caches, before the measured time
_EVERY_MS = 10.0


def single_posts(session: BenchContext) -> None:
    """Add the latency of each post to its acknowledgement, and to a follower on another master."""
    with posting(session, "lone", one_author(_EVERY_MS)) as run:
        time.sleep(_WARM_SECONDS)  # the first posts fill caches, and no event marks the end of that
        span = accounting.watch(run.pids(), session.effort.posting_seconds)
    writes = [write for write in run.seen.acknowledged if write.invoked_ns in span]
    arrivals = {delivery.text: delivery.at_ns for delivery in run.seen.followers[0].deliveries}
    waits = [(arrivals[write.text] - write.invoked_ns) / 1e6 for write in writes]
    answers = [(write.answered_ns - write.invoked_ns) / 1e6 for write in writes]
    session.sink.add("post_acknowledged_ms", "ms", answers, of="baseline_echo")
    session.sink.add("post_to_follower_ms", "ms", waits, of="baseline_echo")
