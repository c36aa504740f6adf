"""The diagnosis of `sns why`: why this host is unhealthy, and the next step.

A process that cannot start records its own reason (runtime/failed_starts.py). This module adds what no process can
report: that it was stopped, has crashed or is out of reach, and the state of the host's address and disk.
Where it knows only a symptom, it names the unit whose evidence `sns why` shows (units.py).
"""

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from tinysns.cli.units import Unit, journal_command
from tinysns.domain.back_off import OPERATOR_BACK_OFF_SECONDS
from tinysns.domain.events import Ended
from tinysns.operators import health
from tinysns.operators.advice import DEPLOYED, NEW_PLAYGROUND, PLAYGROUND, Advice
from tinysns.operators.evidence import overview_of
from tinysns.operators.status import ClusterStatus, MasterState, RouterState, SlaveState
from tinysns.runtime import recent_log

_FEW_TASKS = 128  # with a lower limit, a slave and its master may lack threads
_BY_ITSELF = f"it recovers by itself within {OPERATOR_BACK_OFF_SECONDS[-1]:g} s"


@dataclass(frozen=True, slots=True)
class Cause:
    """`sns why` prints at least one, and always a sentence and a step."""

    sentence: str
    next_step: str
    evidence_of: str = ""  # "slave" or "router", if the sentence is only a symptom
    in_playground: str = "see `sns logs`, and the hosts on the playground's page"  # the next step there

    def at(self, place: Advice) -> "Cause":
        """Return this cause with the step for this place. A playground has no units that could give evidence."""
        return Cause(place.fit(self.sentence), place.fit(self.in_playground)) if place is PLAYGROUND else self


HEALTHY = Cause(
    "none: this host is healthy by its own settings",
    f"run `sns status` to see the others; if it keeps naming this host, check its firewall, or {DEPLOYED.finish}",
    in_playground="run `sns status` to see the others",
)


def of_file(problem: str) -> Cause:
    """Explain a file with settings or certificates that cannot be used."""
    return Cause(problem, "run ansible-playbook deploy.yml, which writes the file again", in_playground=NEW_PLAYGROUND)


def of_removal(master: MasterState, others: Sequence[MasterState]) -> Iterator[Cause]:
    """Yield a cause if the log of this master, or of another one, shows that it was removed."""
    if any(one.has_removed(master) for one in (master, *others)):
        problem = health.of_removed(master, others)
        yield Cause(problem.sentence, problem.next_step, in_playground=NEW_PLAYGROUND)


def of_task_limit(unit: Unit) -> Iterator[Cause]:
    """Yield a cause if the unit allows few threads. Libraries crash without a message when they get none."""
    if not unit.is_stopped and unit.max_tasks is not None and unit.max_tasks < _FEW_TASKS:
        sentence = f"{unit.name} may run only {unit.max_tasks} threads (TasksMax), and can need {_FEW_TASKS}"
        yield Cause(sentence, f"run `sudo systemctl set-property {unit.name} TasksMax=infinity`; then {_BY_ITSELF}")


def of_address(no_address: str) -> Cause:
    return Cause(no_address, f"once the address is back, {_BY_ITSELF}; for a new one, see docs/operations.md")


def of_disk(folder: Path, reserve_mb: int) -> Iterator[Cause]:
    """Yield a cause if the disk of the data folder cannot take writes."""
    try:
        disk = os.statvfs(folder)
    except OSError:
        return
    free_mb = disk.f_bavail * disk.f_frsize >> 20
    mount = next(path for path in (folder, *folder.absolute().parents) if os.path.ismount(path))
    keep = f"delete files, but none in {folder}; if posts fill the disk, see 'Full disks' in docs/operations.md"
    if disk.f_flag & os.ST_RDONLY:
        step = f"look for disk errors in `sudo dmesg`, then run `sudo mount -o remount,rw {mount}`"
        yield Cause(f"the disk of {folder} is read-only", step)
    elif free_mb < reserve_mb:
        sentence = f"the disk of {folder} is full: {free_mb} MiB are free, and a master keeps {reserve_mb} in reserve"
        yield Cause(sentence, f"run `sudo du -xh --max-depth=2 {mount}` and {keep}", in_playground=keep)
    elif disk.f_files and not disk.f_favail:
        sentence = f"the disk of {folder} is full: it has no free inodes"
        yield Cause(sentence, f"run `sudo du -x --inodes --max-depth=2 {mount}` and {keep}", in_playground=keep)


def of_data_folder(folder: Path) -> Iterator[Cause]:
    """Yield a cause if the folder is missing. systemd starts no slave without its disk, so no master can report it."""
    try:
        folder.stat()
    except FileNotFoundError:
        yield Cause(f"the data folder {folder} is missing", "mount its disk: run `sudo mount -a`, and see `lsblk`")
    except OSError:  # this user may not look
        return


