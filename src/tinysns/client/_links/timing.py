"""All durations of the client. Programs can set only those in limits.py; the servers' are in domain/pace.py."""

from tinysns.client.limits import Limits
from tinysns.domain.pace import MASTER_HEARTBEAT_SECONDS

# -- retries (retrying.py): the first pause, and the longest one outside a crowd ---------------------------------------

CALL_PAUSES_SECONDS = 0.005, 0.2  # after each connected master has failed a call
ROUTER_PAUSES_SECONDS = 0.02, 0.5  # after each router has failed
DIAL_PAUSES_SECONDS = 0.05, 2.0  # after a link has ended
MOVE_PAUSES_SECONDS = 0.1, 30.0  # before timelines move to a reader; it grows while the reader refuses them
MAX_TIMEOUT_FACTOR = 16  # timeouts double with each failure, for servers that are busy or far away

# -- masters -----------------------------------------------------------------------------------------------------------

FAILOVER_SECONDS = 0.05  # for so long after a loss, links are not opened or closed: the election needs the processors
PREFERRED_MASTER_SECONDS = 0.02  # how long a new client waits for the preferred master once another one is connected
MAX_ANSWER_SECONDS = 5.0  # limits the time that a crowd gives a server for a health check
IDLE_LINK_SECONDS = 10.0  # a third link is closed after so long without calls
IDLE_STREAM_SECONDS = 10.0  # without writes, their stream is closed: it takes 30 KiB on each side, and opens in 1 ms
AVOID_LEADER_SECONDS = 10.0  # a session does not return to a leader that has failed it, unless the term changes
BLOCKED_SEND_SECONDS = 0.01  # a send that takes longer was delayed by flow control

# -- routers -----------------------------------------------------------------------------------------------------------

ROUTER_ANSWER_SECONDS = 1.0
# Delay before one more router is asked. On the same network, a router answers in 5 ms. Each router that is asked counts
# this client in its load balancing, so ask few.
NEXT_ROUTER_SECONDS = 0.01
LOWER_TERM_SECONDS = 3.0  # if only lower terms arrive for so long, the cluster is a new one
LEADERLESS_SECONDS = 5.0  # a client leaves a router that names no leader for so long: its host may have been removed


def broken_relations(limits: Limits) -> list[str]:
    """Return the relations between the durations that do not hold with these limits."""
    relations = {
        "a call outlasts the health check of a silent master, and reaches the next one": (
            limits.try_seconds + MAX_ANSWER_SECONDS < limits.deadline_seconds
        ),
        "the longest try of a write ends before its deadline": (
            MAX_TIMEOUT_FACTOR * limits.try_seconds < limits.deadline_seconds
        ),
        "a reader leaves a silent master before it would be told of a wait": (
            2 * MASTER_HEARTBEAT_SECONDS + limits.try_seconds < limits.notice_seconds
        ),
        "a new client can ask a slow router twice": limits.connect_seconds >= 3 * ROUTER_ANSWER_SECONDS,
        "a lower term is accepted only after all routers were asked again": (
            2 * ROUTER_PAUSES_SECONDS[1] + ROUTER_ANSWER_SECONDS < LOWER_TERM_SECONDS
        ),
        "a link outlasts the pauses of the call that needed it": CALL_PAUSES_SECONDS[1] < IDLE_LINK_SECONDS,
        "a lost master is not dialed during the election": DIAL_PAUSES_SECONDS[0] >= FAILOVER_SECONDS,
    }
    return [relation for relation, holds in relations.items() if not holds]
