"""Finds what a run should have tested, and did not. A run passes only if nothing is missing.

A master that steps aside without a fault on its host is only a warning, and the full read leaves it out while it is
aside. The target of a fault must serve again, unless it was aside when the fault began.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping

from chaos.checks.agreement import compared
from chaos.records.counts import counted
from chaos.records.history import Histories, Result
from chaos.records.plan import Plan
from chaos.records.record import RunRecord

MIN_POSTS = 10  # in each second without downtime, at the full pace of the machine
MIN_CHANGES = 20  # of follows, by each mixer
ARRIVAL_SECONDS = 5.0  # windows of this length need a login of a new client; one tries every second


def by_window(record: RunRecord, times_ns: Iterable[int]) -> Counter[int]:
    """Count the times by the number of their window. Times after the last one count for the next number."""
    windows, counts = record.windows, Counter[int]()
    ends_ns = [window.end_ns for window in windows]
    for at_ns in times_ns:
        if (n := bisect_right(ends_ns, at_ns)) == len(windows):
            counts[n + 1] += 1
        elif windows[n].begin_ns <= at_ns:
            counts[windows[n].number] += 1
    return counts


def coverage_gaps(
    plan: Plan, record: RunRecord, seen: Histories, posts: Mapping[int, int], waits_ms: Mapping[int, float]
) -> list[str]:
    """Return a sentence for each missing part, the most important first.

    `posts`, `waits_ms`: the acknowledged posts and the longest wait of the writers, by window.
    """
    windows = _idle_windows(record, seen, posts, waits_ms)
    return [
        *_faults(plan, record),
        *windows,
        *_clients(record, seen),
        *_masters(record, seen),
    ]


def _faults(plan: Plan, record: RunRecord) -> Iterator[str]:
    for fault in record.faults:
        if not fault.asked_ns:
            yield f"window {fault.window}: {fault.name} was not injected: {fault.problem}"
    seen = {fault.window for fault in record.faults}
    missing = [n for n in range(1, len(plan.steps) + 1) if n not in seen]
    if missing:
        yield f"{len(missing)} of {counted(len(plan.steps), 'window')} did not happen"
    if not plan.steps:
        yield "the plan has no faults"
    for fault in record.faults:
        if fault.asked_ns and not fault.recovered_ns and not fault.problem:
            yield f"window {fault.window}, {fault.name}: the run ended before the cluster had recovered"


def _idle_windows(
    record: RunRecord, seen: Histories, posts: Mapping[int, int], waits_ms: Mapping[int, float]
) -> Iterator[str]:
    paces = {fault.window: fault.pace for fault in record.faults}
    reads = {visitor.name: by_window(record, visitor.reads_ns) for visitor in seen.visitors}
    logins = [by_window(record, (came for _, came in visitor.arrivals_ns if came)) for visitor in seen.visitors]
    changes = {
        mixer.name: by_window(record, (change.answered_ns for change in mixer.changes if change.result is Result.OK))
        for mixer in seen.mixers
    }
    for window in record.windows:
        n = window.number
        seconds = (window.seconds - waits_ms.get(n, 0) / 1000) * paces.get(n, 1)
        if posts.get(n, 0) < (least := max(1, round(MIN_POSTS * seconds))):
            yield f"window {n}: only {counted(posts.get(n, 0), 'acknowledged post')}, at least {least} are needed"
        yield from (f"window {n}: {name} had no answer to any read" for name in reads if not reads[name][n])
        if seconds >= ARRIVAL_SECONDS and not all(counts[n] for counts in logins):
            yield f"window {n}: no new client could log in"
        yield from (f"window {n}: {name} could not change any follow" for name in changes if not changes[name][n])


def _clients(record: RunRecord, seen: Histories) -> Iterator[str]:
    yield from record.problems
    kinds = (seen.writers, seen.receivers, seen.mixers, seen.courses, seen.visitors, seen.stopped_followers, seen.crowd)
    endings = [(client.name, client.ended) for kind in (*kinds, seen.crowd_authors, seen.probes) for client in kind]
    endings += [(mixer.live.name, mixer.live.ended) for mixer in seen.mixers if mixer.live]
    cut = [name for name, ended in endings if not ended]
    if cut:
        yield f"the record of {', '.join(cut)} ends early"
    lost = set(record.clients) - {name for name, _ in endings}
    if lost:
        yield f"there is no record of {', '.join(sorted(lost))}"
    if not any(receiver.live for receiver in seen.receivers):
        yield "the run had no follower"
    if seen.crowd and not any(author.acknowledged for author in seen.crowd_authors):
        yield "no post for the crowd was acknowledged"
    for writer in seen.writers:
        if writer.reads_pages and len({page.master for page in writer.pages}) < len(_needed(record)):
            yield f"not every master has returned a page to {writer.name}"
    for course in seen.courses:
        if not course.typed:
            yield f"{course.name} typed nothing"
        if course.reads and not any(timeline.received for timeline in course.timelines):
            yield f"{course.name} received nothing"
    for mixer in seen.mixers:
        changes = sum(change.changed for change in mixer.changes)
        if changes < MIN_CHANGES:
            yield f"{mixer.name} changed only {counted(changes, 'follow')}, at least {MIN_CHANGES} are needed"
        if len({listing.master for listing in mixer.listings}) < len(_needed(record)):
            yield f"not every master has listed the follows of {mixer.name}"
        if not mixer.timeline.ended:
            yield f"the timeline of {mixer.name} was not read afterwards"


def _needed(record: RunRecord) -> list[str]:
    """Return the masters that must answer clients. One that has stepped aside rightly refuses them."""
    return [host for host in record.masters if host not in record.slow_hosts]


def _masters(record: RunRecord, seen: Histories) -> Iterator[str]:
    unread = [host for host in _needed(record) if host not in record.reread]
    if unread or not record.reread:
        yield f"the timeline was not read again on {', '.join(unread) or 'any master'}"
    if any(receiver.kept_from for receiver in seen.receivers):
        yield "the retention limit may have deleted posts before their check; set master_retention_posts: 0"
    if not compared(record.digests, [*_needed(record), *(digest.host for digest in record.digests)]):
        yield "the states of the masters were not compared at the same log index"
    if not record.finished:
        yield "the runner did not finish"
