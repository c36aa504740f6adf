"""Checks that every reader received each acknowledged post exactly once and in order.

The complete model:

    acknowledged write   every reader receives its post, at the acknowledged position
    unknown write        readers may receive its post or not, but all at the same position
    refused write        no reader receives its post
    any post             a reader receives it at most once, and only if an author wrote it
    order                positions grow at each reader, and each position has the same post for all readers;
                         the posts of one author keep the order in which they were written;
                         a post that was sent after another one was acknowledged has a higher position

If the history of a reader ends early, only the part before its end is checked.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import chain

from chaos.history import ReaderHistory, Result, Write, WriterHistory


@dataclass(frozen=True, slots=True)
class Finding:
    """A wrong post, with a sentence that says what is wrong."""

    text: str
    sentence: str


@dataclass(frozen=True, slots=True)
class Delivered:
    """The result. Each tuple is empty if all posts are right."""

    acknowledged: int
    lost: tuple[Finding, ...]
    duplicated: tuple[Finding, ...]
    disordered: tuple[Finding, ...]
    invented: tuple[Finding, ...]  # received, although refused or never written

    def __add__(self, other: "Delivered") -> "Delivered":
        """Combine the results for different authors."""
        return Delivered(
            self.acknowledged + other.acknowledged,
            self.lost + other.lost,
            self.duplicated + other.duplicated,
            self.disordered + other.disordered,
            self.invented + other.invented,
        )

    @property
    def wrong(self) -> dict[str, tuple[Finding, ...]]:
        """The findings, by a description of their kind. Kinds without findings are left out."""
        kinds = {
            "lost": self.lost,
            "duplicated": self.duplicated,
            "out of order": self.disordered,
            "received although refused or never written": self.invented,
        }
        return {kind: findings for kind, findings in kinds.items() if findings}


def check_delivery(writers: Sequence[WriterHistory], readers: Sequence[ReaderHistory]) -> Delivered:
    """Compare the answers that writers received with the posts that readers received."""
    written = {write.text: write for writer in writers for write in writer.writes}
    sources = {write.text: writer.name for writer in writers for write in writer.writes}
    acknowledged = [write for write in written.values() if write.result is Result.OK]
    return Delivered(
        acknowledged=len(acknowledged),
        lost=_once_per_post(f for reader in readers for f in _lost(reader, acknowledged)),
        duplicated=_once_per_post(chain(_twice(readers), _two_positions(acknowledged, readers))),
        disordered=_once_per_post(
            chain(
                (f for reader in readers for f in _not_growing(reader)),
                _not_as_written(written, sources, readers),
                _against_time(acknowledged),
                _shared_positions(acknowledged, readers),
            )
        ),
        invented=_once_per_post(f for reader in readers for f in _invented(reader, written, writers)),
    )


def _lost(reader: ReaderHistory, acknowledged: Sequence[Write]) -> Iterator[Finding]:
    received = {delivery.text for delivery in reader.deliveries}
    last = max((delivery.position for delivery in reader.deliveries), default=0)
    for write in acknowledged:
        if write.text not in received and (reader.ended or write.position <= last):
            yield Finding(write.text, f"acknowledged at position {write.position}, and {reader.name} never received it")


def _twice(readers: Sequence[ReaderHistory]) -> Iterator[Finding]:
    for reader in readers:
        for text, times in Counter(delivery.text for delivery in reader.deliveries).items():
            if times > 1:
                yield Finding(text, f"{reader.name} received it {times} times")


def _two_positions(acknowledged: Sequence[Write], readers: Sequence[ReaderHistory]) -> Iterator[Finding]:
    """Find writes that took effect twice: readers, or a reader and the writer, know different positions of the post."""
    known = {write.text: (write.position, "its writer received") for write in acknowledged}
    for reader in readers:
        for delivery in reader.deliveries:
            position, who = known.setdefault(delivery.text, (delivery.position, f"{reader.name} received"))
            if position != delivery.position:
                yield Finding(
                    delivery.text, f"{who} position {position}, but {reader.name} received it at {delivery.position}"
                )


def _shared_positions(acknowledged: Sequence[Write], readers: Sequence[ReaderHistory]) -> Iterator[Finding]:
    """Find positions at which readers received different posts."""
    known = {write.position: write.text for write in acknowledged}
    for reader in readers:
        for delivery in reader.deliveries:
            other = known.setdefault(delivery.position, delivery.text)
            if other != delivery.text:
                yield Finding(
                    delivery.text, f"at position {delivery.position} {reader.name} received it instead of {other}"
                )


def _not_growing(reader: ReaderHistory) -> Iterator[Finding]:
    for before, after in zip(reader.deliveries, reader.deliveries[1:], strict=False):
        if after.position < before.position:
            yield Finding(
                after.text, f"{reader.name} received position {after.position} after position {before.position}"
            )


def _not_as_written(
    written: dict[str, Write], sources: dict[str, str], readers: Sequence[ReaderHistory]
) -> Iterator[Finding]:
    """Find posts that do not follow the order in which their author wrote them."""
    places: dict[str, int] = {text: write.position for text, write in written.items() if write.result is Result.OK}
    for reader in readers:
        for delivery in reader.deliveries:
            if delivery.text in written:
                places.setdefault(delivery.text, delivery.position)
    last: dict[str, tuple[int, str]] = {}
    for text, position in sorted(places.items(), key=lambda place: (sources[place[0]], written[place[0]].number)):
        before, before_text = last.get(sources[text], (0, ""))
        if position <= before:
            yield Finding(text, f"is at position {position}, before {before_text}, which its author wrote earlier")
        else:
            last[sources[text]] = position, text


def _against_time(acknowledged: Sequence[Write]) -> Iterator[Finding]:
    """Find posts with a lower position than a post that was acknowledged before they were sent."""
    answered = sorted(acknowledged, key=lambda write: write.answered_ns)
    known, highest = 0, Write("", 0, 0)
    for write in sorted(acknowledged, key=lambda write: write.invoked_ns):
        while answered[known].answered_ns < write.invoked_ns:
            highest = max(highest, answered[known], key=lambda one: one.position)
            known += 1
        if write.position < highest.position:
            yield Finding(
                write.text,
                f"is at position {write.position}, before {highest.text}, which was acknowledged earlier",
            )


def _invented(reader: ReaderHistory, written: dict[str, Write], writers: Sequence[WriterHistory]) -> Iterator[Finding]:
    """Find posts that were received, although they were refused or never written.

    If the history of a writer ends early, unknown posts of this author are allowed.
    """
    authors = {write.text: writer.author for writer in writers for write in writer.writes}
    cut_short = {writer.author for writer in writers if not writer.ended}
    for delivery in reader.deliveries:
        write = written.get(delivery.text)
        if write is None:
            why = "" if delivery.author in cut_short else "no client wrote it"
        elif delivery.author != authors[delivery.text]:
            why = f"under the name of {delivery.author}, who did not write it"
        else:
            why = "the service had refused it" if write.result is Result.FAIL else ""
        if why:
            yield Finding(delivery.text, f"{reader.name} received it: {why}")


def _once_per_post(findings: Iterator[Finding]) -> tuple[Finding, ...]:
    """Keep the first finding about each post: a post that four readers miss is one lost post."""
    first: dict[str, Finding] = {}
    for finding in findings:
        first.setdefault(finding.text, finding)
    return tuple(first.values())
