"""Holds the records of a run, and derives the results that all formats of the report share.

Three measures show what a client waits without a real fault. Each answers another question:

    sham        What does the measure itself cost? The runner sends signal 0, and measures as after a kill.
    no fault    How long do clients wait anyway? These are the longest waits before, between and after the faults.
    baseline    How fast can a failover be on this machine? The runner kills an empty server instead of a master.

chaos/measures/downtime.py defines a wait and the downtime.
"""

from bisect import bisect_right
from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

import numpy

from chaos.checks.verdict import Verdict, check_run
from chaos.measures.budgets import budget_warnings
from chaos.measures.costs import CheckedFault
from chaos.measures.downtime import NEVER, NS_PER_MS
from chaos.measures.percentiles import Summary, summarise_many
from chaos.measures.waits import ByClient, Client, deliveries
from chaos.records.counts import counted
from chaos.records.history import Histories
from chaos.records.load import LIGHTEST, RESERVE
from chaos.records.plan import Plan
from chaos.records.record import RunRecord
from chaos.report.faults import FaultEntry
from chaos.report.leadership import Leadership, leaderships
from chaos.report.rows import LEADER_KILLS, Row, rows


def duration(ms: float) -> str:
    """Return a wait with its unit."""
    return f"{ms:,.0f} ms" if ms < 10_000 else f"{ms / 1000:,.1f} s"


@dataclass(frozen=True)
class Run:
    """All records of a run, and the results that follow from them."""

    folder: Path
    plan: Plan  # the faults that the runner was to inject
    record: RunRecord  # what the runner did, and when
    seen: Histories  # what the clients sent and received

    @cached_property
    def verdict(self) -> Verdict:
        verdict = check_run(self.plan, self.record, self.seen)
        if self.record.problems and not self.record.began_ns:  # everything is missing, so only the cause matters
            return replace(verdict, reasons=self.record.problems)
        return verdict

    @cached_property
    def measured(self) -> list[CheckedFault]:
        """The faults whose records are complete."""
        return [checked for checked in self.verdict.faults if checked.is_measured]

    @cached_property
    def rows(self) -> dict[str, Row]:
        """The figures for each kind of fault, for the time without faults, and for the baseline."""
        return rows(self.measured, self.verdict.between_faults, self.record.baseline_downtimes_ms)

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

    def entry(self, checked: CheckedFault) -> FaultEntry:
        return FaultEntry.of(checked.fault, self.record.began_ns)

    def elections_after(self, checked: CheckedFault) -> list[Leadership]:
        """Return the leaders that were elected from a fault until the cluster was healthy."""
        first = bisect_right(self.elections, checked.fault.asked_ns, key=lambda one: one.since_ns)
        last = bisect_right(self.elections, checked.end_ns, key=lambda one: one.since_ns)
        return self.elections[first:last]

    @property
    def clock_error_ms(self) -> float:
        """The most by which the instant of a kill, and so its downtime, is wrong."""
        errors_ns = [fault.clock_error_ns for fault in self.record.faults if fault.is_instant]
        return max(errors_ns, default=0) / NS_PER_MS

    @property
    def load_note(self) -> str:
        """The load and the idle CPU time. Empty if they were not recorded."""
        record = self.record
        if not record.cores:
            return ""
        return f"{record.idle_cores:.1f} of {counted(record.cores, 'core')} stayed idle with {record.load}."

    @property
    def is_too_busy(self) -> bool:
        """Whether a tenth of the shams took as long as the median kill of the leader, which surely costs time."""
        kills_ms = _of_writers(one.downtime_ms for one in self.measured if one.fault.label == LEADER_KILLS)
        shams_ms = _of_writers(one.sham_ms for one in self.measured)
        if not kills_ms or not shams_ms:
            return False
        slow_sham_ms = numpy.quantile(shams_ms, 0.9, method="lower")
        return bool(slow_sham_ms >= numpy.median(kills_ms))

    @property
    def warning(self) -> str:
        """What the reader must know beside the verdict, and what to do. Empty if there is nothing."""
        return " ".join(filter(None, (*budget_warnings(self.plan), self._slow_hosts_warning, self._busy_warning)))

    @property
    def _slow_hosts_warning(self) -> str:
        if not (hosts := ", ".join(self.record.slow_hosts)):
            return ""
        return f"On {hosts}, the master was slow and stepped aside, without a fault there. `sns logs` shows why."

    @property
    def _busy_warning(self) -> str:
        """Why the waits are longer than the service needs, and what to do. Empty if there is no such reason."""
        if self.is_too_busy:
            reason = "The cluster was too busy to measure: posts took as long without a fault as after a kill."
        elif self._lacks_cpu:
            reason = "The machine was busy, so clients also waited for CPU time."
        else:
            return ""
        return f"{reason} {self._advice}"

    @property
    def _lacks_cpu(self) -> bool:
        return self.record.idle_cores < RESERVE * self.record.cores

    @property
    def _advice(self) -> str:
        if not self._lacks_cpu:
            return "This machine had idle CPU time, so check the load, the disks and the network of the hosts."
        if self.record.load == str(LIGHTEST):
            return "Stop other programs, choose longer windows with --window-seconds, or use more cores."
        return f"Stop other programs, or repeat the run with only these options for its load: {LIGHTEST}."

    def seconds(self, at_ns: int) -> float:
        """Convert a time to seconds since the start of the traffic."""
        return (at_ns - self.record.began_ns) / 1e9


def _of_writers(measures: Iterable[ByClient]) -> list[float]:
    """Return the value of the writing client from each measure that has one."""
    return [by_client[Client.WRITES] for by_client in measures if Client.WRITES in by_client]
