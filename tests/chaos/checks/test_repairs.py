"""A master with flipped bits must serve none, exit once with status 70, and come back repaired. No other may repair."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from chaos.checks.verdict import Word, check_run
from chaos.records.history import Histories, read_histories
from chaos.records.journal import JournalEntry
from chaos.records.record import ProcessEnd, RunRecord
from chaos.report.contents import Run
from chaos.report.guarantees import checks
from tests.chaos.factories import MS, PLAN, RECORD, SEEN, append, position, write_run
from tinysns.domain import events

FAULT = replace(RECORD.faults[0], kind="corrupt")
END = ProcessEnd("master", "h1", 41, 800 * MS, repairs=1)
CORRUPT = events.DataCorrupt(host="h1", found="page 7")
REPAIRED = events.DataRepaired(host="h1", source="h2")


def logged(event: events.Event, host: str = "h1") -> JournalEntry:
    return JournalEntry(500 * MS, host, *events.read(str(event)))


def exited(**fields: Any) -> JournalEntry:
    return logged(events.Ended(**{"kind": "master", "pid": 41} | fields))


JOURNAL = (exited(status=70), logged(CORRUPT), logged(REPAIRED))
WITH_REPAIR = replace(RECORD, faults=(FAULT, RECORD.faults[1]), ends=(END,), journal=JOURNAL)


def assert_fails(record: RunRecord, evidence: str, seen: Histories = SEEN) -> None:
    """The verdict must name the evidence, and so must a line of the report."""
    run = Run(Path(), PLAN, record, seen)
    assert run.verdict.word is Word.FAIL
    assert any(evidence in reason for reason in run.verdict.reasons), run.verdict.reasons
    assert any(evidence in check.problem for check in checks(run))


@pytest.mark.parametrize("journal", [JOURNAL, (), (exited(),)], ids=["whole", "lost", "adopted master"])
def test_one_exit_and_one_repair_pass(journal: tuple[JournalEntry, ...]) -> None:
    assert check_run(PLAN, replace(WITH_REPAIR, journal=journal), SEEN).reasons == ()


@pytest.mark.parametrize(
    ("change", "evidence"),
    [
        ({"journal": [exited(status=1)]}, "exit status 1"),
        ({"journal": [exited(signal="SIGSEGV")]}, "SIGSEGV"),
        ({"journal": [*JOURNAL, exited(pid=42, status=70)]}, "2 times"),
        ({"ends": (replace(END, times=2),)}, "2 times"),
        ({"ends": (END, replace(END, host="h2", repairs=0))}, "master of h2"),
        ({"ends": (END, replace(END, noun="slave", repairs=0))}, "slave of h1"),
        ({"ends": (replace(END, repairs=0),)}, "without a repair"),
        ({"ends": ()}, "without a repair"),
        ({"faults": (replace(FAULT, recovered_ns=0, problem="h1 is not repaired"),)}, "not repaired"),
        ({"ends": (replace(END, repairs=2),)}, "2 repairs"),
        ({"journal": [*JOURNAL, logged(REPAIRED)]}, "h1 logged"),
        ({"journal": [*JOURNAL, logged(CORRUPT, "h2")]}, "h2 logged"),
    ],
)
def test_any_other_outcome_fails(change: dict[str, Any], evidence: str) -> None:
    assert_fails(replace(WITH_REPAIR, **change), evidence)


@pytest.mark.parametrize(
    ("change", "evidence"),
    [
        ({"journal": [logged(CORRUPT)]}, "h1 logged"),
        ({"journal": [logged(REPAIRED)]}, "h1 logged"),
        ({"ends": (END,)}, "1 repair"),  # the kill explains the exit
    ],
)
def test_a_run_without_the_fault_fails_on_any_sign_of_corruption(change: dict[str, Any], evidence: str) -> None:
    assert_fails(replace(RECORD, **change), evidence)


def test_a_run_that_stops_before_the_repair_has_no_verdict() -> None:
    record = replace(WITH_REPAIR, faults=(replace(FAULT, recovered_ns=0),))
    assert check_run(PLAN, record, SEEN).word is Word.NO_VERDICT


def got(text: str) -> dict[str, object]:
    return {"t": 400 * MS, "e": "got", "p": position(0, 1), "a": "w0", "x": text}


@pytest.mark.parametrize("problem", ["", "no master answered"])
def test_the_read_from_the_corrupt_master_may_stop_early(tmp_path: Path, problem: str) -> None:
    write_run(tmp_path)
    append(tmp_path / "history/old-1.jsonl", [{"e": "reread"}, got("r/w0/1"), {"e": "end", "problem": problem}])
    assert check_run(PLAN, WITH_REPAIR, read_histories(tmp_path)).reasons == ()


@pytest.mark.parametrize(
    ("client", "line"),
    [("old-1", got("s/w0/1")), ("writer-0", {"e": "wrong text", "master": "h1", "x": "s/w0/1"})],
)
def test_a_flipped_bit_that_reached_a_client_fails(tmp_path: Path, client: str, line: dict[str, object]) -> None:
    write_run(tmp_path)
    append(tmp_path / f"history/{client}.jsonl", [line])
    assert_fails(WITH_REPAIR, "s/w0/1", read_histories(tmp_path))
