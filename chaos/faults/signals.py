"""Faults of processes: kill, pause, restart, and the loss of several voters. The service must recover without help.

Before a signal is sent, on_host.py checks on the host that the process belongs to the service.
"""

import os
import re
import shlex
import subprocess
import time
from dataclasses import replace
from importlib.resources import files
from pathlib import Path
from typing import ClassVar

from chaos.faults.base import WRITE_SECONDS, BaseFault, CannotInject, Injection, Unfinished, Victim, pick
from chaos.faults.lasting import Lasting, Place
from chaos.hosts.ansible_cli import beside_python
from chaos.hosts.remotes import Remote, Remotes
from chaos.hosts.status import ClusterView
from chaos.records.kinds import ProcessIdentity, Target
from chaos.records.text import readable
from tinysns.domain import pace
from tinysns.local import keeper

_SUCCESSORS_SECONDS = 60.0  # until all successors have been killed
_PLAYBOOK = Path("playbooks/restart.yml")
_ROLL_SECONDS = 600.0


class KillOnce(BaseFault):
    kind = "kill"
    needs_real_host = False
    ages_seconds: ClassVar[tuple[float, ...]] = ()  # the age at which each successor is killed

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        remote = remotes[victim.host]
        command = _signalling(remote, self.target, victim, "SIGKILL", *self.ages_seconds)
        asked_ns = time.monotonic_ns()
        first, *others = remote.as_root(command, seconds=_SUCCESSORS_SECONDS).splitlines()
        evidence = ", ".join((f"SIGKILL to pid {victim.before.pid}", *others))
        return Injection(asked_ns, time.monotonic_ns(), first.strip(), evidence)


class KillAgain(KillOnce):
    kind = "kill-again"
    ages_seconds: ClassVar[tuple[float, ...]] = (0.0, 0.1, 0.3)


class Pause(Lasting):
    kind = "pause"
    needs_real_host = False

    def do(self, place: Place) -> str:
        return _signalling(place.remote, self.target, place.victim, "SIGSTOP")

    def proof(self, place: Place) -> str:
        return f"grep '^State:.*stopped' /proc/{place.victim.before.pid}/status"

    def undo(self, place: Place) -> str:
        if place.host.playground:  # this machine also has stopped processes of its user
            return f"{_signalling(place.remote, self.target, place.victim, 'SIGCONT')} >/dev/null 2>&1 || true"
        # If another process has got this pid, SIGCONT does not affect it, unless it is stopped.
        return f"kill -CONT {place.victim.before.pid} 2>/dev/null || true"


class Minority(Lasting):
    kind = "minority"
    needs_real_host = False
    needs_standbys = True
    checks_writes = True
    do_seconds = WRITE_SECONDS + 15.0
    if_ended_early = "the master came back too early"

    def choose(self, cluster: ClusterView, choice: float) -> Victim:
        victim = super().choose(cluster, choice)
        standbys = [m.name for m in cluster.with_role(Target.STANDBY) if m.name != victim.host]
        first, count = standbys.index(pick(standbys, choice)), (len(cluster.masters) - len(cluster.readers) - 1) // 2
        others = tuple((standbys[first:] + standbys[:first])[: count - 1])
        pids = {
            host: (cluster.process(self.target, host).pid, cluster.process(Target.SLAVE, host).pid)
            for host in (victim.host, *others)
        }
        if silent := [host for host, both in pids.items() if not all(both)]:
            raise CannotInject(f"the master or the slave of {silent[0]} does not answer")
        return replace(victim, together_with=others, pids=pids)

    def do(self, place: Place) -> str:
        if place.host.playground:  # it restarts each slave that ends, so the slave is only paused
            return f"{self._signal(place, Target.SLAVE, 'SIGSTOP')}\n{self._signal(place, self.target, 'SIGKILL')}"
        # SIGSTOP comes first, so that a leader cannot hand over. The stop comes before the kill, against a restart.
        return """systemctl kill --signal=STOP tinysns-slave
systemctl stop --no-block tinysns-slave
systemctl kill --signal=KILL tinysns-slave || true
systemctl stop tinysns-slave"""

    def proof(self, place: Place) -> str:
        master, slave = place.victim.pids[place.victim.host]
        held = "systemctl show -P ActiveState tinysns-slave | grep -qx -e inactive -e failed"
        if place.host.playground:
            held = f"grep -q '^State:.*stopped' /proc/{slave}/status"
        return f"""{held}
if grep -qs '^State:.[^Z]' /proc/{master}/status; then exit 1; fi
echo 'the master of {place.victim.host}, pid {master}, is down'"""

    def undo(self, place: Place) -> str:
        if place.host.playground:
            return f"{self._signal(place, Target.SLAVE, 'SIGCONT')} 2>&1 || true"
        return "systemctl start --no-block tinysns-slave"

    def _signal(self, place: Place, target: Target, name: str) -> str:
        pid = place.victim.pids[place.victim.host][target is Target.SLAVE]
        return f"{_signalling(place.remote, target, Victim(place.victim.host, ProcessIdentity(pid)), name)} >/dev/null"


