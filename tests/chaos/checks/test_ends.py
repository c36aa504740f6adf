"""A process may end only during a fault that reaches it, and only as often as that fault explains."""

from dataclasses import replace

import pytest

from chaos.checks.ends import crashes
from chaos.checks.verdict import Word, check_run
from chaos.faults import FAULTS
from chaos.records.journal import LAST_LINES, JournalEntry
from chaos.records.kinds import kind_of
from chaos.records.record import FaultRecord, ProcessEnd, RunRecord
from tests.chaos.checks.short_runs import assert_sentences
from tests.chaos.factories import MS, PLAN, RECORD, SEEN
from tinysns.domain.events import Ended

FAULT = FaultRecord(1, "kill", "leader", "h1", asked_ns=300, recovered_ns=900)
END = ProcessEnd("master", "h1", 41, noticed_ns=500)


def is_crash(fault: FaultRecord, *ends: ProcessEnd) -> bool:
    return bool(crashes(RunRecord(faults=(fault,), ends=ends)))


@pytest.mark.parametrize(
    ("fault", "explained"),
    [
        ("kill:leader", {"master"}),
        ("kill:slave", {"slave"}),
        ("kill:router", {"router"}),
        ("pause:slave", {"slave"}),
        ("restart:standby", {"master", "slave"}),
        ("restart:router", {"router"}),
        ("memory:reader", {"master", "slave"}),
        ("disk-full:standby", {"master"}),
        ("corrupt:reader", {"master"}),
        ("disk-slow:standby", set()),
        ("link:leader", set()),
        ("clock:leader", set()),
        ("power:standby", {"master", "slave", "router"}),
        ("of-a-later-release:standby", {"master", "slave", "router"}),
    ],
)
def test_a_fault_explains_only_the_ends_within_its_reach(fault: str, explained: set[str]) -> None:
    kind, target = fault.split(":")
    record = replace(FAULT, kind=kind, target=target, others="h2")
    for host, wanted in (("h1", explained), ("h2", explained), ("h3", set())):
        ends = (replace(END, noun=noun, host=host) for noun in ("master", "slave", "router"))
        assert {end.noun for end in ends if not is_crash(record, end)} == wanted


def test_each_registered_fault_has_its_kind() -> None:
    assert [kind for kind, _ in FAULTS if not kind_of(kind).description] == []


@pytest.mark.parametrize(("noticed_ns", "wanted"), [(299, True), (300, False), (900, False), (901, True)])
def test_a_fault_explains_no_end_before_it_or_after_the_recovery(noticed_ns: int, wanted: bool) -> None:
    assert is_crash(FAULT, replace(END, noticed_ns=noticed_ns)) == wanted


def test_an_injection_that_failed_explains_ends_only_if_it_was_attempted() -> None:
    failed = replace(FAULT, asked_ns=0, recovered_ns=0)
    assert (is_crash(failed, END), is_crash(replace(failed, tried_ns=300), END)) == (True, False)


def test_a_kill_explains_one_end_and_not_that_of_the_successor() -> None:
    assert not is_crash(FAULT, END)
    assert is_crash(FAULT, END, replace(END, pid=42))
    (crash,) = crashes(RunRecord(faults=(FAULT,), ends=(replace(END, times=2),)))
    assert all(part in crash.sentence for part in ("master of h1", "pid 41", "2 times", "window 1", "only 1"))
    again = replace(FAULT, kind="kill-again")
    assert [is_crash(again, replace(END, times=times)) for times in (4, 5)] == [False, True]


def test_each_fault_and_each_process_has_its_own_count() -> None:
    restart = replace(FAULT, kind="restart", others="h2", recovered_ns=0)
    faults = (restart, replace(restart, window=2, asked_ns=1300))
    ends = (END, replace(END, noun="slave"), replace(END, host="h2"), replace(END, noticed_ns=1500))
    assert crashes(RunRecord(faults=faults, ends=ends)) == ()


@pytest.mark.parametrize(("is_replaced", "how"), [(True, "ended"), (False, "stopped answering")])
def test_a_crash_fails_a_run_that_would_pass(is_replaced: bool, how: str) -> None:
    end = ProcessEnd("router", "h1", 41, 2500 * MS, is_replaced=is_replaced)
    verdict = check_run(PLAN, replace(RECORD, began_ns=1000 * MS, ends=(end,)), SEEN)
    assert verdict.word is Word.FAIL
    assert all(part in verdict.reasons[0] for part in ("router of h1", "pid 41", how, "1.5 s"))


def last_lines(end: ProcessEnd, *journal: JournalEntry) -> tuple[str, ...]:
    (crash,) = crashes(RunRecord(ends=(end,), journal=journal))
    return crash.last_lines


def reported(at_ns: int, pid: int) -> JournalEntry:
    return JournalEntry(at_ns, "h1", f"{pid} has ended", Ended(kind="master", pid=pid), pid=7)


