"""The rules by which a slave starts, kills and restarts its master. They have no clock: events carry the time.

`step` takes the watch and an event, and returns the new watch and the actions to take. In any order of events:

- At most one master runs. `Start` is requested only while no master is known to run. If a master survives SIGKILL
  because it waits for its disk or for a processor, no other one starts until it has ended.
- If a master ends after it served for SETTLED_SECONDS, it is restarted after the configured delay only. If it never
  served, the time since its start counts. If it ends sooner, it may be in a crash loop, and the slave backs off.
- A master without heartbeats is killed, except if the slave itself was suspended. A busy master still sends heartbeats,
  from a separate thread. They report how long its event loop has not run.
- That thread needs Python's lock. So a silent master that computes, or waits for a processor, counts as busy as well.
  It gets as much time as an event loop that does not run.
- After `StopRequested`, no master is started. `Finish` follows when the master has ended, or survives SIGKILL.

             Start              Spawned, Adopted         Heartbeat(serving)
    WAITING --------> SPAWNING ------------------> NEW --------------------> SERVING <---> UNHEALTHY
       ^                 |                          |   silence: Kill           |
       |   StartFailed   |                          +------------+--------------+
       +-----------------+                                       v
       |                      Exited                           KILLED ---> STUCK (still there KILL_SECONDS later)
       +-------------------------------------------- from each of these, at any time
"""

from dataclasses import dataclass, replace
from enum import Enum, auto

from msgspec import structs

from tinysns.domain.back_off import OPERATOR_BACK_OFF_SECONDS, USAGE_STATUS
from tinysns.domain.events import Ended

SETTLED_SECONDS = 10.0
# The delays before a restart after one crash, two crashes, ... in a row.
BACK_OFF_SECONDS = (0.0, 0.1, 0.5, 1.0, 2.0, 5.0)
KILL_SECONDS = 1.0  # the kernel ends a killed process within this time, unless it waits for a disk or a processor
_CRASH_SIGNALS = ("SIGABRT", "SIGBUS", "SIGFPE", "SIGILL", "SIGSEGV", "SIGSYS")


@dataclass(frozen=True, slots=True)
class Rules:
    """The configured limits; see SlaveSettings."""

    restart_delay_seconds: float = 0.0
    silence_seconds: float = 3.0
    stuck_seconds: float = 30.0
    start_seconds: float = 60.0
    stop_seconds: float = 8.0

    @property
    def tick_seconds(self) -> float:
        """The longest time between two ticks while a master runs. After a much longer one, the slave was suspended."""
        return self.silence_seconds / 4


# -- events: `at` is monotonic, in seconds -----------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Tick:
    """The time `Watch.wake_at` has come."""

    at: float
    master_runs: bool = False  # one of its threads computes, or waits for a processor


@dataclass(frozen=True, slots=True)
class Spawned:
    at: float
    pid: int


@dataclass(frozen=True, slots=True)
class Adopted:
    """The slave has found a running master of an earlier slave. It was started `age_seconds` ago."""

    at: float
    pid: int
    age_seconds: float


@dataclass(frozen=True, slots=True)
class StartFailed:
    at: float
    why: str


@dataclass(frozen=True, slots=True)
class Heartbeat:
    at: float
    pid: int
    incarnation: int  # 0: not known yet
    serving: bool
    stuck_seconds: float = 0.0  # how long its event loop has not run


@dataclass(frozen=True, slots=True)
class Exited:
    at: float
    ended: Ended


@dataclass(frozen=True, slots=True)
class StopRequested:
    at: float


Event = Tick | Spawned | Adopted | StartFailed | Heartbeat | Exited | StopRequested

# -- actions -----------------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Start:
    """Adopt the running master, or spawn one. Then feed Adopted, Spawned or StartFailed."""


@dataclass(frozen=True, slots=True)
class Terminate:
    """Send SIGTERM: the master hands over leadership and ends."""

    pid: int


@dataclass(frozen=True, slots=True)
class Kill:
    """Send SIGKILL."""

    pid: int


@dataclass(frozen=True, slots=True)
class Log:
    """Log `what`, as a warning if it is `bad`."""

    what: str | Ended
    bad: bool = False
    is_error: bool = False  # a failed start or a crash, whose cause the master may not have logged itself
    is_recovery: bool = False  # it ends the story that a warning has begun


@dataclass(frozen=True, slots=True)
class Finish:
    """End the watch. The slave may end."""


Action = Start | Terminate | Kill | Log | Finish

# -- the watch ---------------------------------------------------------------------------------------------------------


class Phase(Enum):
    WAITING = auto()  # until next_start_at
    SPAWNING = auto()
    NEW = auto()  # the process has not served yet
    SERVING = auto()
    UNHEALTHY = auto()  # it served before, and reports that it does not serve
    KILLED = auto()
    STUCK = auto()
    FINISHED = auto()


