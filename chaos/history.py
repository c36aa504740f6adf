"""Writes and reads histories: what each client did and saw. Each process has a file with one JSON line per event.

Times are CLOCK_MONOTONIC in ns, which all processes of a machine share. Each line is written at once, so a crash loses
at most the last one. Readers ignore an incomplete last line.
"""

import json
import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cached_property
from pathlib import Path
from typing import TypeAlias

_TIMER_NS = 1_000_000  # the normal delay of an event loop's timers on an idle machine

Field: TypeAlias = str | int | float | bool | None
Line: TypeAlias = dict[str, Field]


class Result(StrEnum):
    """What a writer knows about a write. UNKNOWN: it may have taken effect, at most once."""

    OK = "ok"
    FAIL = "fail"
    UNKNOWN = "unknown"


@dataclass(frozen=True, slots=True)
class Write:
    """One attempt to post. Without an answer, for example because the writer crashed, it is UNKNOWN."""

    text: str
    number: int
    invoked_ns: int
    answered_ns: int = 0
    result: Result = Result.UNKNOWN
    position: int = 0  # set with OK
    due_ns: int = 0  # when it was planned; 0: its writer has no pace

    @property
    def waited_since_ns(self) -> int:
        """The start of its wait: when it was sent, or when it was due if it was sent late."""
        return min(self.invoked_ns, self.due_ns + _TIMER_NS) if self.due_ns else self.invoked_ns


@dataclass(frozen=True)
class WriterHistory:
    """Everything that one writer did, in order. `ended`: it stopped as asked, so the history is complete."""

    name: str
    author: str
    writes: tuple[Write, ...]
    ended: bool

    @cached_property
    def acknowledged(self) -> tuple[Write, ...]:
        return tuple(write for write in self.writes if write.result is Result.OK)

    @cached_property
    def answered_ns(self) -> list[int]:
        """When posts were acknowledged, sorted."""
        return sorted(write.answered_ns for write in self.acknowledged)


@dataclass(frozen=True, slots=True)
class Delivery:
    """One post that a reader received."""

    at_ns: int
    position: int
    author: str
    text: str


@dataclass(frozen=True)
class ReaderHistory:
    """Everything that one reader received, in order. `ended`: it read as far as asked; if not, `problem` says why."""

    name: str
    deliveries: tuple[Delivery, ...]
    ended: bool
    live: bool = True  # a follower; False: a new client that read everything after the traffic
    problem: str = ""

    @cached_property
    def received_ns(self) -> list[int]:
        """When posts arrived, sorted."""
        return sorted(delivery.at_ns for delivery in self.deliveries)


@dataclass(frozen=True, slots=True)
class Change:
    """One attempt to follow or unfollow an author."""

    author: str
    follows: bool
    invoked_ns: int
    answered_ns: int = 0
    result: Result = Result.UNKNOWN
    changed: bool = False  # with OK; False: the call changed nothing
    position: int = 0  # set with OK


@dataclass(frozen=True, slots=True)
class FollowList:
    """The authors that a user follows, as one master listed them."""

    master: str
    invoked_ns: int
    answered_ns: int
    follows: frozenset[str]


@dataclass(frozen=True, slots=True)
class MixerHistory:
    """One user who followed and unfollowed authors all the time. `timeline`: the user's timeline afterwards."""

    name: str
    user: str
    changes: tuple[Change, ...]
    listings: tuple[FollowList, ...]
    ended: bool
    timeline: ReaderHistory


@dataclass(frozen=True, slots=True)
class VisitorHistory:
    """One user who read all the time, and logged in again and again as a new client."""

    name: str
    reads_ns: tuple[int, ...]  # when reads were answered
    arrivals_ns: tuple[tuple[int, int], ...]  # (first attempt, login answered); 0: never answered
    ended: bool


@dataclass(frozen=True, slots=True)
class CourseTimeline:
    """One timeline stream of a course client, which receives no answers to its posts."""

    router: str  # the router that it used, "address:port"
    typed: tuple[str, ...]
    ended_ns: int = 0  # when the stream ended by itself; 0: the client closed it


@dataclass(frozen=True, slots=True)
class CourseHistory:
    """Everything that one course client did."""

    name: str
    author: str
    timelines: tuple[CourseTimeline, ...]
    ended: bool

    @property
    def typed(self) -> int:
        """The number of posts."""
        return sum(len(timeline.typed) for timeline in self.timelines)


