"""Faults that last until they are undone. One shell script injects the fault as root, another one undoes it.

Before the fault begins, the host gets the second script, and a systemd timer that runs it. The host therefore recovers
even if the runner, its machine or the network fails. The runner uses the same script to undo the fault.
"""

import shlex
import time
from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from chaos.cluster import ClusterView
from chaos.faults.base import BaseFault, Injection
from chaos.faults.targets import CannotInject, Target, Victim
from chaos.inventory import InventoryHost
from chaos.remotes import Remote, RemoteError, Remotes, first_line

FOLDER = "/run/sns-chaos"  # for the scripts that undo faults; each removes itself
DO_SECONDS = 60.0  # to inject a fault; a busy host needs long to fill a disk
_UNDO_SECONDS = 30.0

_SYSTEMD_TIMER = """\
systemd-run --quiet --collect --unit={name} --property=Type=oneshot \\
  --on-active={undo_seconds:.1f} --timer-property=AccuracySec=100ms /bin/sh {folder}/{name}.sh
"""
# A later fault writes another pid, so the timer of an earlier one has no effect.
_PLAYGROUND_TIMER = """\
echo $$ > {folder}/{name}.timer
(
  sleep {undo_seconds:.1f}
  test "$(cat {folder}/{name}.timer)" = $$ && sh {folder}/{name}.sh
) </dev/null >/dev/null 2>&1 &
"""
_INJECT = """\
mkdir -p {folder}
printf %s {undo} > {folder}/{name}.sh
{timer}
date +%s.%N
if sh -euc {do}; then
  for _ in 1 2 3 4 5 6 7 8 9 10; do
    sh -euc {proof} 2>/dev/null && exit
    sleep 0.2
  done
  sh -euc {proof} && exit
fi
sh {folder}/{name}.sh
{stop_timer}
exit 3
"""
_REVERT = """\
test -e {folder}/{name}.sh || exit 0
sh -euc {proof} 2>/dev/null || echo {if_ended_early}
sh {folder}/{name}.sh
{stop_timer}
"""
_UNDO_ALL = """\
for script in {folder}/*.sh; do
  test -e "$script" || continue
  basename "$script" .sh
  sh "$script"
done
{stop_timer}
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

    To add one, define `kind`, `do`, `proof` and `undo`, and register it in __init__.py.
    """

    lasts: ClassVar[bool] = True
    do_seconds: ClassVar[float] = 0.0  # how long `do` may take; the timer of the host waits that much longer
    if_ended_early: ClassVar[str] = ""  # the error if `proof` fails at the end of the fault; empty: it may fail then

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
        for host in inventory.routers if self.target is Target.ROUTER else inventory.masters:
            try:
                remotes[host.name].as_root(self.possible(host))
            except RemoteError as e:
                return f"on {host.name}, {e.stderr.strip() or e}"
        return ""

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 60) -> Injection:
        """Inject the fault on all its hosts, on that of the target last."""
        for name in victim.together_with:
            self._inject(remotes, replace(victim, host=name), undo_seconds)
        return self._inject(remotes, victim, undo_seconds)

    def _inject(self, remotes: Remotes, victim: Victim, undo_seconds: float) -> Injection:
        place = _place(remotes, victim)
        folder, undo_seconds = folder_of(place.host), undo_seconds + self.do_seconds
        timer = _PLAYGROUND_TIMER if place.host.playground else _SYSTEMD_TIMER
        script = _INJECT.format(
            folder=folder,
            name=self._name,
            timer=timer.format(folder=folder, name=self._name, undo_seconds=undo_seconds),
            stop_timer=_stop_timer(place.host, self._name),
            undo=shlex.quote(f'{self.undo(place)}\nrm -f "$0"\n'),
            do=shlex.quote(self.do(place)),
            proof=shlex.quote(self.proof(place)),
        )
        asked_ns = time.monotonic_ns()
        output = place.remote.as_root(script, seconds=DO_SECONDS)
        return Injection(asked_ns, time.monotonic_ns(), first_line(output), _sentence(output.splitlines()[1:]))

    def revert(self, remotes: Remotes, victim: Victim) -> str:
        """Undo the fault on all its hosts, even if one of them fails."""
        outputs, failed = [], None
        for name in (victim.host, *victim.together_with):
            try:
                outputs.append(self._revert(remotes, replace(victim, host=name)))
            except RemoteError as e:
                failed = e
        if failed:
            raise failed
        return "; ".join(dict.fromkeys(filter(None, outputs)))

    def _revert(self, remotes: Remotes, victim: Victim) -> str:
        place = _place(remotes, victim)
        script = _REVERT.format(
            if_ended_early=shlex.quote(self.if_ended_early),
            folder=folder_of(place.host),
            name=self._name,
            proof=shlex.quote(self.proof(place)),
            stop_timer=_stop_timer(place.host, self._name),
        )
        evidence = _sentence(place.remote.as_root(script, seconds=_UNDO_SECONDS).splitlines())
        if self.if_ended_early and self.if_ended_early in evidence:
            raise CannotInject(f"on {victim.host}, {self.if_ended_early}")
        return evidence

    def missing(self, cluster: ClusterView, victim: Victim) -> str:
        return "; ".join(cluster.problems())

    @property
    def _name(self) -> str:
        return f"sns-chaos-{self.kind}-{self.target}"


def folder_of(host: InventoryHost) -> str:
    """Return the folder for the runner's files on this host, quoted for a shell."""
    return shlex.quote(f"{host.playground}/{host.name}/chaos" if host.playground else FOLDER)


def _stop_timer(host: InventoryHost, names: str) -> str:
    """Return the command that stops the timers with these names, which may be a pattern."""
    return f"rm -f {folder_of(host)}/{names}.timer" if host.playground else f"systemctl stop '{names}.timer'"


def undo_all(remotes: Remotes) -> list[str]:
    """Undo all faults that a runner has left on the hosts. Return a sentence for each. Raises RemoteError."""
    found = []
    for host in remotes.inventory.hosts:
        script = _UNDO_ALL.format(folder=folder_of(host), stop_timer=_stop_timer(host, "sns-chaos-*"))
        names = remotes[host.name].as_root(script, seconds=_UNDO_SECONDS).split()
        found += [f"{name.removeprefix('sns-chaos-')} on {host.name} was undone" for name in names]
    return found


def _place(remotes: Remotes, victim: Victim) -> Place:
    hosts = (host for host in remotes.inventory.hosts if host.name != victim.host)
    others = tuple(host for host in hosts if not victim.apart_from or host.name in victim.apart_from)
    return Place(remotes[victim.host], victim, others)


def _sentence(lines: Sequence[str]) -> str:
    return "; ".join(line.strip() for line in lines if line.strip())
