"""Runs one window: a sham, a fault, its undoing, and the wait until the cluster is healthy again.

From before the sham until a second after the fault, the runner asks no process for its status. That would take CPU time
from the clients that it measures.

Every wait also watches the processes of the runner (`Trouble`). Such trouble interrupts no injection or undoing.
"""

import contextlib
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace

from chaos.faults import FAULTS, BaseFault, CannotInject, Injection, Unfinished, Victim
from chaos.faults.base import WRITE_SECONDS
from chaos.faults.signals import sham
from chaos.hosts.clock import HostClock, read_clock
from chaos.hosts.remotes import RemoteError, Remotes
from chaos.hosts.status import ClusterView, look
from chaos.records.plan import Plan, Step
from chaos.records.record import FaultRecord, RunRecorder
from chaos.report.faults import FaultEntry
from chaos.runner.activity import Activity
from chaos.runner.baseline import KILL_SECONDS, Baseline
from chaos.runner.observer import Observer
from chaos.traffic.helpers import Watch
from chaos.traffic.processes import Traffic
from chaos.waiting import NotYet, retry

_LEAD_SECONDS = 0.8  # about the time for the choice of a target and for the sham
_SETTLE_SECONDS = 0.2  # between the last status call and the sham; the probe changes its pace in this time
_QUIET_SECONDS = 1.0  # between the fault and the next status call
HEALTHY_SECONDS = 120.0  # the longest wait for a healthy cluster before a fault
_UNDO_SECONDS = 15.0  # for the runner to undo a fault; after that, the host does it, if it has power
_LONG_SECONDS = 5.0  # a recovery that takes longer is printed with its last obstacle
_ACTIVITY_SECONDS = 15.0  # of `Baseline.clock`: the longest extension of a window whose clients have done too little
_BASELINE_KILLS = 5  # kills of the baseline server in a run


