"""Turns rows into tables of text, which the page, the console and the docs show alike."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from chaos.measures.budgets import Budget
from chaos.measures.recovery import Outcome
from chaos.measures.waits import Client
from chaos.records.counts import counted
from chaos.report.rows import BASELINE, NO_FAULT, Row

NAMES = {
    Client.WRITES: "writers",
    Client.TIMELINE: "followers",
    Client.COURSE: "course clients",
    Client.READS: "list calls",
    Client.ARRIVALS: "new clients",
}
PROBED = (Client.WRITES, Client.TIMELINE, Client.COURSE)  # the kinds that have a downtime
_MAX_WORST = 3  # faults on the first screen, apart from kills
UNIT = "ms: median (maximum)"
NET_GAP = (
    "A budget limits the net gap: the longest time between two successes of a Python client, minus this machine's own"
    " delay. It can exceed the downtime, because it covers the whole recovery, logins, and each client's pause between"
    " calls (up to 50 ms). It can also be shorter, because older requests may succeed before the first new post."
)

Rows = Mapping[str, Row]


@dataclass(frozen=True, slots=True)
class Cell:
    """A figure, and what a reader must know beside it."""

    figure: str
    notes: tuple[str, ...] = ()

    def __str__(self) -> str:
        return "; ".join((self.figure, *self.notes))


@dataclass(frozen=True, slots=True)
class Table:
    title: str
    headings: Sequence[str]
    lines: Mapping[str, Sequence[Cell]]  # by the name of the row


def first_screen(rows: Rows) -> list[Table]:
    """Return the downtimes of all kills, and the longest waits of the worst other faults."""
    found = [downtimes(rows)] if any(row.downtime_ms for row in faults_of(rows).values()) else []
    if others := [name for name in worst_first(rows) if not rows[name].downtime_ms]:
        table = longest_waits({name: rows[name] for name in (*others[:_MAX_WORST], NO_FAULT)}, PROBED)
        part = f". The worst {_MAX_WORST} of {len(others)} kinds" if others[_MAX_WORST:] else ""
        found.append(replace(table, title=table.title + part))
    return found


def by_measure(rows: Rows) -> dict[str, Mapping[str, Sequence[Cell]]]:
    """Return one line for each fault, by the name of its measure: the downtime of a kill, or else the longest wait."""
    found = {}
    if any(row.downtime_ms for row in faults_of(rows).values()):
        found["Downtime"] = downtimes(rows).lines
    if others := [name for name in worst_first(rows) if not rows[name].downtime_ms]:
        found["Longest wait"] = longest_waits({name: rows[name] for name in (*others, NO_FAULT)}, PROBED).lines
    return found


def faults_of(rows: Rows) -> Rows:
    return {name: row for name, row in rows.items() if name not in (NO_FAULT, BASELINE)}


def worst_first(rows: Rows) -> list[str]:
    """Return the names of the faults, by the longest wait of any client."""
    return sorted(
        faults_of(rows), key=lambda name: -max((x.max for x in rows[name].longest_wait_ms.values()), default=0)
    )


def downtimes(rows: Rows) -> Table:
    lines = {}
    for name, row in rows.items():
        if row.downtime_ms:
            times = max(figure.samples for figure in row.downtime_ms.values()) if name == NO_FAULT else row.times
            cells = (Cell(str(row.downtime_ms.get(kind, "")), _disconnections(row, kind)) for kind in PROBED)
            lines[name] = (Cell(str(times)), *cells)
    return Table(f"Downtime in {UNIT}", ("times", *(NAMES[kind] for kind in PROBED)), lines)


def longest_waits(rows: Rows, kinds: Sequence[Client] = tuple(NAMES)) -> Table:
    def cell(row: Row, kind: Client) -> Cell:
        return Cell(str(row.longest_wait_ms.get(kind, "")), (*_recovery(row, kind), *_disconnections(row, kind)))

    measured = {name: row for name, row in rows.items() if row.longest_wait_ms}
    lines = {name: (Cell(str(row.times)), *(cell(row, kind) for kind in kinds)) for name, row in measured.items()}
    return Table(f"Longest wait in {UNIT}", ("times", *(NAMES[kind] for kind in kinds)), lines)


def crowd_waits(rows: Rows, size: int) -> Table:
    lines = {
        name: [Cell(str(value)) for value in (row.crowd_ms["last"].samples, *row.crowd_ms.values())]
        for name, row in rows.items()
        if row.crowd_ms
    }
    return Table(
        f"Longest wait of a crowd of {counted(size, 'client')} in {UNIT}",
        ("times", "median client", "last client"),
        lines,
    )


def budget_line(budget: Budget) -> str:
    """Return the limit and the measured value, for formats without a table of budgets."""
    measured = f"measured {budget.worst.whole_ms} ms in {budget.worst.place}" if budget.worst else "no such fault"
    return f"budget of {budget.kind}: limit {budget.limit_ms:.10g} ms, {measured}"


def _recovery(row: Row, kind: Client) -> tuple[str, ...]:
    if not row.is_recovery_judged:  # the summary says so once
        return ()
    counts: Mapping[Outcome, int] = row.recovery.get(kind, {})
    notes = tuple(outcome if count == row.times else f"{count} x {outcome}" for outcome, count in counts.items())
    if kind is Client.COURSE and Outcome.NOT_RECOVERED in counts and row.on_router_host:
        return (*notes, f"{row.on_router_host} x router's host")
    return notes


def _disconnections(row: Row, kind: Client) -> tuple[str, ...]:
    return (f"{row.disconnections} x disconnected",) if row.disconnections and kind is Client.COURSE else ()
