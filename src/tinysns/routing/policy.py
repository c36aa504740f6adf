"""The order in which a client tries the masters, computed from their reports. Pure functions.

A master that does not serve comes last, but stays in the list: there may be no other.
"""

from collections import Counter
from collections.abc import Iterable
from random import Random

from tinysns.wire.v1 import router_pb2 as pb

AVAILABLE, BALANCED = "available", "balanced"


def available(masters: Iterable[pb.KnownMaster], leader: str) -> tuple[str, ...]:
    """Return the leader first, then the others in order of succession (native/member/src/succession.rs)."""
    order = sorted(masters, key=lambda m: (not m.state.serving, m.address != leader, m.state.rank))
    return tuple(master.address for master in order)


def balanced(masters: Iterable[pb.KnownMaster], sent: Counter[str], chance: Random, stay: str = "") -> tuple[str, ...]:
    """Return the least loaded master first. The order of equally loaded masters is random.

    `sent`: the number of clients that are on their way to each master. `stay`: the master that this client already
    uses. It comes first while it serves, whatever its load.
    """
    order = sorted(masters, key=lambda m: m.address)
    chance.shuffle(order)
    order.sort(key=lambda m: (not m.state.serving, m.address != stay, m.state.open_streams + sent[m.address]))
    return tuple(master.address for master in order)
