"""The session table: the next number of each session, and its last answers (domain/writes.py).

No answer may depend on when a session is dropped. Members must give the same answers even if they apply the log in
other batches, or restart in between.
"""

import struct
from collections import OrderedDict
from dataclasses import dataclass

from tinysns.domain.positions import position_at
from tinysns.domain.writes import MAX_SESSIONS, SESSION_LIFETIME_ENTRIES, SESSION_WINDOW, Answer, Outcome

_OUTCOME_BITS = 4
_OUTCOME_MASK = (1 << _OUTCOME_BITS) - 1
if max(Outcome) > _OUTCOME_MASK:  # checked at the import, because an error in `remember` would crash every member
    raise OverflowError(f"{max(Outcome)!r} exceeds the {_OUTCOME_BITS} bits of a stored outcome; reuse a lower one")
_ANSWER = struct.Struct("<Q")
_OUTCOME_BYTES = frozenset(byte for byte in range(256) if byte & _OUTCOME_MASK in set(Outcome))


@dataclass(slots=True)
class SessionRecord:
    """The state of one session. Log entry `used_index` made its last executed write, with the number `last`.

    `answers` holds the last answers, oldest first: `position << 4 | outcome` in 8 bytes each, little-endian. `owner` is
    the token hash of the first write.
    """

    last: int
    used_index: int
    answers: bytes
    owner: bytes = b""


class Sessions:
    """All sessions, least recently used first. Their age is counted in log entries."""

    def __init__(self) -> None:
        self._sessions: OrderedDict[int, SessionRecord] = OrderedDict()
        self.forgotten_index = 0
        """Sessions that were last used up to this entry may have been dropped, because there were too many."""

    def __getitem__(self, session: int) -> SessionRecord:
        return self._sessions[session]

    def __len__(self) -> int:
        return len(self._sessions)

    def load(self, session: int, record: SessionRecord) -> None:
        """Add a session from disk. Call this in the order of `used_index`."""
        self._sessions[session] = record

    def recall(self, session: int, number: int, entry_index: int, since: int = 0, proof: bytes = b"") -> Answer | None:
        """Return the answer to a write that must not be executed, or None if it is the next one to execute."""
        record = self._sessions.get(session)
        if record is None or is_expired(record.used_index, entry_index):
            return self._recall_unknown(number, entry_index, since)
        if record.owner != proof:
            return Answer(Outcome.DENIED)
        if number == record.last + 1:
            return None
        if number > record.last:
            return Answer(Outcome.GAP, expected=record.last + 1)
        offset = len(record.answers) - _ANSWER.size * (record.last - number + 1)
        if offset < 0:
            return Answer(Outcome.SESSION_EXPIRED)
        (packed,) = _ANSWER.unpack_from(record.answers, offset)
        return Answer(Outcome(packed & _OUTCOME_MASK), packed >> _OUTCOME_BITS)

    def remember(self, session: int, number: int, entry_index: int, answer: Answer, proof: bytes = b"") -> None:
        """Store the answer to an executed write. Number 1 begins a session, or an expired one again."""
        packed = _ANSWER.pack(answer.position << _OUTCOME_BITS | answer.outcome)
        record = self._sessions.get(session)
        if number == 1 or record is None:
            self._sessions[session] = SessionRecord(number, entry_index, packed, proof)
        else:
            record.last = number
            record.used_index = entry_index
            record.answers = (record.answers + packed)[-_ANSWER.size * SESSION_WINDOW :]
        self._sessions.move_to_end(session)

    def drop_excess(self) -> list[int]:
        """Drop the least recently used sessions beyond MAX_SESSIONS, and return them. Call this after each entry.

        Sessions that the same entry used last are dropped together, because their order is not stored.
        """
        forgotten: list[int] = []
        left = len(self._sessions)
        for session, record in self._sessions.items():
            if left <= MAX_SESSIONS and record.used_index > self.forgotten_index:
                break
            self.forgotten_index = record.used_index
            forgotten.append(session)
            left -= 1
        self._drop(forgotten)
        return forgotten

    def drop_expired(self, entry_index: int, limit: int) -> list[int]:
        """Drop up to `limit` expired sessions, and return them. No answer depends on when this is called."""
        forgotten: list[int] = []
        for session, record in self._sessions.items():
            if len(forgotten) == limit or not is_expired(record.used_index, entry_index):
                break
            forgotten.append(session)
        self._drop(forgotten)
        return forgotten

    def _recall_unknown(self, number: int, entry_index: int, since: int) -> Answer | None:
        if not since:  # written by an earlier release, whose rule applies
            return None if number == 1 else Answer(Outcome.SESSION_EXPIRED)
        # Every session that was used after this entry is known.
        complete_since = max(self.forgotten_index, entry_index - SESSION_LIFETIME_ENTRIES - 1)
        never_executed = since >= complete_since
        if never_executed and number == 1:
            return None
        return Answer(Outcome.SESSION_EXPIRED, position_at(entry_index, 0), expected=int(never_executed))

    def _drop(self, sessions: list[int]) -> None:
        for session in sessions:
            del self._sessions[session]


def is_expired(used_index: int, entry_index: int) -> bool:
    """Return whether a session that was last used by entry `used_index` has expired at entry `entry_index`."""
    return used_index + SESSION_LIFETIME_ENTRIES < entry_index


def are_answers(answers: bytes | None) -> bool:
    """Return whether `recall` can unpack this value of `SessionRecord.answers`."""
    answers = answers or b""  # SQLite passes an empty blob as NULL
    return len(answers) % _ANSWER.size == 0 and _OUTCOME_BYTES.issuperset(answers[:: _ANSWER.size])
