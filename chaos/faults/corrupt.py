"""Flips bits in the database of one master, which must notice that, exit, and repair itself from another master.

Nothing undoes the flips, so only one host may have them at a time. Later windows and runs learn of them from a
mark, a copy of the file `current`, which stays valid until a repair has made another database the current one.
"""

import shlex
import time
from dataclasses import replace
from importlib.resources import files

from chaos.faults.base import BaseFault, CannotInject, Injection, Victim
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import RemoteError, Remotes
from chaos.hosts.status import ClusterView

_SCRIPT_SECONDS = 60.0
_PATHS = """\
current=$(cat "$state/current")
database=$state/$current/sns.db mark=$state/.sns-chaos-flipped repairs=$state/corrupt"""
# Byte 20 of SQLite's header is the number of bytes that each page reserves, here for its checksum.
_POSSIBLE = """\
refuse() { echo "$1" >&2; exit 1; }
test "$(cat "$mark" 2>/dev/null)" != "$current" ||
  refuse "$mark shows flipped bits that are not repaired; wait, or rebuild that master and delete that file"
test ! -e "$repairs" || refuse "$repairs records an earlier repair; check the disk, and then delete that folder"
test $(od -An -tu1 -j20 -N1 "$database") = 8 || refuse "the database has no page checksums; finish the upgrade\""""
_CLEAN_UP = """\
rm -rf "$repairs" "$mark"
sync "$state"  # or a power cut could bring back the record, which would look like another repair"""


class Corrupt(BaseFault):
    kind = "corrupt"
    note = "if you stop the run during `corrupt`, delete state/corrupt in that host's data directory after the repair"
    needs_real_host = False
    reads_old_posts = True

    def available(self, remotes: Remotes) -> str:
        if len(remotes.inventory.masters) < 2:
            return "it needs another master to repair from"
        return super().available(remotes) or _refusal(remotes)

    def choose(self, cluster: ClusterView, choice: float) -> Victim:
        victim = super().choose(cluster, choice)
        for master in cluster.masters:
            if not master.has_checksums:
                raise CannotInject(f"the master of {master.name} reports no page checksums")
            if master.recent_repairs:  # for a few seconds after `clean_up`, too
                raise CannotInject(f"the master of {master.name} reports an earlier repair")
        return replace(victim, seed=choice)

    def inject(self, remotes: Remotes, victim: Victim, undo_seconds: float = 0) -> Injection:
        if why := _refusal(remotes):
            raise CannotInject(why)
        host = remotes.inventory.host(victim.host)
        program = (files("chaos.faults") / "corrupt_on_host.py").read_text(encoding="utf-8")
        python = shlex.join((host.python, "-ISE", "-c", program))
        script = f'echo "$current" > "$mark"\n{python} "$database" {victim.seed}'
        asked_ns = time.monotonic_ns()
        clock, evidence = _run(remotes, host, script).splitlines()
        return Injection(asked_ns, time.monotonic_ns(), clock, evidence)

    def missing(self, cluster: ClusterView, victim: Victim) -> str:
        if not any(master.recent_repairs for master in cluster.masters if master.name == victim.host):
            return "; ".join(filter(None, (f"the master of {victim.host} is not repaired", cluster.obstacles())))
        return super().missing(cluster, victim)

    def clean_up(self, remotes: Remotes, victim: Victim) -> None:
        """Acknowledge the repair, which ends its alert and keeps it from counting against the master's limit."""
        _run(remotes, remotes.inventory.host(victim.host), _CLEAN_UP)


def _refusal(remotes: Remotes) -> str:
    """Return "", or why the files of some master rule the fault out."""
    for host in remotes.inventory.masters:
        try:
            _run(remotes, host, _POSSIBLE)
        except RemoteError as e:
            return f"on {host.name}, {e.stderr.strip() or e}"
    return ""


def _run(remotes: Remotes, host: InventoryHost, script: str) -> str:
    """Run a script as root, with the variables of `_PATHS`, and return its output. Raises RemoteError."""
    return remotes[host.name].as_root(
        f"state={shlex.quote(host.data)}/state\n{_PATHS}\n{script}", seconds=_SCRIPT_SECONDS
    )
