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
from chaos.plan import Plan, fault_name
from chaos.record import RunRecord
from chaos.traffic.suspension import STOPPED_SECONDS

WRITERS, COURSE = "writers", "course clients"
CLIENTS = (WRITERS, COURSE, "followers", "list calls", "new clients")


def waits_ms(checked: CheckedFault) -> dict[str, float]:
    """Return the downtime of each kind of client that the run had and that stayed connected."""
    course_ms = None if checked.course_disconnected else checked.course_ms
    found = checked.writes_ms, course_ms, checked.timeline_ms, checked.reads_ms, checked.arrivals_ms
    return {client: ms for client, ms in zip(CLIENTS, found, strict=True) if ms}


def longest_wait(checked: CheckedFault) -> tuple[str, float]:
    """Return the kind of client that waited longest for this fault, and its wait in ms."""
    crowd = {"readers of the crowd": checked.crowd_ms.last} if checked.crowd_ms else {}
    return max((waits_ms(checked) | crowd).items(), key=lambda wait: wait[1], default=(WRITERS, 0))


def duration(ms: float) -> str:
    """Return a wait with its unit."""
    return f"{ms:,.0f} ms" if ms < 10_000 else f"{ms / 1000:,.1f} s"


class Downtime:
    """The waits of clients for all faults of one kind and target, in ms."""

    def __init__(self, faults: Sequence[CheckedFault]) -> None:
        self.kind, self.target = faults[0].fault.kind, faults[0].fault.target
        self.name = fault_name(self.kind, self.target)
        self.writes = summarise([checked.writes_ms for checked in faults])
        self.writes_p50_between = interval([checked.writes_ms for checked in faults])
        self.timeline = summarise([checked.timeline_ms for checked in faults])
        waits = [waits_ms(checked) for checked in faults]
        measured = {client: [one[client] for one in waits if client in one] for client in CLIENTS}
        self.by_client = {client: summarise(values) for client, values in measured.items() if values}
        self.disconnects = sum(checked.course_disconnected for checked in faults)  # of course clients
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
    def worst(self) -> CheckedFault | None:
        """The fault with the longest wait of any client."""
        return max(self.verdict.faults, key=lambda checked: longest_wait(checked)[1], default=None)

    @property
    def load_note(self) -> str:
        """The load and the idle CPU time. Empty if they were not recorded."""
        record = self.record
        note = f"{record.idle_cores:.1f} of {record.cores} cores stayed idle with {record.load}."
        return note if record.cores else ""

    @property
    def warning(self) -> str:
        """Why the waits are longer than the service needs. Empty if the machine had enough idle CPU time."""
        if self.record.idle_cores >= RESERVE * self.record.cores:
            return ""
        return "The machine was busy, so clients also waited for CPU time. Stop other programs, or lower the load."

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
    needs: str  # what a run must have to check it


def checks(run: Run) -> list[Check]:
    """Return all guarantees, kept or broken."""
    verdict = run.verdict
    seen, record, delivered, course = run.seen, run.record, verdict.delivered, verdict.course
    changes = sum(change.changed for mixer in seen.mixers for change in mixer.changes)
    listings = sum(len(mixer.listings) for mixer in seen.mixers)
    terms, entries = {leader.term for leader in record.leaders}, {digest.applied_index for digest in record.digests}
    problems = [checked.fault.problem for checked in verdict.faults if checked.fault.problem]
    with_router = f"; a failing router dropped {course.lost_with_router}" if course.lost_with_router else ""
    readers = len(seen.readers) + seen.crowd_size
    return [
        Check(
            "every acknowledged post arrives once and in order, at every reader",
            "every acknowledged post arrives once and in order",
            f"{delivered.acknowledged:,} posts, {readers:,} readers" if delivered.acknowledged else "",
            ", ".join(f"{len(findings)} {what}" for what, findings in delivered.wrong.items()),
            "an acknowledged post",
        ),
        Check(
            "what clients of the course type is stored, though they look at no result",
            "every post of a course client is stored, unless its router fails",
            _count(course.typed, "post") + with_router if any(r.ended and not r.live for r in seen.readers) else "",
            f"{len(course.lost)} lost" if course.lost else "",
            "posts of course clients, and a full read of a master at the end",
        ),
        Check(
            "follows are linearizable, and timelines hold just what they entitle to",
            "follows are linearizable, and timelines match them",
            f"{_count(changes, 'change')}, {_count(listings, 'list')}" if changes and listings else "",
            "; ".join(finding.sentence for finding in verdict.follows[:3]),
            "a changed follow and a list of follows",
        ),
        Check(
            "no term has two leaders",
            "each term has at most one leader",
            _count(len(terms), "term"),
            "; ".join(verdict.two_leaders),
            "a master that reports a leader",
        ),
        Check(
            "all masters hold the same",
            "all masters hold the same data",
            f"{len(record.digests)} masters at log entry {min(entries)}" if len(entries) == 1 else "",
            "; ".join(verdict.different_states),
            "checksums of the masters at one log entry, taken at the end",
        ),
        Check(
            "what is hit comes back, and takes nothing along",
            "every target recovers, and no other process fails",
            _count(sum(bool(checked.fault.recovered_ns) for checked in verdict.faults), "fault"),
            "; ".join(problems),
            "a fault that was injected",
        ),
        Check(
            "stopped reader",
            "a course client that was stopped receives every post afterwards",
            _count(sum(len(reader.received) for reader in seen.stopped_readers if reader.caught_up), "post"),
            "; ".join(verdict.stopped_readers),
            _stopped_reader_needs(run),
        ),
    ]


def _stopped_reader_needs(run: Run) -> str:
    if not run.seen.stopped_readers:
        return f"a run of {STOPPED_SECONDS:g} s or more"
    if not any(reader.opened_ns for reader in run.seen.stopped_readers):
        return "a cluster without master_single_login"
    return f"a router without a fault for {STOPPED_SECONDS:g} s"


def _count(number: int, noun: str) -> str:
    """Return a number with its noun; empty for 0."""
    return f"{number:,} {noun}{'s' if number > 1 else ''}" if number else ""
