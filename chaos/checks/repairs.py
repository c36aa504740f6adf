"""Checks that each master whose database a fault has corrupted repairs it once, and that no other reports corruption.

The status of a master proves a repair. Its journal only adds alarms, because a journal can lose lines.
"""

from collections import Counter

from chaos.checks.ends import cause_of
from chaos.records.counts import counted
from chaos.records.kinds import kind_of
from chaos.records.record import FaultRecord, RunRecord
from tinysns.domain.events import DataCorrupt, DataRepaired


def unrepaired(record: RunRecord) -> tuple[str, ...]:
    """Return a sentence for each target that has recovered without a repair."""
    causes = [cause_of(record, end) for end in record.ends if end.repairs]
    return tuple(
        f"window {fault.window}, {fault.name}: the master came back without a repair"
        for fault in _corruptions(record)
        if fault.recovered_ns and fault not in causes
    )


def false_alarms(record: RunRecord) -> list[str]:
    """Return a sentence for each host whose master has reported corruption or a repair that no fault explains."""
    unused, found = _corruptions(record), dict[str, str]()
    injected, logged = Counter(fault.host for fault in unused), Counter[str]()
    for entry in record.journal:
        logged[entry.host] += isinstance(entry.event, DataRepaired)
        is_false_report = isinstance(entry.event, DataCorrupt) and not injected[entry.host]
        if is_false_report or logged[entry.host] > injected[entry.host]:
            found.setdefault(entry.host, f"logged: {entry.text}")
    for end in (one for one in record.ends if one.repairs):
        if end.repairs == 1 and (cause := cause_of(record, end)) and cause in unused:
            unused.remove(cause)
        else:
            found.setdefault(end.host, f"reported {counted(end.repairs, 'repair')} of its database")
    return [f"without a fault that explains it, the master of {host} {what}" for host, what in found.items()]


def _corruptions(record: RunRecord) -> list[FaultRecord]:
    return [fault for fault in record.faults if fault.began_ns and kind_of(fault.kind).needs_repair]
