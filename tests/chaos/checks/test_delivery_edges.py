"""Short histories at the edge of each rule for posts, with the evidence that their findings give (short_runs.py)."""

from dataclasses import replace

import pytest

from chaos.checks.delivery import Merge, check_delivery
from chaos.checks.posts import check_posts
from chaos.checks.timelines import Findings, Timeline, Wrong
from chaos.records.history import RECEIPT, CrowdHistory, Delivery, Histories, ReceiverHistory, Write, WriterHistory
from chaos.records.record import RunRecord
from chaos.records.streams import Stream
from tests.chaos.checks.short_runs import assert_findings, assert_wrong, reader, text, writer


@pytest.mark.parametrize(
    ("written", "received", "expected"),
    [
        ("a1@1 a2@2", "a1@1 a2@2", ""),
        ("a1@10 a2@20", "a1@10", "lost a2 ann acknowledged 20"),
        ("a1@10 a2@20 a3@30", "a1@10", "lost a2 20; lost a3 30"),
        ("a1? a2! a3@30", "a3@30", ""),
        ("a1?", "a1@10 a1@20", "duplicated a1 ann 20"),
        ("a1? a2?", "a1@10 a2@20 a1@30", "duplicated a1 ann 30"),
        ("a1@10", "a1@20", "duplicated a1 ann 10 20"),
        ("a1@10 a2@20", "a1@5", "duplicated a1 5 10; lost a2"),
        ("a1!", "a1@10", "invented a1 ann refused"),
        ("a1@10", "a1@10 a2@20", "invented a2 ann a"),
        ("a1@10", "a1@10 a0@20", "invented a0 ann a"),
        ("a1@10", "a1@10 b1@20", "invented b1 ann b"),
        ("a1? a2?", "a1@10 a2@10", "disordered a2 ann 10"),
        ("a1? a2?", "a1@20 a2@10", "disordered a2 ann 10 20"),
        ("a1? a2?", "a2@10 a1@20", "disordered a2 a1"),
        ("a1? a2? a3?", "a1@10 a3@20 a2@30", "disordered a3 a2"),
        ("a1? a2? a3?", "a2@10 a3@20 a1@30", "disordered a3 a1"),
        ("a1@20 a2?", "a2@10", "disordered a2 a1; lost a1"),
        ("a1@10 a2?", "a2@10", "disordered a2 a1; lost a1"),
        ("a1@20 a2? a3?", "a3@10", "disordered a3 a1; lost a1"),
    ],
)
def test_a_finding_names_the_post_the_client_and_the_positions(written: str, received: str, expected: str) -> None:
    assert_wrong(check_delivery([writer(written)], [reader(received)]), expected)


@pytest.mark.parametrize(
    ("ann", "bob", "expected"),
    [
        (reader("a2@20"), reader("a1@10 a2@20", "bob"), "lost a1 ann stored 10"),
        (reader("a2@20 a1@10"), reader("a1@10 a2@20", "bob"), "disordered a1 ann later"),
        (reader("a1@10"), reader("a1@11", "bob"), "disordered a1 bob"),
        (reader("a1@10", live=False), reader("a1@10 a2@20", "bob"), "lost a2 ann 20"),
        (reader("a1@10", live=False), reader("a1@10 a2@20", "bob", live=False), ""),  # stored between the reads
        (reader("a1@10"), reader("a1@10 a2@20", "bob"), ""),
    ],
)
def test_timelines_agree_on_posts_without_an_answer(ann: ReceiverHistory, bob: ReceiverHistory, expected: str) -> None:
    assert_wrong(check_delivery([writer("a1? a2?")], [ann, bob]), expected)


@pytest.mark.parametrize(
    ("received", "expected"),
    [
        ("", ""),
        ("a1@1", ""),
        ("a1@1 b1@3", "lost a2 ann 2"),
        ("b1@3 a1@1", "disordered a1; lost a2"),
        ("a1@1 b2@2", ""),  # with a2 at the same position, it has not passed that post
    ],
)
def test_an_interrupted_client_must_have_each_post_before_the_highest_position_that_it_has_reached(
    received: str, expected: str
) -> None:
    writers = [writer("a1@1 a2@2"), writer("b1? b2?")]
    assert_wrong(check_delivery(writers, [reader(received, ended=False)]), expected)


@pytest.mark.parametrize(
    ("received", "expected"),
    [("a2@20 a3@30", ""), ("a3@30", "lost a2")],
)
@pytest.mark.parametrize("others", [[], [reader("a1@10 a2@20 a3@30", "bob")]])
def test_only_posts_before_the_retention_limit_may_be_missing(
    received: str, expected: str, others: list[ReceiverHistory]
) -> None:
    assert_wrong(check_delivery([writer("a1@10 a2@20 a3@30")], [reader(received, kept_from=20), *others]), expected)