def of_unit(unit: Unit, unreachable: str) -> Cause:
    """Explain why the slave or the router does not answer."""
    if unit.is_stopped:
        unmask = f"sudo systemctl unmask {unit.name} && " if unit.is_masked else ""
        return Cause(f"the {unit.kind} is stopped", f"run `{unmask}sudo systemctl start {unit.name}`")
    if unit.failure:
        return _of_failure(f"the {unit.kind} cannot start: {unit.failure}", unit.kind)
    if unit.last_exit:
        step = f"repair what the journal reports; then {_BY_ITSELF}"
        return Cause(f"the {unit.kind} has ended ({unit.last_exit}), and left no reason", step, unit.kind)
    silent = _unknown(f"the {unit.kind} does not answer: {unreachable}", unit.kind)
    return replace(silent, in_playground=PLAYGROUND.start.format("this host"))


def of_silent_master(master: MasterState, slave: SlaveState, log: Sequence[recent_log.Entry]) -> Cause:
    """Explain why the master does not answer, although its slave does."""
    if slave.state == "stuck":
        return Cause("the master waits for its disk, and cannot be killed", "run `sudo dmesg`, and repair the disk")
    if slave.state == "serving":
        sentence = f"the master runs, but does not answer at {master.address}: {master.unreachable}"
        return Cause(sentence, _if_it_stays("check the firewall with `sudo nft list ruleset`"), "slave")
    ends = (entry.event for entry in reversed(log) if entry.pid == slave.pid)
    ended = next((event for event in ends if isinstance(event, Ended)), None)
    why = slave.master_problem
    if why in ("", "starting"):  # during another attempt, the master has not reported its problem yet
        why = ended.why if ended else ""
    if why:
        return _of_failure(f"the master cannot start: {why}", "slave")
    if ended:
        error = _last_error(log, "master", ended.pid)
        step = "for a lack of memory, see `sudo dmesg`; else " if ended.signal == "SIGKILL" else ""
        sentence = f"the last master has ended ({ended.how}){error and f': {error}'}"
        return Cause(sentence, _if_it_stays(step + _journal("slave")), "slave")
    return _unknown("the master is starting", "slave")


def of_master(master: MasterState, cluster: ClusterStatus) -> Iterator[Cause]:
    """Yield the problems that a master reports itself."""
    if master.problem and master.serving:
        yield Cause(f"the master refuses posts: {master.problem}", "run `sns why` on the hosts that are named")
    elif master.lacks_only_a_leader:
        found = overview_of(cluster)
        sentence = f"{found.leader} leads, but {master.problem}" if found.leader else f"{found.cause}; {master.problem}"
        deployed, in_playground = (health.to_find_a_leader(cluster, place) for place in (DEPLOYED, PLAYGROUND))
        yield Cause(sentence, deployed, in_playground=in_playground)
    elif master.problem:
        yield Cause(f"the master refuses clients: {master.problem}", _if_it_stays(_to_serve(master)))
    for problem in master.router_problems:
        yield Cause(f"the master cannot report to a router: {problem}", "run ansible-playbook deploy.yml")


def of_backup_router(router: RouterState, slave: SlaveState, log: Sequence[recent_log.Entry]) -> Cause:
    if error := _last_error(log, "slave", slave.pid):
        return _of_failure(error, "slave")
    return _unknown(f"the backup router does not answer: {router.unreachable}", "slave")


def _to_serve(master: MasterState) -> str:
    if master.voters and master.node not in master.voters + master.learners:
        return "run ansible-playbook deploy.yml, which prints the next step"
    if master.aside:
        return DEPLOYED.speed_up.format("this host")
    return "see `sns logs`, and `sudo dmesg` for errors of the disk"


def _last_error(log: Sequence[recent_log.Entry], kind: str, pid: int) -> str:
    errors = (e for e in reversed(log) if (e.kind, e.pid) == (kind, pid) and e.level in ("ERROR", "CRITICAL"))
    return next((entry.sentence for entry in errors), "")


def _of_failure(failure: str, kind: str) -> Cause:
    """Make the remedy of a failed start the next step. It follows the last semicolon (runtime/errors.py)."""
    problem, has_remedy, remedy = failure.rpartition("; ")
    if not has_remedy:
        problem, remedy = failure, f"{_journal(kind)}, and run ansible-playbook deploy.yml, which checks this host"
    step = f"{remedy}; then {_BY_ITSELF}, or at once with `sudo systemctl restart {Unit(kind).name}`"
    return Cause(problem, step, in_playground=remedy) if has_remedy else Cause(problem, step, kind)


def _unknown(symptom: str, kind: str) -> Cause:
    return Cause(symptom, _if_it_stays(_journal(kind)), kind)


def _if_it_stays(step: str) -> str:
    return f"run `sns why` again in some seconds; if this stays, {step}"


def _journal(kind: str) -> str:
    return f"see `{journal_command(Unit(kind).name)}`"
