"""Writes and reads histories: what each client did and saw. Each process has a file with one JSON line per event.

Times are CLOCK_MONOTONIC in ns, which all processes of a machine share. Each line is written at once, so a crash loses
at most the last one. Readers ignore an incomplete last line.

A process of the crowd has many readers. Its history has each post once, and a second file has a RECEIPT for each
delivery.
"""

import json
import struct
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from enum import StrEnum
from functools import cached_property
from itertools import zip_longest
from pathlib import Path
from typing import TypeAlias, TypeVar

import msgspec

_TIMER_NS = 1_000_000  # the normal delay of an event loop's timers on an idle machine
# The number of a reader in its process, the index of a post in the history, and the ms since the crowd began.
RECEIPT = struct.Struct("<HII")

Field: TypeAlias = str | int | float | bool | None
_Decoded = TypeVar("_Decoded")


class HistoryLine(msgspec.Struct):
    """One event in a file. Each kind of event sets only a few of the fields."""

    event: str = msgspec.field(name="e", default="")
    at_ns: int = msgspec.field(name="t", default=0)
    number: int = msgspec.field(name="n", default=0)  # of a call or a post
    position: int = msgspec.field(name="p", default=0)
    posted_by: str = msgspec.field(name="a", default="")
    text: str = msgspec.field(name="x", default="")
    due_ns: int = msgspec.field(name="due", default=0)
    router: str = msgspec.field(name="door", default="")
    master: str = ""
    run: str = ""
    user: str = ""
    author: str = ""
    family: str = ""  # of the course's interfaces
    call: str = ""  # "follow", "unfollow" or "list"
    follows: str = ""  # names, separated by blanks
    changed: bool = False
    problem: str = ""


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
    typed: Sequence[str]
    ended_ns: int = 0  # when the stream ended by itself; 0: the client closed it


@dataclass(frozen=True, slots=True)
class CourseHistory:
    """Everything that one course client did."""

    name: str
    author: str
    timelines: tuple[CourseTimeline, ...]
    ended: bool
    typed_ns: Mapping[int, int] = field(default_factory=dict)  # by the number of the post
    follows: str = ""  # the author whose posts it records; empty: none
    received_ns: Mapping[int, int] = field(default_factory=dict)  # by the number of that author's post, in order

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
class CrowdHistory:
    """Everything that the readers in one process of the crowd received."""

    name: str
    readers: int
    began_ns: int
    last_ns: int  # of its last event
    posts: tuple[Delivery, ...]  # the first delivery of each post to any reader
    receipts: bytes  # a RECEIPT for each delivery, in order
    ended: bool

    @property
    def received(self) -> int:
        """The number of deliveries."""
        return len(self.receipts) // RECEIPT.size


@dataclass(frozen=True, slots=True)
class Histories:
    """The histories of all clients of a run."""

    writers: tuple[WriterHistory, ...] = ()
    readers: tuple[ReaderHistory, ...] = ()
    mixers: tuple[MixerHistory, ...] = ()
    courses: tuple[CourseHistory, ...] = ()
    visitors: tuple[VisitorHistory, ...] = ()
    stopped_readers: tuple[StoppedReaderHistory, ...] = ()
    crowd: tuple[CrowdHistory, ...] = ()
    crowd_authors: tuple[WriterHistory, ...] = ()  # one, if the run has a crowd

    @property
    def crowd_size(self) -> int:
        return sum(part.readers for part in self.crowd)

    @property
    def acknowledged(self) -> list[Write]:
        """The acknowledged posts of all writers."""
        return [write for writer in self.writers for write in writer.acknowledged]

    @property
    def followers(self) -> list[ReaderHistory]:
        return [reader for reader in self.readers if reader.live]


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
        line = {"t": time.monotonic_ns(), "e": event, **fields}
        self._file.write(json.dumps(line, separators=(",", ":")) + "\n")

    def close(self) -> None:
        self._file.close()


class Tail:
    """Reads the events of a file that may still grow."""

    def __init__(self, path: Path) -> None:
        self.path, self._read_bytes = path, 0

    def lines(self, kind: type[_Decoded]) -> Iterator[_Decoded]:
        """Yield the events since the last call, without an incomplete last line. Raises ValueError for other damage."""
        if not self.path.exists():
            return
        with self.path.open("rb") as file:
            file.seek(self._read_bytes)
            for text in file:
                if not text.endswith(b"\n"):
                    return
                self._read_bytes += len(text)
                renamed = text.replace(b'"trouble"', b'"problem"')  # release 0.1.0 writes the first name
                yield msgspec.json.decode(renamed, type=kind)


class _HistoryFile:
    """All events of one client."""

    def __init__(self, path: Path) -> None:
        self._lines = list(Tail(path).lines(HistoryLine))
        self._answers = {line.number: line for line in self.all(*Result)}
        self.ended = any(not line.problem for line in self.all("end"))

    def all(self, *events: str) -> list[HistoryLine]:
        return [line for line in self._lines if line.event in events]

    def last(self, event: str) -> HistoryLine:
        """Return the last event of this kind, or an empty one."""
        return next(reversed(self.all(event)), HistoryLine())

    def calls(self) -> list[tuple[HistoryLine, HistoryLine]]:
        """Return each call with its answer. A missing answer counts as UNKNOWN."""
        return [(call, self._answers.get(call.number) or HistoryLine(Result.UNKNOWN)) for call in self.all("invoke")]


