"""Writes and reads run.jsonl, the record of what the runner did and when.

Together with the histories, it is enough for a report, even after the runner has crashed.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any

import msgspec

from chaos.records.journal import JournalEntry, read_journal
from chaos.records.kinds import ProcessIdentity, Reach, Target, current_name, fault_name
from chaos.records.lines import Field, Recorder, Tail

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
    problem: str = ""  # why it was not injected, or why the cluster did not recover
    healed_ns: int = 0  # when the undoing had finished; 0: nothing to undo
    evidence: str = ""  # output of the host that proves the fault
    waited_for: str = ""  # what recovered last
    others: str = ""  # other hosts with the same fault, separated by blanks
    baseline_wait_ms: float = 0.0  # the longest wait of the baseline's client in this time
    pace: float = 1.0  # of the machine, see Baseline.pace
    signal_ns: int = 0  # when the host began the fault; 0: not recorded
    sham_ns: int = 0  # when the host sent signal 0, just before; 0: not recorded
    clock_error_ns: int = 0  # the most by which these two are wrong
    tried_ns: int = 0  # of a fault that was not injected: when an attempt began that may have had an effect
    time_of_day: str = ""  # of `at_ns` by the host's clock and zone, in ISO 8601; empty: not recorded

    @property
    def began_ns(self) -> int:
        """From when on it can have had an effect, even if it was not injected; 0: it had none."""
        return self.asked_ns or self.tried_ns

    @property
    def at_ns(self) -> int:
        """The instant of the fault, as far as it is known."""
        return self.signal_ns or self.asked_ns

    @property
    def is_instant(self) -> bool:
        """Whether the fault is one signal, after which the service is left alone."""
        return self.kind == "kill"

    @property
    def label(self) -> str:
        """The name of its row in the tables, which all faults of this kind and target share."""
        return fault_name(self.kind, self.target)

    @property
    def name(self) -> str:
        """The name in every message and report, such as "split of leader on h1 and h2"."""
        *others, last = self.hosts
        hosts = f"{', '.join(others)} and {last}" if others else last
        return f"{self.label} on {hosts}" if hosts else self.label

    @property
    def hosts(self) -> tuple[str, ...]:
        return (self.host, *self.others.split())

    def reaches(self, reach: Reach, host: str, noun: str) -> bool:
        """Check whether the "master", "slave" or "router" of a host is within a reach of this fault."""
        return host in self.hosts and reach.includes(Target(self.target), noun)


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
class ProcessEnd:
    """A process of the service has ended, with or without a fault."""

    noun: str  # "master", "slave" or "router"
    host: str
    pid: int
    noticed_ns: int  # when its successor first answered, or when the runner stopped waiting for one
    times: int = 1  # more if the incarnation of a master shows that successors have ended as well
    is_replaced: bool = True
    repairs: int = 0  # of a master's database, before its successor answered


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
    local: bool = False  # `inventory` is the folder of a playground
    hosts: int = 0
    masters: tuple[str, ...] = ()
    access: str = ""  # the options that gave access to the cluster, such as -K
    router_hosts: Mapping[str, str] = field(default_factory=dict)  # by "address:port": the router, then the backups
    clients: tuple[str, ...] = ()  # clients that must have a history
    policy: str = ""  # of the routers
    revision: str = ""
    release: str = ""
    command: str = ""
    load: str = ""  # the options that repeat it
    cores: int = 0  # of the runner's machine; 0: not recorded
    idle_cores: float = 0.0  # on average during the windows
    baseline_downtimes_ms: tuple[float, ...] = ()  # of the baseline's client, after each kill of its server
    faults: tuple[FaultRecord, ...] = ()
    windows: tuple[WindowRecord, ...] = ()
    left_out: tuple[str, ...] = ()  # faults that the hosts do not support, with reasons
    leaders: tuple[Leader, ...] = ()  # at most one in each term, or consensus is broken
    ends: tuple[ProcessEnd, ...] = ()
    watched: int = 0  # the processes that the runner has watched until the end; 0: `ends` is incomplete
    slow_hosts: tuple[str, ...] = ()  # their masters have stepped aside without a fault of their own
    digests: tuple[StateDigest, ...] = ()
    reread: tuple[str, ...] = ()  # hosts whose masters were read in full after the traffic
    problems: tuple[str, ...] = ()  # other problems of the run
    finished: bool = False  # the runner completed the run
    journal: Collection[JournalEntry] = ()


class RunRecorder(Recorder):
    """Writes the record during the run."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder / FILE)

    def fault(self, fault: FaultRecord) -> None:
        """Write what is known of a fault. For each window, the last record counts."""
        flat: dict[str, Field] = {}
        for key, value in asdict(fault).items():
            flat |= {f"{key}_{k}": v for k, v in value.items()} if isinstance(value, dict) else {key: value}
        flat["bare_ms"] = flat.pop("baseline_wait_ms")  # its name in files
        self.write("fault", **flat)


def read_record(folder: Path) -> RunRecord:
    """Read the record of a run, even if the runner has crashed. Raises ValueError or KeyError if it is damaged."""
    events = defaultdict[str, list[dict[str, Any]]](list)
    for line in Tail(folder / FILE).lines(dict):
        events[line.get("e", "")].append(line)
    started, traffic, over = (next(iter(events[name]), {}) for name in ("started", "traffic", "traffic over"))
    begins_ns = {line["number"]: line["t"] for line in events["window"]}
    faults = {line["window"]: line for line in events["fault"]}  # the last record of a window counts
    fields = {
        **started,
        **over,
        "began_ns": traffic.get("t", 0),
        "ended_ns": over.get("t", 0),
        "load": over.get("load", "").replace("--readers", "--crowd"),  # stored runs can have either name
        "masters": started.get("masters", "").split(),
        "router_hosts": dict(word.split("=") for word in started.get("doors", "").split()),
        "clients": [line["name"] for line in events["client"]],
        "baseline_downtimes_ms": [line["downtime_ms"] for line in events["floor"] if "downtime_ms" in line],
        "faults": [_fault_fields(line) for line in faults.values()],
        "windows": [WindowRecord(end["number"], begins_ns[end["number"]], end["t"]) for end in events["window over"]],
        "left_out": [line["sentence"] for line in events["left out"]],
        "leaders": [line | {"at_ns": line["t"]} for line in events["leader"]],
        "ends": [line | {"noticed_ns": line["t"]} for line in events["ended"]],
        "watched": sum(line["processes"] for line in events["watched"]),
        "slow_hosts": [line["host"] for line in events["aside"]],
        "digests": events["digest"],
        "reread": [line["host"] for line in events["reread"]],
        "problems": [line["sentence"] for line in events["problem"]],
        "finished": bool(events["finished"]),
    }
    return replace(msgspec.convert(fields, RunRecord), journal=read_journal(folder))


def _fault_fields(line: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields of a fault that `RunRecorder.fault` has written."""

    def process(name: str) -> ProcessIdentity:
        return ProcessIdentity(*(line.get(f"{name}_{key}", 0) for key in ("pid", "incarnation", "term")))

    return {
        **line,
        "kind": current_name(line["kind"]),
        "target": current_name(line["target"]),
        "before": process("before"),
        "after": process("after"),
        "baseline_wait_ms": line.get("bare_ms", 0),
    }