@dataclass(slots=True)
class FaultWindow:
    """One window of a run, which takes at least `plan.window_seconds`."""

    number: int
    step: Step
    plan: Plan
    recover_seconds: float  # of `Baseline.clock`; a later recovery counts as none
    remotes: Remotes
    recorder: RunRecorder
    observer: Observer
    baseline: Baseline
    activity: Activity
    traffic: Traffic
    on_progress: Callable[[str], None]
    watch: Watch = field(default_factory=Watch)
    began_ns: int = 0  # second 0 of the report
    _attempt: FaultRecord = field(init=False)  # the record of this window if its injection fails

    def __post_init__(self) -> None:
        self._attempt = FaultRecord(self.number, self.step.kind, self.step.target)

    @property
    def seconds_left(self) -> float:
        """The planned time of this window and all later ones."""
        return (len(self.plan.steps) - self.number + 1) * self.plan.window_seconds

    def run(self) -> FaultRecord:
        """Run the window, and return its fault. Raises Trouble, or NotYet if the cluster is unhealthy at first."""
        begin, begin_ns, seconds = time.monotonic(), time.monotonic_ns(), self.plan.window_seconds
        self.recorder.write("window", number=self.number)
        recorded_ns = time.monotonic_ns()
        self.baseline.forget_calls()
        retry(lambda: self._look().ready(), HEALTHY_SECONDS, clock=self.baseline.clock)
        try:
            fault = self._inject(begin + seconds * self.step.offset)
        except (CannotInject, RemoteError, NotYet) as e:
            fault = replace(self._attempt, problem=str(e))
        now_ns = time.monotonic_ns()
        fault = replace(
            fault,
            baseline_wait_ms=self.baseline.longest_wait_ms(fault.asked_ns or begin_ns, fault.recovered_ns or now_ns),
            pace=self.baseline.pace(begin_ns, now_ns),
        )
        self.watch.check()  # without its clients, a cluster can look as if it had failed
        self.recorder.fault(fault)
        self.on_progress(self._line(fault))
        has_time = time.monotonic() + KILL_SECONDS < begin + seconds
        if not self.baseline.kills or (has_time and self.baseline.kills < _BASELINE_KILLS):
            killed = self.baseline.kill()
            self.recorder.write("floor", downtime_ms=killed.downtime_ms)
        self.watch.sleep(begin + seconds - time.monotonic())
        if not fault.problem:
            self._wait_for_activity(recorded_ns, fault)
        self.recorder.write("window over", number=self.number)
        return fault

    def _wait_for_activity(self, since_ns: int, fault: FaultRecord) -> None:
        """Wait for the clients, so that the next fault inherits no wait and no broken connection from this one."""
        is_last = self.number == len(self.plan.steps)
        # After a cut, course clients wait for TCP, whose back-off has grown with the length of the cut.
        back_off_seconds = 2 * max(0, fault.healed_ns - fault.asked_ns) / 1e9

        def attempt() -> None:
            self.watch.check()
            missing = self.activity.missing(since_ns, is_last, slow_masters=len(self.observer.slow_hosts))
            if missing := missing or self.activity.silent(fault.recovered_ns):
                raise NotYet(missing)

        with contextlib.suppress(NotYet):  # the verdict reports it
            retry(attempt, _ACTIVITY_SECONDS + back_off_seconds, clock=self.baseline.clock)

    def _inject(self, at: float) -> FaultRecord:
        fault = FAULTS[self.step.kind, self.step.target]
        self.watch.sleep(at - _LEAD_SECONDS - time.monotonic())
        # On a busy machine, a healthy master may answer too late.
        victim = retry(
            lambda: fault.choose(self._look(), self.step.choice), HEALTHY_SECONDS, CannotInject, self.baseline.clock
        )
        clock = read_clock(self.remotes[victim.host])
        self.traffic.set_probe_quick(True)
        try:
            self.watch.sleep(_SETTLE_SECONDS)
            control = sham(self.remotes, fault.target, victim)
            self.watch.check()
            asked_ns = time.monotonic_ns()
            others = " ".join(victim.together_with)
            self._attempt = replace(self._attempt, host=victim.host, others=others, tried_ns=asked_ns)
            self.observer.aim_at(self._attempt.hosts if fault.target.is_master else ())
            self.recorder.fault(replace(self._attempt, problem="the run ended during the injection"))
            record = self._inject_and_undo(fault, victim, clock, control)
            self.traffic.set_probe_quick(not record.is_instant)
            self.watch.sleep(_QUIET_SECONDS)
        except Unfinished as e:
            done_ns = time.monotonic_ns()
            try:
                retry(lambda: self._look().ready(), self.recover_seconds, clock=self.baseline.clock)
            except NotYet as unhealthy:  # the service has failed, not the runner
                record = self._record(fault, victim, Injection(asked_ns, done_ns, "", ""))
                return replace(record, problem=f"{e}; {unhealthy}", time_of_day=clock.time_of_day(asked_ns))
            raise
        finally:
            self.traffic.set_probe_quick(False)
        return self._wait_for_recovery(fault, victim, record)

    def _wait_for_recovery(self, fault: BaseFault, victim: Victim, record: FaultRecord) -> FaultRecord:
        goal, waited_for = 0, ""  # goal: what the leader had applied when the target was back

        def recovered() -> ClusterView:
            nonlocal goal, waited_for
            cluster = self._look()
            if not (missing := fault.missing(cluster, victim) or self._still_aside(cluster)):
                goal = goal or (cluster.serving_leader.applied_index if cluster.serving_leader else 0)
                missing = _not_caught_up(cluster, goal)
            if missing:
                waited_for = missing
                raise NotYet(missing)
            return cluster

        try:
            cluster = retry(recovered, self.recover_seconds, clock=self.baseline.clock)
        except NotYet as e:
            return replace(record, problem=str(e))
        self.observer.aim_at(())
        recovered_ns = time.monotonic_ns()
        self._undo(fault, lambda: fault.clean_up(self.remotes, victim))
        return replace(record, recovered_ns=recovered_ns, after=fault.after(cluster, victim), waited_for=waited_for)

    def _inject_and_undo(self, fault: BaseFault, victim: Victim, clock: HostClock, control: Injection) -> FaultRecord:
        """Inject the fault, let it last, and undo it even if something fails in between."""
        seconds = self.plan.window_seconds * self.step.lasts if fault.lasts else 0.0
        try:
            injection = fault.inject(self.remotes, victim, seconds + _UNDO_SECONDS)
            sham_ns, sham_error_ns = _instant(clock, control)
            signal_ns, error_ns = _instant(clock, injection) if fault.runs_on_host else (injection.asked_ns, 0)
            record = self._record(fault, victim, injection)
            record = replace(record, signal_ns=signal_ns, sham_ns=sham_ns, clock_error_ns=max(error_ns, sham_error_ns))
            record = replace(record, time_of_day=clock.time_of_day(signal_ns))
            self.recorder.fault(record)
            self.traffic.post_to_crowd()
            if fault.reads_old_posts:
                self.traffic.read_old_posts(self.number, self.remotes.inventory.host(victim.host).master)
            self.watch.sleep(seconds)
            if fault.checks_writes:
                record = replace(record, problem=self._no_writes())
        finally:
            evidence = self._undo(fault, lambda: fault.revert(self.remotes, victim)) if fault.lasts else ""
        if not fault.lasts:
            return record
        return replace(record, healed_ns=time.monotonic_ns(), evidence=evidence or record.evidence)

    def _no_writes(self) -> str:
        """Wait until another post is acknowledged. Return "", or that none was.

        The commit index is no evidence, because the leader also commits entries of its own, such as ticks.
        """
        before = self.traffic.count_acknowledged()

        def acknowledged() -> None:
            if self.traffic.count_acknowledged() == before:
                leader = self._look().serving_leader
                raise NotYet(f"the leader {leader.name} acknowledges no post" if leader else "no master leads")

        try:
            retry(acknowledged, WRITE_SECONDS)
        except NotYet as e:
            return f"writes stopped although a quorum was up, {e}"
        return ""

    def _record(self, fault: BaseFault, victim: Victim, injection: Injection) -> FaultRecord:
        return FaultRecord(
            window=self.number,
            kind=fault.kind,
            target=fault.target,
            host=victim.host,
            others=" ".join(victim.together_with),
            asked_ns=injection.asked_ns,
            done_ns=injection.done_ns,
            host_clock=injection.host_clock,
            before=victim.before,
            evidence=injection.evidence,
        )

    def _undo(self, fault: BaseFault, attempt: Callable[[], str | None]) -> str:
        """Return the host's evidence from `attempt`. If it keeps failing, record that, but do not blame the service."""
        try:
            return retry(attempt, _UNDO_SECONDS, RemoteError) or ""
        except NotYet as e:
            sentence = f"window {self.number}: the runner could not undo the fault {fault.kind} {e}"
            try:
                self.recorder.write("problem", sentence=sentence)
            finally:
                self.on_progress(sentence)
            return ""

    def _look(self) -> ClusterView:
        self.watch.check()
        return self.observer.see(look(self.remotes.inventory))

    def _still_aside(self, cluster: ClusterView) -> str:
        """Name a target that does not serve again."""
        aside = (m for m in cluster.masters if m.aside and m.name in self.observer.targets)
        return "; ".join(f"the master {m.name} stays aside: {m.problem}" for m in aside)

    def _line(self, fault: FaultRecord) -> str:
        where = f"window {self.number} of {len(self.plan.steps)}"
        if not fault.asked_ns:
            return f"{where}: {fault.name} was not injected: {fault.problem}"
        entry = FaultEntry.of(fault, self.began_ns)
        if fault.problem:
            return f"{where}: {entry}: {fault.problem}"
        pids = f", pid {fault.before.pid} -> {fault.after.pid}" if fault.after.pid != fault.before.pid else ""
        is_long = (entry.seen_back_after_seconds or 0) - (entry.healed_after_seconds or 0) > _LONG_SECONDS
        last = f" (last problem: {fault.waited_for})" if is_long and fault.waited_for else ""
        return f"{where}: {entry}{last}{pids}"


def _instant(clock: HostClock, injection: Injection) -> tuple[int, int]:
    return clock.instant(injection.host_clock, injection.asked_ns, injection.done_ns)


def _not_caught_up(cluster: ClusterView, goal: int) -> str:
    if behind := [master.name for master in cluster.masters if master.applied_index < goal and not master.aside]:
        return f"the masters of {', '.join(behind)} have not caught up"
    return "" if goal else "no master leads"
