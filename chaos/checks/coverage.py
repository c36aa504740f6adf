"""Finds what a run should have tested, and did not. A run passes only if nothing is missing."""

from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence

from chaos.checks.agreement import compared
from chaos.checks.downtime import acknowledged
from chaos.history import Histories, Result
from chaos.plan import Plan, target_name
from chaos.record import RunRecord, WindowRecord

MIN_POSTS = 10  # in each second without downtime, at the full pace of the machine
MIN_CHANGES = 20  # of follows, by each mixer
ARRIVAL_SECONDS = 5.0  # windows of this length need a login of a new client; one tries every second


def coverage_gaps(plan: Plan, record: RunRecord, seen: Histories, waits_ms: Mapping[int, float]) -> list[str]:
    """Return a sentence for each missing part, the most important first. `waits_ms`: the wait of writers, by window."""
    windows = _idle_windows(record, seen, waits_ms)
    return [*_faults(plan, record), *windows, *_clients(record, seen), *_masters(record, seen)]


def _faults(plan: Plan, record: RunRecord) -> Iterator[str]:
    for fault in record.faults:
        if not fault.asked_ns:
            yield f"window {fault.window}: {fault.label} was not injected: {fault.problem}"
    seen = {fault.window for fault in record.faults}
    missing = [n for n in range(1, len(plan.steps) + 1) if n not in seen]
    if missing:
        yield f"{len(missing)} of {len(plan.steps)} windows did not happen"
    if not plan.steps:
        yield "the plan has no faults"
    for fault in record.faults:
        if fault.asked_ns and not fault.recovered_ns and not fault.problem:
            target = f"the {target_name(fault.target)} on {fault.host}"
            yield f"window {fault.window}: the run ended before {target} had recovered"


def _idle_windows(record: RunRecord, seen: Histories, waits_ms: Mapping[int, float]) -> Iterator[str]:
    paces = {fault.window: fault.pace for fault in record.faults}
    changes_ns = {
        mixer.name: sorted(change.answered_ns for change in mixer.changes if change.result is Result.OK)
        for mixer in seen.mixers
    }
    for window in record.windows:
        posts = acknowledged(seen.writers, window.begin_ns, window.end_ns)
        seconds = (window.seconds - waits_ms.get(window.number, 0) / 1000) * paces.get(window.number, 1)
        least = max(1, round(MIN_POSTS * seconds))
        if posts < least:
            yield f"window {window.number}: only {posts} acknowledged posts, at least {least} are needed"
        for visitor in seen.visitors:
            if not _any_in(window, visitor.reads_ns):
                yield f"window {window.number}: {visitor.name} had no answer to any read"
            if seconds >= ARRIVAL_SECONDS and not _any_in(window, [came for _, came in visitor.arrivals_ns if came]):
                yield f"window {window.number}: no new client could log in"
        for name, answered_ns in changes_ns.items():
            if not _any_in(window, answered_ns):
                yield f"window {window.number}: {name} could not change any follow"


def _any_in(window: WindowRecord, times_ns: Sequence[int]) -> bool:
    """Check whether one of the times, which are sorted, is in this window."""
    return bisect_left(times_ns, window.begin_ns) < bisect_left(times_ns, window.end_ns)


def _clients(record: RunRecord, seen: Histories) -> Iterator[str]:
    yield from record.problems
    kinds = (seen.writers, seen.readers, seen.mixers, seen.courses, seen.visitors, seen.stopped_readers, seen.crowd)
    endings = [(client.name, client.ended) for clients in (*kinds, seen.crowd_authors) for client in clients]
    cut = [name for name, ended in endings if not ended]
    if cut:
        yield f"the record of {', '.join(cut)} ends early"
    lost = set(record.clients) - {name for name, _ in endings}
    if lost:
        yield f"there is no record of {', '.join(sorted(lost))}"
    if not any(reader.live for reader in seen.readers):
        yield "the run had no follower"
    if seen.crowd and not any(author.acknowledged for author in seen.crowd_authors):
        yield "no post for the crowd was acknowledged"
    for course in seen.courses:
        if not course.typed:
            yield f"{course.name} typed nothing"
    for mixer in seen.mixers:
        changes = sum(change.changed for change in mixer.changes)
        if changes < MIN_CHANGES:
            yield f"{mixer.name} changed only {changes} follows, at least {MIN_CHANGES} are needed"
        if len({listing.master for listing in mixer.listings}) < len(record.masters):
            yield f"not every master has listed the follows of {mixer.name}"
        if not mixer.timeline.ended:
            yield f"the timeline of {mixer.name} was not read afterwards"


def _masters(record: RunRecord, seen: Histories) -> Iterator[str]:
    unread = [host for host in record.masters if host not in record.reread]
    if unread or not record.masters:
        yield f"the timeline was not read again on {', '.join(unread) or 'any master'}"
    if not compared(record.digests, record.masters):
        yield "the states of the masters were not compared at the same log index"
    if not record.finished:
        yield "the runner did not finish"
