"""The budget for traffic that grows with the number of clients: quick for ten clients, rare for ten thousand."""

import math

CLIENTS_PER_SECOND = 50
"""A server sends so many heartbeats. Its clients together open as many connections that can wait."""

MASTER_HEARTBEAT_SECONDS = 0.2
"""the shortest interval"""
ROUTER_HEARTBEAT_SECONDS = 3.0
"""the shortest interval. A router that hangs only delays changes of the route"""

FEW_CLIENTS = 10
"""More clients are a crowd. They spread over the masters, and do not all prepare for the same next leader."""
MAX_CROWD_SECONDS = 30.0
"""The next process can be killed after this time, and clients should have their spare links by then."""


def heartbeat_seconds(watchers: int, shortest_seconds: float, now: float) -> float:
    """Return the time until the next heartbeat, for a server that sends them to so many clients.

    In a crowd, it ends at a whole second of the server's clock. Waking a process costs more than a heartbeat does.
    """
    seconds = max(shortest_seconds, watchers / CLIENTS_PER_SECOND)
    return math.ceil(now + seconds) - now if watchers > CLIENTS_PER_SECOND else seconds


def crowd_seconds(clients: int) -> float:
    """Return the time over which so many clients spread what they would otherwise do at the same moment."""
    return min(clients / CLIENTS_PER_SECOND, MAX_CROWD_SECONDS) if clients > FEW_CLIENTS else 0.0


def failover_seconds(crowd_seconds: float) -> float:
    """Return the first part of `crowd_seconds`, in which timelines move. Work that can wait starts after it."""
    return crowd_seconds / 4
