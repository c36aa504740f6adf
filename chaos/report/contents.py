"""What all reports share: the records of a run, the waits for each kind of fault, and the checked guarantees."""

from dataclasses import dataclass
from pathlib import Path

from chaos.capacity import RESERVE
from chaos.checks.bootstrap import interval
from chaos.checks.downtime import visible_ms
from chaos.checks.percentiles import Summary, summarise
from chaos.checks.verdict import Verdict
from chaos.history import Histories, ReaderHistory, WriterHistory
from chaos.plan import Plan
from chaos.record import RunRecord


@dataclass(frozen=True, slots=True)
class Run:
    """All records of a run."""

    folder: Path
    plan: Plan
    record: RunRecord
    seen: Histories

    @property
    def writers(self) -> tuple[WriterHistory, ...]:
        return self.seen.writers

    @property
    def readers(self) -> tuple[ReaderHistory, ...]:
        return self.seen.readers

    @property
    def baseline(self) -> Summary | None:
        """How long the baseline's client waits when its server is killed, in ms; None: not measured."""
        return summarise(self.record.baseline_kills_ms) if self.record.baseline_kills_ms else None

    @property
    def visible(self) -> Summary | None:
        """How long posts took to their followers, in ms; None: there were no posts."""
        found_ms = visible_ms(self.readers, self.writers)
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
class Downtime:
    """The waits of clients for all faults of one kind and target, in ms."""

    kind: str
    target: str
    writes: Summary
    writes_p50_between: tuple[float, float] | None  # with 95 % confidence; None: too few faults
    timeline: Summary
    reads_ms: float  # the longest
    arrivals_ms: float  # the longest
    bare: Summary | None  # waits of the baseline's client in the same time


def downtimes(run: Run, verdict: Verdict) -> list[Downtime]:
    """Summarise the waits by kind and target, in the order in which these first occurred."""
    found = []
    for kind, target in dict.fromkeys((checked.fault.kind, checked.fault.target) for checked in verdict.faults):
        faults = [checked for checked in verdict.faults if (checked.fault.kind, checked.fault.target) == (kind, target)]
        bare = [checked.fault.bare_ms for checked in faults if checked.fault.bare_ms]
        found.append(
            Downtime(
                kind=kind,
                target=target,
                writes=summarise([checked.writes_ms for checked in faults]),
                writes_p50_between=interval([checked.writes_ms for checked in faults]),
                timeline=summarise([checked.timeline_ms for checked in faults]),
                reads_ms=max(checked.reads_ms for checked in faults),
                arrivals_ms=max(checked.arrivals_ms for checked in faults),
                bare=summarise(bare) if bare else None,
            )
        )
    return found


@dataclass(frozen=True, slots=True)
class Check:
    """One guarantee. `problem`: empty if it was kept."""

    name: str  # in report.json and junit.xml; programs depend on it
    title: str  # for people
    looked_at: str  # how much data was checked; empty: none
    problem: str


def checks(run: Run, verdict: Verdict) -> list[Check]:
    """Return all guarantees, kept or broken."""
    seen, record, delivered, course = run.seen, run.record, verdict.delivered, verdict.course
    changes = sum(change.changed for mixer in seen.mixers for change in mixer.changes)
    listings = sum(len(mixer.listings) for mixer in seen.mixers)
    terms, entries = {leader.term for leader in record.leaders}, {digest.applied_index for digest in record.digests}
    problems = [checked.fault.problem for checked in verdict.faults if checked.fault.problem]
    with_router = f", {course.lost_with_router} lost with their router" if course.lost_with_router else ""
    return [
        Check(
            "every acknowledged post arrives once and in order, at every reader",
            "every acknowledged post arrives once and in order",
            _count(delivered.acknowledged, "posts")
            and f"{delivered.acknowledged:,} posts, {len(seen.readers)} readers",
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
            _together(_count(changes, "change"), _count(listings, "list")),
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


def _together(*counts: str) -> str:
    """Join the counts; empty if one of them is."""
    return ", ".join(counts) if all(counts) else ""