@dataclass(frozen=True, slots=True)
class StoppedReaderHistory:
    """One course client that was stopped while an author posted. Posts are given by their numbers."""

    name: str
    author: str
    router: str  # the router that it used, "address:port"
    opened_ns: int  # 0: it was not stopped, because the cluster has master_single_login
    last: int  # the post that it had to reach
    received: tuple[int, ...]
    cut_off_ns: int  # when it noticed that its timeline had ended or was silent; 0: never
    ended: bool

    @property
    def caught_up(self) -> bool:
        return self.ended and not self.cut_off_ns


@dataclass(frozen=True, slots=True)
class Histories:
    """The histories of all clients of a run."""

    writers: tuple[WriterHistory, ...] = ()
    readers: tuple[ReaderHistory, ...] = ()
    mixers: tuple[MixerHistory, ...] = ()
    courses: tuple[CourseHistory, ...] = ()
    visitors: tuple[VisitorHistory, ...] = ()
    stopped_readers: tuple[StoppedReaderHistory, ...] = ()


def text_of(run: str, author: str, number: int) -> str:
    """Return the text of a post, which is unique."""
    return f"{run}/{author}/{number}"


class Recorder:
    """Appends events to one file."""

    def __init__(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        self._file = path.open("a", buffering=1, encoding="utf-8")

    def write(self, event: str, **fields: Field) -> None:
        """Write an event with the current time."""
        line: Line = {"t": time.monotonic_ns(), "e": event, **fields}
        self._file.write(json.dumps(line, separators=(",", ":")) + "\n")

    def close(self) -> None:
        self._file.close()


class Tail:
    """Reads the events of a file that may still grow."""

    def __init__(self, path: Path) -> None:
        self.path, self._read_bytes = path, 0

    def lines(self) -> Iterator[Line]:
        """Yield the events since the last call, without an incomplete last line. Raises ValueError for other damage."""
        if not self.path.exists():
            return
        with self.path.open("rb") as file:
            file.seek(self._read_bytes)
            for text in file:
                if not text.endswith(b"\n"):
                    return
                self._read_bytes += len(text)
                line = json.loads(text.decode(errors="replace"))
                if not isinstance(line, dict):
                    raise ValueError(f"{self.path} holds a line that is not an event: {text[:80]!r}")
                if "trouble" in line:  # commit 4a76d1e writes this name
                    line["problem"] = line.pop("trouble")
                yield line | {"e": "problem"} if line.get("e") == "trouble" else line


def lines_of(path: Path) -> Iterator[Line]:
    """Yield all events of a file. Raises ValueError for a damaged line."""
    return Tail(path).lines()


def number(line: Line, key: str) -> int:
    """Return a whole number of an event, or 0."""
    value = line.get(key, 0)
    return value if isinstance(value, int) else 0


def real(line: Line, key: str) -> float:
    """Return a number of an event, or 0."""
    value = line.get(key, 0)
    return float(value) if isinstance(value, int | float) else 0.0


def text(line: Line, key: str) -> str:
    """Return a text of an event, or an empty one."""
    value = line.get(key, "")
    return value if isinstance(value, str) else ""


def read_writer(path: Path) -> WriterHistory:
    run, author, ended = "", "", False
    writes: dict[int, Write] = {}
    for line in lines_of(path):
        event, n, at_ns = text(line, "e"), number(line, "n"), number(line, "t")
        if event == "writer":
            run, author = text(line, "run"), text(line, "author")
        elif event == "invoke":
            writes[n] = Write(text_of(run, author, n), n, at_ns, due_ns=number(line, "due"))
        elif event in tuple(Result) and n in writes:
            was = writes[n]
            writes[n] = replace(was, answered_ns=at_ns, result=Result(event), position=number(line, "p"))
        elif event == "end":
            ended = True
    return WriterHistory(path.stem, author, tuple(writes.values()), ended)


def read_reader(path: Path) -> ReaderHistory:
    """Read the history of a follower, or of a client that read everything after the traffic."""
    deliveries: list[Delivery] = []
    ended, live, problem = False, True, ""
    for line in lines_of(path):
        event = text(line, "e")
        if event == "got":
            deliveries.append(Delivery(number(line, "t"), number(line, "p"), text(line, "a"), text(line, "x")))
        elif event == "reread":
            live = False
        elif event == "end":
            ended, problem = not text(line, "problem"), text(line, "problem")
    return ReaderHistory(path.stem, tuple(deliveries), ended, live, problem)


def read_mixer(path: Path) -> MixerHistory:
    """Read the history of a mixer, and the timeline that was read for it afterwards."""
    user, ended = "", False
    changes: dict[int, Change] = {}
    listings: dict[int, FollowList] = {}
    for line in lines_of(path):
        event, n, at_ns = text(line, "e"), number(line, "n"), number(line, "t")
        if event == "mixer":
            user = text(line, "user")
        elif event == "invoke" and text(line, "call") == "list":
            listings[n] = FollowList(text(line, "master"), at_ns, 0, frozenset())
        elif event == "invoke":
            changes[n] = Change(text(line, "author"), text(line, "call") == "follow", at_ns)
        elif event == Result.OK and n in listings:
            listings[n] = replace(listings[n], answered_ns=at_ns, follows=frozenset(text(line, "follows").split()))
        elif event in tuple(Result) and n in changes:
            was, changed = changes[n], line.get("changed") is True
            changes[n] = Change(
                was.author, was.follows, was.invoked_ns, at_ns, Result(event), changed, number(line, "p")
            )
        elif event == "end":
            ended = not text(line, "problem")
    answered = tuple(listing for listing in listings.values() if listing.answered_ns)
    timeline = read_reader(path.with_name(path.name.replace("mixer", "mixed")))
    return MixerHistory(path.stem, user, tuple(changes.values()), answered, ended, timeline)


def read_visitor(path: Path) -> VisitorHistory:
    reads_ns: list[int] = []
    arrivals_ns: list[tuple[int, int]] = []
    ended = False
    for line in lines_of(path):
        event, at_ns = text(line, "e"), number(line, "t")
        if event == "read":
            reads_ns.append(at_ns)
        elif event == "comes":
            arrivals_ns.append((at_ns, 0))
        elif event == "came":
            arrivals_ns[-1] = arrivals_ns[-1][0], at_ns
        elif event == "end":
            ended = not text(line, "problem")
    return VisitorHistory(path.stem, tuple(reads_ns), tuple(arrivals_ns), ended)


def read_course(path: Path) -> CourseHistory:
    run, author, end_of_line, ended = "", "", "", False
    routers: list[str] = []
    typed: list[list[str]] = []
    thrown_out: dict[int, int] = {}
    for line in lines_of(path):
        event = text(line, "e")
        if event == "course":
            run, author = text(line, "run"), text(line, "author")
            end_of_line = "\n" if text(line, "family") in ("hw2", "hw4") else ""  # the server adds it
        elif event == "enter":
            routers.append(text(line, "door"))
            typed.append([])
        elif event == "typed":
            typed[-1].append(text_of(run, author, number(line, "n")) + end_of_line)
        elif event == "thrown out":
            thrown_out[len(routers) - 1] = number(line, "t")
        elif event == "end":
            ended = not text(line, "problem")
    timelines = (CourseTimeline(router, tuple(typed[n]), thrown_out.get(n, 0)) for n, router in enumerate(routers))
    return CourseHistory(path.stem, author, tuple(timelines), ended)


def read_stopped_reader(path: Path) -> StoppedReaderHistory:
    lines = list(lines_of(path))
    events = defaultdict[str, Line](dict, {text(line, "e"): line for line in lines})
    return StoppedReaderHistory(
        name=path.stem,
        author=text(events["enter"], "author"),
        router=text(events["enter"], "door"),
        opened_ns=number(events["enter"], "t"),
        last=number(events["until"], "n"),
        received=tuple(number(line, "n") for line in lines if text(line, "e") == "got"),
        cut_off_ns=number(events["thrown out"], "t"),
        ended=events["end"].get("problem") == "",
    )


def read_all(folder: Path) -> tuple[tuple[WriterHistory, ...], tuple[ReaderHistory, ...]]:
    """Read the histories of the writers and the readers in a run directory."""
    writers = tuple(read_writer(path) for path in sorted(folder.glob("history/writer-*.jsonl")))
    readers = [*folder.glob("history/follower-*.jsonl"), *folder.glob("history/reread-*.jsonl")]
    return writers, tuple(read_reader(path) for path in sorted(readers))


def read_histories(folder: Path) -> Histories:
    """Read the histories of all clients in a run directory."""
    writers, readers = read_all(folder)
    mixers = tuple(read_mixer(path) for path in sorted(folder.glob("history/mixer-*.jsonl")))
    courses = tuple(read_course(path) for path in sorted(folder.glob("history/course-*.jsonl")))
    visitors = tuple(read_visitor(path) for path in sorted(folder.glob("history/visitor-*.jsonl")))
    stopped = tuple(read_stopped_reader(path) for path in sorted(folder.glob("history/stopped-*.jsonl")))
    return Histories(writers, readers, mixers, courses, visitors, stopped)
