"""The figures of a report: a row for each kind and target of fault, and one for the time without faults."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from statistics import median

from chaos.measures.costs import CheckedFault, Waits
from chaos.measures.recovery import Outcome
from chaos.measures.waits import ByClient, Client
from chaos.records.kinds import Target, fault_name

LEADER_KILLS = fault_name("kill", Target.LEADER)
NO_FAULT = "no fault"
BASELINE = "baseline"


@dataclass(frozen=True, slots=True)
class Figure:
    """Several measured times, in whole ms."""

    median: int
    max: int
    samples: int

    def __str__(self) -> str:
        return f"{self.median:,} ({self.max:,})" if self.samples > 1 else f"{self.median:,}"


@dataclass(frozen=True, slots=True)
class Row:
    """One row of the tables. Programs read its fields in report.json."""

    times: int
    disconnections: int = 0  # of course clients
    on_router_host: int = 0  # how many of the faults hit only that host, which course clients cannot leave
    downtime_ms: Mapping[Client, Figure] = field(default_factory=dict)
    longest_wait_ms: Mapping[Client, Figure] = field(default_factory=dict)
    recovery: Mapping[Client, Mapping[Outcome, int]] = field(default_factory=dict)
    crowd_ms: Mapping[str, Figure] = field(default_factory=dict)  # the longest waits of its "median" and "last" client

    @property
    def is_recovery_judged(self) -> bool:
        return any(outcome is not Outcome.TOO_SHORT for counts in self.recovery.values() for outcome in counts)


def rows(faults: Sequence[CheckedFault], between: Sequence[Waits], baseline_ms: Sequence[float]) -> dict[str, Row]:
    """Return the rows by name: the kills of the leader, the other faults, and those for comparison."""
    groups: dict[str, list[CheckedFault]] = {}
    for checked in sorted(faults, key=lambda one: (not one.fault.is_instant, one.fault.label)):
        groups.setdefault(checked.fault.label, []).append(checked)
    found = {name: _of_faults(group) for name, group in groups.items()}
    if faults:
        found[NO_FAULT] = replace(_of_waits(between), downtime_ms=_by_client(one.sham_ms for one in faults))
    if baseline_ms:
        found[BASELINE] = Row(len(baseline_ms), downtime_ms={Client.WRITES: _figure(baseline_ms)})
    return found


def _of_faults(faults: Sequence[CheckedFault]) -> Row:
    outcomes = {kind: [one.recovery[kind].outcome for one in faults if kind in one.recovery] for kind in Client}
    return replace(
        _of_waits([one.waits for one in faults]),
        on_router_host=sum(one.is_on_router_host for one in faults),
        downtime_ms=_by_client(one.downtime_ms for one in faults),
        recovery={kind: dict(Counter(sorted(found))) for kind, found in outcomes.items() if found},
    )


def _of_waits(parts: Sequence[Waits]) -> Row:
    crowd = [part.crowd_ms for part in parts if part.crowd_ms]
    crowd_ms = {"median": [wait.median for wait in crowd], "last": [wait.last for wait in crowd]}
    return Row(
        times=len(parts),
        disconnections=sum(part.disconnected for part in parts),
        longest_wait_ms=_by_client(part.longest_ms for part in parts),
        crowd_ms={client: _figure(values) for client, values in crowd_ms.items() if values},
    )


def _by_client(several: Iterable[ByClient]) -> dict[Client, Figure]:
    found = list(several)
    values = {client: [one[client] for one in found if client in one] for client in Client}
    return {client: _figure(of_client) for client, of_client in values.items() if of_client}


def _figure(values_ms: Sequence[float]) -> Figure:
    return Figure(round(median(values_ms)), round(max(values_ms)), len(values_ms))
