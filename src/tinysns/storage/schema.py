"""The tables of the state, and how to open its file. The sqlite3 shell can read them for debugging.

A later release can add columns, tables and indexes, and then be rolled back to this one. Statements therefore name the
columns that they insert or select, and with two tables, the table of each column that the other one could also get.
"""

from contextlib import closing
from pathlib import Path
from typing import get_type_hints

import apsw

from tinysns.domain import levels
from tinysns.domain.posts import StoredPost
from tinysns.storage import checksums
from tinysns.storage.portable import APPLICATION_ID
from tinysns.storage.portable import StateError as StateError

FOREVER = 1 << 62
"""`until` of an active follow: greater than every position"""

UNKNOWN_LIMIT = FOREVER - 1
"""`limit_posts` in the data of release 0.2.0 and earlier, which did not store their limit

Posts carry it like any other limit. So one that lands after the first expiry makes the limit unknown again, not absent.
"""

Columns = dict[str, tuple[str, int]]
"""The type of each column and its place in the primary key, by name and in the order of the table."""

SCHEMA_VERSION = 3
_FIRST_VERSION = 1  # the oldest version that `complete_schema` can upgrade

POST_COLUMNS = ", ".join(StoredPost._fields)
"""Select or insert these, so that a row has the order of a StoredPost."""
POST_KEY = ("author", "position")
POST_VALUES = tuple(name for name in StoredPost._fields if name not in POST_KEY)


def _post_column(name: str) -> str:
    kind = {int: "INTEGER", str: "TEXT"}[get_type_hints(StoredPost)[name]]
    defaults = StoredPost._field_defaults
    return f"{name} {kind} NOT NULL" + (f" DEFAULT {defaults[name]!r}" if name in defaults else "")


