"""What all reports share: the records of a run, the waits for each kind of fault, and the checked guarantees."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from chaos.capacity import RESERVE
from chaos.checks.bootstrap import interval
from chaos.checks.crowd import CrowdWait
from chaos.checks.downtime import visible_ms
from chaos.checks.percentiles import Summary, summarise
from chaos.checks.verdict import CheckedFault, Verdict, check_run
from chaos.history import Histories
from chaos.plan import Plan
from chaos.record import RunRecord


class Downtime:
    """The waits of clients for all faults of one kind and target, in ms."""

    def __init__(self, faults: Sequence[CheckedFault]) -> None:
        self.kind, self.target = faults[0].fault.kind, faults[0].fault.target
        self.writes = summarise([checked.writes_ms for checked in faults])
        self.writes_p50_between = interval([checked.writes_ms for checked in faults])
        self.timeline = summarise([checked.timeline_ms for checked in faults])
        self.reads_ms = max(checked.reads_ms for checked in faults)
        self.arrivals_ms = max(checked.arrivals_ms for checked in faults)
        self.bare_ms = max(checked.fault.bare_ms for checked in faults)  # of the baseline's client; 0: not measured
        self.crowd = _crowd_downtime(checked.crowd_ms for checked in faults)


@dataclass(frozen=True, slots=True)
class CrowdDowntime:
    """The waits of the crowd's median reader and of its last reader for several faults, in ms."""

    median: Summary
    last: Summary


def _crowd_downtime(waits: Iterable[CrowdWait | None]) -> CrowdDowntime | None:
    if not (found := [wait for wait in waits if wait]):
        return None
    return CrowdDowntime(summarise([wait.median for wait in found]), summarise([wait.last for wait in found]))


@dataclass(frozen=True)
class Run:
    """All records of a run, and the results that follow from them."""

    folder: Path
    plan: Plan
    record: RunRecord
    seen: Histories

    @cached_property
    def verdict(self) -> Verdict:
        return check_run(self.plan, self.record, self.seen)

    @cached_property
    def downtimes(self) -> dict[str, Downtime]:
        """The waits by "kind target", in the order in which these first occurred."""
        groups: dict[str, list[CheckedFault]] = {}
        for checked in self.verdict.faults:
            groups.setdefault(f"{checked.fault.kind} {checked.fault.target}", []).append(checked)
        return {name: Downtime(faults) for name, faults in groups.items()}

    @property
    def calm(self) -> Summary | None:
        """The longest waits of writers before the faults, in ms; None: there was no fault."""
        return summarise([checked.calm_ms for checked in self.verdict.faults]) if self.verdict.faults else None

    @property
    def calm_crowd(self) -> CrowdDowntime | None:
        """The waits of the crowd before the faults; None: not measured."""
        return _crowd_downtime(checked.calm_crowd_ms for checked in self.verdict.faults)

    @property
    def baseline(self) -> Summary | None:
        """How long the baseline's client waits when its server is killed, in ms; None: not measured."""
        return summarise(self.record.baseline_kills_ms) if self.record.baseline_kills_ms else None

    @cached_property
    def visible(self) -> Summary | None:
        """How long posts took to their followers, in ms; None: there were no posts."""
        found_ms = visible_ms(self.seen.readers, self.seen.writers)
        return summarise(found_ms) if found_ms else None

    @property
    def load_note(self) -> str:
        """The load and the idle CPU time, with a warning if too little was idle. Empty if they were not recorded."""
        record = self.record
        note = f"{record.idle_cores:.1f} of {record.cores} cores stayed idle with {record.load}."
        if record.idle_cores < RESERVE * record.cores:
            note += " Clients also waited for CPU time: stop other programs, or lower the load."
        return note if record.cores else ""

    def seconds(self, at_ns: int) -> float:
        """Convert a time to seconds since the start of the traffic."""
        return (at_ns - self.record.began_ns) / 1e9


@dataclass(frozen=True, slots=True)
class Check:
    """One guarantee. `problem`: empty if it was kept."""

    name: str  # in report.json and junit.xml; programs depend on it
    title: str  # for people
    looked_at: str  # how much data was checked; empty: none
    problem: str


def checks(run: Run) -> list[Check]:
    """Return all guarantees, kept or broken."""
    verdict = run.verdict
    seen, record, delivered, course = run.seen, run.record, verdict.delivered, verdict.course
    changes = sum(change.changed for mixer in seen.mixers for change in mixer.changes)
    listings = sum(len(mixer.listings) for mixer in seen.mixers)
    terms, entries = {leader.term for leader in record.leaders}, {digest.applied_index for digest in record.digests}
    problems = [checked.fault.problem for checked in verdict.faults if checked.fault.problem]
    with_router = f", {course.lost_with_router} lost with their router" if course.lost_with_router else ""
    readers = len(seen.readers) + seen.crowd_size
    return [
        Check(
            "every acknowledged post arrives once and in order, at every reader",
            "every acknowledged post arrives once and in order",
            f"{delivered.acknowledged:,} posts, {readers:,} readers" if delivered.acknowledged else "",
            ", ".join(f"{len(findings)} {what}" for what, findings in delivered.wrong.items()),
        ),
        Check(
            "what clients of the course type is stored, though they look at no result",
            "every post of a course client is stored",
            _count(course.typed, "post") + with_router if any(r.ended and not r.live for r in seen.readers) else "",
            f"{len(course.lost)} lost" if course.lost else "",
        ),
        Check(
            "follows are linearizable, and timelines hold just what they entitle to",
            "follows are linearizable, and timelines match them",
            f"{_count(changes, 'change')}, {_count(listings, 'list')}" if changes and listings else "",
            "; ".join(finding.sentence for finding in verdict.follows[:3]),
        ),
        Check(
            "no term has two leaders",
            "each term has at most one leader",
            _count(len(terms), "term"),
            "; ".join(verdict.two_leaders),
        ),
        Check(
            "all masters hold the same",
            "all masters hold the same data",
            f"{len(record.digests)} masters at log entry {min(entries)}" if len(entries) == 1 else "",
            "; ".join(verdict.different_states),
        ),
        Check(
            "what is hit comes back, and takes nothing along",
            "every target recovers, and no other process fails",
            _count(sum(bool(checked.fault.recovered_ns) for checked in verdict.faults), "fault"),
            "; ".join(problems),
        ),
        Check(
            "stopped reader",
            "a reader that was stopped receives every post afterwards",
            _count(sum(len(reader.received) for reader in seen.stopped_readers if reader.caught_up), "post"),
            "; ".join(verdict.stopped_readers),
        ),
    ]


def _count(number: int, noun: str) -> str:
    """Return a number with its noun; empty for 0."""
    return f"{number:,} {noun}{'s' if number > 1 else ''}" if number else ""
