"""Compares one timeline with the stored posts, which delivery.py passes to it one by one.

A timeline must equal a contiguous part of the stored posts of its authors. Each kind of client only states which part:

    client          begins                           must reach, if its history is complete
    follower        with the first post              the last acknowledged post
    of the crowd    with the first post              the last acknowledged post
    full read       with the first post              the last post that was acknowledged or delivered
    old read        with the first post              no post, because its master may exit
    mixer           at each follow (follows.py)      the next unfollow
    course client   with a backlog                   the last post, unless a fault of its router disconnected it
"""

from collections.abc import Container
from dataclasses import dataclass, field
from enum import Enum, auto

from chaos.records.history import ReceiverHistory, Result, Write


@dataclass(frozen=True, slots=True)
class Finding:
    """A wrong post, with a sentence that says what is wrong."""

    text: str
    sentence: str

    def __str__(self) -> str:
        return f"{self.text.rstrip()}: {self.sentence}"  # the post of a course client can have a line end


class Wrong(Enum):
    LOST = auto()
    DUPLICATED = auto()
    DISORDERED = auto()
    INVENTED = auto()  # refused, never written, or not meant for this client


@dataclass(slots=True)
class Findings:
    """Collects findings. Each post gets at most one of each kind."""

    _sentences: dict[tuple[Wrong, str], str] = field(default_factory=dict)

    def add(self, kind: Wrong, text: str, sentence: str) -> None:
        self._sentences.setdefault((kind, text), sentence)

    def of(self, *kinds: Wrong) -> tuple[Finding, ...]:
        return tuple(Finding(text, sentence) for (kind, text), sentence in self._sentences.items() if kind in kinds)


@dataclass(slots=True)  # not frozen, like Write
class StoredPost:
    position: int
    author: str
    write: Write
    is_expired: bool  # a retention limit has deleted it, so any timeline may lack it
    is_delivered: bool = False  # to a live client of the library


class Timeline:
    """A cursor in the deliveries of one timeline. `head`: the next delivery; None after the last one."""

    def __init__(self, history: ReceiverHistory, authors: Container[str], findings: Findings) -> None:
        self.history = history
        self.findings = findings
        self.missing: dict[str, str] = {}  # sentences, by the text of posts that are lost unless they arrive late
        self.reached = 0  # the highest position before `head`
        self._authors = authors
        self._unread = iter(history.deliveries)
        self.head = next(self._unread, None)

    def is_due(self, post: StoredPost) -> bool | None:
        """Check whether the post belongs in this timeline; None: both are right."""
        return post.author in self._authors

    def must_reach(self, post: StoredPost) -> bool:
        """Check whether it is wrong for this timeline to end before the post."""
        is_certain = post.write.result is Result.OK or (post.is_delivered and not self.history.live)
        return self.history.ended and is_certain

    def describe(self, post: StoredPost, is_received: bool) -> str:
        """Return the sentence for a post that it has wrongly received, or wrongly lacks."""
        if is_received:
            return f"{self.history.name} received it, but does not follow {post.author}"
        known = "acknowledged" if post.write.result is Result.OK else "stored"
        return f"{known} at position {post.position}, and {self.history.name} never received it"

    def expect(self, post: StoredPost, is_received: bool) -> None:
        """Compare with the next stored post. `is_received`: it is `head`."""
        is_due = self.is_due(post)
        if is_received:
            if is_due is False:
                self.findings.add(Wrong.INVENTED, post.write.text, self.describe(post, is_received))
            self.advance()
        elif is_due and not post.is_expired and (self.head or self.reached > post.position or self.must_reach(post)):
            self.missing[post.write.text] = self.describe(post, is_received)

    def advance(self) -> None:
        if self.head and self.head.position > self.reached:
            self.reached = self.head.position
        self.head = next(self._unread, None)

    def reject(self, kind: Wrong, text: str, what: str) -> None:
        """Report `head`, and skip it. If an earlier place lacked this post, it is only out of order."""
        if kind is not Wrong.INVENTED and self.missing.pop(text, ""):
            kind, what = Wrong.DISORDERED, "after a later post"
        self.findings.add(kind, text, f"{self.history.name} received it {what}")
        self.advance()

    def finish(self) -> None:
        for text, sentence in self.missing.items():
            self.findings.add(Wrong.LOST, text, sentence)
