"""Fetches the journals of the hosts after a run, into one file for each host.

They explain a verdict, but never decide it. All times are in the runner's clock. Faults change the wall clock of a
host. So a cursor selects the lines, and the host's monotonic clock dates them.
"""

import contextlib
import json
import re
import shlex
from collections.abc import Iterator, Mapping
from pathlib import Path

from chaos.hosts.clock import read_clock
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import Remote, RemoteError, Remotes
from tinysns.domain import events
from tinysns.runtime import recent_log

_READ = "journalctl --unit='tinysns-*' --output=json --output-fields=MESSAGE --all --no-pager --quiet"
_READ_SECONDS = 60.0
# Prints the id of this boot, and how many ns the wall clock is ahead of the monotonic one.
_BOOT = """\
import time
boot_id = open("/proc/sys/kernel/random/boot_id").read().strip().replace("-", "")
print(boot_id, max(time.time_ns() - time.monotonic_ns() for _ in range(3)))"""
_OURS = re.compile(r"[A-Z]+ (\w+) [\w.]+: (.*)")  # see tinysns.runtime.process.set_up_logging
_MAX_CHARACTERS = 1000
_MAX_LATE_SECONDS = 20.0  # of the journal after an event; if they differ by more, a fault has changed a clock


def read_cursors(remotes: Remotes) -> dict[str, str]:
    """Return the cursor of the service's last line, for each host that has one."""
    cursors = {}
    for host in remotes.inventory.hosts:
        if not host.playground:
            with contextlib.suppress(RemoteError):  # journalctl fails if no unit has a line
                if last := remotes[host.name].as_root(f"{_READ} --lines=1", seconds=_READ_SECONDS).strip():
                    cursors[host.name] = json.loads(last)["__CURSOR"]
    return cursors


def fetch_journals(remotes: Remotes, began_ns: int, cursors: Mapping[str, str], folder: Path) -> Iterator[str]:
    """Fetch the lines after the cursors, or a playground's since `began_ns`. Yield a sentence for each failure."""
    (folder / "events").mkdir(exist_ok=True)
    for host in remotes.inventory.hosts:
        remote = remotes[host.name]
        try:
            clock_ns = read_clock(remote).ahead_ns
            if host.playground:
                found = _read_recent_log(host, began_ns + clock_ns)
            else:
                found = _parse(_read_after(remote, cursors.get(host.name, "")))
        except RemoteError as e:
            yield f"the report has no journal of {host.name}: {e}"
            continue
        lines = (
            {"t": at_ns - clock_ns, "e": "said", "x": entry} for at_ns, entry in sorted(found, key=lambda one: one[0])
        )
        (folder / "events" / f"{host.name}.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))


def _read_recent_log(host: InventoryHost, since_ns: int) -> Iterator[tuple[int, str]]:
    """Yield (ns of the wall clock, text) for a host of the playground, which has no journal."""
    for entry in recent_log.read(Path(host.playground, host.name, "run")):
        at_ns = round((entry.event.at if entry.event and entry.event.at else entry.at) * 1e9)
        if at_ns >= since_ns:
            yield at_ns, f"{entry.kind}: {entry.text}"


def _read_after(remote: Remote, cursor: str) -> str:
    boot = shlex.join((remote.host.python, "-ISE", "-c", _BOOT))
    after = shlex.quote(f"--after-cursor={cursor}") if cursor else ""
    return remote.as_root(f"{boot}\n{_READ} {after}", seconds=_READ_SECONDS)


def _parse(output: str) -> Iterator[tuple[int, str]]:
    """Yield (ns of the host's wall clock, text). If an entry has several lines, use only the first one."""
    boot, *lines = output.strip().split("\n")
    boot_id, ahead_ns = boot.split()
    for fields in map(json.loads, lines):
        message = fields.get("MESSAGE") or ""
        text = message if isinstance(message, str) else bytes(message).decode(errors="replace")
        entry = _OURS.sub(r"\1: \2", text.partition("\n")[0])[:_MAX_CHARACTERS]
        _, event = events.read(entry)
        if fields["_BOOT_ID"] == boot_id:
            logged_ns = int(fields["__MONOTONIC_TIMESTAMP"]) * 1000 + int(ahead_ns)
        else:
            logged_ns = int(fields["__REALTIME_TIMESTAMP"]) * 1000
        is_timed = event and abs(event.at - logged_ns / 1e9) < _MAX_LATE_SECONDS
        yield (round(event.at * 1e9) if event and is_timed else logged_ns), entry
