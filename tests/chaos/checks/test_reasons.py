"""Each kind of failure gives a reason with its evidence, and has its own field in the verdict."""

from dataclasses import replace

from chaos.checks.timelines import Finding
from chaos.checks.verdict import Verdict, Word, check_run
from chaos.records.history import Change, Histories, MixerHistory, PageRead, Result, StoppedFollowerHistory
from chaos.records.plan import Plan
from chaos.records.record import FaultRecord, Leader, ProcessEnd, RunRecord, StateDigest
from tests.chaos.checks.short_runs import assert_findings, assert_sentences, reader, writer

POSTS = "a1@10 a2@20 a3@30 a4@40 a5@50"
RECORD = RunRecord(run="r", finished=True)
SEEN = Histories((writer(POSTS, **{f"a{n}": (5, 6) for n in range(1, 6)}),), (reader(POSTS, live=False),))


def failed(record: RunRecord = RECORD, seen: Histories = SEEN) -> Verdict:
    verdict = check_run(Plan(1, 1.0, ()), record, seen)
    assert verdict.word is Word.FAIL
    return verdict


def test_the_words_are_those_that_programs_read() -> None:
    assert list(Word) == ["pass", "fail", "too slow", "no verdict"]


def test_wrong_posts_are_counted_and_the_first_is_named() -> None:
    verdict = failed(seen=replace(SEEN, receivers=(reader("a1@10 a2@20 a3@30"),)))
    assert_sentences(verdict.reasons[:1], "2 posts lost a4 ann 40")
    assert_findings(verdict.delivered.lost, "a4", "a5")


def test_wrong_follows_are_counted_and_only_the_first_is_named() -> None:
    changes = [Change("a", True, 1, 2, Result.OK, True, 35)]
    mixer = MixerHistory("mixer-1", "m", changes, (), True, reader("", live=False))
    verdict = failed(seen=replace(SEEN, mixers=(mixer,)))
    assert_sentences([reason for reason in verdict.reasons if "wrong" in reason], "2 a4 m 40")
    assert_findings(verdict.follows, "a4", "a5")


def test_stale_pages_are_counted_and_only_the_first_is_named() -> None:
    pages = [PageRead(f"h{newest}", 3, f"r/ann/{newest}") for newest in (4, 3, 2, 1)]
    verdict = failed(seen=replace(SEEN, writers=(replace(SEEN.writers[0], pages=pages),)))
    assert_sentences([reason for reason in verdict.reasons if "stale" in reason], "2 h2 3")
    assert_sentences(verdict.stale_pages, "h2 3", "h1 3")


def test_the_first_three_wrong_posts_of_a_stopped_follower_are_named() -> None:
    stopped = StoppedFollowerHistory("stopped-1", "a", "h1:3010", 1, 5, (5,), 0, ended=True)
    verdict = failed(seen=replace(SEEN, stopped_followers=(stopped,)))
    assert_sentences(verdict.stopped_followers, "a4 stopped-1", "a3 stopped-1", "a2 stopped-1")
    assert verdict.reasons[:3] == verdict.stopped_followers


def test_each_failure_of_the_cluster_is_named() -> None:
    record = replace(
        RECORD,
        leaders=(Leader(5, 2, 2), Leader(5, 3, 3)),
        digests=(StateDigest("h1", 9, "abc"), StateDigest("h2", 9, "abd")),
        faults=(FaultRecord(7, "kill", "slave", "h3", asked_ns=9, problem="gone"),),
        ends=(ProcessEnd("router", "h4", 41, 5),),
    )
    verdict = failed(record)
    crashed = (crash.sentence for crash in verdict.crashes)
    assert (*verdict.reasons[:2], verdict.reasons[3]) == (*verdict.two_leaders, *verdict.different_states, *crashed)
    assert_sentences(verdict.reasons[:4], "5 2 3", "9 h1 h2", "7 kill slave h3 gone", "router h4 41")


def test_a_finding_is_one_line_although_its_post_has_a_line_end() -> None:
    assert str(Finding("r/c/5\n", "it is lost")) == "r/c/5: it is lost"