def read_writer(path: Path) -> WriterHistory:
    file = _HistoryFile(path)
    writer, writes = file.last("writer"), []
    for call, answer in file.calls():
        text, result = text_of(writer.run, writer.author, call.number), Result(answer.event)
        writes.append(Write(text, call.number, call.at_ns, answer.at_ns, result, answer.position, call.due_ns))
    return WriterHistory(path.stem, writer.author, tuple(writes), ended=bool(file.all("end")))


def read_reader(path: Path) -> ReaderHistory:
    """Read the history of a follower, or of a client that read everything after the traffic."""
    file = _HistoryFile(path)
    got = tuple(Delivery(line.at_ns, line.position, line.posted_by, line.text) for line in file.all("got"))
    return ReaderHistory(path.stem, got, file.ended, live=not file.all("reread"), problem=file.last("end").problem)


def read_mixer(path: Path) -> MixerHistory:
    """Read the history of a mixer, and the timeline that was read for it afterwards."""
    file, changes, listings = _HistoryFile(path), [], []
    for call, answer in file.calls():
        times_ns, result = (call.at_ns, answer.at_ns), Result(answer.event)
        if call.call != "list":
            follows = call.call == "follow"
            changes.append(Change(call.author, follows, *times_ns, result, answer.changed, answer.position))
        elif result is Result.OK:
            listings.append(FollowList(call.master, *times_ns, frozenset(answer.follows.split())))
    timeline = read_reader(path.with_name(path.name.replace("mixer", "mixed")))
    return MixerHistory(path.stem, file.last("mixer").user, tuple(changes), tuple(listings), file.ended, timeline)


def read_visitor(path: Path) -> VisitorHistory:
    file = _HistoryFile(path)
    reads_ns, comes_ns, came_ns = ([line.at_ns for line in file.all(event)] for event in ("read", "comes", "came"))
    arrivals_ns = zip_longest(comes_ns, came_ns, fillvalue=0)  # only the last login can lack its answer
    return VisitorHistory(path.stem, tuple(reads_ns), tuple(arrivals_ns), file.ended)


def read_course(path: Path) -> CourseHistory:
    file = _HistoryFile(path)
    client, timelines = file.last("course"), []
    end_of_line = "\n" if client.family in ("hw2", "hw4") else ""  # the server adds it
    for line in file.all("enter", "typed", "thrown out"):
        if line.event == "enter":
            typed: list[str] = []
            timelines.append(CourseTimeline(line.router, typed))
        elif line.event == "typed":
            typed.append(text_of(client.run, client.author, line.number) + end_of_line)
        else:
            timelines[-1] = replace(timelines[-1], ended_ns=line.at_ns)
    typed_ns, received_ns = ({line.number: line.at_ns for line in file.all(event)} for event in ("typed", "got"))
    follows = file.last("follow").author
    return CourseHistory(path.stem, client.author, tuple(timelines), file.ended, typed_ns, follows, received_ns)


def read_stopped_reader(path: Path) -> StoppedReaderHistory:
    file = _HistoryFile(path)
    return StoppedReaderHistory(
        name=path.stem,
        author=file.last("enter").author,
        router=file.last("enter").router,
        opened_ns=file.last("enter").at_ns,
        last=file.last("until").number,
        received=tuple(line.number for line in file.all("got")),
        cut_off_ns=file.last("thrown out").at_ns,
        ended=file.ended,
    )


def receipts_file(history: Path) -> Path:
    return history.with_suffix(".receipts")


def read_crowd(path: Path) -> CrowdHistory:
    """Read the history of one process of the crowd, without an incomplete last receipt. Raises ValueError."""
    receipts = receipts_file(path).read_bytes() if receipts_file(path).exists() else b""  # first: the files may grow
    receipts = receipts[: len(receipts) - len(receipts) % RECEIPT.size]
    file = _HistoryFile(path)
    posts = tuple(Delivery(line.at_ns, line.position, line.posted_by, line.text) for line in file.all("got"))
    start, last_ns = file.last("crowd"), max(file.last(event).at_ns for event in ("got", "end"))
    if any(reader >= start.number or post >= len(posts) for reader, post, _ in RECEIPT.iter_unpack(receipts)):
        raise ValueError(f"{receipts_file(path).name} names a reader or a post that {path.name} lacks")
    return CrowdHistory(path.stem, start.number, start.due_ns, last_ns, posts, receipts, file.ended)


def history_files(folder: Path, *kinds: str) -> list[Path]:
    """Return the histories of these kinds of clients in a run directory."""
    return sorted(path for kind in kinds for path in folder.glob(f"history/{kind}-*.jsonl"))


def read_histories(folder: Path) -> Histories:
    """Read the histories of all clients in a run directory."""
    return Histories(
        writers=tuple(map(read_writer, history_files(folder, "writer"))),
        readers=tuple(map(read_reader, history_files(folder, "follower", "reread"))),
        mixers=tuple(map(read_mixer, history_files(folder, "mixer"))),
        courses=tuple(map(read_course, history_files(folder, "course"))),
        visitors=tuple(map(read_visitor, history_files(folder, "visitor"))),
        stopped_readers=tuple(map(read_stopped_reader, history_files(folder, "stopped"))),
        crowd=tuple(map(read_crowd, history_files(folder, "readers"))),
        crowd_authors=tuple(map(read_writer, history_files(folder, "author"))),
    )
