"""Finds the processes that have ended without a fault that explains it.

A fault explains an end if the process is within its reach, and has not ended more often than the fault allows. The
runner must also have noticed the end before the cluster had recovered, because at that moment all processes answered.
"""

from collections import Counter, deque
from dataclasses import dataclass

from chaos.records.journal import JournalEntry
from chaos.records.kinds import kind_of
from chaos.records.record import FaultRecord, ProcessEnd, RunRecord
from chaos.records.streams import Stream
from tinysns.domain.events import Ended

LAST_LINES = 8


@dataclass(frozen=True, slots=True)
class Crash:
    """An end that no fault explains."""

    sentence: str
    last_lines: tuple[str, ...]  # of the process in the journal


def crashes(record: RunRecord) -> tuple[Crash, ...]:
    """Return the crashes of a run, in order of time."""
    found, counts = [], Counter[tuple[int, str, str]]()  # the ends of each process during each fault
    for end in record.ends:
        cause = next((fault for fault in reversed(record.faults) if _may_cause(fault, end)), None)
        if cause is None:
            found.append(Crash(_without_fault(record, end), _last_lines(record, end)))
            continue
        counts[cause.window, end.noun, end.host] += end.times
        times, allowed = counts[cause.window, end.noun, end.host], kind_of(cause.kind).max_ends
        if times > allowed:
            sentence = f"{_name(end)} and its successors ended {times} times in window {cause.window}"
            found.append(Crash(f"{sentence}, but {cause.label} explains only {allowed}", _last_lines(record, end)))
    return tuple(found)


def _may_cause(fault: FaultRecord, end: ProcessEnd) -> bool:
    is_during = 0 < (fault.asked_ns or fault.tried_ns) <= end.noticed_ns <= (fault.recovered_ns or end.noticed_ns)
    return is_during and fault.reaches(kind_of(fault.kind).ends, end.host, end.noun)


def _name(end: ProcessEnd) -> str:
    return f"the {end.noun} of {end.host} (pid {end.pid})"


def _without_fault(record: RunRecord, end: ProcessEnd) -> str:
    how = "ended" if end.is_replaced else "stopped answering"
    seconds = (end.noticed_ns - record.began_ns) / 1e9
    return f"{_name(end)} {how}, and no fault explains that; the runner noticed it at {seconds:.1f} s"


def _last_lines(record: RunRecord, end: ProcessEnd) -> tuple[str, ...]:
    """Return the last lines of the process, and of successors that its slave has reported as ended."""
    entries = Stream(lambda: (entry for entry in record.journal if entry.host == end.host))
    reported = [_ended_pid(entry) for entry in entries if _ended_pid(entry) and entry.at_ns <= end.noticed_ns]
    pids = {end.pid, *reported[len(reported) - end.times + 1 :]}
    own = deque((entry for entry in entries if entry.pid in pids or _ended_pid(entry) in pids), LAST_LINES)
    return tuple(entry.text for entry in own or deque((entry for entry in entries if not entry.pid), LAST_LINES))


def _ended_pid(entry: JournalEntry) -> int:
    """Return the pid of the master whose end this line reports; else 0."""
    return entry.event.pid if isinstance(entry.event, Ended) and entry.event.kind == "master" else 0
