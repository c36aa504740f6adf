"""Reads histories: what each client did and saw. Each process has a file with one line for each event (lines.py).

A *receiver* is a follower, or the full read of one master at the end of a run.

Whatever grows with the length of a run is a `Stream`, which reads the file again for each iteration.

A process of the crowd has many clients. Its history has each post once, and a second file has a RECEIPT for each
delivery.
"""

import struct
from collections import deque
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import cached_property, partial
from itertools import zip_longest
from pathlib import Path

from chaos.records.lines import EventFile, HistoryLine
from chaos.records.streams import Numbers, Stream

READ_PAUSE_NS = 50_000_000  # of a visitor, between an answer and its next read
_TIMER_NS = 1_000_000  # the normal delay of an event loop's timers on an idle machine
# The number of a client in its process, the index of a post in the history, and the ms since the crowd began.
RECEIPT = struct.Struct("<HII")
_RECEIPTS_AT_ONCE = 100_000


class Result(StrEnum):
    """What a writer knows about a write. UNKNOWN: it may have taken effect, at most once."""

    OK = "ok"
    FAIL = "fail"
    UNKNOWN = "unknown"


@dataclass(slots=True)  # frozen would take four times as long to create
class Write:
    """One attempt to post. Without an answer, for example because the writer crashed, it is UNKNOWN."""

    text: str
    number: int
    invoked_ns: int
    answered_ns: int = 0
    result: Result = Result.UNKNOWN
    position: int = 0  # set with OK
    due_ns: int = 0  # when it was planned; 0: its writer has no pace
    stream: int = 0  # only the writes of one stream must keep their order

    @property
    def waited_since_ns(self) -> int:
        """The start of its wait: when it was sent, or when it was due if it was sent late."""
        return min(self.invoked_ns, self.due_ns + _TIMER_NS) if self.due_ns else self.invoked_ns


@dataclass(frozen=True, slots=True)
class PageRead:
    """A writer's newest post, as one master returned it."""

    master: str
    acknowledged: int  # the number of the last post that was acknowledged before the read
    newest: str  # the text of the post


@dataclass(frozen=True)
class WriterHistory:
    """Everything that one writer did, in order. `ended`: it stopped as asked, so the history is complete."""

    name: str
    author: str
    writes: Collection[Write]
    ended: bool
    reads_pages: bool = False  # also if no master has returned one
    pages: Collection[PageRead] = ()
    wrong_texts: Collection[tuple[str, str]] = ()  # (master, text) of each post in a page that it cannot have written

    @cached_property
    def acknowledged(self) -> Collection[Write]:
        return Stream(lambda: (write for write in self.writes if write.result is Result.OK))


@dataclass(slots=True)  # not frozen, like Write
class Delivery:
    """One post that a receiver received."""

    at_ns: int
    position: int
    author: str
    text: str


@dataclass(frozen=True, slots=True)
class ReceiverHistory:
    """Everything that one receiver received, in order. `ended`: it read as far as asked; if not, `problem` says why."""

    name: str
    deliveries: Collection[Delivery]
    ended: bool
    live: bool = True  # a follower; False: a new client that read everything after the traffic
    problem: str = ""
    follows: frozenset[str] = frozenset()  # empty: all authors but that of the crowd
    kept_from: int = 0  # a retention limit may have deleted the posts before this position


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
    """One user who followed and unfollowed authors all the time."""

    name: str
    user: str
    changes: Collection[Change]  # in order of their calls, like the lists
    listings: Collection[FollowList]
    ended: bool
    timeline: ReceiverHistory  # as it was read after the traffic
    live: ReceiverHistory | None = None  # as it was delivered during the traffic; None: not recorded

    @property
    def timelines(self) -> tuple[ReceiverHistory, ...]:
        return (self.timeline, self.live) if self.live else (self.timeline,)


@dataclass(frozen=True, slots=True)
class VisitorHistory:
    """One user who read all the time, and logged in again and again as a new client."""

    name: str
    reads_ns: Collection[int]  # when reads were answered
    arrivals_ns: Collection[tuple[int, int]]  # (first attempt, login answered); 0: never answered
    ended: bool


