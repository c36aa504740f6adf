"""Lists the guarantees that a run checks, with how much data each check had."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace

from chaos.checks.timelines import Finding
from chaos.records.counts import counted
from chaos.records.load import STOPPED_SECONDS
from chaos.report.contents import Run

_NO_LINES = "(the journals of this run have no line of it)"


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
    live_posts = sum(len(mixer.live.deliveries) for mixer in seen.mixers if mixer.live)
    mixed = _count(changes, "change"), _count(listings, "list"), _count(live_posts, "live post")
    terms, entries = {leader.term for leader in record.leaders}, {digest.applied_index for digest in record.digests}
    problems = [checked.fault.problem for checked in verdict.faults if checked.fault.problem]
    recovered = sum(bool(checked.fault.recovered_ns) for checked in verdict.faults)
    crashes = ("\n  ".join((crash.sentence, *(crash.last_lines or [_NO_LINES]))) for crash in verdict.crashes)
    with_router = f"; a failing router dropped {course.lost_with_router}" if course.lost_with_router else ""
    receivers = len(seen.receivers) + seen.crowd_size + sum(bool(client.reads) for client in seen.courses)
    in_flight = sum(bool(checked.in_flight) for checked in verdict.faults)
    faults = counted(len(run.measured), "fault")
    met = f"; posts were in flight at {in_flight} of {faults}" if seen.probes and run.measured else ""
    posts, watched = _count(delivered.acknowledged, "post"), counted(record.watched, "process", "processes")
    found = [
        Check(
            "every acknowledged post arrives once and in order, at every reader",
            "every acknowledged post arrives once and in order",
            f"{posts}, {counted(receivers, 'receiver')}{met}" if posts else "",
            "\n".join(_first_of(findings, what) for what, findings in delivered.wrong.items()),
            "an acknowledged post",
        ),
        Check(
            "what clients of the course type is stored, though they look at no result",
            "every post of a course client is stored, unless its router fails",
            _count(course.typed, "post") + with_router if seen.has_full_read else "",
            _first_of(course.lost, "lost") if course.lost else "",
            "posts of course clients, and a full read of a master at the end",
        ),
        Check(
            "follows are linearizable, and timelines hold just what they entitle to",
            "follows are linearizable, and timelines match them",
            ", ".join(mixed) if all(mixed) else "",
            _first_few(map(str, verdict.follows), 3),
            "a changed follow, a list of follows, and an open timeline, which runs before 0.6.0 lack",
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
            f"{counted(len(record.digests), 'master')} at log entry {min(entries)}" if len(entries) == 1 else "",
            "; ".join(verdict.different_states),
            "checksums of the masters at one log entry, taken at the end",
        ),
        Check(
            "what is hit comes back, and takes nothing along",
            "every target recovers, and no other process fails",
            f"{_count(recovered, 'fault')}, {watched}" if recovered and record.watched else "",
            _first_few((*problems, *verdict.unrepaired, *crashes), 10),
            "an injected fault, and a record of all processes until the end, which runs before 0.6.0 lack",
        ),
        Check(
            "stopped reader",
            "a course client that was stopped receives every post afterwards",
            _count(sum(len(one.received) for one in seen.stopped_followers if one.caught_up), "post"),
            "; ".join(verdict.stopped_followers),
            _stopped_follower_needs(run),
        ),
        Check(
            "no page is stale",
            "a page has every post that was acknowledged before it",
            _count(sum(len(writer.pages) for writer in seen.writers), "page"),
            _first_few(verdict.stale_pages, 3),
            "a page of posts from a master; runs before 0.7.0 read none",
        ),
    ]
    return found if run.plan.steps else [replace(check, needs="a run that starts") for check in found]


def _first_few(findings: Iterable[str], count: int) -> str:
    found = list(findings)
    return "\n".join([*found[:count], *([f"and {len(found) - count:,} more"] if found[count:] else [])])


def _first_of(findings: Sequence[Finding], what: str) -> str:
    return f"{len(findings)} {what}, the first is {findings[0]}"


def _stopped_follower_needs(run: Run) -> str:
    if not run.seen.stopped_followers:
        planned_seconds = len(run.plan.steps) * run.plan.window_seconds
        if not run.record.windows or planned_seconds >= STOPPED_SECONDS:
            return "a stopped course client, which this run did not start"
        return f"a plan of {STOPPED_SECONDS:g} s or more, but --windows times --window-seconds is {planned_seconds:g} s"
    if not any(one.opened_ns for one in run.seen.stopped_followers):
        return "a cluster without master_single_login"
    return f"a router without a fault for {STOPPED_SECONDS:g} s"


def _count(number: int, noun: str) -> str:
    """Return a number with its noun; empty for 0."""
    return counted(number, noun) if number else ""
