"""Time limits of a client."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Limits:
    """Limits for the calls of a client. The defaults suit people and programs alike."""

    # For a whole call; math.inf: no limit. A failover takes less than 1 s, also after an election timeout.
    deadline_seconds: float = 10.0
    # Silence of a master after which the next one is tried. The client raises it if the line or all masters are slow.
    try_seconds: float = 0.2
    connect_seconds: float = 3.0  # until a router answers; longer than the restart of a router
    notice_seconds: float = 1.0  # wait after which `on_wait` is called; a failover is far shorter