@dataclass(frozen=True, slots=True)
class CourseTimeline:
    """One timeline stream of a course client, which receives no answers to its posts."""

    router: str  # the router that it used, "address:port"
    typed: Collection[str]
    ended_ns: int = 0  # when the stream ended by itself; 0: the client closed it
    opened_ns: int = 0
    received: Collection[int] = ()  # the number of each post, in order of arrival; 0: a wrong text or author


@dataclass(frozen=True, slots=True)
class CourseHistory:
    """Everything that one course client did."""

    name: str
    author: str
    timelines: tuple[CourseTimeline, ...]
    ended: bool
    typed_ns: Collection[tuple[int, int]] = ()  # (number of the post, time)
    follows: str = ""  # the author whose posts measure its waits; empty: none
    received_ns: Collection[tuple[int, int]] = ()  # (number, time) of each post of `follows` that was the newest yet
    reads: str = ""  # the author of the posts in its timelines; empty: they are not recorded in full
    last: int = 0  # the number of the post that it had to reach

    @property
    def typed(self) -> int:
        """The number of posts."""
        return sum(len(timeline.typed) for timeline in self.timelines)


@dataclass(frozen=True, slots=True)
class StoppedFollowerHistory:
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
    """Everything that the clients in one process of the crowd received."""

    name: str
    clients: int
    began_ns: int
    last_ns: int  # of its last event
    posts: Collection[Delivery]  # the first delivery of each post to any client
    receipts: Iterable[bytes]  # a RECEIPT for each delivery, in order; each item has many
    received: int  # the number of deliveries
    ended: bool


@dataclass(frozen=True, slots=True)
class Histories:
    """The histories of all clients of a run."""

    writers: tuple[WriterHistory, ...] = ()
    receivers: tuple[ReceiverHistory, ...] = ()
    mixers: tuple[MixerHistory, ...] = ()
    courses: tuple[CourseHistory, ...] = ()
    visitors: tuple[VisitorHistory, ...] = ()
    stopped_followers: tuple[StoppedFollowerHistory, ...] = ()
    crowd: tuple[CrowdHistory, ...] = ()
    crowd_authors: tuple[WriterHistory, ...] = ()  # one, if the run has a crowd
    probes: tuple[WriterHistory, ...] = ()  # one, if the run has a probe
    old_reads: tuple[ReceiverHistory, ...] = ()  # of a master with a corrupt database; each may stop at any post

    @property
    def crowd_size(self) -> int:
        return sum(part.clients for part in self.crowd)

    @property
    def acknowledged(self) -> Collection[Write]:
        """The acknowledged posts of all writers."""
        return Stream(lambda: (write for writer in self.writers for write in writer.acknowledged))

    @property
    def has_full_read(self) -> bool:
        """Whether a master has returned all posts of the run."""
        return any(one.ended and not one.live and not one.kept_from for one in self.receivers)

    @property
    def followers(self) -> list[ReceiverHistory]:
        return [receiver for receiver in self.receivers if receiver.live]


def text_of(run: str, author: str, number: int) -> str:
    """Return the text of a post, which is unique."""
    return f"{run}/{author}/{number}"


def number_of(text: str) -> int:
    """Return the number in the text of a post; 0 if it has none."""
    number = text.rpartition("/")[2].strip()
    return int(number) if number.isdecimal() else 0


def _ended(file: EventFile) -> bool:
    return bool(file.counts["end"]) and not file.last("end").problem


def _calls(file: EventFile) -> Iterator[tuple[HistoryLine, HistoryLine]]:
    """Yield each call with its answer, in order of the calls. A missing answer counts as UNKNOWN."""
    calls, answers = deque[HistoryLine](), dict[int, HistoryLine]()
    for line in file.read("invoke", *Result):
        if line.event == "invoke":
            calls.append(line)
        else:
            answers[line.number] = line
        while calls and calls[0].number in answers:
            yield (call := calls.popleft()), answers.pop(call.number)
    for call in calls:
        yield call, answers.get(call.number) or HistoryLine(Result.UNKNOWN)