class Restart(BaseFault):
    kind = "restart"
    needs_real_host = False

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        remote = remotes[victim.host]
        script = f"date +%s.%N; systemctl restart --no-block {self.target.unit}"
        evidence = f"systemctl restart {self.target.unit}"
        if remote.host.playground:  # it has no systemd, but restarts each process that ends
            script = _signalling(remote, self.target, victim, "SIGTERM")
            evidence = f"SIGTERM to pid {victim.before.pid}"
        asked_ns = time.monotonic_ns()
        output = remote.as_root(script)
        return Injection(asked_ns, time.monotonic_ns(), output.split()[0], evidence)


class Rolling(BaseFault):
    kind = "rolling"
    runs_on_host = False
    also_affects = (Target.STANDBY, Target.READER, Target.ROUTER)

    def available(self, remotes: Remotes) -> str:
        return "" if _PLAYBOOK.exists() else f"there is no {_PLAYBOOK} here; run it from a clone of Tiny SNS"

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        command = (beside_python("ansible-playbook"), "-i", str(remotes.inventory.path), str(_PLAYBOOK))
        asked_ns, clock = time.monotonic_ns(), time.time()
        try:
            with remotes.inventory.passwords.for_ansible() as (options, variables):
                done = subprocess.run(
                    (*command, *options),
                    env=os.environ | variables,
                    stdin=subprocess.DEVNULL,
                    capture_output=True,
                    errors="replace",
                    timeout=_ROLL_SECONDS,
                )
        except subprocess.TimeoutExpired as e:
            raise Unfinished(f"{_PLAYBOOK} did not end within {_ROLL_SECONDS:g} s") from e
        if done.returncode:
            output = readable(done.stdout)  # colours would hide the start of a line
            errors = [line for line in f"{output}\n{done.stderr}".splitlines() if "[ERROR]" in line]
            errors = errors or re.findall(r"^fatal: .*(?:\n .*)*", output, re.MULTILINE)  # before Ansible 2.19
            raise Unfinished(f"{_PLAYBOOK} failed: {errors[-1] if errors else done.stderr.strip()}")
        return Injection(asked_ns, time.monotonic_ns(), f"{clock:.9f}", f"ran {_PLAYBOOK}")


def sham(remotes: Remotes, target: Target, victim: Victim) -> Injection:
    """Run the command of a kill with signal 0, which has no effect. Raises CannotInject, RemoteError."""
    remote = remotes[victim.host]
    command = _signalling(remote, target, victim, "0")
    asked_ns = time.monotonic_ns()
    clock = remote.as_root(command, seconds=_SUCCESSORS_SECONDS).strip()
    return Injection(asked_ns, time.monotonic_ns(), clock, "")


def _signalling(remote: Remote, target: Target, victim: Victim, name: str, *ages_seconds: float) -> str:
    """Return the shell command that sends the signal, for root. Raises CannotInject, RemoteError.

    `ages_seconds`: the age at which each successor also gets the signal.

    The process itself has reported its pid. For the main process of a unit, systemd must report the same one.
    """
    pid = victim.before.pid
    if remote.host.playground:
        group = f"{keeper.VARIABLE}={remote.host.playground}"
    else:
        answer = remote.run(f"systemctl show -P MainPID -P ControlGroup {target.unit}").split()
        unit_pid, group = (*answer, "", "")[:2]
        if not target.is_master and unit_pid != str(pid):
            raise CannotInject(f"the {target} of {victim.host} reports pid {pid}, but systemd reports {unit_pid}")
    program = (files("chaos.faults") / "on_host.py").read_text(encoding="utf-8")
    arguments = (name, str(pid), target.module, remote.host.service_user, group, *map(str, ages_seconds))
    return shlex.join((remote.host.python, "-ISE", "-c", program, str(pace.FAILOVER_SECONDS), *arguments))
