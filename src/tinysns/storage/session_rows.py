"""The SQL for the table `sessions`: read and write records, and delete the rows of expired sessions."""

from collections.abc import Iterator, Mapping
from sqlite3 import Connection

from tinysns.domain import levels
from tinysns.storage.schema import FIRST_SESSION, signed, unsigned
from tinysns.storage.session_limit import LIFETIME_ENTRIES
from tinysns.storage.sessions import SessionRecord

EXPIRED_INDEX = f"""(
  SELECT max(forgotten_index, iif(level < {levels.WHOLE_DAY}, applied_index - {LIFETIME_ENTRIES} - 1, 0)) FROM meta
)"""
"""Sessions that were last used up to this entry have expired. Members delete their rows at different times."""

_LAST_SESSION = (1 << 63) - 1
_SESSION_AHEAD = "SELECT session FROM sessions WHERE session >= ? ORDER BY session LIMIT 1 OFFSET ?"
_DELETE_RANGE = "DELETE FROM sessions WHERE session BETWEEN ? AND ? AND used_index <= ?"


def read_session(database: Connection, session: int) -> SessionRecord | None:
    query = "SELECT last, used_index, answers, owner FROM sessions WHERE session = ?"
    found = database.execute(query, (signed(session),)).fetchone()
    return SessionRecord(*found) if found else None


def read_used_indexes(database: Connection) -> Iterator[tuple[int, int]]:
    """Yield each session and the entry that has last used it, least recently used first."""
    for session, used_index in database.execute("SELECT session, used_index FROM sessions ORDER BY used_index"):
        yield unsigned(session), used_index


def write_sessions(database: Connection, records: Mapping[int, SessionRecord | None]) -> None:
    """Store these records, and delete the sessions whose record is None."""
    if dropped := [(signed(session),) for session, record in records.items() if record is None]:
        database.executemany("DELETE FROM sessions WHERE session = ?", dropped)
    database.executemany(
        "INSERT OR REPLACE INTO sessions(session, last, used_index, answers, owner) VALUES (?, ?, ?, ?, ?)",
        [(signed(name), one.last, one.used_index, one.answers, one.owner) for name, one in records.items() if one],
    )


class SessionSweeper:
    """Deletes the rows of expired sessions. An index by age would double the size of a row and the pages per write.

    Each round goes once through all sessions. It can take hours, so its progress is stored in the table meta. Rows that
    expire behind it wait for the next round.
    """

    def __init__(self, swept_index: int, swept_session: int) -> None:
        self.swept_index, self.swept_session = swept_index, swept_session

    def sweep(self, database: Connection, forgotten_index: int, rows: int) -> None:
        """Look at the next `rows` rows and delete the expired ones, inside the caller's transaction."""
        if self.swept_index >= forgotten_index:
            return
        ahead = database.execute(_SESSION_AHEAD, (self.swept_session, rows)).fetchone()
        database.execute(_DELETE_RANGE, (self.swept_session, ahead[0] if ahead else _LAST_SESSION, forgotten_index))
        if ahead:
            self.swept_session = ahead[0]
        else:
            self.swept_index, self.swept_session = forgotten_index, FIRST_SESSION
