"""Runs a plan: starts the clients, injects one fault in each window, and ends the run with finish.py.

The verdict comes later, from the files.
"""

import contextlib
import itertools
import shlex
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from pathlib import Path

from chaos.errors import RUNNER_FAILED, CannotRun, Trouble, cannot_write, is_disk_full
from chaos.hosts.inventory import Inventory
from chaos.hosts.remotes import Remotes
from chaos.hosts.status import ClusterView, routing_policy
from chaos.records.load import Load
from chaos.records.plan import Plan
from chaos.records.record import RunRecorder, read_record
from chaos.runner.activity import Activity
from chaos.runner.baseline import Baseline
from chaos.runner.capacity import IdleMeter
from chaos.runner.early_stop import EarlyStop
from chaos.runner.finish import finish
from chaos.runner.journals import fetch_journals, read_cursors
from chaos.runner.observer import Observer
from chaos.runner.preflight import check_healthy
from chaos.runner.window import HEALTHY_SECONDS, FaultWindow
from chaos.traffic.helpers import Watch
from chaos.traffic.processes import Traffic
from chaos.traffic.suspension import Suspension
from chaos.waiting import NotYet, complete

RECOVER_SECONDS = 120.0  # by default

OnProgress = Callable[[str], None]


@dataclass(frozen=True, slots=True)
class Options:
    plan: Plan
    load: Load
    recover_seconds: float
    left_out: Sequence[str]  # a sentence for each fault that the hosts do not support


def new_folder(parent: Path) -> Path:
    """Create an empty run directory, named after the time. Raises CannotRun."""
    name = datetime.now().strftime("%Y%m%d-%H%M%S")
    folder, numbers = parent / name, itertools.count(2)
    try:
        parent.mkdir(parents=True, exist_ok=True)
        while True:
            with contextlib.suppress(FileExistsError):  # another run began in this second
                folder.mkdir()
                return folder
            folder = parent / f"{name}-{next(numbers)}"
    except OSError as e:
        raise CannotRun(f"cannot make the run directory {folder}: {e.strerror}; choose another --output") from e


def run(remotes: Remotes, options: Options, folder: Path, on_progress: OnProgress) -> None:
    """Run a plan, and write all records to `folder`. Hold the lock of a cluster that others can use.

    An interrupt ends the run in order. Trouble ends it as soon as its fault is undone. Raises CannotRun.
    """
    plan, inventory = options.plan, remotes.inventory
    with contextlib.ExitStack() as stack:
        masters = [host.master for host in inventory.masters]
        recorder = stack.enter_context(_recording(folder))
        (folder / "plan.json").write_text(plan.to_json() + "\n")
        cluster = check_healthy(inventory, HEALTHY_SECONDS)
        baseline = stack.enter_context(Baseline())
        load = replace(options.load, probe=True)
        traffic = stack.enter_context(Traffic(folder, _name(folder), inventory.router_addresses, load, masters=masters))
        observer = Observer(recorder)
        _write_start(recorder, inventory, cluster, folder)
        for sentence in options.left_out:
            recorder.write("left out", sentence=sentence)
        on_progress(f"clients: {options.load}; records in {folder}")
        traffic.prepare()
        cursors = read_cursors(remotes)
        for client in traffic.clients:
            recorder.write("client", name=client)
        traffic_ns = recorder.write("traffic")
        observer.see(cluster)
        traffic.start()
        began_ns = time.monotonic_ns()
        baseline.begin()
        activity = Activity(folder, len(masters))
        new_window = partial(
            FaultWindow,
            plan=plan,
            recover_seconds=options.recover_seconds,
            remotes=remotes,
            recorder=recorder,
            observer=observer,
            baseline=baseline,
            activity=activity,
            traffic=traffic,
            on_progress=on_progress,
            began_ns=traffic_ns,
            watch=Watch(lambda: (*traffic.clients.values(), *baseline.helpers)),
        )
        windows = (new_window(number, step) for number, step in enumerate(plan.steps, 1))
        routers = inventory.router_addresses if options.load.stopped_follower else ()
        suspension, meter = Suspension(traffic, routers, on_progress), IdleMeter()
        if why := _run_windows(windows, EarlyStop(folder, plan.budgets_ms), suspension):
            recorder.write("problem", sentence=f"the run ended early: {why}")
            on_progress(f"the run ends early: {why}")
        recorder.write("traffic over", load=str(options.load), cores=meter.cores, idle_cores=meter.idle_cores())
        suspension.finish()
        finish(inventory, traffic, recorder, observer, on_progress)
        for problem in fetch_journals(remotes, began_ns, cursors, folder):
            on_progress(problem)


def record_problem(folder: Path, problem: str) -> None:
    """Record why a run could not start or finish, so that it cannot pass. Raises CannotWrite."""
    record = read_record(folder)
    with contextlib.closing(RunRecorder(folder)) as recorder:
        if not record.started:
            recorder.write("started", **_identity(folder))
        if problem not in record.problems:
            recorder.write("problem", sentence=problem)


@contextlib.contextmanager
def _recording(folder: Path) -> Iterator[RunRecorder]:
    """Yield the recorder of a run. If the block ends in trouble, record that, if the disk still has room."""
    with contextlib.closing(RunRecorder(folder)) as recorder:
        try:
            yield recorder
        except Trouble as e:
            with contextlib.suppress(Trouble):
                recorder.write("problem", sentence=f"{RUNNER_FAILED}: {e}")
            raise
        except OSError as e:
            if is_disk_full(e):
                raise cannot_write(e.filename or folder, e) from e
            raise


def _run_windows(windows: Iterable[FaultWindow], early_stop: EarlyStop, suspension: Suspension) -> str:
    """Run the windows. Return "", or why the run ended early. Raises Trouble."""
    try:
        for window in windows:
            suspension.before_window(window.seconds_left)
            if why := early_stop.why_stop(window.run()):
                return why
    except NotYet as e:
        return f"the cluster was still unhealthy {e}"
    except Trouble:
        raise
    except CannotRun as e:
        return str(e)
    except KeyboardInterrupt:
        return "it was interrupted"
    return ""


def _write_start(recorder: RunRecorder, inventory: Inventory, cluster: ClusterView, folder: Path) -> None:
    leader = cluster.serving_leader
    recorder.write(
        "started",
        **_identity(folder),
        inventory=str(inventory.path),
        access=shlex.join(inventory.options),
        local=inventory.is_playground,
        hosts=len(inventory.hosts),
        masters=" ".join(host.name for host in inventory.masters),
        doors=" ".join(f"{host.router}={host.name}" for host in (*inventory.routers, *inventory.backup_routers)),
        policy=complete(routing_policy(inventory)),
        revision=revision(),
        release=leader.release if leader else "",
    )


def _name(folder: Path) -> str:
    return f"chaos-{folder.name}"


def _identity(folder: Path) -> dict[str, str]:
    started = datetime.now().astimezone().isoformat(timespec="seconds")
    return {"run": _name(folder), "started": started, "command": shlex.join(("sns-chaos", *sys.argv[1:]))}


def revision() -> str:
    """Return the Git commit of this clone, with "-dirty" if more than docs have changed; empty without a clone."""

    def git(*words: str) -> str:
        return subprocess.run(("git", *words), capture_output=True, text=True).stdout.strip()

    try:
        changed = git("status", "--porcelain", "--untracked-files=no", "--", ":/", ":/!docs", ":/!*.md")
        return git("rev-parse", "--short", "HEAD") + ("-dirty" if changed else "")
    except OSError:
        return ""  # no git; the id of the release still shows what was tested