@pytest.mark.parametrize(
    ("received", "expected"),
    [("a1@10 a3@20 a2@30", ""), ("a1@10 a2@20 a2@30", "duplicated a2"), ("a2@20", "lost a1")],
)
def test_a_writer_that_crashed_may_have_written_further_posts_in_any_order(received: str, expected: str) -> None:
    assert_wrong(check_delivery([writer("a1@10", ended=False)], [reader(received)]), expected)


@pytest.mark.parametrize("ended", [False, True])
@pytest.mark.parametrize(
    ("wrong", "after"), [("r/a/01", ""), ("x/a/1", ""), ("r/b/1", "a1@10"), ("r/b/1", "a1@10 a2@15")]
)
def test_another_text_with_the_number_of_a_post_is_invented(wrong: str, after: str, ended: bool) -> None:
    ann = reader(after, ended=False)
    ann = replace(ann, deliveries=[*ann.deliveries, Delivery(1, 20, "a", wrong)])
    found = check_delivery([writer("a1? a2?", ended)], [ann])
    assert [finding.text for finding in found.invented] == [wrong]


def test_a_missing_post_that_arrives_under_another_name_is_lost_and_invented() -> None:
    ann = replace(reader(""), deliveries=[Delivery(1, 10, "b", text("a1"))])
    assert_wrong(check_delivery([writer("a1@10")], [reader("a1@10", "bob"), ann]), "lost a1 ann; invented a1 ann b")


def test_a_post_of_an_author_whom_the_client_does_not_follow_is_invented() -> None:
    found = Findings()
    merge = Merge([writer("a1@10")], [Timeline(reader("a1@10"), (), found)], found)
    assert [post.position for post in merge.posts()] == [10]
    assert_wrong(merge.finish(has_full_read=False), "invented a1 ann a")


@pytest.mark.parametrize(
    ("writers", "expected"),
    [
        ([writer("a1@20", a1=(1, 2)), writer("b1@10", b1=(3, 4))], ["b1 10 a1"]),
        ([writer("b1@10", b1=(3, 4)), writer("a1@20", a1=(1, 2))], ["b1 10 a1"]),
        ([writer("a1@20", a1=(1, 3)), writer("b1@10", b1=(3, 4))], []),
        ([writer("a1@20", a1=(1, 2)), writer("b1@20", b1=(3, 4))], []),
        ([writer("a1@30", a1=(1, 2)), writer("b1@10 b2@20", b1=(1, 3), b2=(4, 5))], ["b2 20 a1"]),
    ],
)
def test_a_post_is_stored_after_each_post_that_was_acknowledged_before_it_was_sent(
    writers: list[WriterHistory], expected: list[str]
) -> None:
    assert_findings(check_delivery(writers, []).disordered, *expected)


@pytest.mark.parametrize(("has_full_read", "unstored"), [(True, {text("a2")}), (False, set())])
def test_only_a_full_read_shows_that_a_post_without_an_answer_is_unstored(
    has_full_read: bool, unstored: set[str]
) -> None:
    assert Merge([writer("a1! a2?")], [], Findings()).finish(has_full_read).unstored == unstored
    assert not check_delivery([writer("a1?")], [reader("")]).unstored


def test_a_post_of_an_author_who_wrote_nothing_is_invented() -> None:
    assert_wrong(check_delivery([replace(writer("a1?"), writes=())], [reader("a1@10")]), "invented a1")


def test_a_full_read_may_lack_a_post_without_an_answer_that_no_follower_has_received() -> None:
    readers = [reader(""), reader("", "bob", live=False), reader("a1@10", "eve", live=False)]
    assert not check_delivery([writer("a1?")], readers).wrong


def test_a_post_that_a_crashed_writer_did_not_record_has_no_time_and_belongs_to_no_stream() -> None:
    crashed = replace(writer("a1?", ended=False), writes=[Write(text("a1"), 1, 1, stream=2)])
    found = Findings()
    post, _ = Merge([crashed], [Timeline(reader("a2@10 a1@20"), {"a"}, found)], found).posts()
    assert (post.write.text, post.write.number, post.write.invoked_ns) == (text("a2"), 2, 0)
    assert found.of(*Wrong) == ()


def test_writes_are_read_only_as_far_as_the_timelines_have_come() -> None:
    author, found = writer("a1@10 a2@20 a3@30"), Findings()
    unread = iter(author.writes)
    timeline = Timeline(reader("a1@10 a2@20 a3@30"), {"a"}, found)
    next(Merge([replace(author, writes=Stream(lambda: unread))], [timeline], found).posts())
    assert [write.number for write in unread] == [2, 3]


def test_a_client_of_the_crowd_must_receive_the_posts_of_its_author_and_no_others() -> None:
    receipts = [RECEIPT.pack(0, 0, 1) + RECEIPT.pack(0, 1, 1)]
    crowd = CrowdHistory("crowd-1", 1, 0, 0, reader("b1@10 a1@20").deliveries, receipts, 2, ended=True)
    seen = Histories((writer("a1@20"),), crowd=(crowd,), crowd_authors=(writer("b1@10 b2@30"),))
    assert_wrong(check_posts(RunRecord(), seen).delivered, "lost b2 crowd-1; invented a1 crowd-1")
