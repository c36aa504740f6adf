"""A log line about an event has a sentence for people and fields for programs."""

import pytest

from tinysns.domain.events import DiskStalled, Elected, Ended, Event, FirstCommit, read

AT = 1766610000.1284


@pytest.mark.parametrize(
    ("event", "sentence"),
    [
        (Elected(leader="h3", term=7, at=AT), "h3 leads in term 7"),
        (
            Elected(leader="h3", term=7, at=AT, here=True, lost="h1", lost_term=6, why="its link ended", lost_ms=5.0),
            "h3 (this master) leads in term 7; leader h1 of term 6 was lost 5.0 ms before (its link ended)",
        ),
        (FirstCommit(term=7, at=AT), "the first entry of term 7 is committed"),
        (DiskStalled(folder="/data", seconds=1.5), "a write to /data has not returned for 1.5 s"),
        (Ended(kind="slave", signal="SIGKILL"), "the slave has ended: killed by SIGKILL"),
        (Ended(kind="master", pid=7), "the master (pid 7) has ended: unknown (adopted)"),
        (
            Ended(kind="master", pid=7, status=70, next_start_seconds=0.05),
            "the master (pid 7) has ended: exit status 70; the next one starts in 0.05 s",
        ),
        (
            Ended(kind="master", pid=7, status=2, why="the disk is gone"),
            "the master (pid 7) has ended: exit status 2; it could not start: the disk is gone",
        ),
    ],
)
def test_a_line_is_read_back_as_the_event_that_was_logged(event: Event, sentence: str) -> None:
    assert read(str(event)) == (sentence, event)
    assert read(f"WARNING master tinysns.replication: {event}")[1] == event


def test_other_lines_have_no_event() -> None:
    assert read("h3 leads in term 7") == ("h3 leads in term 7", None)
    assert read('torn {"event":"elected","lea') == ("torn", None)


def test_events_and_fields_of_a_later_release_do_no_harm() -> None:
    assert read('something new {"event":"new","x":1}') == ("something new", None)
    assert read('done {"event":"first_commit","term":7,"at":1.5,"x":1}')[1] == FirstCommit(term=7, at=1.5)
