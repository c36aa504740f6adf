"""The first lines of a report, on page and console: the verdict, one sentence, and only what else stands out."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from chaos.checks.verdict import Word
from chaos.errors import RUNNER_FAILED
from chaos.measures.recovery import MIN_SECONDS, Outcome
from chaos.measures.waits import Client
from chaos.report.contents import Run, duration
from chaos.report.rows import LEADER_KILLS, NO_FAULT
from chaos.report.tables import NAMES, PROBED, faults_of

_LOCAL = "The hosts were processes on one machine: Ansible and SSH were not used."
# A wait stands out if a person notices it, and the first tables let the reader expect much less.
_NOTICED_MS = 200
_UNEXPECTED_FACTOR = 2
# A longest wait is named as one event, so that it cannot be mistaken for a downtime, in which clients "waited".
_EVENTS = {
    Client.WRITES: "one post",
    Client.TIMELINE: "one delivery to a follower",
    Client.COURSE: "one delivery to a course client",
    Client.READS: "one list call",
    Client.ARRIVALS: "one login of a new client",
}


class _Longest(NamedTuple):
    ms: int
    expected_ms: int
    event: str
    row: str

    def __str__(self) -> str:
        return f"{self.event} took {duration(self.ms)}"


def summary(run: Run) -> list[str]:
    return [_result(run), _headline(run), *_remarks(run), *([_LOCAL] if run.record.local else [])]


def _result(run: Run) -> str:
    faults = "one fault" if len(run.verdict.faults) == 1 else f"{len(run.verdict.faults)} faults"
    match run.verdict.word:
        case Word.PASS:
            return f"Passed: {faults}, and no acknowledged post was lost."
        case Word.FAIL:
            return "Failed: the service broke a guarantee."
        case Word.TOO_SLOW:
            return "Too slow: no acknowledged post was lost, but clients waited longer than the budget allows."
        case Word.NO_VERDICT if not run.record.began_ns:
            return "No verdict: the run could not start."
        case Word.NO_VERDICT if any(problem.startswith(RUNNER_FAILED) for problem in run.record.problems):
            return f"No verdict: {RUNNER_FAILED}."
        case Word.NO_VERDICT:
            return "No verdict: this run collected too little data."


def _headline(run: Run) -> str:
    if not run.verdict.faults:
        return "No fault was injected."
    faults, sentences = faults_of(run.rows), []
    kills = faults[LEADER_KILLS].downtime_ms.get(Client.WRITES) if LEADER_KILLS in faults else None
    if (worst := max(_longest(run, faults), default=None)) and (len(faults) > 1 or not kills):
        sentences.append(f"The worst fault was {worst.row}: {worst}.")
    if kills:
        median = f" (median of {kills.samples})" if kills.samples > 1 else ""
        sentences.append(f"After a kill of the leader, writers waited {duration(kills.median)}{median}.")
    return " ".join(sentences) or "No fault was measured."


def _remarks(run: Run) -> Iterator[str]:
    if incomplete := [str(one.fault.window) for one in run.verdict.faults if not one.is_measured]:
        yield f"The records of window {', '.join(incomplete)} are incomplete, so they give no figures."
    if not run.measured:
        return
    yield from _never_continued(run)
    yield from _not_recovered(run)
    yield from _not_judged(run)
    if (longest := _standing_out(run, faults_of(run.rows))) and str(longest) not in _headline(run):
        yield f"While the cluster recovered from {longest.row}, {longest}."
    if longest := _standing_out(run, [NO_FAULT]):
        yield f"Between the faults, {longest}."
    outside = len(run.elections) - sum(len(run.elections_after(checked)) for checked in run.measured)
    if outside and len(run.measured) == len(run.plan.steps):  # in the other windows, the cause is unknown
        yield f"Without a fault, {'one election' if outside == 1 else f'{outside} elections'} took place."


def _never_continued(run: Run) -> Iterator[str]:
    """Name the first kill that is missing from the downtimes of a kind of client."""
    for checked in (one for one in run.measured if one.fault.is_instant):
        if stuck := [NAMES[kind] for kind in PROBED if kind in checked.sham_ms and kind not in checked.downtime_ms]:
            yield f"After {checked.fault.name} in window {checked.fault.window}, {stuck[0]} never continued."
            return


def _not_recovered(run: Run) -> Iterator[str]:
    rows = run.rows.items()
    found = [(name, kind) for name, row in rows for kind in row.recovery if Outcome.NOT_RECOVERED in row.recovery[kind]]
    if found:
        kinds = {NAMES[kind] for _, kind in found}
        clients = kinds.pop() if len(kinds) == 1 else "some clients"
        yield f"{clients.capitalize()} did not recover while these faults lasted: {', '.join(dict(found))}."


def _not_judged(run: Run) -> Iterator[str]:
    lasting = {name: row for name, row in run.rows.items() if row.recovery}
    if names := [name for name, row in lasting.items() if not row.is_recovery_judged]:
        which = f" for {', '.join(names)}" if len(names) < len(lasting) else ""
        yield f"Recovery was not judged{which}: that needs faults of {MIN_SECONDS:g} s, so raise --window-seconds."


def _standing_out(run: Run, names: Iterable[str]) -> _Longest | None:
    found = (one for one in _longest(run, names) if one.ms > max(_NOTICED_MS, _UNEXPECTED_FACTOR * one.expected_ms))
    return max(found, default=None)


def _longest(run: Run, names: Iterable[str]) -> Iterator[_Longest]:
    """Yield the longest wait of each kind of client in these rows. For one without a column, expect that of writers."""
    for name in names:
        row = run.rows[name]
        shown_ms = {kind: one.max for kind, one in (row.downtime_ms or row.longest_wait_ms).items() if kind in PROBED}
        writers_ms = shown_ms.get(Client.WRITES, 0)
        for kind, figure in row.longest_wait_ms.items():
            yield _Longest(figure.max, shown_ms.get(kind, writers_ms), _EVENTS[kind], name)
        if row.crowd_ms:
            yield _Longest(row.crowd_ms["last"].max, writers_ms, "one delivery to the crowd", name)
