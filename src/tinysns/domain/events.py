"""Events: what happened, as a name and fields.

Log an event like a text: `log.info(Elected(...))`. Its line is a sentence for people, followed by the fields as JSON
for programs. This line is in the journal, in the recent log (runtime/recent_log.py) and in what `Slave.GetDiary`
returns. Programs call `read` and use the fields, so you can reword any sentence.

The fields are not fields of journald, which loses the unit of a process that has just ended.
"""

from signal import Signals

from msgspec import DecodeError, Struct, json

from tinysns.domain.advice import with_remedy
from tinysns.domain.problems import Code, Problem, problem

_FIELDS = ' {"event":'


class Event(Struct, frozen=True, kw_only=True, omit_defaults=True, tag_field="event"):
    """The base of all events. Fields with their default value are left out of the JSON."""

    at: float = 0.0  # Unix time, to 0.1 ms, if the event was logged later than it happened

    @property
    def sentence(self) -> str:
        raise NotImplementedError

    def __str__(self) -> str:
        return f"{self.sentence} {json.encode(self).decode()}"


class Elected(Event, frozen=True, tag="elected"):
    """A master knows the leader of a new term. Each master logs this for itself."""

    leader: str
    term: int
    here: bool = False  # this master is the leader
    lost: str = ""  # the previous leader, if this master lost contact with it
    lost_term: int = 0
    why: str = ""
    lost_ms: float = 0.0  # how long before `at` this master lost it
    asked_ms: float = 0.0  # how long before `at` this master asked for votes; 0.0: it did not

    @property
    def sentence(self) -> str:
        leads = f"{self.leader}{' (this master)' if self.here else ''} leads in term {self.term}"
        return f"{leads}; {self.reason}" if self.lost else leads

    @property
    def reason(self) -> str:
        """Why the previous leader was lost. Use this only if `lost` is set."""
        return f"leader {self.lost} of term {self.lost_term} was lost {self.lost_ms:.1f} ms before ({self.why})"


class FirstCommit(Event, frozen=True, tag="first_commit"):
    """The first entry of this leader's term is durable on a quorum, and so are the writes that waited for a leader."""

    term: int

    @property
    def sentence(self) -> str:
        return f"the first entry of term {self.term} is committed"


class DiskStalled(Event, frozen=True, tag="disk_stalled"):
    """A write to the log has been in its system call for too long."""

    folder: str
    seconds: float

    @property
    def sentence(self) -> str:
        return f"a write to {self.folder} has not returned for {self.seconds:g} s"


class DataDiffers(Event, frozen=True, tag="data_differs"):
    """A comparison has found different data: on `host`, or else between `sides`, none of which is a majority."""

    table: str
    index: str = ""  # of that table, if only the index differs
    host: str = ""
    sides: tuple[dict[int, str], ...] = ()  # the names of the members that agree, by node id

    @property
    def problem(self) -> Problem:
        part = f"the index {self.index} of the table {self.table}" if self.index else f"the table {self.table}"
        if self.host:
            sentence = f"the data of {self.host} differs from that of a majority of the voters, in {part}"
            return problem(Code.DATA_DIFFERS, sentence, host=self.host, table=self.table)
        sides = " against ".join(", ".join(side.values()) for side in self.sides)
        sentence = f"the masters differ in {part} ({sides}), and no majority of the voters agrees"
        return problem(Code.DATA_DISPUTED, sentence, table=self.table)

    @property
    def sentence(self) -> str:
        return with_remedy(self.problem)


class DataCorrupt(Event, frozen=True, tag="data_corrupt"):
    """A master has confirmed that its database is corrupt, and begins to repair it."""

    host: str
    found: str

    @property
    def sentence(self) -> str:
        return f"{self.found}, so {self.host} replaces it with a snapshot of another master"


class DataRepaired(Event, frozen=True, tag="data_repaired"):
    """A master has replaced its corrupt database with a snapshot of `source`."""

    host: str
    source: str

    @property
    def sentence(self) -> str:
        return f"{self.host} has repaired its database from that of {self.source}; check its disk and its memory"


class Ended(Event, frozen=True, tag="ended"):
    """A process has ended. Status and signal are unknown if the slave that reports it was not its parent."""

    kind: str  # master, slave or router
    pid: int = 0  # 0: unknown
    status: int | None = None
    signal: str = ""  # "SIGKILL"
    next_start_seconds: float | None = None  # None: the slave does not start another one
    why: str = ""  # the reason that it gave why it cannot start

    @classmethod
    def of(cls, kind: str, pid: int, returncode: int, at: float = 0.0) -> "Ended":
        """Return the end of a child process. A negative `returncode` is a signal, as in the module subprocess."""
        if returncode >= 0:
            return cls(kind=kind, pid=pid, status=returncode, at=at)
        try:
            name = Signals(-returncode).name
        except ValueError:  # a real-time signal
            name = f"signal {-returncode}"
        return cls(kind=kind, pid=pid, signal=name, at=at)

    @property
    def sentence(self) -> str:
        ended = f"the {self.kind}{f' (pid {self.pid})' if self.pid else ''} has ended: {self.how}"
        if self.next_start_seconds is not None:
            ended += f"; the next one starts in {self.next_start_seconds:g} s"
        return f"{ended}; it could not start: {self.why}" if self.why else ended

    @property
    def how(self) -> str:
        if self.signal:
            return f"killed by {self.signal}"
        return "unknown (adopted)" if self.status is None else f"exit status {self.status}"


_decoder = json.Decoder(Elected | FirstCommit | DiskStalled | DataDiffers | DataCorrupt | DataRepaired | Ended)


def read(line: str) -> tuple[str, Event | None]:
    """Return the sentence of a log line, and its event if this release knows it."""
    sentence, found, fields = line.rpartition(_FIELDS)
    if not found:
        return line, None
    try:
        return sentence, _decoder.decode(found + fields)
    except DecodeError:
        return sentence, None
