"""Writes and reads the files of a run, which have one JSON line for each event.

Times are CLOCK_MONOTONIC in ns, which all processes of a machine share. Each line is written at once, so a crash loses
at most the last one. An incomplete last line is ignored.
"""

import contextlib
import json
import time
from collections import Counter
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import TypeAlias, TypeVar

import msgspec

from chaos.errors import cannot_write

Field: TypeAlias = str | int | float | bool | None
_Decoded = TypeVar("_Decoded")


class HistoryLine(msgspec.Struct):
    """One event in a file. Each kind of event sets only a few of the fields."""

    event: str = msgspec.field(name="e", default="")
    at_ns: int = msgspec.field(name="t", default=0)
    number: int = msgspec.field(name="n", default=0)  # of a call or a post
    position: int = msgspec.field(name="p", default=0)
    posted_by: str = msgspec.field(name="a", default="")
    text: str = msgspec.field(name="x", default="")
    due_ns: int = msgspec.field(name="due", default=0)
    router: str = msgspec.field(name="door", default="")
    pid: int = 0
    exact: bool = True  # the time of a line of the journal
    master: str = ""
    run: str = ""
    user: str = ""
    author: str = ""
    family: str = ""  # of the course's interfaces
    call: str = ""  # "follow", "unfollow" or "list"
    follows: str = ""  # names, separated by blanks
    changed: bool = False
    problem: str = ""


class Recorder:
    """Appends events to one file. Raises CannotWrite."""

    def __init__(self, path: Path) -> None:
        self._path = path
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            self._file = path.open("ab", buffering=0)
        except OSError as e:
            raise cannot_write(path, e) from e

    def write(self, event: str, **fields: Field) -> int:
        """Write an event, and return its time. A failure leaves no part of it, which would corrupt the next line."""
        at_ns = time.monotonic_ns()
        line = {"t": at_ns, "e": event, **fields}
        data = json.dumps(line, separators=(",", ":")).encode() + b"\n"
        written = 0
        try:
            while written < len(data):
                written += self._file.write(data[written:])
        except OSError as e:
            with contextlib.suppress(OSError):
                self._file.truncate(self._path.stat().st_size - written)
            raise cannot_write(self._path, e) from e
        return at_ns

    def close(self) -> None:
        self._file.close()


class Tail:
    """Reads the events of a file that may still grow."""

    def __init__(self, path: Path) -> None:
        self.path, self._read_bytes = path, 0

    def lines(self, kind: type[_Decoded]) -> Iterator[_Decoded]:
        """Yield the events since the last call, without an incomplete last line. Raises ValueError for other damage."""
        if not self.path.exists():
            return
        decode = msgspec.json.Decoder(kind).decode
        with self.path.open("rb") as file:
            file.seek(self._read_bytes)
            for text in file:
                if not text.endswith(b"\n"):
                    return
                self._read_bytes += len(text)
                current = text.replace(b'"trouble"', b'"problem"')  # release 0.1.0 writes the first name
                try:
                    line = decode(current)
                except msgspec.DecodeError:  # it rejects the lone surrogates that `json` writes
                    line = msgspec.convert(json.loads(current), kind)
                yield line


class EventFile:
    """The events that a file has now. Later ones are ignored. Raises ValueError if the file is damaged."""

    def __init__(self, path: Path) -> None:
        self._path, self._last = path, dict[str, HistoryLine]()
        self.counts = Counter[str]()  # by event
        for line in Tail(path).lines(HistoryLine):
            self._last[line.event] = line
            self.counts[line.event] += 1

    def last(self, event: str) -> HistoryLine:
        """Return the last event of this kind, or an empty one."""
        return self._last.get(event) or HistoryLine()

    def read(self, *events: str) -> Iterator[HistoryLine]:
        """Read the events of these kinds from the file."""
        lines = islice(Tail(self._path).lines(HistoryLine), self.counts.total())
        return (line for line in lines if line.event in events)
