"""Record the faults and returns of the playground's masters, and decide how each master has ended.

The playground notices an end at once, but only the slave gets the exit status. So an end is first recorded as ENDED,
and gets its kind when the slave has logged it. The slave does not know the status of a master that it has adopted.

After CANNOT_START, each new master is a *retry* until it answers a query. A retry changes neither a card nor a replay.
"""

from bisect import insort
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from tinysns.domain.back_off import USAGE_STATUS
from tinysns.domain.events import Ended, Event
from tinysns.play.slow_motion import ABSENCES, Moment, StepKind
from tinysns.play.state import MASTER, Host, Report

_KEPT_MOMENTS = 200
_KILL_SIGNALS = ("SIGKILL", "SIGTERM", "SIGINT", "SIGHUP")  # a process gets most others for a bug of its own


def kind_of(ended: Ended) -> StepKind:
    if ended.signal:
        return StepKind.KILLED if ended.signal in _KILL_SIGNALS else StepKind.CRASHED
    if ended.status == USAGE_STATUS:
        return StepKind.CANNOT_START
    return StepKind.CRASHED if ended.status else StepKind.ENDED


class History:
    """Also sets `ending` of the hosts. `on_fault` is called with each fault and the kind of its process."""

    def __init__(
        self, hosts: Mapping[str, Host], on_fault: Callable[[Moment, str], None], clock: Callable[[], float]
    ) -> None:
        self._hosts, self._on_fault, self._clock = hosts, on_fault, clock
        self.moments: list[Moment] = []
        """In the order of time."""
        self._retries: dict[str, Moment] = {}  # the start of each host's last retry
        self._known_ends: dict[str, list[Ended]] = {}

    def add(self, *moments: Moment) -> None:
        for moment in moments:
            insort(self.moments, moment, key=lambda one: one.at)
        del self.moments[:-_KEPT_MOMENTS]

    def current(self, moment: Moment) -> Moment:
        """Return this moment with the kind that is known for it."""
        if moment.what is not StepKind.ENDED:
            return moment
        return next((one for one in self.moments if (one.at, one.pid) == (moment.at, moment.pid)), moment)

    def add_fault(self, host: Host, what: StepKind, kind: str = MASTER, pid: int = 0) -> None:
        """Record a fault before the cards show it."""
        fault = Moment(self._clock(), what, host.name, [one.member for one in self._hosts.values()], pid)
        if kind == MASTER:
            self.add(fault)
            if what in ABSENCES:
                host.ending = None if what is StepKind.SWITCHED_OFF else ABSENCES[what]
        self._on_fault(fault, kind)

    def add_start(self, host: Host) -> None:
        """Record that a new master runs."""
        start = Moment(self._clock(), StepKind.STARTED, host.name, pid=host.pids[MASTER])
        if host.is_retrying:
            self._retries[host.name] = start
        else:
            self.add(start)

    def add_report(self, host: Host, report: Report) -> None:
        """Take the answer of a master. If that master was a retry, its start counts."""
        host.report = report
        if (start := self._retries.pop(host.name, None)) and start.pid == report.pid:
            self.add(start)

    def add_end(self, host: Host, kind: str) -> None:
        """Record an end that the playground has not caused, while the host still has the pid."""
        if kind != MASTER or not host.is_retrying:
            self.add_fault(host, StepKind.ENDED, kind, host.pids[kind])

    def explain_ends(self, host: Host, log: Sequence[Event]) -> None:
        """Take the ends that are new in this log. The end of the host's present pid waits for a later call."""
        ends = [e for e in log if isinstance(e, Ended) and e.kind == MASTER and e.pid != host.pids[MASTER]]
        known, self._known_ends[host.name] = self._known_ends.get(host.name, ends), ends
        for ended in ends:
            if ended not in known and (what := kind_of(ended)) is not StepKind.ENDED:
                self._explain(host, ended.pid, what)

    def _explain(self, host: Host, pid: int, what: StepKind) -> None:
        for index, moment in enumerate(self.moments):
            if moment.pid == pid and moment.what is not StepKind.STARTED:
                self.moments[index] = replace(moment, what=what)
                host.ending = ABSENCES[what] if host.on else None
                return
        if host.on and host.ending is not ABSENCES[what]:  # a retry, or a master that ended before it was noticed
            self.add_fault(host, what, pid=pid)
