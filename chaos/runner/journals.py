"""Fetches the journals of the hosts after a run, into one file for each host.

They explain a verdict, and show the processes that have ended before they answered the runner. All times are in the
runner's clock. Faults change the wall clock of a host. So a cursor selects the lines, and the host's monotonic clock
dates them.
"""

import contextlib
import json
import re
import shlex
from collections import deque
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from chaos.hosts.clock import read_clock
from chaos.hosts.inventory import InventoryHost
from chaos.hosts.remotes import Remote, RemoteError, Remotes
from chaos.records.journal import LAST_LINES
from chaos.records.kinds import Target
from tinysns.domain import events
from tinysns.runtime import recent_log

_FIELDS = "MESSAGE,_PID,UNIT,COMMAND,EXIT_CODE,EXIT_STATUS"  # systemd sets the last four when a process ends
_READ = f"journalctl --unit='tinysns-*' --output=json --output-fields={_FIELDS} --all --no-pager --quiet"
_READ_SECONDS = 60.0
# Prints the id of this boot, and how many ns the wall clock is ahead of the monotonic one.
_BOOT = """\
import time
boot_id = open("/proc/sys/kernel/random/boot_id").read().strip().replace("-", "")
print(boot_id, max(time.time_ns() - time.monotonic_ns() for _ in range(3)))"""
_OURS = re.compile(r"^[A-Z]+ (\w+) [\w.]+: (.*)")  # see tinysns.runtime.process.set_up_logging
_MAX_CHARACTERS = 1000
_MAX_LATE_SECONDS = 20.0  # of the journal after an event; if they differ by more, a fault has changed a clock


class _Line(NamedTuple):
    at_ns: int  # of the host's wall clock
    text: str
    pid: int
    is_exact: bool = True  # False: from an earlier boot, so only the wall clock dates it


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
                found = [line for line in _read_playground(host) if line.at_ns >= began_ns + clock_ns]
            else:
                found = list(_parse(_read_after(remote, cursors.get(host.name, ""))))
        except RemoteError as e:
            yield f"the report has no journal of {host.name}: {e}"
            continue
        found.sort(key=lambda line: line.at_ns)
        lines = (
            {"t": at_ns - clock_ns, "e": "said", "x": text, "pid": pid, "exact": is_exact}
            for at_ns, text, pid, is_exact in found
        )
        (folder / "events" / f"{host.name}.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))


def _read_playground(host: InventoryHost) -> Iterator[_Line]:
    """Yield the lines of a host of the playground, which has no journal."""
    for entry in recent_log.read(Path(host.playground, host.name, "run")):
        at = entry.event.at if entry.event and entry.event.at else entry.at
        yield _Line(round(at * 1e9), f"{entry.kind}: {entry.text}", entry.pid)
    with contextlib.suppress(OSError):  # the playground may have ended
        yield from _read_output(Path(host.playground, f"{host.name}.log"), "slave")
        if "router" in host.groups:
            yield from _read_output(Path(host.playground, "router.log"), "router")


def _read_output(path: Path, kind: str) -> Iterator[_Line]:
    """Yield the playground's reports of ended processes. A router has no recent log, so yield its last lines as well.

    Its lines have no pid and no time. They get those of the next report, or else the time of the last line.
    """
    last = deque[str](maxlen=LAST_LINES if kind == "router" else 0)
    with path.open(errors="replace") as file:
        for text in map(_shortened, file):
            _, event = events.read(text)
            if isinstance(event, events.Ended) and event.kind == kind:
                yield from (_Line(round(event.at * 1e9), one, event.pid) for one in (*last, text))
                last.clear()
            else:
                last.append(text)
    yield from (_Line(path.stat().st_mtime_ns, text, 0) for text in last)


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
        entry = _router_end(fields) or _shortened(text)
        _, event = events.read(entry)
        if is_exact := fields["_BOOT_ID"] == boot_id:
            logged_ns = int(fields["__MONOTONIC_TIMESTAMP"]) * 1000 + int(ahead_ns)
        else:
            logged_ns = int(fields["__REALTIME_TIMESTAMP"]) * 1000
        is_timed = event and abs(event.at - logged_ns / 1e9) < _MAX_LATE_SECONDS
        at_ns = round(event.at * 1e9) if event and is_timed else logged_ns
        yield _Line(at_ns, entry, int(fields.get("_PID") or 0), is_exact)


def _router_end(fields: Mapping[str, str]) -> str:
    """Return systemd's report that a router has ended, as an event; else "". Masters and slaves have their own."""
    is_router = fields.get("UNIT") == f"{Target.ROUTER.unit}.service" and fields.get("COMMAND") == "ExecStart"
    if not is_router or "EXIT_CODE" not in fields:
        return ""
    status = int(fields["EXIT_STATUS"])
    return str(events.Ended.of("router", 0, status if fields["EXIT_CODE"] == "exited" else -status))