_POST_DEFINITIONS = ",\n  ".join(map(_post_column, (*POST_KEY, *POST_VALUES)))
_FORGOTTEN_INDEX = "forgotten_index INTEGER NOT NULL DEFAULT 0"
_RETENTION = tuple(f"{name} INTEGER NOT NULL DEFAULT 0" for name in ("gone_position", "mark_position", "marked_posts"))
# Earlier releases ignore these columns, the limit and the level. So they need no new schema version.
_NOTES = tuple(f"{name} INTEGER NOT NULL DEFAULT 0" for name in ("swept_position", "user_count"))
FIRST_SESSION = -1 << 63
_OF_SESSIONS = (
    *(f"{name} INTEGER NOT NULL DEFAULT 0" for name in ("refused_index", "swept_index")),
    f"swept_session INTEGER NOT NULL DEFAULT {FIRST_SESSION}",
)
_OWNER = "owner BLOB NOT NULL DEFAULT x''"
ADDED_COLUMNS = {"sessions": (_OWNER,), "posts": tuple(map(_post_column, StoredPost._field_defaults))}
"""The definitions of the columns that older data lacks, by table. `complete_schema` has those of meta."""
FIRST_VERSIONS = {"accounts": 3, "deletions": 4, "older_sessions": 6, "ticks": 6, "lost_entries": 6}
"""The tables that older data lacks, each with the version or level from which a database always has it."""
_ACCOUNTS = """
CREATE TABLE IF NOT EXISTS accounts(
  name TEXT PRIMARY KEY,
  token_sha256 BLOB NOT NULL
) WITHOUT ROWID
"""
_DELETIONS = """
CREATE TABLE IF NOT EXISTS deletions(
  number INTEGER PRIMARY KEY,
  entry INTEGER NOT NULL,
  author TEXT NOT NULL,
  position INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS deleted_by_entry ON deletions(entry);
CREATE INDEX IF NOT EXISTS deleted_by_author ON deletions(author, entry, position)
"""
_SESSION_COLUMNS = f"""(
  session INTEGER PRIMARY KEY,
  last INTEGER NOT NULL,
  used_index INTEGER NOT NULL,
  answers BLOB NOT NULL,
  {_OWNER}
)"""
_OLDER_SESSIONS = f"CREATE TABLE IF NOT EXISTS older_sessions{_SESSION_COLUMNS}"
_TICKS = "CREATE TABLE IF NOT EXISTS ticks(number INTEGER PRIMARY KEY, entry INTEGER NOT NULL)"
_LOST_ENTRIES = "CREATE TABLE IF NOT EXISTS lost_entries(last_entry INTEGER PRIMARY KEY, first_entry INTEGER NOT NULL)"
# Timelines need the follows that end after a cursor, and must not read the others. Earlier releases can also open a
# state with this index, so it needs no new schema version.
_FOLLOWED = "CREATE INDEX IF NOT EXISTS followed ON follows(user, until)"
# A page searches the posts once for each follow. In the table, each step of a search reads a row with its text.
# Queries also work without this index, and earlier releases keep it up to date. So it needs no new schema version.
_POST_KEYS = "CREATE INDEX post_keys ON posts(author, position)"
_POST_KEYS_BYTES = "SELECT coalesce(sum(length(author) + 14), 0) FROM posts"
_INDEX_COPIES = 3  # while an index is created: in the sorter's file, in the write-ahead log, and in the database
# With `since` and `until`, a query for followers needs no look-up in the table. Release 0.9.0 rejects that definition,
# so a file gets it together with its checksums.
_FOLLOWERS = f"CREATE INDEX followers ON follows(target, user, since, until) WHERE until = {FOREVER}"
FOLLOWERS_WITHOUT_CHECKSUMS = _FOLLOWERS.replace(", since, until", "")
_HAS_CHECKSUMS = "has_checksums INTEGER NOT NULL DEFAULT 0"
# A trigger, so that the count stays right while release 0.2.0 uses the file.
_COUNT_USERS = "CREATE TRIGGER count_users AFTER INSERT ON users BEGIN UPDATE meta SET user_count = user_count + 1; END"
_TABLES = f"""
-- One row. applied_index: the last applied log entry; it changes in the same transaction as the data.
-- installed_index: the log index of the snapshot from which this file began; 0 if it began empty.
-- forgotten_index: sessions that were last used up to this entry have expired, and their rows are deleted gradually.
-- gone_position: posts up to it have expired, and their rows are deleted gradually; 0: all posts are kept.
-- mark_position: the next gone_position, once enough posts follow it. marked_posts counts these posts.
-- limit_posts: the retention limit of the cluster; 0 or {FOREVER}: none; {UNKNOWN_LIMIT}: not known yet.
-- swept_position: rows up to it are deleted. level: the features that all members can apply.
-- refused_index: the last entry that has refused a post for lack of space without storing the answer.
-- swept_index: forgotten_index after the last round through all sessions. The next goes on at swept_session.
-- has_checksums: 1 if each page of this file ends with a checksum. Change such a file with no other program.
CREATE TABLE meta(
  id INTEGER PRIMARY KEY CHECK (id = 1),
  cluster_id TEXT NOT NULL,
  applied_index INTEGER NOT NULL,
  installed_index INTEGER NOT NULL,
  {_FORGOTTEN_INDEX},
  {", ".join(_RETENTION)},
  limit_posts INTEGER NOT NULL DEFAULT 0,
  {", ".join(_NOTES)},
  level INTEGER NOT NULL DEFAULT {levels.NEWEST},
  {", ".join(_OF_SESSIONS)},
  {_HAS_CHECKSUMS}
);

-- since: position (log entry << 16 | number in the entry) of the first login.
CREATE TABLE users(
  name TEXT PRIMARY KEY,
  since INTEGER NOT NULL
) WITHOUT ROWID;
{_COUNT_USERS};

-- Intervals, kept for ever: the user sees those posts of the target with since < position < until.
-- until of an active follow: {FOREVER}. Users have no row for following themselves.
CREATE TABLE follows(
  user TEXT NOT NULL,
  target TEXT NOT NULL,
  since INTEGER NOT NULL,
  until INTEGER NOT NULL,
  PRIMARY KEY (user, target, since)
) WITHOUT ROWID;
{_FOLLOWERS};
{_FOLLOWED};

-- time_unix_ns: the leader's clock, for display only; the order is that of the positions.
CREATE TABLE posts(
  {_POST_DEFINITIONS},
  PRIMARY KEY (author, position)
) WITHOUT ROWID;
{_POST_KEYS};

-- Sessions and idempotency keys. From level 6 on, rows move to older_sessions, where they count unless this has one.
-- session: the 64 bits as a signed number. last: the number of its last executed write, made by log entry used_index.
-- answers: of the last writes, oldest first, 8 bytes each, little-endian: position << 4 | outcome.
-- owner: the SHA-256 of the token that its first write came with; empty: none did.
CREATE TABLE sessions{_SESSION_COLUMNS};
{_OLDER_SESSIONS};

-- The log entries that have counted the minutes of the last day.
{_TICKS};

-- Registered names, and the SHA-256 of their tokens. Anyone can use the other names.
{_ACCOUNTS};

-- The deletions of posts, for timelines that resume. entry: the log entry that deleted the post.
-- Below level 6, only the newest are kept. Release 0.3.0 writes none, so members can differ here.
{_DELETIONS};

-- The log entries that each restore has skipped, in which the old cluster may have stored posts.
-- first_entry is 0 if a salvage may have lost posts or deletions anywhere up to last_entry.
{_LOST_ENTRIES};

PRAGMA application_id = {APPLICATION_ID};
PRAGMA user_version = {levels.NEWEST};
"""


