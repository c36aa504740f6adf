"""The recent log of a host: the last lines of its master and its slave, for `sns why` and `sns logs`.

Both processes also write their log to a file in the runtime folder. Every user of the host can read it, without access
to the journal, and even if no process is running.
"""

import json
import logging
import os
import time
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from logging.handlers import RotatingFileHandler
from pathlib import Path

from tinysns.domain import events

KINDS = ("master", "slave")
_FILE_BYTES = 64 * 1024  # the runtime folder is in memory; twice as much is kept
_TEXT_CHARACTERS = 1000


@dataclass(frozen=True, slots=True)
class Entry:
    """One line. `at` is Unix time, for display. `leader` and `term` are set if the line reports a new leader."""

    at: float
    kind: str
    pid: int
    level: str
    text: str
    leader: str = ""
    term: int = 0

    @property
    def is_bad(self) -> bool:
        """Whether an operator should read this line."""
        return self.level in ("WARNING", "ERROR", "CRITICAL")

    @property
    def sentence(self) -> str:
        """The text for people, without the fields of an event."""
        return events.read(self.text)[0]

    @property
    def event(self) -> events.Event | None:
        return events.read(self.text)[1]


def keep(folder: Path, kind: str) -> None:
    """Start the recent log of this process. No other process of its kind may use this folder. Raise OSError."""
    logging.getLogger().addHandler(_Handler(folder, kind))


def read(folder: Path) -> list[Entry]:
    """Return all lines, oldest first. Skip files that are missing or cannot be read."""
    found = [entry for kind in KINDS for path in _paths(folder, kind) for entry in _entries(path)]
    return sorted(found, key=lambda entry: entry.at)


def complete_since(entries: Sequence[Entry]) -> float:
    """Return the Unix time before which a reboot or a rotation may have dropped lines from the result of `read`."""
    of_kinds = ([entry for entry in entries if entry.kind == kind] for kind in KINDS)
    # A file is rotated before the line that does not fit, so the two files then hold at least the size of one.
    full = (lines for lines in of_kinds if sum(len(_line(entry)) + 1 for entry in lines) >= _FILE_BYTES)
    return max((lines[0].at for lines in full), default=entries[0].at if entries else time.time())


def write(folder: Path, entry: Entry) -> None:
    """Add a line for a process that has ended. Raise OSError."""
    path = _paths(folder, entry.kind)[-1]
    with path.open("a", encoding="utf-8") as file:
        os.fchmod(file.fileno(), 0o644)
        file.write(_line(entry) + "\n")


def _paths(folder: Path, kind: str) -> tuple[Path, Path]:
    """Return the previous file, which is full, and the one in use."""
    return folder / f"{kind}.diary.1", folder / f"{kind}.diary"


def _line(entry: Entry) -> str:
    return json.dumps(asdict(entry))


def _entries(path: Path) -> Iterator[Entry]:
    try:
        lines = path.read_text(encoding="utf-8").splitlines()
    except OSError:
        return
    for line in lines:
        try:
            yield Entry(**json.loads(line))
        except (ValueError, TypeError):  # cut off by a kill, or written by another release
            continue


class _Handler(RotatingFileHandler):
    def __init__(self, folder: Path, kind: str) -> None:
        self._kind = kind
        super().__init__(_paths(folder, kind)[-1], maxBytes=_FILE_BYTES, backupCount=1, encoding="utf-8")

    def _open(self):  # type: ignore[no-untyped-def]  # typeshed's return type is private
        stream = super()._open()
        os.fchmod(stream.fileno(), 0o644)  # independent of the unit's umask
        return stream

    def format(self, record: logging.LogRecord) -> str:
        text = record.getMessage().partition("\n")[0]
        is_event = isinstance(record.msg, events.Event)  # its fields stand at the end, and must stay whole
        if len(text) > _TEXT_CHARACTERS and not is_event:
            text = f"{text[:_TEXT_CHARACTERS]} ..."
        leader, term = (record.msg.leader, record.msg.term) if isinstance(record.msg, events.Elected) else ("", 0)
        return _line(Entry(record.created, self._kind, record.process or 0, record.levelname, text, leader, term))

    def handleError(self, record: logging.LogRecord) -> None:
        """Ignore the error: the journal has the line, and a full runtime folder must not stop a process that serves."""
