"""The rows of sessions: read and write them, move them out of the way, and delete the expired ones.

Keys are hashes, so in one large table each write would change a page of its own at a random place of the disk. Writes
therefore go to the small table `sessions`, from which the sweeper moves rows to `older_sessions` in the order of their
ids, several for each page. If both have a session, the row in `sessions` counts. Members move rows at different times.
"""

from collections.abc import Iterator, Mapping

from apsw import Connection

from tinysns.domain import levels
from tinysns.storage.schema import FIRST_SESSION, signed, unsigned
from tinysns.storage.session_limit import LIFETIME_ENTRIES
from tinysns.storage.sessions import SessionRecord

EXPIRED_INDEX = f"""(
  SELECT max(forgotten_index, iif(level < {levels.WHOLE_DAY}, applied_index - {LIFETIME_ENTRIES} - 1, 0)) FROM meta
)"""
"""Sessions that were last used up to this entry have expired. Members delete their rows at different times."""

_COLUMNS = "session, last, used_index, answers, owner"
ALL_SESSIONS = f"""(
  SELECT {_COLUMNS} FROM sessions UNION ALL SELECT {_COLUMNS} FROM older_sessions
  WHERE NOT EXISTS (SELECT 1 FROM sessions WHERE sessions.session = older_sessions.session)
)"""
"""The rows that count, in both tables."""

_TABLES = ("sessions", "older_sessions")
_READ = " UNION ALL ".join(f"SELECT last, used_index, answers, owner FROM {one} WHERE session = :id" for one in _TABLES)
_READ += " LIMIT 1"
_IN_STEP = "session BETWEEN :first AND :last"
# OR REPLACE would make SQLite copy each changed page to a temporary file, as for posts (database.py).
_SWEEP = (
    f"DELETE FROM older_sessions WHERE {_IN_STEP} AND used_index <= :expired",
    f"DELETE FROM older_sessions WHERE session IN (SELECT session FROM sessions WHERE {_IN_STEP})",
    f"INSERT OR FAIL INTO older_sessions({_COLUMNS})"
    f" SELECT {_COLUMNS} FROM sessions WHERE {_IN_STEP} AND used_index > :expired",
    f"DELETE FROM sessions WHERE {_IN_STEP}",
)
_LAST_SESSION = (1 << 63) - 1
_NEW_PER_ROUND = 500_000  # the table `sessions` holds about half as many
_NEW_PER_STEP = 128
_MAX_STEP_ROWS = (4 * _NEW_PER_STEP, 128 * _NEW_PER_STEP)  # of each table, because clients can choose adjacent ids


def read_session(database: Connection, session: int) -> SessionRecord | None:
    found = database.execute(_READ, {"id": signed(session)}).fetchone()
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
        f"INSERT OR REPLACE INTO sessions({_COLUMNS}) VALUES (?, ?, ?, ?, ?)",
        [(signed(name), one.last, one.used_index, one.answers, one.owner) for name, one in records.items() if one],
    )


class SessionSweeper:
    """Goes through all ids in rounds, moves their rows to `older_sessions`, and deletes the expired ones.

    Use it only from the level WHOLE_DAY on. A round can take days, so its progress is stored in the table meta. Rows
    that expire behind it wait for the next round.
    """

    def __init__(self, swept_index: int, swept_session: int) -> None:
        self.swept_index, self.swept_session = swept_index, swept_session
        self._new_sessions = 0  # for which no step was taken yet

    def keep_up(self, database: Connection, forgotten_index: int, new_sessions: int) -> None:
        """Take the steps that are due after so many new sessions."""
        steps, self._new_sessions = divmod(self._new_sessions + new_sessions, _NEW_PER_STEP)
        for _ in range(steps):
            self.step(database, forgotten_index, (_NEW_PER_STEP << 64) // _NEW_PER_ROUND)

    def step(self, database: Connection, forgotten_index: int, ids: int = 1 << 64) -> None:
        """Sweep up to so many ids, inside the caller's transaction."""
        first, last = self.swept_session, min(self.swept_session + ids, _LAST_SESSION)
        for table, rows in zip(_TABLES, _MAX_STEP_ROWS, strict=True):
            query = f"SELECT session FROM {table} WHERE session BETWEEN ? AND ? ORDER BY session LIMIT 1 OFFSET ?"
            (last,) = database.execute(query, (first, last, rows)).fetchone() or (last,)
        for statement in _SWEEP:
            database.execute(statement, {"first": first, "last": last, "expired": forgotten_index})
        if last < _LAST_SESSION:
            self.swept_session = last + 1
        else:
            self.swept_index, self.swept_session = forgotten_index, FIRST_SESSION