class StateLocked(StateError):
    """Another process holds a lock on the state. Try again: the lock may be released.

    `by` names the processes, for users. It is empty for our own checkpoint, and for processes that are not visible.
    """

    def __init__(self, database: Path, by: str) -> None:
        self.by = by
        super().__init__(
            f"{by or 'another process'} holds a lock on the state, {database}, which blocks all writes",
            "end that process or its transaction, and use `sqlite3 -readonly`",
        )


class ForeignState(StateError):
    """The state belongs to another cluster."""


class UnknownSchema(StateError):
    """The file is not a state of Tiny SNS, or this release does not know its schema version."""


def write_empty(path: Path, cluster_id: str) -> None:
    """Create an empty state in a single file, without a write-ahead log. The caller must sync it."""
    with closing(checksums.create(path)) as database, database:
        database.execute(_TABLES)
        columns = "id, cluster_id, applied_index, installed_index, has_checksums"
        database.execute(f"INSERT INTO meta({columns}) VALUES (1, ?, 0, 0, 1)", (cluster_id,))


def connect_empty() -> apsw.Connection:
    """Open a database in memory that has this release's schema and no rows."""
    database = apsw.Connection(":memory:")
    database.execute(_TABLES)
    return database


def connect(path: Path, *, read_only: bool, busy_seconds: float = 5.0) -> apsw.Connection:
    """Open an existing file. The connection serves one thread at a time."""
    flags = apsw.SQLITE_OPEN_URI | (apsw.SQLITE_OPEN_READONLY if read_only else apsw.SQLITE_OPEN_READWRITE)
    database = apsw.Connection(path.absolute().as_uri(), flags, statementcachesize=512)
    database.set_busy_timeout(round(busy_seconds * 1000))
    database.config(apsw.SQLITE_DBCONFIG_ENABLE_QPSG, 1)  # or SQLite plans a query again for each value of its LIMIT
    return database


def connect_unchanging(path: Path) -> apsw.Connection:
    """Open a file that no process writes, without its write-ahead log. This needs no locks, and creates no files."""
    return apsw.Connection(f"{path.absolute().as_uri()}?immutable=1", apsw.SQLITE_OPEN_URI | apsw.SQLITE_OPEN_READONLY)


def check_belongs(database: apsw.Connection, cluster_id: str) -> None:
    """Raise UnknownSchema or ForeignState, unless this is a state of the given cluster."""
    found = read_cluster_id(database)
    if found != cluster_id:
        raise ForeignState(
            f"the state belongs to cluster {found}, not to {cluster_id}", "point this master to its own data folder"
        )


def read_cluster_id(database: apsw.Connection) -> str:
    """Return the id of the cluster that the state belongs to. Raise UnknownSchema."""
    application = _number(database, "PRAGMA application_id")
    version = _number(database, "PRAGMA user_version")
    if application != APPLICATION_ID:
        raise UnknownSchema(
            "the file is not a state of Tiny SNS", "restore the state or rebuild this member from the others"
        )
    if not _FIRST_VERSION <= version <= levels.NEWEST:
        raise UnknownSchema(
            f"the state has schema version {version}, but this release supports at most {levels.NEWEST}",
            "run the release that wrote it",
        )
    return str(database.execute("SELECT max(cluster_id) FROM meta").get)  # corruption can remove the row


