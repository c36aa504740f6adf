"""Fetches the journals of the hosts after a run, into one file for each host.

They explain a verdict, but never decide it. All times are in the runner's clock. Faults change the wall clock of a
host. So a cursor selects the lines, and the host's monotonic clock dates them.
"""

import contextlib
import json
import os
import re
import shlex
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from chaos.hosts.clock import read_clock
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import Remote, RemoteError, Remotes
from tinysns.domain import events
from tinysns.runtime import recent_log

_READ = "journalctl --unit='tinysns-*' --output=json --output-fields=MESSAGE,_PID --all --no-pager --quiet"
_READ_SECONDS = 60.0
# Prints the id of this boot, and how many ns the wall clock is ahead of the monotonic one.
_BOOT = """\
import time
boot_id = open("/proc/sys/kernel/random/boot_id").read().strip().replace("-", "")
print(boot_id, max(time.time_ns() - time.monotonic_ns() for _ in range(3)))"""
_OURS = re.compile(r"[A-Z]+ (\w+) [\w.]+: (.*)")  # see tinysns.runtime.process.set_up_logging
_MAX_CHARACTERS = 1000
_MAX_LATE_SECONDS = 20.0  # of the journal after an event; if they differ by more, a fault has changed a clock


class _Line(NamedTuple):
    at_ns: int  # of the host's wall clock
    text: str
    pid: int


def read_cursors(remotes: Remotes) -> dict[str, str]:
    """Return the cursor of the service's last line, for each host that has one. In a playground, that of the router."""
    cursors = {}
    for host in remotes.inventory.hosts:
        if host.playground:
            with contextlib.suppress(OSError):
                cursors[host.name] = str(_router_log(host).stat().st_size)
        else:
            with contextlib.suppress(RemoteError):  # journalctl fails if no unit has a line
                if last := remotes[host.name].as_root(f"{_READ} --lines=1", seconds=_READ_SECONDS).strip():
                    cursors[host.name] = json.loads(last)["__CURSOR"]
    return cursors


def fetch_journals(remotes: Remotes, began_ns: int, cursors: Mapping[str, str], folder: Path) -> Iterator[str]:
    """Fetch the lines after the cursors, or a playground's since `began_ns`. Yield a sentence for each failure."""
    (folder / "events").mkdir(exist_ok=True)
    for host in remotes.inventory.hosts:
        remote, cursor = remotes[host.name], cursors.get(host.name, "")
        try:
            clock_ns = read_clock(remote).ahead_ns
            if host.playground:
                found = [*_read_recent_log(host, began_ns + clock_ns), *_read_router_log(host, cursor)]
            else:
                found = list(_parse(_read_after(remote, cursor)))
        except RemoteError as e:
            yield f"the report has no journal of {host.name}: {e}"
            continue
        found.sort(key=lambda line: line.at_ns)
        lines = ({"t": line.at_ns - clock_ns, "e": "said", "x": line.text, "pid": line.pid} for line in found)
        (folder / "events" / f"{host.name}.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))


def _read_recent_log(host: InventoryHost, since_ns: int) -> Iterator[_Line]:
    """Yield the lines of the master and the slave on a host of the playground, which has no journal."""
    for entry in recent_log.read(Path(host.playground, host.name, "run")):
        at_ns = round((entry.event.at if entry.event and entry.event.at else entry.at) * 1e9)
        if at_ns >= since_ns:
            yield _Line(at_ns, f"{entry.kind}: {entry.text}", entry.pid)


def _router_log(host: InventoryHost) -> Path:
    return Path(host.playground, "router.log")


def _read_router_log(host: InventoryHost, cursor: str) -> Iterator[_Line]:
    """Yield the lines of the playground's router. They have no pid and no time, so all get the time of the last one."""
    if cursor and "router" in host.groups:
        with contextlib.suppress(OSError), _router_log(host).open("rb") as file:  # the playground may have ended
            at_ns = os.fstat(file.fileno()).st_mtime_ns
            file.seek(int(cursor))
            yield from (_Line(at_ns, _shortened(line.decode(errors="replace")), 0) for line in file)


def _shortened(text: str) -> str:
    """Return the first line of a message, without its level and its logger."""
    return _OURS.sub(r"\1: \2", text.partition("\n")[0])[:_MAX_CHARACTERS]


def _read_after(remote: Remote, cursor: str) -> str:
    boot = shlex.join((remote.host.python, "-ISE", "-c", _BOOT))
    after = shlex.quote(f"--after-cursor={cursor}") if cursor else ""
    return remote.as_root(f"{boot}\n{_READ} {after}", seconds=_READ_SECONDS)


def _parse(output: str) -> Iterator[_Line]:
    boot, *lines = output.strip().split("\n")
    boot_id, ahead_ns = boot.split()
    for fields in map(json.loads, lines):
        message = fields.get("MESSAGE") or ""
        text = message if isinstance(message, str) else bytes(message).decode(errors="replace")
        entry = _shortened(text)
        _, event = events.read(entry)
        if fields["_BOOT_ID"] == boot_id:
            logged_ns = int(fields["__MONOTONIC_TIMESTAMP"]) * 1000 + int(ahead_ns)
        else:
            logged_ns = int(fields["__REALTIME_TIMESTAMP"]) * 1000
        is_timed = event and abs(event.at - logged_ns / 1e9) < _MAX_LATE_SECONDS
        yield _Line(round(event.at * 1e9) if event and is_timed else logged_ns, entry, int(fields.get("_PID") or 0))
