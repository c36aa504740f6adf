"""What all reports share: the records of a run, and the waits for each kind of fault."""

from bisect import bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy

from chaos.capacity import LIGHTEST, RESERVE
from chaos.checks.bootstrap import interval
from chaos.checks.costs import CheckedFault
from chaos.checks.crowd import CrowdWait
from chaos.checks.downtime import NEVER, NS_PER_MS
from chaos.checks.percentiles import Summary, summarise, summarise_many
from chaos.checks.verdict import Verdict, check_run
from chaos.checks.waits import ByClient, Client, deliveries
from chaos.history import Histories
from chaos.plan import Plan, fault_name
from chaos.record import RunRecord
from chaos.report.leadership import Leadership, leaderships

NAMES = {
    Client.WRITES: "writers",
    Client.COURSE: "course clients",
    Client.TIMELINE: "followers",
    Client.READS: "list calls",
    Client.ARRIVALS: "new clients",
}
PROBED = (Client.WRITES, Client.COURSE, Client.TIMELINE)  # the kinds that have a downtime
LEADER_KILLS = "kill available"  # a key of `Run.downtimes`


def duration(ms: float) -> str:
    """Return a wait with its unit."""
    return f"{ms:,.0f} ms" if ms < 10_000 else f"{ms / 1000:,.1f} s"


def by_client(several: Iterable[ByClient]) -> dict[Client, Summary]:
    """Summarise the values of each kind of client that has any."""
    found = list(several)
    values = {client: [one[client] for one in found if client in one] for client in Client}
    return {client: summarise(of_client) for client, of_client in values.items() if of_client}


class Downtime:
    """The measures of all faults of one kind and target, in ms."""

    def __init__(self, faults: Sequence[CheckedFault]) -> None:
        self.kind, self.target, self.times = faults[0].fault.kind, faults[0].fault.target, len(faults)
        self.name = fault_name(self.kind, self.target)
        self.downtime = by_client(checked.downtime_ms for checked in faults)
        self.longest = by_client(checked.longest_ms for checked in faults)
        writes_ms = [checked.gaps_ms.get(Client.WRITES, 0) for checked in faults]
        self.write_gaps, self.write_gaps_p50_between = summarise(writes_ms), interval(writes_ms)
        self.timeline_gaps = summarise([checked.gaps_ms.get(Client.TIMELINE, 0) for checked in faults])
        self.course_gaps = by_client(one.gaps_ms for one in faults if not one.course_disconnected).get(Client.COURSE)
        self.disconnects = sum(checked.course_disconnected for checked in faults)  # of course clients
        self.crowd = _crowd_downtime(checked.crowd_ms for checked in faults)


@dataclass(frozen=True, slots=True)
class CrowdDowntime:
    """The waits of the crowd's median client and of its last client for several faults, in ms."""

    median: Summary
    last: Summary


def _crowd_downtime(waits: Iterable[CrowdWait | None]) -> CrowdDowntime | None:
    if not (found := [wait for wait in waits if wait]):
        return None
    return CrowdDowntime(summarise([wait.median for wait in found]), summarise([wait.last for wait in found]))


