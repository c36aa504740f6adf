"""Histories of a few posts, for tests of edges. `a1` is the first post of the author a, and `a1@10` adds a position."""

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from chaos.checks.delivery import Delivered
from chaos.checks.timelines import Finding
from chaos.records.history import Delivery, ReceiverHistory, Result, Write, WriterHistory


def text(post: str) -> str:
    return f"r/{post[0]}/{post[1:]}"


def writer(posts: str, ended: bool = True, **times_ns: tuple[int, int]) -> WriterHistory:
    """`a1@10` is acknowledged, `a1?` has no answer, and `a1!` is refused. Without `times_ns`, all writes overlap."""
    writes = []
    for post, mark, position in re.findall(r"(\w+)([@?!])(\d*)", posts):
        result = {"@": Result.OK, "?": Result.UNKNOWN, "!": Result.FAIL}[mark]
        writes.append(Write(text(post), int(post[1:]), *times_ns.get(post, (1, 2)), result, int(position or 0)))
    return WriterHistory(f"writer-{posts[0]}", posts[0], writes, ended)


def reader(posts: str, name: str = "ann", **fields: Any) -> ReceiverHistory:
    """Return a follower that has received these posts, and has ended as asked."""
    pairs = (post.split("@") for post in posts.split())
    deliveries = [Delivery(1, int(position), post[0], text(post)) for post, position in pairs]
    return replace(ReceiverHistory(name, deliveries, ended=True), **fields)


def words(sentence: str) -> set[str]:
    """Return the words of a sentence, with the text of each post in its short form."""
    return set(re.findall(r"\w+(?:[-:.]\w+)*", re.sub(r"\br/(\w)/(\d+)", r"\1\2", sentence)))


def assert_sentences(sentences: Sequence[str], *expected: str) -> None:
    """Each sentence must have all its expected words, in any order."""
    assert len(sentences) == len(expected), sentences
    for sentence, evidence in zip(sentences, expected, strict=True):
        assert set(evidence.split()) <= words(sentence), sentence


def assert_findings(findings: Sequence[Finding], *expected: str) -> None:
    """Each expected finding is a post, and then words that its sentence must have: `a1 ann 10`."""
    parts = [one.partition(" ") for one in expected]
    assert [finding.text for finding in findings] == [text(post) for post, _, _ in parts], findings
    assert_sentences([finding.sentence for finding in findings], *(evidence for _, _, evidence in parts))


def assert_wrong(found: Delivered, expected: str) -> None:
    """Each expected finding starts with its kind: `lost a1 ann 10; invented b1`."""
    parts = [part.split(maxsplit=1) for part in expected.split(";") if part]
    kinds = {
        "lost": found.lost,
        "duplicated": found.duplicated,
        "disordered": found.disordered,
        "invented": found.invented,
    }
    assert {kind for kind, findings in kinds.items() if findings} == {kind for kind, _ in parts}, found
    for kind, findings in kinds.items():
        assert_findings(findings, *(rest for of_kind, rest in parts if of_kind == kind))
