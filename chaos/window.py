"""Runs one window: injects a fault, undoes it, and waits until the cluster is healthy again."""

import dataclasses
import time
from collections.abc import Callable
from dataclasses import dataclass

from chaos.bare import KILL_SECONDS, Baseline
from chaos.cluster import CatchingUp, ClusterView, look
from chaos.faults import FAULTS, BaseFault, CannotInject, Victim
from chaos.plan import Plan, Step
from chaos.record import FaultRecord, RunRecorder
from chaos.remotes import Deadline, RemoteError, Remotes, wait_until

# Before the first health check, because it would compete with the clients for CPU time.
_QUIET_SECONDS = 1.0
_LOOK_EVERY_SECONDS = 0.25
_UNDO_SECONDS = 15.0  # for the runner to undo a fault; after that, the host does it, if it has power
_LONG_SECONDS = 5.0  # a recovery that takes longer is printed with its last obstacle
_BASELINE_KILLS = 5  # kills of the baseline server in a run


@dataclass(frozen=True, slots=True)
class Timeouts:
    """How long the runner waits for the cluster, in seconds of `Baseline.clock`."""

    recover_seconds: float = 120.0  # after a fault; later counts as never
    healthy_seconds: float = 120.0  # before a fault


@dataclass(slots=True)
class FaultWindow:
    """One window of a run, which takes at least `plan.window_seconds`."""

    number: int
    step: Step
    plan: Plan
    timeouts: Timeouts
    remotes: Remotes
    recorder: RunRecorder
    bare: Baseline
    on_progress: Callable[[str], None]

    @property
    def seconds_left(self) -> float:
        """The planned time of this window and all later ones."""
        return (len(self.plan.steps) - self.number + 1) * self.plan.window_seconds

    def run(self) -> FaultRecord:
        """Run the window, and return its fault. Raises Deadline if the cluster is not healthy at the beginning."""
        begin, begin_ns, seconds = time.monotonic(), time.monotonic_ns(), self.plan.window_seconds
        self.recorder.write("window", number=self.number)
        self._wait_until(lambda: "; ".join(self._look().problems()), self.timeouts.healthy_seconds)
        try:
            fault = self._inject(begin + seconds * self.step.offset)
        except (CannotInject, RemoteError, Deadline) as e:
            fault = FaultRecord(self.number, self.step.kind, self.step.target, problem=str(e))
        now_ns = time.monotonic_ns()
        fault = dataclasses.replace(
            fault,
            bare_ms=self.bare.longest_wait_ms(fault.asked_ns or begin_ns, fault.recovered_ns or now_ns),
            pace=self.bare.pace(begin_ns, now_ns),
        )
        self.recorder.fault(fault)
        self.on_progress(self._line(fault))
        if self.bare.kills < _BASELINE_KILLS and (
            not self.bare.kills or time.monotonic() + KILL_SECONDS < begin + seconds
        ):
            self.recorder.write("floor", ms=self.bare.kill())
        _pause_until(begin + seconds)
        self.recorder.write("window over", number=self.number)
        return fault

    def _inject(self, at: float) -> FaultRecord:
        fault = FAULTS[self.step.kind, self.step.target]
        _pause_until(at)
        victim = self._choose(fault)
        record = self._inject_and_undo(fault, victim)
        _pause_until(time.monotonic() + _QUIET_SECONDS)
        catching_up, waited_for = CatchingUp(), ""
        cluster: ClusterView  # the newest status; on a busy machine, another request could fail

        def missing() -> str:
            nonlocal waited_for, cluster
            cluster = self._look()
            found = fault.missing(cluster, victim) or catching_up.missing(cluster)
            waited_for = found or waited_for
            return found

        try:
            self._wait_until(missing, self.timeouts.recover_seconds)
        except Deadline as e:
            return dataclasses.replace(record, problem=str(e))
        return dataclasses.replace(
            record,
            recovered_ns=time.monotonic_ns(),
            after=fault.after(cluster, victim),
            waited_for=waited_for,
            problem=fault.harm(cluster, victim),
        )

    def _choose(self, fault: BaseFault) -> Victim:
        """Choose the target. Raises Deadline.

        This tries more than once, because a healthy master may answer too late on a busy machine.
        """
        found: list[Victim] = []

        def missing() -> str:
            try:
                found.append(fault.choose(self._look(), self.step.choice))
            except CannotInject as e:
                return str(e)
            return ""

        self._wait_until(missing, self.timeouts.healthy_seconds)
        return found[0]

    def _inject_and_undo(self, fault: BaseFault, victim: Victim) -> FaultRecord:
        """Inject the fault, let it last, and undo it even if something fails in between."""
        seconds = self.plan.window_seconds * self.step.lasts if fault.lasts else 0.0
        try:
            injection = fault.inject(self.remotes, victim, seconds + _UNDO_SECONDS)
            record = FaultRecord(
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
            self.recorder.fault(record)
            _pause_until(time.monotonic() + seconds)
        finally:
            evidence = self._revert(fault, victim) if fault.lasts else ""
        if not fault.lasts:
            return record
        return dataclasses.replace(record, healed_ns=time.monotonic_ns(), evidence=evidence or record.evidence)

    def _revert(self, fault: BaseFault, victim: Victim) -> str:
        """Undo the fault, and return the host's evidence. If that fails, record it, but do not blame the service."""
        evidence = ""

        def failure() -> str:
            nonlocal evidence
            try:
                evidence = fault.revert(self.remotes, victim)
            except RemoteError as e:
                return str(e)
            return ""

        try:
            wait_until(failure, _UNDO_SECONDS)
        except Deadline as e:
            sentence = f"window {self.number}: the runner could not undo the fault {fault.kind} {e}"
            self.recorder.write("problem", sentence=sentence)
        return evidence

    def _wait_until(self, condition: Callable[[], str], seconds: float) -> None:
        """Poll `condition` on the baseline's clock. Raises Deadline."""
        wait_until(condition, seconds, every_seconds=_LOOK_EVERY_SECONDS, clock=self.bare.clock)

    def _look(self) -> ClusterView:
        cluster = look(self.remotes.inventory)
        self.recorder.leaders(cluster)
        return cluster

    def _line(self, fault: FaultRecord) -> str:
        where = f"window {self.number} of {len(self.plan.steps)}: {fault.kind} of {fault.target}"
        if not fault.asked_ns:
            return f"{where} was not injected: {fault.problem}"
        if fault.problem:
            return f"{where} on {fault.host}, {fault.problem}"
        seconds = (fault.recovered_ns - (fault.healed_ns or fault.done_ns)) / 1e9
        pids = f"pid {fault.before.pid} -> {fault.after.pid}, " if fault.after.pid != fault.before.pid else ""
        last = f" (last problem: {fault.waited_for})" if seconds > _LONG_SECONDS else ""
        return f"{where} on {fault.host}, {pids}healthy after {seconds:.1f} s{last}"


def _pause_until(at: float) -> None:
    """Sleep until a planned time."""
    time.sleep(max(0.0, at - time.monotonic()))