def _deliveries(file: EventFile) -> Stream[Delivery]:
    def read() -> Iterator[Delivery]:
        return (Delivery(line.at_ns, line.position, line.posted_by, line.text) for line in file.read("got"))

    return Stream(read, file.counts["got"])


def read_writer(path: Path) -> WriterHistory:
    file = EventFile(path)
    writer, results = file.last("writer"), {str(result): result for result in Result}

    def writes() -> Iterator[Write]:
        for call, answer in _calls(file):
            text, result = text_of(writer.run, writer.author, call.number), results[answer.event]
            yield Write(text, call.number, call.at_ns, answer.at_ns, result, answer.position, call.due_ns)

    def pages() -> Iterator[PageRead]:
        return (PageRead(line.master, line.number, line.text) for line in file.read("page"))

    def wrong_texts() -> Iterator[tuple[str, str]]:
        return ((line.master, line.text) for line in file.read("wrong text"))

    return WriterHistory(
        name=path.stem,
        author=writer.author,
        writes=Stream(writes, file.counts["invoke"]),
        ended=bool(file.counts["end"]),
        reads_pages=bool(file.counts["reads pages"]),
        pages=Stream(pages, file.counts["page"]),
        wrong_texts=Stream(wrong_texts, file.counts["wrong text"]),
    )


def read_receiver(path: Path) -> ReceiverHistory:
    """Read the history of a follower, or of a client that read everything after the traffic."""
    file = EventFile(path)
    deliveries, limit = _deliveries(file), file.last("retention").number
    return ReceiverHistory(
        name=path.stem,
        deliveries=deliveries,
        ended=_ended(file),
        live=not file.counts["reread"],
        problem=file.last("end").problem,
        follows=frozenset(file.last("follow").follows.split()),
        kept_from=next(iter(deliveries)).position if 0 < limit <= len(deliveries) else 0,
    )


def read_mixer(path: Path) -> MixerHistory:
    """Read the history of a mixer, and its timelines."""
    file = EventFile(path)

    def changes() -> Iterator[Change]:
        for call, answer in _calls(file):
            if call.call != "list":
                follows, result = call.call == "follow", Result(answer.event)
                yield Change(call.author, follows, call.at_ns, answer.at_ns, result, answer.changed, answer.position)

    def listings() -> Iterator[FollowList]:
        for call, answer in _calls(file):
            if call.call == "list" and answer.event == Result.OK:
                yield FollowList(call.master, call.at_ns, answer.at_ns, frozenset(answer.follows.split()))

    timeline, live = read_receiver(path.with_name(path.name.replace("mixer", "mixed"))), None
    if (live_path := path.with_name(path.name.replace("mixer", "live"))).exists():
        live = read_receiver(live_path)
        live = replace(live, ended=live.ended and timeline.ended)  # only that read tells it how far to continue
    user = file.last("mixer").user
    return MixerHistory(path.stem, user, Stream(changes), Stream(listings), _ended(file), timeline, live)


def read_visitor(path: Path) -> VisitorHistory:
    file = EventFile(path)

    def times_ns(event: str) -> Iterator[int]:
        return (line.at_ns for line in file.read(event))

    def arrivals_ns() -> Iterator[tuple[int, int]]:
        return zip_longest(times_ns("comes"), times_ns("came"), fillvalue=0)  # only the last login can lack its answer

    reads_ns = Stream(partial(times_ns, "read"), file.counts["read"])
    return VisitorHistory(path.stem, reads_ns, Stream(arrivals_ns, file.counts["comes"]), _ended(file))


