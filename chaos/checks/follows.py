"""Checks that follows are linearizable, and that timelines contain exactly the posts that the follows allow.

A timeline must contain a post if the last change of the follow before its position was a follow. The clients know all
these positions from acknowledgements, so the check is exact. It ends at the first change with an unknown result.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence

from chaos.checks.delivery import Finding
from chaos.checks.linearizable import Call, wrong_answer
from chaos.history import MixerHistory, Result, Write, WriterHistory

_NEVER_NS = 1 << 62


def check_follows(mixers: Sequence[MixerHistory], writers: Sequence[WriterHistory]) -> tuple[Finding, ...]:
    """Return everything that is wrong with the follows of these users."""
    return tuple(finding for mixer in mixers for finding in (*_answers(mixer), *_wrong_timeline_posts(mixer, writers)))


def _answers(mixer: MixerHistory) -> Iterator[Finding]:
    for author in dict.fromkeys(change.author for change in mixer.changes):
        call = wrong_answer(calls_about(mixer, author))
        if call is not None:
            yield Finding(
                f"{mixer.user} and {author}", f"{call.name}, which contradicts every order of the earlier calls"
            )


def calls_about(mixer: MixerHistory, author: str) -> list[Call]:
    """Return the calls about one author, for `wrong_answer`. Refused changes have no effect, and are left out."""
    calls = []
    for change in mixer.changes:
        if change.author != author or change.result is Result.FAIL:
            continue
        word = "follow" if change.follows else "unfollow"
        if change.result is Result.UNKNOWN:
            calls.append(Call(f"a {word} without an answer", change.invoked_ns, 0, None, change.follows))
        else:
            needs = change.follows != change.changed
            name = f"a {word} was answered with {'done' if change.changed else 'unchanged'!r}"
            calls.append(Call(name, change.invoked_ns, change.answered_ns, needs, change.follows))
    for listing in mixer.listings:
        follows = author in listing.follows
        name = f"{listing.master} listed {author} as {'followed' if follows else 'not followed'}"
        calls.append(Call(name, listing.invoked_ns, listing.answered_ns, follows, None))
    return calls


def _wrong_timeline_posts(mixer: MixerHistory, writers: Sequence[WriterHistory]) -> Iterator[Finding]:
    if not mixer.timeline.ended:
        return  # an incomplete timeline proves nothing; the verdict reports it
    received = {delivery.text for delivery in mixer.timeline.deliveries}
    for writer in writers:
        changes = sorted(
            (change for change in mixer.changes if change.author == writer.author and change.changed),
            key=lambda change: change.position,
        )
        for write in _certain(mixer, writer):
            before = bisect_left(changes, write.position, key=lambda change: change.position)
            entitled = before > 0 and changes[before - 1].follows
            if entitled != (write.text in received):
                so = "follows" if entitled else "does not follow"
                since = f" since position {changes[before - 1].position}" if before else ""
                did = "did not receive" if entitled else "received"
                yield Finding(
                    write.text, f"{mixer.user} {so} {writer.author}{since}, and {did} the post at {write.position}"
                )


def _certain(mixer: MixerHistory, writer: WriterHistory) -> Iterator[Write]:
    """Yield the posts that were acknowledged before the first change with an unknown result."""
    unknown = (
        change.invoked_ns
        for change in mixer.changes
        if change.author == writer.author and change.result is Result.UNKNOWN
    )
    end_ns = min(unknown, default=_NEVER_NS)
    return (write for write in writer.acknowledged if write.answered_ns < end_ns)
