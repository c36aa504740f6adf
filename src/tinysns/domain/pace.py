"""The budget for traffic that grows with the number of clients: quick for ten clients, rare for ten thousand.

A message costs about 0.1 ms at each end, and a connection with TLS 10 ms. So heartbeats, spare links and retries share
one budget, CLIENTS_PER_SECOND. One master counts each client, and the routers pass the sum on to masters and clients.

Ten clients get five heartbeats a second, and a thousand get one in 30 to 60 s. After a failover, a thousand spread
their new links and their retries over 20 s. A crowd would therefore notice a master that hangs late. It learns of the
hang from its routers instead (client/_routes/lookout.py).
"""

import math

CLIENTS_PER_SECOND = 50
"""All clients together open so many connections that can wait. A server sends at most as many heartbeats."""

MASTER_HEARTBEAT_SECONDS = 0.2
"""the shortest interval"""
ROUTER_HEARTBEAT_SECONDS = 3.0
"""the shortest interval. A router that hangs only delays changes of the route"""

FAILOVER_SECONDS = 0.25
"""The pause after the end of a master. Work that no client waits for leaves the processors to the failover: the
restart, spare links, reports to routers, new routes, and the log of the election. Two slow cores need half of it."""

FEW_CLIENTS = 10
"""More clients or timelines are a crowd, which spreads over the masters (router/policy.py)."""
MAX_CROWD_SECONDS = 30.0
"""The next process can be killed after this time, and clients should have their spare links by then. So a larger crowd
opens them, and retries, faster than its budget."""


def heartbeat_seconds(watchers: int, clients: int, shortest_seconds: float, now: float) -> float:
    """Return the time until the next heartbeat, for a server that sends them to `watchers` of the cluster's `clients`.

    In a large crowd, it ends at a whole second of the server's clock: waking a process costs more than a heartbeat.
    """
    clients = max(clients, watchers)
    if clients <= FEW_CLIENTS:
        return shortest_seconds
    seconds = max(shortest_seconds, 2 * watchers / CLIENTS_PER_SECOND + crowd_seconds(clients))
    return math.ceil(now + seconds) - now if clients > CLIENTS_PER_SECOND else seconds


def crowd_seconds(clients: int) -> float:
    """Return the time over which so many clients spread what they would otherwise do at the same moment."""
    return min(clients / CLIENTS_PER_SECOND, MAX_CROWD_SECONDS) if clients > FEW_CLIENTS else 0.0


def failover_seconds(crowd_seconds: float) -> float:
    """Return the first part of `crowd_seconds`, in which timelines move. Work that can wait starts after it."""
    return crowd_seconds / 4
