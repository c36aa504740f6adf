"""Checks that follows are linearizable, and that timelines contain exactly the posts that the follows allow.

A timeline must contain a post if the last change of the follow before its position was a follow. The clients know all
these positions from acknowledgements, so the check is exact. It ends at the first change with an unknown result.
"""

import heapq
from collections.abc import Iterator, Sequence

from chaos.checks.delivery import Finding
from chaos.checks.linearizable import Call, wrong_answer
from chaos.history import Change, MixerHistory, Result, Write, WriterHistory, number_of

_NEVER_NS = 1 << 62


def check_follows(mixers: Sequence[MixerHistory], writers: Sequence[WriterHistory]) -> tuple[Finding, ...]:
    """Return everything that is wrong with the follows of these users."""
    found: list[Finding] = []
    for mixer in mixers:
        found += _answers(mixer)
        found += _disordered(mixer)
        for writer in writers if mixer.timeline.ended else ():  # the verdict reports an incomplete timeline
            found += _wrong_timeline_posts(mixer, writer)
    return tuple(found)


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
    word = "follow" if change.follows else "unfollow"
    if change.result is Result.UNKNOWN:
        return Call(f"a {word} without an answer", change.invoked_ns, 0, None, change.follows)
    name = f"a {word} was answered with {'done' if change.changed else 'unchanged'!r}"
    return Call(name, change.invoked_ns, change.answered_ns, change.follows != change.changed, change.follows)


def _lists(mixer: MixerHistory, author: str) -> Iterator[Call]:
    for listing in mixer.listings:
        follows = author in listing.follows
        name = f"{listing.master} listed {author} as {'followed' if follows else 'not followed'}"
        yield Call(name, listing.invoked_ns, listing.answered_ns, follows, None)


def _disordered(mixer: MixerHistory) -> Iterator[Finding]:
    """Find posts that are repeated or late in the timeline. `_wrong_timeline_posts` would skip them."""
    newest: dict[str, int] = {}  # by author
    for delivery in mixer.timeline.deliveries:
        if (number := number_of(delivery.text)) > (before := newest.get(delivery.author, 0)):
            newest[delivery.author] = number
        else:
            yield Finding(delivery.text, f"{mixer.user} received it after post {before} of {delivery.author}")


def _wrong_timeline_posts(mixer: MixerHistory, writer: WriterHistory) -> Iterator[Finding]:
    """Walk through the posts of one author, the changes of its follow, and the timeline, all in order."""
    changes = _by_position(mixer, writer.author)
    timeline = (delivery for delivery in mixer.timeline.deliveries if delivery.author == writer.author)
    last, change, delivery = None, next(changes, None), next(timeline, None)
    for write in _certain(mixer, writer):
        while change and change.position < write.position:
            last, change = change, next(changes, None)
        while delivery and number_of(delivery.text) < write.number:
            delivery = next(timeline, None)
        entitled = last is not None and last.follows
        if entitled != (delivery is not None and delivery.text == write.text):
            so, did = ("follows", "did not receive") if entitled else ("does not follow", "received")
            since = f" since position {last.position}" if last else ""
            yield Finding(
                write.text, f"{mixer.user} {so} {writer.author}{since}, and {did} the post at {write.position}"
            )


def _by_position(mixer: MixerHistory, author: str) -> Iterator[Change]:
    """Yield the changes that took effect. Only calls that overlap in time can have another order in the log."""
    overlapping: list[tuple[int, int, Change]] = []  # a heap
    for n, change in enumerate(one for one in mixer.changes if one.author == author and one.changed):
        while overlapping and overlapping[0][2].answered_ns < change.invoked_ns:
            yield heapq.heappop(overlapping)[2]
        heapq.heappush(overlapping, (change.position, n, change))
    yield from (change for *_, change in sorted(overlapping))


def _certain(mixer: MixerHistory, writer: WriterHistory) -> Iterator[Write]:
    """Yield the posts that were acknowledged before the first change with an unknown result."""
    unknown = (
        change.invoked_ns
        for change in mixer.changes
        if change.author == writer.author and change.result is Result.UNKNOWN
    )
    end_ns = min(unknown, default=_NEVER_NS)
    return (write for write in writer.acknowledged if write.answered_ns < end_ns)