_ALIVE = frozenset({Phase.NEW, Phase.SERVING, Phase.UNHEALTHY})
_DYING = frozenset({Phase.KILLED, Phase.STUCK})
_SHOWN = {
    Phase.WAITING: "backing-off",
    Phase.SPAWNING: "starting",
    Phase.NEW: "starting",
    Phase.SERVING: "serving",
    Phase.UNHEALTHY: "unwell",
    Phase.KILLED: "unwell",
    Phase.STUCK: "stuck",
    Phase.FINISHED: "stopping",
}


@dataclass(frozen=True, slots=True)
class Watch:
    """What the slave knows of its master. The first start is due at once, without the restart delay."""

    phase: Phase = Phase.WAITING
    pid: int = 0  # 0: none runs
    incarnation: int = 0
    adopted: bool = False
    started_at: float = 0.0
    served_since: float | None = None
    stuck: bool = False  # its heartbeats report that its event loop does not run
    heartbeat_seen: bool = False
    heartbeat_at: float = 0.0  # when the last one arrived
    heartbeat_by: float = 0.0  # it is killed if no heartbeat arrives until then
    killed_at: float = 0.0
    next_start_at: float = 0.0
    stop_by: float | None = None  # set during an orderly end: SIGKILL at that time
    crashes: int = 0  # ends in a row before SETTLED_SECONDS
    starts: int = 0
    last_ending: str = ""
    stepped_at: float | None = None  # when the last event was handled

    @property
    def state(self) -> str:
        """The value of SlaveStatus.state."""
        return "stopping" if self.stop_by is not None and self.phase is not Phase.STUCK else _SHOWN[self.phase]

    @property
    def restarts(self) -> int:
        return max(0, self.starts - 1)

    def wake_at(self, rules: Rules) -> float | None:
        """Return when to feed the next Tick, unless another event comes first. None: no Tick is needed."""
        if self.phase is Phase.WAITING:
            return self.next_start_at
        due = self._due_at()
        if due is None or self.stepped_at is None:
            return None
        return min(due, self.stepped_at + rules.tick_seconds)

    def _due_at(self) -> float | None:
        if self.phase in _ALIVE:
            return self.heartbeat_by if self.stop_by is None else self.stop_by
        return self.killed_at + KILL_SECONDS if self.phase is Phase.KILLED else None


Outcome = tuple[Watch, tuple[Action, ...]]


def step(rules: Rules, watch: Watch, event: Event) -> Outcome:
    """Return the watch after `event`, and the actions to take. Events of other processes change nothing."""
    if watch.phase is Phase.FINISHED:
        return watch, ()
    after, actions = _dispatch(rules, watch, event)
    return replace(after, stepped_at=event.at), actions


def _dispatch(rules: Rules, watch: Watch, event: Event) -> Outcome:
    match event:
        case Tick():
            return _tick(rules, watch, event)
        case Spawned() | Adopted():
            return _has_process(rules, watch, event)
        case StartFailed():
            return _start_failed(rules, watch, event)
        case Heartbeat():
            return _heartbeat(rules, watch, event)
        case Exited():
            return _exited(rules, watch, event)
        case StopRequested():
            return _stop_requested(rules, watch, event)


def _tick(rules: Rules, watch: Watch, event: Tick) -> Outcome:
    if watch.phase is Phase.WAITING:
        return _start(watch) if event.at >= watch.next_start_at else (watch, ())
    if watch.stepped_at is not None and event.at - watch.stepped_at > 2 * rules.tick_seconds:
        # The slave was suspended and may have missed heartbeats. Restart the timeouts instead of killing the master.
        by = max(watch.heartbeat_by, event.at + rules.silence_seconds)
        return replace(watch, heartbeat_by=by, killed_at=event.at if watch.killed_at else 0.0), ()
    if event.master_runs and watch.heartbeat_seen:
        by = min(event.at + rules.silence_seconds, watch.heartbeat_at + rules.stuck_seconds)
        watch = replace(watch, heartbeat_by=max(watch.heartbeat_by, by))
    due = watch._due_at()
    if due is None or event.at < due:
        return watch, ()
    if watch.phase is Phase.KILLED:
        return _stuck(watch)
    silent_seconds = round(due - watch.heartbeat_at, 1)
    reason = f"sent no heartbeat for {silent_seconds:g} s" if watch.stop_by is None else "did not stop in time"
    is_failed_start = watch.stop_by is None and not watch.heartbeat_seen
    if is_failed_start:
        reason = f"did not come up within {rules.start_seconds:g} s"
    killed = replace(watch, phase=Phase.KILLED, killed_at=event.at)
    log = Log(f"the master (pid {watch.pid}) {reason}: SIGKILL", bad=True, is_error=is_failed_start)
    return killed, (Kill(watch.pid), log)


def _start(watch: Watch) -> Outcome:
    return replace(watch, phase=Phase.SPAWNING), (Start(),)


def _stuck(watch: Watch) -> Outcome:
    sentence = (
        f"the master (pid {watch.pid}) is still there {KILL_SECONDS:g} s after SIGKILL:"
        " it waits for its disk or for a processor; the next master starts when it has ended"
    )
    log = Log(sentence, bad=True)
    if watch.stop_by is not None:
        return replace(watch, phase=Phase.FINISHED), (log, Finish())
    return replace(watch, phase=Phase.STUCK), (log,)


