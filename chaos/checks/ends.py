"""Finds the processes that have ended without a fault that explains it.

A fault explains an end if the process is within its reach, and has not ended more often than the fault allows. The
runner must also have noticed the end before the cluster had recovered, because at that moment all processes answered.

A successor can end before it answers the runner. The reports of its supervisor in the journal count such ends, but
only since the last boot of their host. After an orderly stop of a slave or router, the check can miss one such end.

records/kinds.py lists what each fault allows: a kill explains one end of its target, and a fault of the network none.
"""

from collections import Counter, defaultdict, deque
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from chaos.records.counts import counted
from chaos.records.journal import LAST_LINES, JournalEntry
from chaos.records.kinds import kind_of
from chaos.records.record import FaultRecord, ProcessEnd, RunRecord
from chaos.records.streams import Stream
from tinysns.domain.events import Ended


@dataclass(frozen=True, slots=True)
class Crash:
    """An end that no fault explains."""

    sentence: str
    last_lines: tuple[str, ...]  # of the process in the journal


def crashes(record: RunRecord) -> tuple[Crash, ...]:
    """Return the crashes of a run, in order of time."""
    found, counts = [], Counter[tuple[int, str, str]]()  # the ends of each process during each fault
    for end, reports in _with_reports(record):
        if (cause := cause_of(record, end)) is None:
            found.append(Crash(_without_fault(record, end), _last_lines(record, end, reports)))
            continue
        own = [report for report in reports if report.at_ns >= cause.began_ns]  # an older one can arrive late
        # Incarnations, reports and pids can each miss an end, so the highest count is the best one.
        counts[cause.window, end.noun, end.host] += max(end.times, len(own), len(_pids(end, own)))
        times, allowed = counts[cause.window, end.noun, end.host], kind_of(cause.kind).max_ends
        if times > allowed:
            sentence = f"{_name(end)} and its successors ended {counted(times, 'time')} in window {cause.window}"
            sentence += f", but {cause.label} explains only {allowed}"
            found.append(Crash(sentence, _last_lines(record, end, own)))
        elif how := _unexpected_exit(cause, own):
            sentence = f"{_name(end)} ended in window {cause.window} ({how}), but {cause.label} explains only"
            sentence += f" exit status {kind_of(cause.kind).exit_status}"
            found.append(Crash(sentence, _last_lines(record, end, own)))
    return tuple(found)


def _with_reports(record: RunRecord) -> Iterator[tuple[ProcessEnd, list[JournalEntry]]]:
    """Yield each end with the reports about its kind of process on its host, since the previous such end."""
    reports = defaultdict[tuple[str, str], list[JournalEntry]](list)
    for entry in record.journal:
        if isinstance(entry.event, Ended) and entry.is_exact:
            reports[entry.event.kind, entry.host].append(entry)
    for end in record.ends:
        left = reports[end.noun, end.host]
        reports[end.noun, end.host] = [entry for entry in left if entry.at_ns > end.noticed_ns]
        yield end, [entry for entry in left if entry.at_ns <= end.noticed_ns]


def cause_of(record: RunRecord, end: ProcessEnd) -> FaultRecord | None:
    """Return the fault that may have caused an end. Only the last one can, because each begins in a healthy cluster."""
    fault = next((one for one in reversed(record.faults) if 0 < one.began_ns <= end.noticed_ns), None)
    if fault is None or 0 < fault.recovered_ns < end.noticed_ns:
        return None
    return fault if fault.reaches(kind_of(fault.kind).ends, end.host, end.noun) else None


def _unexpected_exit(cause: FaultRecord, reports: Sequence[JournalEntry]) -> str:
    """Return "", or how a process has ended against the fault's exit status. That of an adopted master is unknown."""
    if (expected := kind_of(cause.kind).exit_status) is None:
        return ""
    ended = (report.event for report in reports if isinstance(report.event, Ended))
    return next((event.how for event in ended if event.signal or event.status not in (None, expected)), "")


def _pids(end: ProcessEnd, reports: Sequence[JournalEntry]) -> set[int]:
    """Return the known pids of the processes that have ended. Not every end has a report, or every report a pid."""
    return {end.pid, *(report.event.pid for report in reports if isinstance(report.event, Ended))} - {0}


def _name(end: ProcessEnd) -> str:
    return f"the {end.noun} of {end.host} (pid {end.pid})"


def _without_fault(record: RunRecord, end: ProcessEnd) -> str:
    how = "ended" if end.is_replaced else "stopped answering"
    seconds = (end.noticed_ns - record.began_ns) / 1e9
    return f"{_name(end)} {how}, and no fault explains that; the runner noticed it at {seconds:.1f} s"


def _last_lines(record: RunRecord, end: ProcessEnd, reports: Sequence[JournalEntry]) -> tuple[str, ...]:
    """Return the last lines of the process and of its successors that have ended, with the reports of these ends."""
    entries = Stream(lambda: (entry for entry in record.journal if entry.host == end.host))
    pids = _pids(end, reports)
    own = deque((entry for entry in entries if entry.pid in pids or entry in reports), LAST_LINES)
    if not own and end.noun == "router":  # in a playground, its lines get a pid only from a report
        own.extend(entry for entry in entries if not entry.pid)
    return tuple(entry.text for entry in own)
