"""Checks whether one bit is linearizable: whether a user follows an author.

Every call must take effect at one instant between its invocation and its answer, and the answer must be right at that
instant. The check tries all orders that the times allow (Wing and Gong 1993), with "just-in-time linearization" (Lowe
2017). It keeps a set of possible worlds. A call that may have taken effect adds worlds, and an answer removes those
that contradict it. If none is left, this answer is wrong.

A call without an answer may take effect at any later time, or never. Such calls are all alike, so a world only counts
how many it has used. If two worlds differ only in these counts, the one with the lower counts is enough: it can do
everything that the other one can.
"""

import heapq
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Call:
    """A call about the follow. It takes effect only if the bit is `needs` (None: always), and sets it to `leaves`."""

    name: str
    invoked_ns: int
    answered_ns: int  # 0: no answer, so it may take effect at any later time
    needs: bool | None
    leaves: bool | None  # None: unchanged


@dataclass(frozen=True, slots=True)
class _World:
    """A possible state: the bit, the pending calls that took effect, and how many calls without an answer did."""

    follows: bool
    done: frozenset[Call]
    lost_follows: int = 0
    lost_unfollows: int = 0

    def after(self, call: Call) -> "_World | None":
        """Return the world after this call; None if the call cannot take effect here."""
        if call.needs not in (None, self.follows):
            return None
        follows = self.follows if call.leaves is None else call.leaves
        return _World(follows, self.done | {call}, self.lost_follows, self.lost_unfollows)


def wrong_answer(calls: Iterable[Call]) -> Call | None:
    """Return the first call whose answer fits no order of the calls before it; None if the bit is linearizable.

    The calls are in order of their invocations. At first, the user does not follow the author.
    """
    worlds = {_World(False, frozenset())}
    pending: set[Call] = set()
    lost = [0, 0]  # calls without an answer: unfollows, follows
    for answers, call in _events(calls):
        if answers:
            worlds = _minimal({_without(world, call) for world in _until(call, worlds, pending, lost)})
            pending.remove(call)
            if not worlds:
                return call
        elif call.answered_ns:
            pending.add(call)
        elif call.leaves is not None:
            lost[call.leaves] += 1
    return None


def _events(calls: Iterable[Call]) -> Iterator[tuple[bool, Call]]:
    """Yield (whether it is the answer, call). At equal times, invocations come first: this allows more orders."""
    answers: list[tuple[int, int, Call]] = []  # a heap
    for n, call in enumerate(calls):
        while answers and answers[0][0] < call.invoked_ns:
            yield True, heapq.heappop(answers)[2]
        yield False, call
        if call.answered_ns:
            heapq.heappush(answers, (call.answered_ns, n, call))
    yield from ((True, call) for *_, call in sorted(answers))


def _until(call: Call, worlds: set[_World], pending: set[Call], lost: Sequence[int]) -> Iterator[_World]:
    """Yield all worlds that these can become by the time at which the call has taken effect."""
    seen, rest = set(worlds), list(worlds)
    while rest:
        world = rest.pop()
        if call in world.done:
            yield world
            continue
        nexts = [world.after(other) for other in pending - world.done]
        if world.follows and world.lost_unfollows < lost[False]:
            nexts.append(_World(False, world.done, world.lost_follows, world.lost_unfollows + 1))
        if not world.follows and world.lost_follows < lost[True]:
            nexts.append(_World(True, world.done, world.lost_follows + 1, world.lost_unfollows))
        for found in nexts:
            if found is not None and found not in seen:
                seen.add(found)
                rest.append(found)


def _without(world: _World, call: Call) -> _World:
    return _World(world.follows, world.done - {call}, world.lost_follows, world.lost_unfollows)


def _minimal(worlds: set[_World]) -> set[_World]:
    """Remove worlds that differ from another one only in higher counts of calls without an answer."""

    def surpassed(world: _World) -> bool:
        return any(
            other != world
            and (other.follows, other.done) == (world.follows, world.done)
            and other.lost_follows <= world.lost_follows
            and other.lost_unfollows <= world.lost_unfollows
            for other in worlds
        )

    return {world for world in worlds if not surpassed(world)}