def test_a_crash_has_the_last_lines_of_its_process_and_the_report_of_its_slave() -> None:
    own = [JournalEntry(n, "h1", f"line {n}", pid=41) for n in range(20)]
    others = JournalEntry(30, "h2", "same pid", pid=41), JournalEntry(31, "h1", "successor", pid=42)
    found = last_lines(END, *own, reported(25, 41), *others, JournalEntry(32, "h1", "no pid"))
    assert found == (*(entry.text for entry in own[1 - LAST_LINES :]), "41 has ended")


def test_the_lines_include_those_of_a_successor_that_never_answered() -> None:
    journal = reported(2, 41), JournalEntry(3, "h1", "broken", pid=42), reported(4, 42)
    found = last_lines(END, *journal, reported(END.noticed_ns + 1, 43))
    assert found == ("41 has ended", "broken", "42 has ended")


def test_the_router_of_a_playground_has_the_lines_without_a_pid() -> None:
    journal = JournalEntry(1, "h1", "router: ending at once"), JournalEntry(2, "h1", "master: serving", pid=9)
    router = replace(END, noun="router")
    assert (last_lines(router, *journal), last_lines(END, *journal)) == (("router: ending at once",), ())
    report = JournalEntry(3, "h1", "has ended", Ended(kind="router"), pid=1)
    assert last_lines(router, *journal, report) == ("has ended",)


def test_each_crash_is_reported_with_its_lines() -> None:
    ends = (replace(END, noticed_ns=1), replace(END, times=2))
    found = crashes(RunRecord(faults=(FAULT,), ends=ends, journal=[JournalEntry(1, "h1", "broken", pid=41)]))
    assert_sentences([crash.sentence for crash in found], "41 ended", "41 kill leader")
    assert [crash.last_lines for crash in found] == [("broken",), ("broken",)]


def test_only_reports_about_masters_name_a_successor() -> None:
    other = JournalEntry(3, "h1", "43 has ended", Ended(kind="slave", pid=43), pid=7)
    journal = reported(END.noticed_ns, 42), other, JournalEntry(4, "h1", "slave: serving", pid=7)
    assert last_lines(replace(END, times=2), *journal) == ("42 has ended",)


def test_a_crash_has_at_most_eight_lines() -> None:
    journal = (JournalEntry(n, "h1", str(n), pid=41) for n in range(10))
    assert last_lines(END, *journal) == tuple("23456789")


@pytest.mark.parametrize(
    ("second", "wanted"),
    [
        pytest.param(reported(END.noticed_ns, 42), True, id="before the first answer"),
        pytest.param(reported(END.noticed_ns + 1, 42), False, id="later"),
        pytest.param(replace(reported(400, 42), host="h2"), False, id="of another host"),
        pytest.param(replace(reported(400, 42), is_exact=False), False, id="of an earlier boot"),
    ],
)
def test_the_journal_shows_a_successor_that_has_ended_unseen(second: JournalEntry, wanted: bool) -> None:
    assert bool(crashes(RunRecord(faults=(FAULT,), ends=(END,), journal=[reported(301, 41), second]))) == wanted


def test_each_report_counts_once() -> None:
    faults = FAULT, replace(FAULT, window=2, asked_ns=1300, recovered_ns=1900)
    ends, journal = (END, replace(END, pid=42, noticed_ns=1500)), [reported(END.noticed_ns, 41), reported(1301, 42)]
    assert crashes(RunRecord(faults=faults, ends=ends, journal=journal)) == ()


def test_an_injection_that_failed_explains_no_end_after_the_next_fault_has_begun() -> None:
    failed = replace(FAULT, kind="power", asked_ns=0, tried_ns=100, recovered_ns=0)
    untried = FaultRecord(2, "kill", "slave")
    assert not crashes(RunRecord(faults=(failed, untried), ends=(END,)))
    assert crashes(RunRecord(faults=(failed, replace(untried, host="h2", asked_ns=300)), ends=(END,)))


@pytest.mark.parametrize(("at_ns", "wanted"), [(FAULT.asked_ns - 1, False), (FAULT.asked_ns, True)])
def test_a_report_from_before_the_fault_does_not_count(at_ns: int, wanted: bool) -> None:
    journal = [reported(at_ns, 0), reported(400, 0)]
    assert bool(crashes(RunRecord(faults=(FAULT,), ends=(END,), journal=journal))) == wanted


@pytest.mark.parametrize(("pid", "wanted"), [(END.pid, False), (0, False), (42, True)])
def test_the_report_of_another_pid_counts_although_the_first_end_has_none(pid: int, wanted: bool) -> None:
    assert bool(crashes(RunRecord(faults=(FAULT,), ends=(END,), journal=[reported(400, pid)]))) == wanted


def test_each_crash_has_only_the_reports_since_the_previous_one() -> None:
    ends, journal = (END, replace(END, pid=42, noticed_ns=900)), [reported(END.noticed_ns, 41), reported(600, 42)]
    found = crashes(RunRecord(ends=ends, journal=journal))
    assert [crash.last_lines for crash in found] == [("41 has ended",), ("42 has ended",)]
