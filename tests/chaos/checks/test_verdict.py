"""A run fails if a guarantee is broken. It passes only if it has tested everything."""

import dataclasses
from collections.abc import Callable

import pytest

from chaos.checks.verdict import Verdict, Word, check_run
from chaos.records.history import (
    Change,
    CourseHistory,
    CourseTimeline,
    Delivery,
    Histories,
    MixerHistory,
    ReceiverHistory,
    Result,
    VisitorHistory,
    Write,
    text_of,
)
from chaos.records.journal import JournalEntry
from chaos.records.plan import Plan
from chaos.records.record import Leader, RunRecord, StateDigest, WindowRecord
from tests.chaos.factories import MS, PLAN, RECEIVERS, RECORD, RUN, SEEN, WRITERS, S, spoil_writer, with_deliveries
from tinysns.domain import events

DOOR = "10.0.0.1:3010"
TYPED = tuple(text_of(RUN, "c", n) for n in range(1, 6))


def changed(**fields: object) -> RunRecord:
    return dataclasses.replace(RECORD, **fields)  # type: ignore[arg-type]


def test_a_good_run_passes_without_a_reason() -> None:
    verdict = check_run(PLAN, RECORD, SEEN)
    assert (verdict.word, verdict.reasons) == (Word.PASS, ())
    assert [checked.fault.target for checked in verdict.faults] == ["leader", "slave"]
    assert verdict.between_faults


def test_a_lost_post_fails() -> None:
    receivers = (with_deliveries(RECEIVERS[0], list(RECEIVERS[0].deliveries[1:])), *RECEIVERS[1:])
    verdict = check_run(PLAN, RECORD, Histories(WRITERS, receivers))
    assert verdict.word is Word.FAIL
    assert verdict.reasons[0].startswith("1 post was lost, the first is r/w0/1: ")


def test_a_process_that_did_not_come_back_fails() -> None:
    gone = dataclasses.replace(RECORD.faults[0], recovered_ns=0, problem="after 30 s: the master of h1 is not back")
    verdict = check_run(PLAN, changed(faults=(gone, RECORD.faults[1])), SEEN)
    assert verdict.word is Word.FAIL
    assert "the master of h1 is not back" in verdict.reasons[0]


def test_a_failure_outweighs_missing_evidence() -> None:
    receivers = (with_deliveries(RECEIVERS[0], list(RECEIVERS[0].deliveries[1:])), *RECEIVERS[1:])
    assert check_run(PLAN, changed(finished=False), Histories(WRITERS, receivers)).word is Word.FAIL


@pytest.mark.parametrize(
    ("record", "reason"),
    [
        (changed(faults=RECORD.faults[:1]), "1 of 2 windows did not happen"),
        (changed(faults=(dataclasses.replace(RECORD.faults[0], asked_ns=0, problem="nobody leads"), RECORD.faults[1])),
         "window 1: kill of leader on h1 was not injected: nobody leads"),
        (changed(faults=(dataclasses.replace(RECORD.faults[0], recovered_ns=0), RECORD.faults[1])),
         "window 1, kill of leader on h1: the run ended before the cluster had recovered"),
        (changed(reread=()), "the timeline was not read again on h1"),
        (changed(finished=False), "the runner did not finish"),
        (changed(problems=("it was interrupted",)), "it was interrupted"),
    ],
)  # fmt: skip
def test_missing_evidence_gives_no_verdict(record: RunRecord, reason: str) -> None:
    verdict = check_run(PLAN, record, SEEN)
    assert verdict.word is Word.NO_VERDICT
    assert reason in verdict.reasons


def only(acknowledged: Callable[[Write], bool]) -> Histories:
    """What clients would have seen if there had been no other posts."""
    writers = tuple(dataclasses.replace(w, writes=tuple(filter(acknowledged, w.writes))) for w in WRITERS)
    texts = {write.text for writer in writers for write in writer.writes}
    return Histories(
        writers, tuple(with_deliveries(r, [d for d in r.deliveries if d.text in texts]) for r in RECEIVERS)
    )


def test_a_window_with_hardly_a_post_gives_no_verdict() -> None:
    verdict = check_run(PLAN, RECORD, only(lambda write: write.number % 100 == 0))
    assert verdict.word is Word.NO_VERDICT
    assert "window 2: only 4 acknowledged posts, at least 10 are needed" in verdict.reasons


def test_fewer_posts_are_expected_during_an_outage_or_on_a_slow_machine() -> None:
    down = only(lambda write: not 300 * MS < write.answered_ns <= 900 * MS)
    assert check_run(PLAN, RECORD, down).word is Word.PASS
    few = only(lambda write: write.number in (60, 61) or write.number >= 199)  # six posts in the first window
    waiting = tuple(spoil_writer(writer, 61, answered_ns=890 * MS) for writer in few.writers)
    words = [check_run(PLAN, RECORD, Histories(writers, few.receivers)).word for writers in (few.writers, waiting)]
    assert words == [Word.NO_VERDICT, Word.PASS]
    slow = only(lambda write: write.number % 100 == 0)
    assert (
        check_run(
            PLAN, changed(faults=tuple(dataclasses.replace(fault, pace=0.2) for fault in RECORD.faults)), slow
        ).word
        is Word.PASS
    )


