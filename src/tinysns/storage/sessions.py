"""The session table: the next number of each session, and its last answers (domain/writes.py).

An idempotency key is a session too. The table is on disk, and memory holds only the records that were used recently.

No answer may depend on when an expired row is deleted. Members must give the same answers even if they apply the log in
other batches, or restart in between.
"""

import struct
from collections.abc import Callable
from dataclasses import dataclass

from tinysns.domain.positions import position_at
from tinysns.domain.writes import SESSION_WINDOW, Answer, Outcome
from tinysns.storage.facts import Facts
from tinysns.storage.session_limit import LIFETIME_ENTRIES, SessionLimit

OTHER_TOKEN = Answer(Outcome.DENIED)
"""The answer for a session that another token has begun."""

_CACHED_RECORDS = 10_000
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
    """All sessions. Call `begin_entry` before the commands of each log entry."""

    def __init__(self, look_up: Callable[[int], SessionRecord | None]) -> None:
        self._records = Facts(look_up, _CACHED_RECORDS)
        self._entry_index = self._expired_index = 0
        self.changed: dict[int, SessionRecord | None] = {}
        """The records to write with the next commit; None: delete the row."""
        self.begun = 0
        """How many sessions have begun since the last commit."""
        self.forgotten_index = 0
        """Sessions that were last used up to this entry have expired."""
        self.limit: SessionLimit | None = None
        """Set below the level WHOLE_DAY."""

    def begin_entry(self, entry_index: int) -> None:
        self._entry_index, self._expired_index = entry_index, self.forgotten_index
        if self.limit:
            self._expired_index = max(self.forgotten_index, entry_index - LIFETIME_ENTRIES - 1)

    def recall(self, session: int, number: int, since: int, proof: bytes) -> Answer | None:
        """Return the answer to a write that must not be executed, or None if it is the next one to execute."""
        record = self._records[session]
        if record is None or record.used_index <= self._expired_index:
            return self._recall_unknown(number, since)
        if record.owner != proof:
            return OTHER_TOKEN
        if number == record.last + 1:
            return None
        if number > record.last:
            return Answer(Outcome.GAP, expected=record.last + 1)
        offset = len(record.answers) - _ANSWER.size * (record.last - number + 1)
        return _unpack(record.answers, offset) if offset >= 0 else Answer(Outcome.SESSION_EXPIRED)

    def answer_of_key(self, session: int) -> Answer | None:
        """Return the answer of a known session, whichever token asks, or None if it has more than a key's one write."""
        record = self._records[session]
        return _unpack(record.answers, 0) if record and record.last == 1 else None

    def remember(self, session: int, number: int, answer: Answer, proof: bytes) -> None:
        """Store the answer to an executed write. Number 1 begins a session, or an expired one again."""
        packed = _ANSWER.pack(answer.position << _OUTCOME_BITS | answer.outcome)
        if number == 1 or (record := self._records[session]) is None:
            record = self._records[session] = SessionRecord(number, self._entry_index, packed, proof)
            self.begun += 1
        else:
            record.last = number
            record.used_index = self._entry_index
            record.answers = (record.answers + packed)[-_ANSWER.size * SESSION_WINDOW :]
        self.changed[session] = record
        if self.limit:
            self.limit.use(session, self._entry_index)

    def expired(self, *, never_executed: bool) -> Answer:
        """Return the answer to a write whose session is unknown and does not begin."""
        return Answer(Outcome.SESSION_EXPIRED, position_at(self._entry_index, 0), expected=int(never_executed))

    def drop_excess(self, limit: SessionLimit) -> None:
        dropped, self.forgotten_index = limit.drop_excess(self.forgotten_index)
        for session in dropped:
            self.changed[session] = self._records[session] = None

    def end_limit(self) -> None:
        """Let only ticks expire sessions after this entry. Those that have expired stay so."""
        self.forgotten_index, self.limit = max(self.forgotten_index, self._expired_index), None

    def committed(self) -> None:
        """Call this when `changed` is stored."""
        self.changed.clear()
        self.begun = 0
        self._records.committed()

    def _recall_unknown(self, number: int, since: int) -> Answer | None:
        if not since:  # a key, or a write of an earlier release, whose rule applies
            return None if number == 1 else Answer(Outcome.SESSION_EXPIRED)
        never_executed = since >= self._expired_index  # every session that was used after that entry is known
        return None if never_executed and number == 1 else self.expired(never_executed=never_executed)


def _unpack(answers: bytes, offset: int) -> Answer:
    (packed,) = _ANSWER.unpack_from(answers, offset)
    return Answer(Outcome(packed & _OUTCOME_MASK), packed >> _OUTCOME_BITS)


def are_answers(answers: bytes | None) -> bool:
    """Return whether `recall` can unpack this value of `SessionRecord.answers`."""
    answers = answers or b""  # SQLite passes an empty blob as NULL
    return len(answers) % _ANSWER.size == 0 and _OUTCOME_BYTES.issuperset(answers[:: _ANSWER.size])
