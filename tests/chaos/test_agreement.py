"""Masters must agree with each other, and must store the posts of course clients."""

import dataclasses

from chaos.checks.verdict import Verdict, Word, check_run
from chaos.history import CourseHistory, CourseTimeline, Delivery, Histories, Result, text_of
from chaos.plan import Plan
from chaos.record import Leader, RunRecord, StateDigest
from tests.chaos.making import MS, PLAN, READERS, RECORD, RUN, SEEN, WRITERS, S, with_deliveries

DOOR = "10.0.0.1:3010"
TYPED = tuple(text_of(RUN, "c", n) for n in range(1, 6))


def changed(**fields: object) -> RunRecord:
    return dataclasses.replace(RECORD, **fields)  # type: ignore[arg-type]


def test_two_leaders_in_one_term_fail() -> None:
    leaders = (Leader(4, 1, 1), Leader(5, 2, 2), Leader(5, 3, 3))
    verdict = check_run(PLAN, changed(leaders=leaders), SEEN)
    assert verdict.word is Word.FAIL
    assert verdict.reasons == ("term 5 has 2 leaders: the nodes 2, 3",)


def test_different_states_at_one_place_in_the_log_fail() -> None:
    digests = (StateDigest("h1", 9, "abc"), StateDigest("h2", 9, "abd"))
    verdict = check_run(PLAN, changed(digests=digests, masters=("h1", "h2"), reread=("h1", "h2")), SEEN)
    assert verdict.reasons == ("at log entry 9 the masters hold different states: h1 / h2",)


def test_states_at_different_places_say_nothing() -> None:
    digests = (StateDigest("h1", 9, "abc"), StateDigest("h2", 10, "abd"))
    verdict = check_run(PLAN, changed(digests=digests, masters=("h1", "h2"), reread=("h1", "h2")), SEEN)
    assert verdict.word is Word.NO_VERDICT


def test_clients_that_waited_for_too_long_exceed_the_budget_of_that_kind() -> None:
    plan = Plan(1, 1.0, PLAN.steps, {"kill": 4.0})
    verdict = check_run(plan, RECORD, SEEN)
    assert verdict.word is Word.TOO_SLOW
    assert verdict.reasons[0] == "window 1, kill of available: clients waited for 5 ms, the budget is 4 ms"
    slow = changed(faults=tuple(dataclasses.replace(fault, bare_ms=3) for fault in RECORD.faults))
    assert check_run(plan, slow, SEEN).word is Word.PASS  # the machine made everybody wait
    assert check_run(Plan(1, 1.0, PLAN.steps, {"kill": 5.0, "pause": 1.0}), RECORD, SEEN).word is Word.PASS


def check_typing(stored: tuple[int, ...], thrown_out_ns: int = 0, healed_ns: int = 0) -> Verdict:
    """Of a client that typed five posts, of which these are stored; its router is on h1, which is hit at 300 ms."""
    faults = (dataclasses.replace(RECORD.faults[0], healed_ns=healed_ns), RECORD.faults[1])
    got = [Delivery(1, (1 << 30) + n, "c", TYPED[n - 1]) for n in stored]
    readers = tuple(with_deliveries(reader, [*reader.deliveries, *got]) for reader in READERS)
    client = CourseHistory("course-1", "c", (CourseTimeline(DOOR, TYPED, thrown_out_ns),), ended=True)
    return check_run(PLAN, changed(doors={DOOR: "h1"}, faults=faults), Histories(WRITERS, readers, courses=(client,)))


def test_what_is_typed_into_an_open_timeline_is_stored() -> None:
    assert check_typing(stored=(1, 2, 3, 4, 5)).word is Word.PASS
    verdict = check_typing(stored=(1, 2, 3, 4))
    assert verdict.word is Word.FAIL
    assert verdict.reasons[0].startswith("1 post was lost for a course client, the first is r/c/5")


def test_only_the_end_of_a_timeline_may_go_down_with_its_router() -> None:
    verdict = check_typing(stored=(1, 2, 3), thrown_out_ns=310 * MS)
    assert (verdict.word, verdict.course.lost_with_router) == (Word.PASS, 2)
    assert check_typing(stored=(1, 3), thrown_out_ns=310 * MS).word is Word.FAIL
    assert check_typing(stored=(1, 2, 3), thrown_out_ns=S).word is Word.FAIL  # nothing had hit its router


def test_that_a_host_was_silent_for_a_while_is_heard_late() -> None:
    """From 300 ms to 700: until 1100 a client may find out that its router has died, though all was well at 900."""
    assert check_typing(stored=(1, 2, 3), thrown_out_ns=1100 * MS, healed_ns=700 * MS).word is Word.PASS
    assert check_typing(stored=(1, 2, 3), thrown_out_ns=1101 * MS, healed_ns=700 * MS).word is Word.FAIL


def test_what_is_typed_is_never_doubled() -> None:
    assert check_typing(stored=(1, 2, 2, 3, 4, 5)).word is Word.FAIL


def test_a_client_without_a_record_gives_no_verdict() -> None:
    verdict = check_run(PLAN, changed(clients=("writer-0", "mixer-1")), SEEN)
    assert verdict.reasons == ("there is no record of mixer-1",)


def test_a_client_of_the_course_that_typed_nothing_gives_no_verdict() -> None:
    silent = CourseHistory("course-1", "c", (CourseTimeline(DOOR, ()),), ended=True)
    verdict = check_run(PLAN, RECORD, Histories(WRITERS, READERS, courses=(silent,)))
    assert (verdict.word, verdict.reasons) == (Word.NO_VERDICT, ("course-1 typed nothing",))


def test_a_refused_post_of_a_writer_is_no_loss() -> None:
    writes = tuple(dataclasses.replace(w, result=Result.FAIL) if w.number == 3 else w for w in WRITERS[0].writes)
    writers = (dataclasses.replace(WRITERS[0], writes=writes), WRITERS[1])
    readers = tuple(with_deliveries(r, [d for d in r.deliveries if d.text != writes[2].text]) for r in READERS)
    assert check_run(PLAN, RECORD, Histories(writers, readers)).word is Word.PASS
