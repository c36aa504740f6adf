"""Switches hosts off and on, with the commands `power_off` and `power_on` of the inventory.

The runner's machine executes them. They can call an IPMI tool, a manager of virtual machines, or the lab. A host
without power cannot undo this fault itself. If the runner is killed, switch the host on by hand.
"""

import shlex
import subprocess
import time

from chaos.faults.base import BaseFault, CannotInject, Injection, Victim
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import RemoteError, Remotes
from chaos.records.kinds import Target

_SWITCH_SECONDS = 120.0  # until a host has booted


class Power(BaseFault):
    kind = "power"
    lasts = True
    runs_on_host = False

    def available(self, remotes: Remotes) -> str:
        if why := super().available(remotes):
            return why
        if own := [host.name for host in remotes.inventory.masters if host.is_local]:
            return f"the runner is on {own[0]}, and could not switch it on again"
        without = [host.name for host in remotes.inventory.masters if not (host.power_off and host.power_on)]
        return f"the inventory has no power_off and power_on of {', '.join(without)}" if without else ""

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        asked_ns, clock = time.monotonic_ns(), time.time()
        try:
            outputs = self._switch_off(remotes, _hosts(remotes, victim))
        except RemoteError as e:
            raise CannotInject(str(e)) from e
        return Injection(asked_ns, time.monotonic_ns(), f"{clock:.9f}", "; ".join(outputs))

    def revert(self, remotes: Remotes, victim: Victim) -> str:
        return "; ".join(_switch(host.name, host.power_on) for host in _hosts(remotes, victim))

    def _switch_off(self, remotes: Remotes, hosts: list[InventoryHost]) -> list[str]:
        return [_switch(host.name, host.power_off) for host in hosts]


class Blackout(Power):
    kind = "blackout"
    also_affects = (Target.STANDBY, Target.READER)

    def _switch_off(self, remotes: Remotes, hosts: list[InventoryHost]) -> list[str]:
        if hosts[0].power_off_all and set(hosts) == set(remotes.inventory.masters):  # `revert` boots only these hosts
            return [_switch(hosts[0].name, hosts[0].power_off_all)]
        return super()._switch_off(remotes, hosts)


def _hosts(remotes: Remotes, victim: Victim) -> list[InventoryHost]:
    return [remotes.inventory.host(name) for name in (victim.host, *victim.together_with)]


def _switch(host: str, command: str) -> str:
    """Run the command, and return its output. Raises RemoteError."""
    try:
        done = subprocess.run(shlex.split(command), capture_output=True, errors="replace", timeout=_SWITCH_SECONDS)
    except (OSError, subprocess.TimeoutExpired) as e:
        raise RemoteError(host, command, -1, str(e)) from e
    if done.returncode:
        raise RemoteError(host, command, done.returncode, done.stderr)
    return "; ".join(done.stdout.strip().splitlines())