def test_a_service_that_refuses_all_reads_or_new_clients_does_not_pass() -> None:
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
    mixer = MixerHistory("mixer-1", "m", changes, (), True, ReceiverHistory("mixed-1", (), True, live=False))
    reasons = check_run(PLAN, record, dataclasses.replace(SEEN, mixers=(mixer,))).reasons
    assert [reason for reason in reasons if "window" in reason and "mixer" in reason] == [
        "window 2: mixer-1 could not change any follow"
    ]


def test_a_client_whose_record_ends_early_gives_no_verdict() -> None:
    writers = (dataclasses.replace(WRITERS[0], ended=False), WRITERS[1])
    verdict = check_run(PLAN, RECORD, Histories(writers, RECEIVERS))
    assert verdict.reasons == ("the record of writer-0 ends early",)
    assert verdict.word is Word.NO_VERDICT


def test_a_run_without_records_gives_no_verdict() -> None:
    assert check_run(Plan(1, 1.0, ()), RunRecord(), Histories()).word is Word.NO_VERDICT


def test_two_leaders_in_one_term_fail() -> None:
    leaders = (Leader(4, 1, 1), Leader(5, 2, 2), Leader(5, 3, 3))
    verdict = check_run(PLAN, changed(leaders=leaders), SEEN)
    assert verdict.word is Word.FAIL
    assert verdict.reasons == ("term 5 has 2 leaders: the nodes 2, 3",)


def test_different_states_at_one_index_fail() -> None:
    digests = (StateDigest("h1", 9, "abc"), StateDigest("h2", 9, "abd"))
    verdict = check_run(PLAN, changed(digests=digests, masters=("h1", "h2"), reread=("h1", "h2")), SEEN)
    assert verdict.reasons == ("at log entry 9 the masters hold different states: h1 / h2",)


def test_an_alarm_of_the_masters_fails_although_their_states_are_equal_at_the_end() -> None:
    line = str(events.DataDiffers(table="posts", host="h2"))
    journal = [JournalEntry(1, "h1", "serving"), JournalEntry(2, "h2", *events.read(line))]
    verdict = check_run(PLAN, changed(journal=journal), SEEN)
    assert (verdict.word, verdict.reasons) == (Word.FAIL, ("h2 reported different data in the table posts",))


def test_states_at_different_indexes_are_not_compared() -> None:
    digests = (StateDigest("h1", 9, "abc"), StateDigest("h2", 10, "abd"))
    verdict = check_run(PLAN, changed(digests=digests, masters=("h1", "h2"), reread=("h1", "h2")), SEEN)
    assert verdict.word is Word.NO_VERDICT


def test_clients_that_waited_for_too_long_exceed_the_budget_of_that_kind() -> None:
    plan = Plan(1, 1.0, PLAN.steps, {"kill": 4.0})
    verdict = check_run(plan, RECORD, SEEN)
    assert verdict.word is Word.TOO_SLOW
    assert verdict.reasons[0] == "window 1, kill of leader on h1: a client had a net gap of 5 ms, the budget is 4 ms"
    slow = changed(faults=tuple(dataclasses.replace(fault, baseline_wait_ms=3) for fault in RECORD.faults))
    assert check_run(plan, slow, SEEN).word is Word.PASS  # the machine made everybody wait
    assert check_run(Plan(1, 1.0, PLAN.steps, {"kill": 5.0, "pause": 1.0}), RECORD, SEEN).word is Word.PASS


def test_an_exceeded_budget_outweighs_missing_evidence_but_hides_no_failure() -> None:
    plan = Plan(1, 1.0, PLAN.steps, {"kill": 4.0})
    assert check_run(plan, changed(finished=False), SEEN).word is Word.TOO_SLOW
    assert check_run(plan, changed(leaders=(Leader(5, 2, 2), Leader(5, 3, 3))), SEEN).word is Word.FAIL


def check_typing(
    stored: tuple[int, ...], thrown_out_ns: int = 0, healed_ns: int = 0, fault: str = "kill:router", host: str = "h1"
) -> Verdict:
    """Check a client that typed five posts at `host`, which gets the fault at 300 ms. h1 has the router."""
    kind, target = fault.split(":")
    first = dataclasses.replace(RECORD.faults[0], kind=kind, target=target, host=host, healed_ns=healed_ns)
    got = [Delivery(1, (1 << 30) + n, "c", TYPED[n - 1]) for n in stored]
    receivers = tuple(with_deliveries(receiver, [*receiver.deliveries, *got]) for receiver in RECEIVERS)
    client = CourseHistory("course-1", "c", (CourseTimeline(f"{host}:3010", TYPED, thrown_out_ns),), ended=True)
    record = changed(router_hosts={"h1:3010": "h1", "h2:3010": "h2"}, faults=(first, RECORD.faults[1]))
    return check_run(PLAN, record, Histories(WRITERS, receivers, courses=(client,)))


