"""Faults that last until they are undone. One shell script injects the fault as root, another one undoes it.

Before the fault begins, the host gets the second script, and a systemd timer that runs it. The host therefore recovers
even if the runner, its machine or the network fails. The runner uses the same script to undo the fault.
"""

import re
import shlex
import time
from abc import abstractmethod
from collections.abc import Iterable
from dataclasses import dataclass, replace
from typing import ClassVar

from chaos.faults.base import BaseFault, CannotInject, Injection, Victim
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import Remote, RemoteError, Remotes
from chaos.hosts.status import ClusterView
from chaos.records.kinds import Target
from tinysns.local import keeper

FOLDER = "/run/sns-chaos"  # for the scripts that undo faults; each removes itself
DO_SECONDS = 60.0  # to inject a fault; a busy host needs long to fill a disk
_UNDO_SECONDS = 30.0
_TIME = re.compile(r"\d{9,}\.\d{9}")  # a line of output; that of the fault itself is more exact than the first

# `_run` sets the variables of these scripts, and adds one of the two kinds of timers.
_SYSTEMD_TIMER = """\
start_timer() {
  systemd-run --quiet --collect --unit="$name" --property=Type=oneshot \\
    --on-active="$seconds" --timer-property=AccuracySec=100ms /bin/sh "$folder/$name.sh"
}
stop_timer() { systemctl stop "$name.timer"; }
"""
# The timer exits once its file is gone or has the pid of a later fault. `cluster` lets the playground's keeper kill it.
_PLAYGROUND_TIMER = """\
start_timer() {
  echo $$ > "$folder/$name.timer"
  timer='for _ in $(seq 0 "$1"); do sleep 1; test "$(cat "$2.timer")" = "$3" || exit; done; sh "$2.sh"'
  env "$cluster" sh -c "$timer" "$name" "${seconds%.*}" "$folder/$name" $$ </dev/null >/dev/null 2>&1 &
}
stop_timer() { rm -f "$folder"/$name.timer; }
"""
_INJECT = """\
mkdir -p "$folder"
printf '%s\\nrm -f "$0"\\n' "$undo" > "$folder/$name.sh"
start_timer
date +%s.%N
if sh -euc "$fault"; then
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    sh -euc "$proof" 2>/dev/null && exit
    sleep 0.2
  done
  sh -euc "$proof" && exit
fi
sh "$folder/$name.sh"
stop_timer
exit 3
"""
_REVERT = """\
test -e "$folder/$name.sh" || exit 0
sh -euc "$proof" 2>/dev/null || echo "$if_ended_early"
sh "$folder/$name.sh"
stop_timer
"""
_UNDO_ALL = """\
for script in "$folder"/*.sh; do
  test -e "$script" || continue
  basename "$script" .sh
  sh "$script"
done
stop_timer
"""


@dataclass(frozen=True, slots=True)
class Place:
    """Where a fault is injected."""

    remote: Remote
    victim: Victim
    others: tuple[InventoryHost, ...]  # the other hosts, or only those that the fault separates it from

    @property
    def host(self) -> InventoryHost:
        return self.remote.host


