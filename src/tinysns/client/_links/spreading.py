"""Move open timelines to the homes (choosing.py) that should carry them, such as a new reader or a master that is back.

Each client has its own random order of the homes, and uses the first ones. A new home takes a random place in each
order. So it gets its share of all clients, and nothing else moves. A timeline moves as in a failover, with its cursor.
Clients take turns, and each moves its timelines one by one (domain/pace.py).

Routers do not assign clients to homes, because they cannot see each other's clients. With random orders, they need no
record of the load, and a kill moves only the share of one master.
"""

import asyncio
from collections import Counter
from collections.abc import Callable, Sequence

from tinysns.client._links import timing
from tinysns.client._links.backoff import Backoff, turn_in_crowd
from tinysns.client._links.choosing import Choice
from tinysns.client._links.link import Link
from tinysns.domain import pace


def least_used(homes: Sequence[Link]) -> Link:
    """Return the link for one more timeline."""
    return min(homes, key=lambda link: len(link.movable))


class Mover:
    """Keeps the timelines on the `connected` links spread evenly over `homes`, the links for reads."""

    def __init__(self, choice: Choice, connected: Callable[[], list[Link]], homes: Callable[[], list[Link]]) -> None:
        self._choice, self._connected, self._homes = choice, connected, homes
        self._woken = asyncio.Event()

    def wake(self) -> None:
        """Report that timelines may be misplaced."""
        self._woken.set()

    async def run(self) -> None:
        """Move timelines, without end. If a home refuses them, they return, and the pauses grow."""
        while True:
            await self._woken.wait()
            # A failover wakes all clients of a crowd, and their searches would delay it.
            await asyncio.sleep(pace.failover_seconds(self._choice.route.crowd_seconds))
            self._woken.clear()
            backoff = Backoff(timing.MOVE_PAUSES_SECONDS)
            while self._misplaced():
                await asyncio.sleep(backoff.failed() + turn_in_crowd(self._choice.route.crowd_seconds))
                for _ in range(self._misplaced().total()):
                    if link := next(iter(self._misplaced()), None):
                        link.movable.pop().close()
                        await asyncio.sleep(1 / pace.CLIENTS_PER_SECOND)

    def _misplaced(self) -> Counter[Link]:
        """Return how many timelines must leave each link."""
        counts = Counter({link: len(link.movable) for link in self._connected()})
        if homes := self._homes():
            each, remainder = divmod(counts.total(), len(homes))  # the first get more, as they do from `least_used`
            return counts - Counter({home: each + (place < remainder) for place, home in enumerate(homes)})
        staying = Counter({link: n for link, n in counts.items() if link.address in self._choice.route.order})
        # A master that the route leaves out may be far behind.
        return counts - staying if staying else Counter()