def test_lines_typed_into_an_open_timeline_must_be_stored() -> None:
    assert check_typing(stored=(1, 2, 3, 4, 5)).word is Word.PASS
    verdict = check_typing(stored=(1, 2, 3, 4))
    assert verdict.word is Word.FAIL
    assert verdict.reasons[0].startswith("1 post was lost for a course client, the first is r/c/5")


def test_only_the_last_posts_of_a_timeline_may_be_lost_with_its_router() -> None:
    verdict = check_typing(stored=(1, 2, 3), thrown_out_ns=310 * MS)
    assert (verdict.word, verdict.course.lost_with_router) == (Word.PASS, 2)
    assert check_typing(stored=(1, 3), thrown_out_ns=310 * MS).word is Word.FAIL
    assert check_typing(stored=(1, 2, 3), thrown_out_ns=S).word is Word.FAIL  # nothing had hit its router


@pytest.mark.parametrize(
    ("fault", "at_router", "at_backup_router"),
    [
        ("kill:leader", Word.FAIL, Word.FAIL),
        ("kill-again:standby", Word.FAIL, Word.FAIL),
        ("pause:leader", Word.FAIL, Word.FAIL),
        ("partition:leader", Word.FAIL, Word.FAIL),
        ("disk-full:leader", Word.FAIL, Word.FAIL),
        ("clock:leader", Word.FAIL, Word.FAIL),
        ("kill:slave", Word.FAIL, Word.PASS),
        ("restart:leader", Word.FAIL, Word.PASS),
        ("memory:leader", Word.FAIL, Word.PASS),
        ("clients:leader", Word.PASS, Word.PASS),
        ("link:leader", Word.PASS, Word.PASS),
        ("power:leader", Word.PASS, Word.PASS),
        ("rolling:leader", Word.PASS, Word.PASS),
    ],
)
def test_lost_posts_are_excused_only_if_the_fault_disconnects_their_router(
    fault: str, at_router: Word, at_backup_router: Word
) -> None:
    words = [check_typing((1, 2, 3), 310 * MS, fault=fault, host=host).word for host in ("h1", "h2")]
    assert words == [at_router, at_backup_router]


def test_a_client_may_notice_a_silent_host_after_the_fault_has_ended() -> None:
    """From 300 ms to 700: until 1100 a client may find out that its router has died, though all was well at 900."""
    assert check_typing(stored=(1, 2, 3), thrown_out_ns=1100 * MS, healed_ns=700 * MS).word is Word.PASS
    assert check_typing(stored=(1, 2, 3), thrown_out_ns=1101 * MS, healed_ns=700 * MS).word is Word.FAIL


def test_a_typed_line_must_not_be_duplicated() -> None:
    assert check_typing(stored=(1, 2, 2, 3, 4, 5)).word is Word.FAIL


def test_a_client_without_a_record_gives_no_verdict() -> None:
    verdict = check_run(PLAN, changed(clients=("writer-0", "mixer-1")), SEEN)
    assert verdict.reasons == ("there is no record of mixer-1",)


def test_a_course_client_that_typed_nothing_gives_no_verdict() -> None:
    silent = CourseHistory("course-1", "c", (CourseTimeline(DOOR, ()),), ended=True)
    verdict = check_run(PLAN, RECORD, Histories(WRITERS, RECEIVERS, courses=(silent,)))
    assert (verdict.word, verdict.reasons) == (Word.NO_VERDICT, ("course-1 typed nothing",))


def test_a_refused_post_of_a_writer_is_no_loss() -> None:
    writes = tuple(dataclasses.replace(w, result=Result.FAIL) if w.number == 3 else w for w in WRITERS[0].writes)
    writers = (dataclasses.replace(WRITERS[0], writes=writes), WRITERS[1])
    receivers = tuple(with_deliveries(r, [d for d in r.deliveries if d.text != writes[2].text]) for r in RECEIVERS)
    assert check_run(PLAN, RECORD, Histories(writers, receivers)).word is Word.PASS


def test_a_master_that_has_stepped_aside_need_not_be_read_but_another_one_must() -> None:
    record = changed(masters=("h1", "h2"))
    assert ["h2" in reason for reason in check_run(PLAN, record, SEEN).reasons] == [True, False]  # and its state
    assert check_run(PLAN, dataclasses.replace(record, slow_hosts=("h2",)), SEEN).word is Word.PASS
    assert check_run(PLAN, changed(slow_hosts=("h1",), reread=()), SEEN).word is Word.NO_VERDICT