def complete_schema(database: apsw.Connection) -> None:
    """Add the columns, tables, indexes and the trigger that states of earlier versions lack."""
    # The level comes before the limit, which shows the release, so that an interrupted call finds the same one again.
    level = levels.REMOVALS if "limit_posts" in columns_of(database, "meta") else levels.OLDEST
    by_release = (f"level INTEGER NOT NULL DEFAULT {level}", f"limit_posts INTEGER NOT NULL DEFAULT {UNKNOWN_LIMIT}")
    added = (_FORGOTTEN_INDEX, *_RETENTION, *by_release, *_NOTES, *_OF_SESSIONS, _HAS_CHECKSUMS)
    of_meta = (("meta", column) for column in added)
    of_others = ((table, column) for table, columns in ADDED_COLUMNS.items() for column in columns)
    for table, column in (*of_meta, *of_others):
        if column.split()[0] not in columns_of(database, table):
            database.execute(f"ALTER TABLE {table} ADD COLUMN {column}")
    database.execute(_ACCOUNTS)
    database.execute(_OLDER_SESSIONS)
    database.execute(_TICKS)
    database.execute(_FOLLOWED)
    database.execute(_DELETIONS)
    database.execute(_LOST_ENTRIES)
    if not _number(database, "SELECT count(*) FROM sqlite_master WHERE name = 'count_users'"):
        count = "UPDATE meta SET user_count = (SELECT count(*) FROM users)"
        database.execute(f"BEGIN IMMEDIATE; {count}; {_COUNT_USERS}; COMMIT")
    if _number(database, "PRAGMA user_version") < SCHEMA_VERSION:
        database.execute(f"PRAGMA user_version = {SCHEMA_VERSION}")


def lacks_post_keys(database: apsw.Connection) -> bool:
    return not _number(database, "SELECT count(*) FROM sqlite_master WHERE name = 'post_keys'")


def room_for_post_keys(database: apsw.Connection, free_bytes: int) -> int:
    """Return the bytes that `add_post_keys` needs at most. Read all posts only if `free_bytes` may be too few."""
    file_bytes = _number(database, "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")
    if _INDEX_COPIES * file_bytes <= free_bytes:  # the index is smaller than its table
        return _INDEX_COPIES * file_bytes
    return _INDEX_COPIES * _number(database, _POST_KEYS_BYTES)


def add_post_keys(database: apsw.Connection) -> None:
    database.execute(_POST_KEYS)


def has_checksums(database: apsw.Connection) -> bool:
    """Return whether the file is meant to have page checksums. Its schema can be that of any release."""
    query = "SELECT 1 FROM meta WHERE has_checksums"
    return "has_checksums" in columns_of(database, "meta") and bool(database.execute(query).fetchall())


def note_checksums(database: apsw.Connection) -> None:
    """Record that the file has got its checksums, and make the change that has waited for them."""
    database.execute(f"DROP INDEX followers; {_FOLLOWERS}; UPDATE meta SET has_checksums = 1")


def write_level(database: apsw.Connection, level: int) -> None:
    """Store a level above SCHEMA_VERSION. It is also the version of the file, so that earlier releases refuse that."""
    database.execute("UPDATE meta SET level = ?", (level,))
    database.execute(f"PRAGMA user_version = {level}")


def write_lost_entries(database: apsw.Connection, first_index: int, last_index: int) -> None:
    statement = "INSERT OR REPLACE INTO lost_entries(first_entry, last_entry) VALUES (?, ?)"
    database.execute(statement, (first_index, last_index))


def read_applied_index(database: apsw.Connection) -> int:
    """Return the log index of the state, as the current transaction sees it."""
    return _number(database, "SELECT applied_index FROM meta")


def read_meta(database: apsw.Connection, column: str) -> int:
    return _number(database, f"SELECT {column} FROM meta")


def read_retention(database: apsw.Connection) -> tuple[int, int, int, int]:
    """Return (gone_position, mark_position, marked_posts, limit_posts) of the table meta."""
    found = database.execute("SELECT gone_position, mark_position, marked_posts, limit_posts FROM meta").get
    return found[0], found[1], found[2], found[3]


def signed(session: int) -> int:
    """Convert a session id to the signed integer that SQLite stores."""
    return session - (1 << 64) if session >> 63 else session


def unsigned(stored: int) -> int:
    """Convert a stored integer to the session id."""
    return stored & ((1 << 64) - 1)


def columns_of(database: apsw.Connection, table: str) -> Columns:
    rows = database.execute("SELECT name, type, pk FROM pragma_table_info(?)", (table,))
    return {name: (kind, key_place) for name, kind, key_place in rows}


def _number(database: apsw.Connection, query: str) -> int:
    if (row := database.execute(query).fetchone()) is None:  # only the table meta can lack its row
        raise StateError("the table meta of the state is empty", "rebuild this member from the others")
    return int(row[0])
