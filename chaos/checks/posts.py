"""Checks the posts of a run: all timelines with the one check of delivery.py, and the pages that writers have read."""

from collections.abc import Iterable
from dataclasses import dataclass

from chaos.checks.course_posts import as_writer
from chaos.checks.course_timelines import CourseTimelines
from chaos.checks.delivery import Delivered, Merge
from chaos.checks.follows import MixerTimeline
from chaos.checks.timelines import Finding, Findings, Timeline, Wrong
from chaos.measures.crowd import different_clients
from chaos.records.history import Histories, WriterHistory, number_of
from chaos.records.record import RunRecord


@dataclass(frozen=True, slots=True)
class CheckedPosts:
    """The findings, grouped as the report shows them."""

    delivered: Delivered
    of_mixers: tuple[Finding, ...]
    of_stopped_followers: tuple[Finding, ...]


def check_posts(record: RunRecord, seen: Histories) -> CheckedPosts:
    found, of_mixers, of_stopped = Findings(), Findings(), Findings()
    writers = (*seen.writers, *seen.probes, *map(as_writer, seen.courses))
    authors = {writer.author for writer in writers}
    crowd_authors = {writer.author for writer in seen.crowd_authors}
    receivers = (*seen.receivers, *seen.old_reads)
    timelines = [
        *(Timeline(receiver, receiver.follows or authors, found) for receiver in receivers),
        *(Timeline(client, crowd_authors, found) for part in seen.crowd for client in different_clients(part)),
        *(MixerTimeline(mixer, history, of_mixers) for mixer in seen.mixers for history in mixer.timelines),
    ]
    merge = Merge((*writers, *seen.crowd_authors), timelines, found)
    course = CourseTimelines(record, seen, found, of_stopped)
    whole = timelines[: len(seen.receivers)]
    for post in merge.posts():
        if any(one.head or one.reached >= post.position for one in whole):  # after their ends, the merge has gaps
            course.expect(post)
    course.finish(seen.has_full_read)
    for writer in seen.writers:
        for master, text in writer.wrong_texts:
            found.add(Wrong.INVENTED, text, f"{master} returned it in a page of {writer.author}, who did not write it")
    return CheckedPosts(merge.finish(seen.has_full_read), of_mixers.of(*Wrong), of_stopped.of(*Wrong))


def stale_pages(writers: Iterable[WriterHistory]) -> tuple[str, ...]:
    """Return a sentence for each page that lacks an acknowledged post. A writer's posts are stored in their order."""
    return tuple(
        f"{page.master} returned {page.newest} as the newest post, after post {page.acknowledged} was acknowledged"
        for writer in writers
        for page in writer.pages
        if number_of(page.newest) < page.acknowledged
    )
