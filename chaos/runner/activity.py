"""Tells a window whether its clients have done enough for a verdict, from the newest lines of their histories.

A busy machine does less in the planned time. The window then lasts longer, instead of leaving the run without a result.
checks/coverage.py decides later, from all lines.
"""

from collections import Counter
from pathlib import Path

from chaos.checks.coverage import MIN_CHANGES
from chaos.records.counts import counted
from chaos.records.history import Result, history_files
from chaos.records.lines import HistoryLine, Tail

_NEEDED = {"writer": ("post",), "visitor": ("read", "login"), "mixer": ("change",)}  # in each window


class Activity:
    """Watches the clients of a run directory. `masters`: how many they ask for lists and pages."""

    def __init__(self, folder: Path, masters: int) -> None:
        self._masters = masters
        self._clients = [_Client(kind, path) for kind in _NEEDED for path in history_files(folder, kind)]
        self._courses = [_Client("course", path) for path in history_files(folder, "course")]

    def silent(self, since_ns: int) -> str:
        """Return "", or which course client has received nothing since this time."""
        for client in self._courses:
            client.read()
            if client.answered_ns["delivery"] < since_ns:
                return f"{client.name} has received no post"
        return ""

    def missing(self, since_ns: int, is_last_window: bool, slow_masters: int = 0) -> str:
        """Return "", or what a client has not done since this time. The last window also needs the run's totals.

        `slow_masters`: how many have stepped aside, and need not answer.
        """
        for client in self._clients:
            client.read()
            for call in _NEEDED[client.kind]:
                if client.answered_ns[call] < since_ns:
                    return f"{client.name} has had no {call} answered"
            if is_last_window and client.kind == "mixer":
                if client.changes < MIN_CHANGES:
                    return f"{client.name} has changed only {counted(client.changes, 'follow')}"
                if len(client.listed_by) < self._masters - slow_masters:
                    return f"not every master has listed the follows of {client.name}"
            if is_last_window and client.reads_pages and len(client.paged_by) < self._masters - slow_masters:
                return f"not every master has returned a page to {client.name}"
        return ""


class _Client:
    def __init__(self, kind: str, path: Path) -> None:
        self.kind, self.name = kind, path.stem
        self.answered_ns = Counter[str]()  # the last success of each kind of call
        self.changes = 0
        self.listed_by = set[str]()
        self.reads_pages = False
        self.paged_by = set[str]()
        self._asked: dict[int, str] = {}  # the masters of open lists, by the number of the call
        self._tail = Tail(path)

    def read(self) -> None:
        for line in self._tail.lines(HistoryLine):
            if line.event == "reads pages":
                self.reads_pages = True
            elif line.event == "page":
                self.paged_by.add(line.master)
            elif line.call == "list":
                self._asked[line.number] = line.master
            elif master := self._asked.pop(line.number, ""):
                if line.event == Result.OK:
                    self.listed_by.add(master)
            elif line.event == Result.OK:
                self.answered_ns["change" if self.kind == "mixer" else "post"] = line.at_ns
                self.changes += line.changed
            elif line.event == "got":
                self.answered_ns["delivery"] = line.at_ns
            elif line.event in ("read", "came"):
                self.answered_ns["read" if line.event == "read" else "login"] = line.at_ns
