"""Follow the ends of the masters' logs, and choose the rows that the cards or a lesson draw.

Committed entries never change, so each read begins after the last of them. An uncommitted entry is *replaced* when a
later read finds another term at its index or before it. Probes would fill all rows, so older ones are left out.
"""

from collections import deque
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum, auto

import grpc

from tinysns.master.log_summary import PROBE_KIND, short_hash
from tinysns.rpc import calls
from tinysns.wire.v1.master_pb2 import EntrySummary, LogPage, LogRequest

MAX_ROWS = 5
_MAX_REPLACED_ROWS = 2
MAX_KEPT_ENTRIES = 50  # to recognize a retry
_MAX_SKEW_ENTRIES = 3
_SHOWN_CHARACTERS = 60
_ANSWER_SECONDS = 10.0


class EntryState(StrEnum):
    COMMITTED = auto()
    UNCOMMITTED = auto()
    REPLACED = auto()
    ABSENT = auto()  # the log ends before this index
    UNREAD = auto()  # the log may have this index, but no read has returned it
    BLANK = auto()  # another log has a replaced entry in this row


@dataclass(frozen=True, slots=True)
class Row:
    """An entry. `text`: the start of a post, if the caller knows it. `more_writes`: in the same entry.

    `follows_gap`: entries before this row are left out. `last_index`: of the log, in a row that is ABSENT or UNREAD.
    """

    index: int
    term: int
    state: EntryState
    kind: str
    text: str = ""
    more_writes: int = 0
    follows_gap: bool = False
    last_index: int = 0


class LogTail:
    """The entries after this index, as of the last read."""

    def __init__(self, after_index: int = 0) -> None:
        self.after_index = after_index
        self._committed: list[EntrySummary] = []
        self._uncommitted: list[EntrySummary] = []
        self._replaced: list[EntrySummary] = []
        self._probe_runs = deque[tuple[int, int, int]](maxlen=MAX_KEPT_ENTRIES)  # first index, last index, term
        self._last_index = 0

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
        entries, self._last_index = page.entries, page.last_index
        terms = {entry.index: entry.term for entry in entries}
        if conflicts := [old.index for old in self._uncommitted if terms.get(old.index, old.term) != old.term]:
            gone = [old for old in self._uncommitted if old.index >= conflicts[0] and old.kind != PROBE_KIND]
            self._replaced = gone[:_MAX_REPLACED_ROWS]
        self._uncommitted = [entry for entry in entries if not entry.committed]
        if committed := [entry for entry in entries if entry.committed]:
            self.after_index = committed[-1].index
            self._committed = self._select(self._committed + committed)
            for probe in (entry for entry in committed if entry.kind == PROBE_KIND):
                self._add_probe(probe)
        # Under load, skip to the end. Probes are read in full, because a post may be among them.
        if 2 * sum(entry.kind != PROBE_KIND for entry in committed) > len(entries):
            self.after_index = max(self.after_index, page.last_index - MAX_KEPT_ENTRIES)

    def drop_replaced(self) -> None:
        """Free the rows of replaced entries, which stay in sight until this call."""
        self._replaced = []

    def rows(self, known_texts: Iterable[str]) -> list[Row]:
        """Return all entries that are kept, oldest first. A replaced entry comes before the one that has its index."""
        texts = {short_hash(text): text[:_SHOWN_CHARACTERS] for text in known_texts}
        entries = self._committed + self._uncommitted
        rows = [_row(entry, EntryState.REPLACED, entry.kind, texts) for entry in self._replaced]
        first_indexes = {entry.write_hash: entry.index for entry in reversed(entries) if entry.write_hash}
        for entry in entries:
            state = EntryState.COMMITTED if entry.committed else EntryState.UNCOMMITTED
            is_retry = entry.kind != PROBE_KIND and first_indexes.get(entry.write_hash, entry.index) < entry.index
            rows.append(_row(entry, state, "retry" if is_retry else entry.kind, texts))
        return sorted(rows, key=lambda row: row.index)

    def row_without_entry(self, index: int) -> Row:
        """Return the row for an index that `rows` lacks."""
        for first, last, term in self._probe_runs:
            if first <= index <= last:
                return Row(index, term, EntryState.COMMITTED, PROBE_KIND)
        is_absent = 0 < self._last_index < index
        return Row(index, 0, EntryState.ABSENT if is_absent else EntryState.UNREAD, "", last_index=self._last_index)

    def _add_probe(self, probe: EntrySummary) -> None:
        first = probe.index
        if self._probe_runs and self._probe_runs[-1][1:] == (probe.index - 1, probe.term):
            first, _, _ = self._probe_runs.pop()
        self._probe_runs.append((first, probe.index, probe.term))

    def _select(self, entries: list[EntrySummary]) -> list[EntrySummary]:
        """Return the successor of the first replaced entry, and the newest others."""
        successors = [entry for entry in entries if self._replaced and entry.index == self._replaced[0].index]
        others = [e for e in entries if e not in successors and (e.kind != PROBE_KIND or e is entries[-1])]
        return sorted(successors + others[-MAX_KEPT_ENTRIES:], key=lambda entry: entry.index)


