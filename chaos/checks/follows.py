"""Checks that follows are linearizable, and states which posts they allow in a timeline.

A timeline must contain a post if the last change of the follow before its position was a follow. The clients know all
these positions from acknowledgements, so the check is exact. It ends at the first change with an unknown result.
"""

import heapq
from collections.abc import Iterator, Sequence

from chaos.checks.linearizable import Call, wrong_answer
from chaos.checks.timelines import Finding, Findings, StoredPost, Timeline
from chaos.records.history import Change, MixerHistory, ReceiverHistory, Result


def check_follows(mixers: Sequence[MixerHistory]) -> tuple[Finding, ...]:
    """Return the wrong answers that these users received."""
    return tuple(finding for mixer in mixers for finding in _answers(mixer))


def _answers(mixer: MixerHistory) -> Iterator[Finding]:
    for author in dict.fromkeys(change.author for change in mixer.changes):
        call = wrong_answer(calls_about(mixer, author))
        if call is not None:
            yield Finding(
                f"{mixer.user} and {author}", f"{call.name}, which contradicts every order of the earlier calls"
            )


def calls_about(mixer: MixerHistory, author: str) -> Iterator[Call]:
    """Yield the calls about one author, for `wrong_answer`. Refused changes have no effect, and are left out."""
    changes = (change for change in mixer.changes if change.author == author and change.result is not Result.FAIL)
    return heapq.merge(map(_as_call, changes), _lists(mixer, author), key=lambda call: call.invoked_ns)


def _as_call(change: Change) -> Call:
    if change.result is Result.UNKNOWN:
        return Call("a change without an answer", change.invoked_ns, 0, None, change.follows)
    word = "follow" if change.follows else "unfollow"
    name = f"a {word} was answered with {'done' if change.changed else 'unchanged'!r}"
    return Call(name, change.invoked_ns, change.answered_ns, change.follows != change.changed, change.follows)


def _lists(mixer: MixerHistory, author: str) -> Iterator[Call]:
    for listing in mixer.listings:
        follows = author in listing.follows
        name = f"{listing.master} listed {author} as {'followed' if follows else 'not followed'}"
        yield Call(name, listing.invoked_ns, listing.answered_ns, follows, None)


class _Follow:
    """Whether a mixer follows one author, along the log. `last`: the last change before the newest post."""

    def __init__(self, mixer: MixerHistory, author: str) -> None:
        self.last: Change | None = None
        self._changes = _by_position(mixer, author)
        self._next = next(self._changes, None)
        unknown_ns = [one.invoked_ns for one in mixer.changes if one.author == author and one.result is Result.UNKNOWN]
        if not mixer.ended:
            unknown_ns.append(max((change.invoked_ns for change in mixer.changes), default=0))
        self._certain_until_ns = min(unknown_ns, default=None)

    def allows(self, post: StoredPost) -> bool | None:
        """Return None if that is unknown."""
        while self._next and self._next.position < post.position:
            self.last, self._next = self._next, next(self._changes, None)
        if self.last and self.last.position > post.position:
            return None  # a post that every timeline lacks is checked last
        until_ns = self._certain_until_ns
        if until_ns is not None and not (post.write.result is Result.OK and post.write.answered_ns < until_ns):
            return None
        return self.last is not None and self.last.follows


class MixerTimeline(Timeline):
    """A timeline of a mixer: the one that was open during the traffic, or the one that was read afterwards."""

    def __init__(self, mixer: MixerHistory, history: ReceiverHistory, findings: Findings) -> None:
        self._mixer = mixer
        self._follows = {author: _Follow(mixer, author) for author in {change.author for change in mixer.changes}}
        super().__init__(history, self._follows, findings)

    def is_due(self, post: StoredPost) -> bool | None:
        if follow := self._follows.get(post.author):
            return follow.allows(post)
        return False if self._mixer.ended else None

    def describe(self, post: StoredPost, is_received: bool) -> str:
        so, did = ("does not follow", "received") if is_received else ("follows", "did not receive")
        follow = self._follows.get(post.author)
        since = f" since position {follow.last.position}" if follow and follow.last else ""
        timeline = "open timeline" if self.history.live else "stored timeline"
        return f"{self._mixer.user} {so} {post.author}{since}, and its {timeline} {did} the post at {post.position}"


def _by_position(mixer: MixerHistory, author: str) -> Iterator[Change]:
    """Yield the changes that took effect. Only calls that overlap in time can have another order in the log."""
    overlapping: list[tuple[int, int, Change]] = []  # a heap
    for n, change in enumerate(one for one in mixer.changes if one.author == author and one.changed):
        while overlapping and overlapping[0][2].answered_ns < change.invoked_ns:
            yield heapq.heappop(overlapping)[2]
        heapq.heappush(overlapping, (change.position, n, change))
    yield from (change for *_, change in sorted(overlapping))