class Lasting(BaseFault):
    """A fault that lasts until it is undone.

    To add one, define `kind`, `do`, `proof` and `undo`, and register it in __init__.py and records/kinds.py.
    """

    lasts = True
    do_seconds: ClassVar[float] = 0.0  # how long `do` may take; the timer of the host waits that much longer
    if_ended_early: ClassVar[str] = ""  # the error if `proof` fails at the end of the fault; empty: it may fail then

    def prelude(self, host: InventoryHost) -> str:
        """Return the lines with which all scripts of this fault begin."""
        return ""

    def possible(self, host: InventoryHost) -> str:
        """Return a script that fails on a host without support for this fault, with the reason on standard error."""
        return ""

    @abstractmethod
    def do(self, place: Place) -> str:
        """Return the script that injects the fault."""

    @abstractmethod
    def proof(self, place: Place) -> str:
        """Return a script that fails unless the fault is active, and prints the evidence. It is tried for 2 s."""

    @abstractmethod
    def undo(self, place: Place) -> str:
        """Return the script that undoes the fault. It must not need the runner.

        It may run twice, or without `do` before.
        """

    def available(self, remotes: Remotes) -> str:
        if why := super().available(remotes):
            return why
        inventory = remotes.inventory
        return self._refusal(remotes, inventory.routers if self.target is Target.ROUTER else inventory.masters)

    def _refusal(self, remotes: Remotes, hosts: Iterable[InventoryHost]) -> str:
        """Return "", or why one of these hosts does not support the fault."""
        for host in hosts:
            try:
                if script := self.possible(host):
                    remotes[host.name].as_root(f"{self.prelude(host)}\n{script}", seconds=DO_SECONDS)
            except RemoteError as e:
                return f"on {host.name}, {e.stderr.strip() or e}"
        return ""

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 60) -> Injection:
        """Inject the fault on all its hosts, on that of the target last."""
        seconds, names = f"{undo_seconds + self.do_seconds:.1f}", (*victim.together_with, victim.host)
        if why := self._refusal(remotes, map(remotes.inventory.host, names)):  # a host can change during a long run
            raise CannotInject(why)
        for name in names:
            place = _place(remotes, replace(victim, host=name))
            scripts = self._scripts(place, fault=self.do(place), undo=self.undo(place))
            asked_ns = time.monotonic_ns()
            clock, *lines = _run(place.remote, _INJECT, DO_SECONDS, name=self._name, seconds=seconds, **scripts)
        clock = next(filter(_TIME.fullmatch, lines), clock)
        evidence = (line for line in lines if line != clock)
        return Injection(asked_ns, time.monotonic_ns(), clock, "; ".join(evidence))

    def revert(self, remotes: Remotes, victim: Victim) -> str:
        """Undo the fault on all its hosts, even if one of them fails."""
        outputs, failed = [], None
        for name in (victim.host, *victim.together_with):
            place = _place(remotes, replace(victim, host=name))
            variables = {"name": self._name, "if_ended_early": self.if_ended_early, **self._scripts(place)}
            try:
                outputs.append("; ".join(_run(place.remote, _REVERT, _UNDO_SECONDS, **variables)))
            except RemoteError as e:
                failed = e
        if failed:
            raise failed
        evidence = "; ".join(dict.fromkeys(filter(None, outputs)))
        if self.if_ended_early and self.if_ended_early in evidence:
            raise CannotInject(f"on {victim.host}, {self.if_ended_early}")
        return evidence

    def _scripts(self, place: Place, **others: str) -> dict[str, str]:
        """Return the proof and the other scripts, each after the prelude."""
        scripts = {"proof": self.proof(place), **others}
        return {name: f"{self.prelude(place.host)}\n{script}" for name, script in scripts.items()}

    def missing(self, cluster: ClusterView, victim: Victim) -> str:
        return cluster.obstacles()

    @property
    def _name(self) -> str:
        return f"sns-chaos-{self.kind}-{self.target}"


def folder_of(host: InventoryHost) -> str:
    """Return the folder for the runner's files on this host, quoted for a shell."""
    return shlex.quote(f"{host.playground}/{host.name}/chaos" if host.playground else FOLDER)


def _run(remote: Remote, script: str, limit_seconds: float, **variables: str) -> list[str]:
    """Run one of the scripts of this module as root, and return the lines of its output. Raises RemoteError."""
    variables["cluster"] = f"{keeper.VARIABLE}={remote.host.playground}"
    values = " ".join(f"{name}={shlex.quote(value)}" for name, value in variables.items())
    timer = _PLAYGROUND_TIMER if remote.host.playground else _SYSTEMD_TIMER
    output = remote.as_root(f"folder={folder_of(remote.host)} {values}\n{timer}{script}", seconds=limit_seconds)
    return [line.strip() for line in output.splitlines() if line.strip()]


def undo_all(remotes: Remotes) -> list[str]:
    """Undo all faults that a runner has left on the hosts. Return a sentence for each. Raises RemoteError."""
    found = []
    for host in remotes.inventory.hosts:
        names = _run(remotes[host.name], _UNDO_ALL, _UNDO_SECONDS, name="sns-chaos-*")
        found += [f"{name.removeprefix('sns-chaos-')} on {host.name} was undone" for name in names]
    return found


def _place(remotes: Remotes, victim: Victim) -> Place:
    hosts = (host for host in remotes.inventory.hosts if host.name != victim.host)
    others = tuple(host for host in hosts if not victim.apart_from or host.name in victim.apart_from)
    return Place(remotes[victim.host], victim, others)