def aligned_rows(tails: Mapping[str, LogTail], known_texts: Sequence[str]) -> dict[str, list[Row]]:
    """Return the rows to draw for each host. All hosts have the same indexes in the same rows."""
    logs = {host: {_place_of(row): row for row in tail.rows(known_texts)} for host, tail in tails.items()}
    aligned: dict[str, list[Row]] = {host: [] for host in tails}
    next_index = None
    for place in _choose_places([log for log in logs.values() if log]):
        follows_gap = next_index is not None and place.index > next_index
        next_index = place.index + place.is_current
        blank = Row(place.index, 0, EntryState.BLANK, "")
        for host, tail in tails.items():
            row = logs[host].get(place) or (tail.row_without_entry(place.index) if place.is_current else blank)
            aligned[host].append(replace(row, follows_gap=follows_gap))
    return aligned


@dataclass(frozen=True, slots=True, order=True)
class _Place:
    """A row of all logs. Replaced entries have rows of their own."""

    index: int
    is_current: bool = True


def _place_of(row: Row) -> _Place:
    return _Place(row.index, row.state is not EntryState.REPLACED)


def _choose_places(logs: Sequence[Mapping[_Place, Row]]) -> list[_Place]:
    """Prefer replaced entries and their successors, then conflicts, then the newest entries. Return them in order."""
    everywhere = {place for log in logs for place in log}
    replaced = sorted(place for place in everywhere if not place.is_current)[:_MAX_REPLACED_ROWS]
    successors = [_Place(place.index) for place in replaced[:1] if _Place(place.index) in everywhere]
    newest = {place for log in logs for place, row in log.items() if place.is_current and row.kind != PROBE_KIND}
    ends = [max(log).index for log in logs]
    # The logs are read at different moments. A probe that only some of them have yet would make the others flicker.
    end = min((end for end in ends if end >= max(ends) - _MAX_SKEW_ENTRIES), default=0)
    if _Place(end) in everywhere and all(place.index < end for place in newest):
        newest.add(_Place(end))
    wanted = [*replaced, *successors, *_conflicts(logs)[:_MAX_REPLACED_ROWS], *sorted(newest, reverse=True)]
    return sorted([*dict.fromkeys(wanted)][:MAX_ROWS])


def _conflicts(logs: Sequence[Mapping[_Place, Row]]) -> list[_Place]:
    """Return the first write of each log that is uncommitted, although another log has committed a later term."""
    terms = (row.term for log in logs for row in log.values() if row.state is EntryState.COMMITTED)
    term, found = max(terms, default=0), set[_Place]()
    for log in logs:
        stuck = [place for place, row in log.items() if row.state is EntryState.UNCOMMITTED and row.term < term]
        found.update([place for place in stuck if log[place].kind != PROBE_KIND][:1])
    return sorted(found, reverse=True)


def _row(entry: EntrySummary, state: EntryState, kind: str, texts: Mapping[int, str]) -> Row:
    return Row(entry.index, entry.term, state, kind, texts.get(entry.text_hash, ""), entry.more_writes)
