"""Reads the journals of the hosts, which runner/journals.py has stored. All times are in the runner's clock."""

import heapq
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from pathlib import Path

from chaos.records.lines import EventFile
from chaos.records.streams import Stream
from tinysns.domain import events

LAST_LINES = 8  # of a process that has crashed, in the report


@dataclass(frozen=True, slots=True)
class JournalEntry:
    """One line of a host's journal."""

    at_ns: int
    host: str
    text: str
    event: events.Event | None = None
    pid: int = 0  # of the process that wrote it; 0: unknown
    is_exact: bool = True  # False: the host has booted since, so its clock may have changed


def read_journal(folder: Path) -> Collection[JournalEntry]:
    """Return the lines of all hosts in order of time; none if the runner has fetched none. Raises ValueError."""
    files = {path.stem: EventFile(path) for path in sorted(folder.glob("events/*.jsonl"))}

    def entries(host: str) -> Iterator[JournalEntry]:
        for line in files[host].read("said"):
            yield JournalEntry(line.at_ns, host, *events.read(line.text), line.pid, line.exact)

    return Stream(lambda: heapq.merge(*map(entries, files), key=lambda entry: entry.at_ns))
