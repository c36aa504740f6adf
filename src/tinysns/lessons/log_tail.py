"""Follow the end of one master's log, and choose the rows that a card or a lesson draws.

Committed entries never change, so each read begins after the last of them. An uncommitted entry is *replaced* when a
later read finds another term at its index or before it. Probes would fill all rows, so older ones are left out.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum, auto

import grpc

from tinysns.master.log_summary import PROBE_KIND, short_hash
from tinysns.rpc import calls
from tinysns.wire.v1.master_pb2 import EntrySummary, LogPage, LogRequest

MAX_ROWS = 5
_MAX_REPLACED_ROWS = 2
MAX_KEPT_ENTRIES = 50  # to recognize a retry
_SHOWN_CHARACTERS = 60
_ANSWER_SECONDS = 10.0


class EntryState(StrEnum):
    COMMITTED = auto()
    UNCOMMITTED = auto()
    REPLACED = auto()


@dataclass(frozen=True, slots=True)
class Row:
    """An entry. `text`: the start of a post, if the caller knows it. `more_writes`: in the same entry."""

    index: int
    term: int
    state: EntryState
    kind: str
    text: str = ""
    more_writes: int = 0


class LogTail:
    """The entries after this index, as of the last read."""

    def __init__(self, after_index: int = 0) -> None:
        self.after_index = after_index
        self._committed: list[EntrySummary] = []
        self._uncommitted: list[EntrySummary] = []
        self._replaced: list[EntrySummary] = []

    async def read(self, channel: grpc.aio.Channel) -> bool:
        """Read the next entries over an operator's channel. Return whether the master has answered."""
        try:
            page = await calls.master_log(channel)(LogRequest(after_index=self.after_index), timeout=_ANSWER_SECONDS)
        except grpc.aio.AioRpcError:
            return False
        self.add(page)
        return True

    def add(self, page: LogPage) -> None:
        """Take the answer to a request with `after_index`."""
        entries = page.entries
        terms = {entry.index: entry.term for entry in entries}
        if conflicts := [old.index for old in self._uncommitted if terms.get(old.index, old.term) != old.term]:
            gone = [old for old in self._uncommitted if old.index >= conflicts[0] and old.kind != PROBE_KIND]
            self._replaced = gone[:_MAX_REPLACED_ROWS]
        self._uncommitted = [entry for entry in entries if not entry.committed]
        if committed := [entry for entry in entries if entry.committed]:
            self.after_index = committed[-1].index
            self._committed = self._select(self._committed + committed, MAX_KEPT_ENTRIES)
        # Under load, skip to the end. Probes are read in full, because a post may be among them.
        if 2 * sum(entry.kind != PROBE_KIND for entry in committed) > len(entries):
            self.after_index = max(self.after_index, page.last_index - MAX_KEPT_ENTRIES)

    def drop_replaced(self) -> None:
        """Free the rows of replaced entries, which stay in sight until this call."""
        self._replaced = []

    def rows(self, known_texts: Iterable[str], limit: int = MAX_ROWS) -> list[Row]:
        """Return the last rows, oldest first. A replaced entry comes before the one that has taken its index."""
        texts = {short_hash(text): text[:_SHOWN_CHARACTERS] for text in known_texts}
        entries = self._committed + self._uncommitted
        rows = [_row(entry, EntryState.REPLACED, entry.kind, texts) for entry in self._replaced]
        first_indexes = {entry.write_hash: entry.index for entry in reversed(entries) if entry.write_hash}
        for entry in self._select(entries, limit - len(rows)):
            state = EntryState.COMMITTED if entry.committed else EntryState.UNCOMMITTED
            is_retry = first_indexes.get(entry.write_hash, entry.index) < entry.index
            rows.append(_row(entry, state, "retry" if is_retry else entry.kind, texts))
        return sorted(rows, key=lambda row: row.index)

    def _select(self, entries: list[EntrySummary], count: int) -> list[EntrySummary]:
        """Return the successor of the first replaced entry, and the newest others."""
        successors = [entry for entry in entries if self._replaced and entry.index == self._replaced[0].index]
        others = [e for e in entries if e not in successors and (e.kind != PROBE_KIND or e is entries[-1])]
        return sorted(successors + others[len(successors) - count :], key=lambda entry: entry.index)


def _row(entry: EntrySummary, state: EntryState, kind: str, texts: Mapping[int, str]) -> Row:
    return Row(entry.index, entry.term, state, kind, texts.get(entry.text_hash, ""), entry.more_writes)
