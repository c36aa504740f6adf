"""A run passes only if it saw everything that it had to see."""

import dataclasses
from collections.abc import Callable

import pytest

from chaos.checks.verdict import Word, check_run
from chaos.history import Change, Histories, MixerHistory, ReaderHistory, Result, VisitorHistory, Write
from chaos.plan import Plan
from chaos.record import RunRecord, WindowRecord
from tests.chaos.making import MS, PLAN, READERS, RECORD, SEEN, WRITERS, S, with_deliveries


def changed(**fields: object) -> RunRecord:
    return dataclasses.replace(RECORD, **fields)  # type: ignore[arg-type]


def test_a_good_run_passes_without_a_reason() -> None:
    verdict = check_run(PLAN, RECORD, SEEN)
    assert (verdict.word, verdict.reasons) == (Word.PASS, ())
    assert [checked.fault.target for checked in verdict.faults] == ["available", "slave"]


def test_a_lost_post_fails() -> None:
    readers = (with_deliveries(READERS[0], list(READERS[0].deliveries[1:])), *READERS[1:])
    verdict = check_run(PLAN, RECORD, Histories(WRITERS, readers))
    assert verdict.word is Word.FAIL
    assert verdict.reasons[0].startswith("1 post was lost, the first is r/w0/1: ")


def test_a_process_that_did_not_come_back_fails() -> None:
    gone = dataclasses.replace(RECORD.faults[0], recovered_ns=0, problem="after 30 s: the master of h1 is not back")
    verdict = check_run(PLAN, changed(faults=(gone, RECORD.faults[1])), SEEN)
    assert verdict.word is Word.FAIL
    assert "the master of h1 is not back" in verdict.reasons[0]


def test_a_failure_outweighs_what_was_not_seen() -> None:
    readers = (with_deliveries(READERS[0], list(READERS[0].deliveries[1:])), *READERS[1:])
    assert check_run(PLAN, changed(finished=False), Histories(WRITERS, readers)).word is Word.FAIL


@pytest.mark.parametrize(
    ("record", "reason"),
    [
        (changed(faults=RECORD.faults[:1]), "1 of 2 windows did not happen"),
        (changed(faults=(dataclasses.replace(RECORD.faults[0], asked_ns=0, problem="nobody leads"), RECORD.faults[1])),
         "window 1: kill of available was not injected: nobody leads"),
        (changed(faults=(dataclasses.replace(RECORD.faults[0], recovered_ns=0), RECORD.faults[1])),
         "window 1: the run ended before available on h1 had recovered"),
        (changed(reread=()), "the timeline was not read again on h1"),
        (changed(finished=False), "the runner did not finish"),
        (changed(problems=("it was interrupted",)), "it was interrupted"),
    ],
)  # fmt: skip
def test_what_was_not_seen_is_not_judged(record: RunRecord, reason: str) -> None:
    verdict = check_run(PLAN, record, SEEN)
    assert verdict.word is Word.NO_VERDICT
    assert reason in verdict.reasons


def only(acknowledged: Callable[[Write], bool]) -> Histories:
    """What clients would have seen if there had been no other posts."""
    writers = tuple(dataclasses.replace(w, writes=tuple(filter(acknowledged, w.writes))) for w in WRITERS)
    texts = {write.text for writer in writers for write in writer.writes}
    return Histories(writers, tuple(with_deliveries(r, [d for d in r.deliveries if d.text in texts]) for r in READERS))


def test_a_window_with_hardly_a_post_gives_no_verdict() -> None:
    verdict = check_run(PLAN, RECORD, only(lambda write: write.number % 100 == 0))
    assert verdict.word is Word.NO_VERDICT
    assert "window 2: only 4 acknowledged posts, at least 5 are needed" in verdict.reasons


def test_posts_are_expected_only_while_the_service_could_take_them_and_as_fast_as_the_machine_is() -> None:
    down = only(lambda write: not 300 * MS < write.answered_ns <= 900 * MS)
    assert check_run(PLAN, RECORD, down).word is Word.PASS
    slow = only(lambda write: write.number % 100 == 0)
    assert (
        check_run(
            PLAN, changed(faults=tuple(dataclasses.replace(fault, pace=0.2) for fault in RECORD.faults)), slow
        ).word
        is Word.PASS
    )


def test_a_service_that_lets_nobody_read_or_come_in_any_more_does_not_pass() -> None:
    """Writers and followers that are in may go on all the same."""
    record = changed(windows=(WindowRecord(1, 1, 6 * S), WindowRecord(2, 6 * S, 12 * S)), faults=RECORD.faults[:1])
    arrivals = ((1 * S, 1 * S + MS), (7 * S, 0))
    seen = dataclasses.replace(SEEN, visitors=(VisitorHistory("visitor-1", (2 * S, 3 * S), arrivals, ended=True),))
    reasons = check_run(PLAN, record, seen).reasons
    assert [reason for reason in reasons if "read" in reason or "client" in reason] == [
        "window 2: visitor-1 had no answer to any read",
        "window 2: no new client could log in",
    ]


def test_a_client_that_cannot_change_follows_gives_no_verdict() -> None:
    record = changed(windows=(WindowRecord(1, 1, 6 * S), WindowRecord(2, 6 * S, 12 * S)))
    changes = (Change("a", True, 1 * S, 2 * S, Result.OK, True, 1), Change("a", False, 7 * S, 8 * S, Result.FAIL))
    mixer = MixerHistory("mixer-1", "m", changes, (), True, ReaderHistory("mixed-1", (), True, live=False))
    reasons = check_run(PLAN, record, dataclasses.replace(SEEN, mixers=(mixer,))).reasons
    assert [reason for reason in reasons if "window" in reason and "mixer" in reason] == [
        "window 2: mixer-1 could not change any follow"
    ]


def test_a_client_whose_record_ends_early_gives_no_verdict() -> None:
    writers = (dataclasses.replace(WRITERS[0], ended=False), WRITERS[1])
    verdict = check_run(PLAN, RECORD, Histories(writers, READERS))
    assert verdict.reasons == ("the record of writer-0 ends early",)
    assert verdict.word is Word.NO_VERDICT


def test_nothing_at_all_gives_no_verdict() -> None:
    assert check_run(Plan(1, 1.0, ()), RunRecord(), Histories()).word is Word.NO_VERDICT
