"""Fetches the journals of the hosts after a run, into one file for each host.

They explain a verdict, but never decide it. All times are in the runner's clock.
"""

import heapq
import json
import re
import time
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path

from chaos.host_clock import read_clock
from chaos.inventory import InventoryHost
from chaos.lines import EventFile
from chaos.remotes import RemoteError, Remotes
from chaos.streams import Stream
from tinysns.domain import events
from tinysns.runtime import recent_log

_READ = "journalctl --unit='tinysns-*' --since=-{}s --output=short-unix --no-hostname --no-pager --quiet"
_READ_SECONDS = 60.0
_LINE = re.compile(r"(\d+)\.(\d{6}) [^ :]+: (.*)")
_OURS = re.compile(r"[A-Z]+ (\w+) [\w.]+: (.*)")  # see tinysns.runtime.process.set_up_logging
_MAX_CHARACTERS = 1000
_MAX_LATE_SECONDS = 20.0  # of the journal after an event; if they differ by more, a fault has changed a clock


@dataclass(frozen=True, slots=True)
class JournalEntry:
    """One line of a host's journal."""

    at_ns: int
    host: str
    text: str
    event: events.Event | None = None


def fetch_journals(remotes: Remotes, began_ns: int, folder: Path) -> Iterator[str]:
    """Fetch the lines since `began_ns`. Yield a sentence for each host whose journal is missing."""
    (folder / "events").mkdir(exist_ok=True)
    for host in remotes.inventory.hosts:
        remote = remotes[host.name]
        try:
            clock_ns = read_clock(remote).ahead_ns
            seconds = (time.monotonic_ns() - began_ns) // 1_000_000_000 + 1
            if host.playground:
                found = _read_recent_log(host, began_ns + clock_ns)
            else:
                found = _parse(remote.as_root(_READ.format(seconds), seconds=_READ_SECONDS))
        except RemoteError as e:
            yield f"the report has no journal of {host.name}: {e}"
            continue
        lines = (
            {"t": at_ns - clock_ns, "e": "said", "x": entry} for at_ns, entry in sorted(found, key=lambda one: one[0])
        )
        (folder / "events" / f"{host.name}.jsonl").write_text("".join(json.dumps(line) + "\n" for line in lines))


def read_journal(folder: Path) -> Collection[JournalEntry]:
    """Return the lines of all hosts in order of time; none if the runner has fetched none. Raises ValueError."""
    files = {path.stem: EventFile(path) for path in sorted(folder.glob("events/*.jsonl"))}

    def entries(host: str) -> Iterator[JournalEntry]:
        return (JournalEntry(line.at_ns, host, *events.read(line.text)) for line in files[host].read("said"))

    return Stream(lambda: heapq.merge(*map(entries, files), key=lambda entry: entry.at_ns))


def _read_recent_log(host: InventoryHost, since_ns: int) -> Iterator[tuple[int, str]]:
    """Yield (ns of the wall clock, text) for a host of the playground, which has no journal."""
    for entry in recent_log.read(Path(host.playground, host.name, "run")):
        at_ns = round((entry.event.at if entry.event and entry.event.at else entry.at) * 1e9)
        if at_ns >= since_ns:
            yield at_ns, f"{entry.kind}: {entry.text}"


def _parse(output: str) -> Iterator[tuple[int, str]]:
    """Yield (ns of the host's wall clock, text). If an entry has several lines, use only the first one."""
    for line in output.splitlines():
        if found := _LINE.fullmatch(line):
            entry = _OURS.sub(r"\1: \2", found[3])[:_MAX_CHARACTERS]
            _, event = events.read(entry)
            logged_ns = int(found[1] + found[2]) * 1000
            is_timed = event and abs(event.at - logged_ns / 1e9) < _MAX_LATE_SECONDS
            yield (round(event.at * 1e9) if event and is_timed else logged_ns), entry