@dataclass(frozen=True)
class Run:
    """All records of a run, and the results that follow from them."""

    folder: Path
    plan: Plan
    record: RunRecord
    seen: Histories

    @cached_property
    def verdict(self) -> Verdict:
        return check_run(self.plan, self.record, self.seen)

    @cached_property
    def downtimes(self) -> dict[str, Downtime]:
        """The waits by "kind target", in the order in which these first occurred."""
        groups: dict[str, list[CheckedFault]] = {}
        for checked in self.verdict.faults:
            groups.setdefault(f"{checked.fault.kind} {checked.fault.target}", []).append(checked)
        return {name: Downtime(faults) for name, faults in groups.items()}

    @cached_property
    def sham(self) -> dict[Client, Summary]:
        """The downtimes after signal 0, in ms."""
        return by_client(checked.sham_ms for checked in self.verdict.faults)

    @cached_property
    def control(self) -> dict[Client, Summary]:
        """The longest waits in times without a fault that are as long as the recoveries, in ms."""
        return by_client(checked.control_ms for checked in self.verdict.faults)

    @property
    def gaps_before(self) -> Summary | None:
        """The longest gaps of writers before the faults, in ms; None: there was no fault."""
        return summarise([checked.gap_before_ms for checked in self.verdict.faults]) if self.verdict.faults else None

    @property
    def crowd_before(self) -> CrowdDowntime | None:
        """The waits of the crowd before the faults; None: not measured."""
        return _crowd_downtime(checked.crowd_before_ms for checked in self.verdict.faults)

    @property
    def baseline(self) -> Summary | None:
        """The downtimes of the baseline's client when its server is killed, in ms; None: not measured."""
        return summarise(self.record.baseline_downtimes_ms) if self.record.baseline_downtimes_ms else None

    @cached_property
    def visible(self) -> Summary | None:
        """How long posts took to their followers, in ms; None: there were no posts."""
        waits = (wait for follower in self.seen.followers for wait in deliveries(self.seen.writers, follower))
        return summarise_many((ended_ns - began_ns) / NS_PER_MS for began_ns, ended_ns in waits if ended_ns != NEVER)

    @cached_property
    def leaderships(self) -> list[Leadership]:
        return leaderships(self.record)

    @cached_property
    def elections(self) -> list[Leadership]:
        """The leaders that were elected during the run, in order of time."""
        elected = (one for one in self.leaderships if one.since_ns > self.record.began_ns)
        return sorted(elected, key=lambda one: one.since_ns)

    def elections_after(self, checked: CheckedFault) -> list[Leadership]:
        """Return the leaders that were elected from a fault until the cluster was healthy."""
        span_ns = checked.fault.asked_ns, checked.fault.recovered_ns or checked.window.end_ns
        first, last = (bisect_right(self.elections, at_ns, key=lambda one: one.since_ns) for at_ns in span_ns)
        return self.elections[first:last]

    @property
    def clock_error_ms(self) -> float:
        """The most by which the instant of a kill, and so its downtime, is wrong."""
        return max((fault.clock_error_ns for fault in self.record.faults if fault.is_instant), default=0) / NS_PER_MS

    @property
    def load_note(self) -> str:
        """The load and the idle CPU time. Empty if they were not recorded."""
        record = self.record
        note = f"{record.idle_cores:.1f} of {record.cores} cores stayed idle with {record.load}."
        return note if record.cores else ""

    @property
    def is_too_busy(self) -> bool:
        """Whether a tenth of the shams took as long as the median kill of the leader, which surely costs time."""
        kills = self.downtimes[LEADER_KILLS].downtime.get(Client.WRITES) if LEADER_KILLS in self.downtimes else None
        shams_ms = [one.sham_ms[Client.WRITES] for one in self.verdict.faults if Client.WRITES in one.sham_ms]
        return bool(kills and shams_ms and numpy.quantile(shams_ms, 0.9, method="lower") >= kills.p50)

    @property
    def warning(self) -> str:
        """Why the waits are longer than the service needs, and what to do. Empty if there is no such reason."""
        lacks_cpu = self.record.idle_cores < RESERVE * self.record.cores
        if not lacks_cpu:
            advice = "This machine had idle CPU time, so check the load, the disks and the network of the hosts."
        elif self.record.load == str(LIGHTEST):
            advice = "Stop other programs, choose longer windows with --window-seconds, or use more cores."
        else:
            advice = f"Stop other programs, or repeat the run with only these options for its load: {LIGHTEST}."
        if self.is_too_busy:
            return f"The cluster was too busy to measure: posts took as long without a fault as after a kill. {advice}"
        return f"The machine was busy, so clients also waited for CPU time. {advice}" if lacks_cpu else ""

    def seconds(self, at_ns: int) -> float:
        """Convert a time to seconds since the start of the traffic."""
        return (at_ns - self.record.began_ns) / 1e9
