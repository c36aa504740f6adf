"""Writes and reads run.jsonl, the record of what the runner did and when.

Together with the histories, it is enough for a report, even after the runner has crashed.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

import msgspec

from chaos.cluster import ClusterView
from chaos.faults import ProcessIdentity
from chaos.history import Field, Line, Recorder, lines_of, number, real, text
from chaos.journal import Journal, read_journal

FILE = "run.jsonl"


@dataclass(frozen=True, slots=True)
class FaultRecord:
    """The fault of one window. `asked_ns` 0: it was not injected. `recovered_ns` 0: the cluster did not recover."""

    window: int
    kind: str
    target: str
    host: str = ""
    asked_ns: int = 0
    done_ns: int = 0
    recovered_ns: int = 0
    host_clock: str = ""
    before: ProcessIdentity = field(default_factory=ProcessIdentity)
    after: ProcessIdentity = field(default_factory=ProcessIdentity)
    problem: str = ""  # why it was not injected, did not end, or harmed more than its target
    healed_ns: int = 0  # when it was undone; 0: nothing to undo
    evidence: str = ""  # output of the host that proves the fault
    waited_for: str = ""  # what recovered last
    others: str = ""  # other hosts with the same fault, separated by blanks
    bare_ms: float = 0.0  # the longest wait of the baseline's client in this time
    pace: float = 1.0  # of the machine, see Baseline.pace


@dataclass(frozen=True, slots=True)
class WindowRecord:
    """A part of the run with one fault."""

    number: int
    begin_ns: int
    end_ns: int

    @property
    def seconds(self) -> float:
        return (self.end_ns - self.begin_ns) / 1e9


@dataclass(frozen=True, slots=True)
class Leader:
    """The leader of a term, as a master reported it."""

    term: int
    node: int
    at_ns: int  # when the runner first saw it
    host: str = ""  # of that node; empty: unknown


@dataclass(frozen=True, slots=True)
class StateDigest:
    """A checksum of everything that a master shows to clients, taken after the traffic."""

    host: str
    applied_index: int
    sha256: str


@dataclass(frozen=True, slots=True)
class RunRecord:
    """Everything that the runner recorded."""

    run: str = ""
    started: str = ""  # wall clock, for people
    began_ns: int = 0  # start of the traffic: second 0 of the report
    ended_ns: int = 0  # end of the traffic; 0: not reached
    inventory: str = ""
    hosts: int = 0
    masters: tuple[str, ...] = ()
    doors: Mapping[str, str] = field(default_factory=dict)  # host name of each router, by "address:port"
    clients: tuple[str, ...] = ()  # clients that must have a history
    policy: str = ""  # of the routers
    revision: str = ""
    release: str = ""
    command: str = ""
    load: str = ""  # the options that repeat it
    cores: int = 0  # of the runner's machine; 0: not recorded
    idle_cores: float = 0.0  # on average during the windows
    baseline_kills_ms: tuple[float, ...] = ()  # waits of the baseline's client after kills of its server
    faults: tuple[FaultRecord, ...] = ()
    windows: tuple[WindowRecord, ...] = ()
    left_out: tuple[str, ...] = ()  # faults that the hosts do not support, with reasons
    leaders: tuple[Leader, ...] = ()  # at most one in each term, or consensus is broken
    digests: tuple[StateDigest, ...] = ()
    reread: tuple[str, ...] = ()  # hosts whose masters were read in full after the traffic
    problems: tuple[str, ...] = ()  # other problems of the run
    finished: bool = False  # the runner completed the run
    journal: Journal = field(default_factory=Journal)


class RunRecorder:
    """Writes the record during the run."""

    def __init__(self, folder: Path) -> None:
        self._recorder = Recorder(folder / FILE)
        self._leaders: set[tuple[int, int]] = set()
        self._hosts: dict[int, str] = {}  # by node

    def write(self, event: str, **fields: Field) -> None:
        """Write an event of the runner."""
        self._recorder.write(event, **fields)

    def leaders(self, cluster: ClusterView) -> None:
        """Write each new pair of term and leader that the masters report."""
        self._hosts |= {master.node: master.name for master in cluster.masters}
        found = {(master.term, master.leader) for master in cluster.masters if master.leader}
        for term, node in sorted(found - self._leaders):
            self.write("leader", term=term, node=node, host=self._hosts.get(node, ""))
        self._leaders |= found

    def fault(self, fault: FaultRecord) -> None:
        """Write what is known of a fault. For each window, the last record counts."""
        flat: dict[str, Field] = {}
        for key, value in asdict(fault).items():
            flat |= {f"{key}_{k}": v for k, v in value.items()} if isinstance(value, dict) else {key: value}
        self._recorder.write("fault", **flat)

    def close(self) -> None:
        self._recorder.close()


def read_record(folder: Path) -> RunRecord:
    """Read the record of a run, even if the runner has crashed."""
    events = defaultdict[str, list[Line]](list)
    for line in lines_of(folder / FILE):
        events[text(line, "e")].append(line)
    started: Line = next(iter(events["started"]), {})
    over: Line = next(iter(events["traffic over"]), {})
    ends_ns = {number(line, "number"): number(line, "t") for line in events["window over"]}
    begins_ns = {number(line, "number"): number(line, "t") for line in events["window"]}
    faults = {fault.window: fault for fault in map(_fault, events["fault"])}  # the last record of a window counts
    return RunRecord(
        run=text(started, "run"),
        started=text(started, "started"),
        began_ns=_when_ns(events["traffic"]),
        ended_ns=_when_ns(events["traffic over"]),
        inventory=text(started, "inventory"),
        hosts=number(started, "hosts"),
        masters=tuple(text(started, "masters").split()),
        doors=dict(word.split("=") for word in text(started, "doors").split()),
        clients=tuple(text(line, "name") for line in events["client"]),
        policy=text(started, "policy"),
        revision=text(started, "revision"),
        release=text(started, "release"),
        command=text(started, "command"),
        load=text(over, "load"),
        cores=number(over, "cores"),
        idle_cores=real(over, "idle_cores"),
        baseline_kills_ms=tuple(real(line, "ms") for line in events["floor"]),
        faults=tuple(faults[n] for n in sorted(faults)),
        windows=tuple(WindowRecord(n, begin_ns, ends_ns[n]) for n, begin_ns in begins_ns.items() if n in ends_ns),
        left_out=tuple(text(line, "sentence") for line in events["left out"]),
        leaders=tuple(
            Leader(number(line, "term"), number(line, "node"), number(line, "t"), text(line, "host"))
            for line in events["leader"]
        ),
        digests=tuple(
            StateDigest(text(line, "host"), number(line, "applied_index"), text(line, "sha256"))
            for line in events["digest"]
        ),
        reread=tuple(text(line, "host") for line in events["reread"]),
        problems=tuple(text(line, "sentence") for line in events["problem"]),
        finished=bool(events["finished"]),
        journal=read_journal(folder),
    )


def _when_ns(events: Sequence[Line]) -> int:
    return number(events[0], "t") if events else 0


def _fault(line: Line) -> FaultRecord:
    processes = {
        name: {key: number(line, f"{name}_{key}") for key in ("pid", "incarnation", "term")}
        for name in ("before", "after")
    }
    return msgspec.convert(line | processes, FaultRecord)