def read_course(path: Path) -> CourseHistory:
    file = EventFile(path)
    client, follows = file.last("course"), file.last("follow").author
    end_of_line = "\n" if client.family in ("hw2", "hw4") else ""  # the server adds it

    def texts(first: int, last: int) -> Iterator[str]:
        return (text_of(client.run, client.author, number) + end_of_line for number in range(first, last + 1))

    def typed_ns() -> Iterator[tuple[int, int]]:
        return ((line.number, line.at_ns) for line in file.read("typed"))

    def received_ns() -> Iterator[tuple[int, int]]:
        newest = 0
        for line in file.read("got") if follows else ():
            if line.number > newest:
                newest = line.number
                yield newest, line.at_ns

    entered, ends_ns, typed = list[tuple[HistoryLine, int, Numbers]](), dict[int, int](), 0  # with the posts before
    for line in file.read("enter", "typed", "got", "thrown out"):
        if line.event == "enter":
            entered.append((line, typed, Numbers()))
        elif line.event == "typed":
            typed = line.number
        elif line.event == "thrown out":
            ends_ns[len(entered) - 1] = line.at_ns
        elif entered:
            entered[-1][2].append(line.number)
    lasts = [*(before for _, before, _ in entered[1:]), typed]
    timelines = tuple(
        CourseTimeline(
            router=enter.router,
            typed=Stream(partial(texts, before + 1, lasts[n]), lasts[n] - before),
            ended_ns=ends_ns.get(n, 0),
            opened_ns=enter.at_ns,
            received=Stream(received.read),
        )
        for n, (enter, before, received) in enumerate(entered)
    )
    return CourseHistory(
        name=path.stem,
        author=client.author,
        timelines=timelines,
        ended=_ended(file),
        typed_ns=Stream(typed_ns, file.counts["typed"]),
        follows=follows,
        received_ns=Stream(received_ns),
        reads=file.last("reads").author,
        last=file.last("until").number,
    )


def read_stopped_follower(path: Path) -> StoppedFollowerHistory:
    file = EventFile(path)
    return StoppedFollowerHistory(
        name=path.stem,
        author=file.last("enter").author,
        router=file.last("enter").router,
        opened_ns=file.last("enter").at_ns,
        last=file.last("until").number,
        received=tuple(line.number for line in file.read("got")),
        cut_off_ns=file.last("thrown out").at_ns,
        ended=_ended(file),
    )


def receipts_file(history: Path) -> Path:
    return history.with_suffix(".receipts")


def read_crowd(path: Path) -> CrowdHistory:
    """Read the history of one process of the crowd, without an incomplete last receipt. Raises ValueError."""
    source = receipts_file(path)
    received = source.stat().st_size // RECEIPT.size if source.exists() else 0  # first: the files may grow

    def receipts() -> Iterator[bytes]:
        for first in range(0, received, _RECEIPTS_AT_ONCE):
            with source.open("rb") as stored:
                stored.seek(first * RECEIPT.size)
                yield stored.read(min(_RECEIPTS_AT_ONCE, received - first) * RECEIPT.size)

    file = EventFile(path)
    posts, start = _deliveries(file), file.last("crowd")
    count, last_ns = len(posts), max(file.last(event).at_ns for event in ("got", "end"))
    for some in receipts():
        if any(client >= start.number or post >= count for client, post, _ in RECEIPT.iter_unpack(some)):
            raise ValueError(f"{source.name} names a client or a post that {path.name} lacks")
    return CrowdHistory(path.stem, start.number, start.due_ns, last_ns, posts, Stream(receipts), received, _ended(file))


def history_files(folder: Path, *kinds: str) -> list[Path]:
    """Return the histories of these kinds of clients in a run directory."""
    return sorted(path for kind in kinds for path in folder.glob(f"history/{kind}-*.jsonl"))


def read_histories(folder: Path) -> Histories:
    """Read the histories of all clients in a run directory."""
    return Histories(
        writers=tuple(map(read_writer, history_files(folder, "writer"))),
        receivers=tuple(map(read_receiver, history_files(folder, "follower", "reread"))),
        mixers=tuple(map(read_mixer, history_files(folder, "mixer"))),
        courses=tuple(map(read_course, history_files(folder, "course"))),
        visitors=tuple(map(read_visitor, history_files(folder, "visitor"))),
        stopped_followers=tuple(map(read_stopped_follower, history_files(folder, "stopped"))),
        crowd=tuple(map(read_crowd, history_files(folder, "crowd", "readers"))),  # stored runs can have either name
        crowd_authors=tuple(map(read_writer, history_files(folder, "author"))),
        probes=tuple(map(read_writer, history_files(folder, "probe"))),
        old_reads=tuple(replace(read_receiver(path), ended=False) for path in history_files(folder, "old")),
    )
