"""Clients have recovered during a fault if their usual wait in its last third is like that before it."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from chaos.measures.recovery import Outcome, Recovery
from chaos.measures.waits import Client
from chaos.records.history import Histories, Result, Write, WriterHistory
from chaos.records.plan import Plan, Step
from chaos.records.record import FaultRecord, WindowRecord
from chaos.report.contents import Run
from chaos.report.summary import summary
from chaos.report.tables import first_screen
from tests.chaos.factories import MS, RECORD, S


def run_with(wait_ms: Callable[[int], int], seconds: int = 15) -> Run:
    """A fault begins at 2 s, and undoing it takes 8 s. `wait_ms` gets the ms since then; other posts take 3 ms."""
    writes, at_ms = [], 1
    while at_ms < 30_000:
        took_ms = wait_ms(at_ms - 2000) if 0 <= at_ms - 2000 < 1000 * seconds else 3
        writes.append(Write(f"r/w/{at_ms}", at_ms, at_ms * MS, (at_ms + took_ms) * MS, Result.OK, at_ms))
        at_ms += took_ms + 20
    fault = FaultRecord(1, "loss", "leader", "h1", 2 * S, 2 * S, 26 * S, healed_ns=(10 + seconds) * S)
    record = replace(RECORD, faults=(fault,), windows=(WindowRecord(1, 1, 30 * S),))
    plan = Plan(1, 30, (Step("loss", "leader", 0.1, 0, seconds / 30),))
    return Run(Path(), plan, record, Histories((WriterHistory("writer-1", "w", writes, ended=True),)))


@pytest.mark.parametrize(
    ("wait_ms", "cell"),
    [
        pytest.param(lambda at: 3, "3; recovered", id="no effect"),
        pytest.param(lambda at: 2400 if at < 100 else 4, "2,400; recovered", id="failover"),
        pytest.param(lambda at: 900 if 12_000 < at < 12_100 else 3, "900; recovered", id="one late pause"),
        pytest.param(lambda at: 14, "14; not recovered", id="slow"),
        pytest.param(lambda at: 15_000, "15,000; not recovered", id="outage"),
        pytest.param(
            lambda at: 3 if at % 1000 < 200 else 780, "780; not recovered", id="most posts quick, most time not"
        ),
    ],
)
def test_a_lasting_fault_has_its_longest_wait_and_its_recovery(wait_ms: Callable[[int], int], cell: str) -> None:
    run = run_with(wait_ms)
    (table,) = first_screen(run.rows)
    assert str(table.lines["loss of leader"][1]) == cell
    assert any("did not recover" in sentence for sentence in summary(run)) == ("not" in cell)


@pytest.mark.parametrize("wait_ms", [3, 1000])
def test_a_fault_of_one_second_is_too_short_to_tell(wait_ms: int) -> None:
    assert run_with(lambda at: wait_ms, 1).rows["loss of leader"].recovery == {Client.WRITES: {"too short to tell": 1}}


def test_an_outage_that_began_before_the_fault_is_no_recovery() -> None:
    assert Recovery(29_600, 29_600, fault_seconds=8).outcome is Outcome.NOT_RECOVERED