def _has_process(rules: Rules, watch: Watch, event: Spawned | Adopted) -> Outcome:
    adopted = isinstance(event, Adopted)
    age_seconds = event.age_seconds if isinstance(event, Adopted) else 0.0
    new = replace(
        watch,
        phase=Phase.NEW,
        pid=event.pid,
        incarnation=0,
        adopted=adopted,
        started_at=event.at - age_seconds,
        served_since=None,
        stuck=False,
        heartbeat_seen=adopted,  # an earlier slave may have received heartbeats
        heartbeat_at=event.at,
        heartbeat_by=event.at + max(rules.silence_seconds, rules.start_seconds - age_seconds),
        killed_at=0.0,
        starts=watch.starts + 1,
    )
    log = Log(
        f"{'adopted the running' if adopted else 'started a'} master, pid {event.pid}", is_recovery=watch.starts > 0
    )
    return (new, (log,)) if watch.stop_by is None else (new, (log, Terminate(event.pid)))


def _start_failed(rules: Rules, watch: Watch, event: StartFailed) -> Outcome:
    log = Log(f"cannot start the master: {event.why}", bad=True, is_error=True)
    if watch.stop_by is not None:
        return replace(watch, phase=Phase.FINISHED), (log, Finish())
    later = event.at + max(rules.restart_delay_seconds, BACK_OFF_SECONDS[-1])
    return replace(watch, phase=Phase.WAITING, next_start_at=later, last_ending=event.why), (log,)


def _heartbeat(rules: Rules, watch: Watch, event: Heartbeat) -> Outcome:
    if event.pid != watch.pid or watch.phase not in _ALIVE:
        return watch, ()
    served_since = watch.served_since
    if event.serving and served_since is None:
        served_since = watch.started_at if watch.adopted else event.at
    phase = Phase.SERVING if event.serving else Phase.NEW if served_since is None else Phase.UNHEALTHY
    reported = replace(
        watch,
        phase=phase,
        incarnation=event.incarnation or watch.incarnation,
        served_since=served_since,
        stuck=event.stuck_seconds >= rules.silence_seconds,
        heartbeat_seen=True,
        heartbeat_at=event.at,
        heartbeat_by=event.at + rules.silence_seconds,
    )
    loop = f"the event loop of the master (pid {watch.pid})"
    for_long = f"{loop} has not run for {event.stuck_seconds:.1f} s"
    if event.stuck_seconds >= rules.stuck_seconds and watch.stop_by is None:
        killed = replace(reported, phase=Phase.KILLED, killed_at=event.at)
        return killed, (Kill(watch.pid), Log(f"{for_long}: SIGKILL", bad=True))
    if reported.stuck and not watch.stuck:
        return reported, (Log(for_long, bad=True),)
    return reported, ((Log(f"{loop} runs again", is_recovery=True),) if watch.stuck and not reported.stuck else ())


def _exited(rules: Rules, watch: Watch, event: Exited) -> Outcome:
    ended = event.ended
    if ended.pid != watch.pid or watch.phase not in _ALIVE | _DYING:
        return watch, ()
    settled = event.at - (watch.served_since or watch.started_at) >= SETTLED_SECONDS
    crashes = 0 if settled else watch.crashes + 1
    gone = replace(watch, phase=Phase.WAITING, pid=0, crashes=crashes, last_ending=ended.how)
    if watch.stop_by is not None:
        return replace(gone, phase=Phase.FINISHED), (Log(ended), Finish())
    delay_seconds = max(rules.restart_delay_seconds, _back_off_seconds(crashes, ended))
    gone = replace(gone, next_start_at=event.at + delay_seconds)
    is_error = ended.signal in _CRASH_SIGNALS or (not watch.heartbeat_seen and ended.status != USAGE_STATUS)
    log = Log(structs.replace(ended, next_start_seconds=delay_seconds), bad=True, is_error=is_error)
    if delay_seconds > 0:
        return gone, (log,)
    started, start = _start(gone)
    return started, (*start, log)


def _back_off_seconds(crashes: int, ended: Ended) -> float:
    pauses = OPERATOR_BACK_OFF_SECONDS if ended.status == USAGE_STATUS else BACK_OFF_SECONDS
    return pauses[min(crashes, len(pauses)) - 1] if crashes else 0.0


def _stop_requested(rules: Rules, watch: Watch, event: StopRequested) -> Outcome:
    if watch.stop_by is not None:
        return watch, ()
    stopping = replace(watch, stop_by=event.at + rules.stop_seconds)
    if watch.phase is Phase.WAITING:
        return replace(stopping, phase=Phase.FINISHED), (Finish(),)
    if watch.phase is Phase.STUCK:
        return _stuck(stopping)
    return stopping, ((Terminate(watch.pid),) if watch.phase in _ALIVE else ())
