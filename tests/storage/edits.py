"""Change a database as an administrator, a flipped bit or a later release would."""

import sqlite3
from contextlib import closing

from tinysns.storage.integrity import expected_tables

# For each table, a change of one row that stays valid, and that no later write of the tests undoes.
EDITS = {
    "meta": "UPDATE meta SET user_count = user_count + 1",
    "users": "UPDATE users SET since = since + 1 WHERE name = 'ann'",
    "accounts": "UPDATE accounts SET token_sha256 = zeroblob(32) WHERE name = 'cora'",
    "follows": "DELETE FROM follows WHERE user = 'bob'",
    "posts": "UPDATE posts SET text = 'pay 900' WHERE text = 'pay 100'",
    "deletions": "DELETE FROM deletions WHERE number = 1",
    "sessions": "UPDATE sessions SET owner = x'01' WHERE session = 1",
    "older_sessions": "INSERT INTO older_sessions VALUES (-7, 1, 1, x'', x'')",
    "ticks": "INSERT INTO ticks VALUES (0, 1)",
    "lost_entries": "INSERT INTO lost_entries VALUES (1, 1)",
}

# An invented later release. Each table also gets the column names of all others, which can make a join ambiguous.
_TABLES = expected_tables()
_ALL_COLUMNS = {name for columns in _TABLES.values() for name in columns}
LATER_SCHEMA = "".join(
    f"ALTER TABLE {table} ADD COLUMN {column};"
    for table, columns in _TABLES.items()
    for column in (*sorted(_ALL_COLUMNS - columns.keys()), "later INTEGER NOT NULL DEFAULT -1")
)
LATER_SCHEMA += """
CREATE TABLE likes(user TEXT NOT NULL, position INTEGER NOT NULL, PRIMARY KEY (user, position)) WITHOUT ROWID;
CREATE INDEX liked ON likes(position);
CREATE INDEX later_posts ON posts(later);
INSERT INTO likes VALUES ('bob', 1);
"""


def edit(database, *statements):
    """The master may run."""
    with closing(sqlite3.connect(database, timeout=60)) as connection, connection:
        for statement in statements:
            assert connection.execute(statement).rowcount, statement


def replace_in_page(database, tree, old, new):
    """Change bytes in the only page of a table or an index. The file must not be open."""
    with closing(sqlite3.connect(database)) as connection:
        ((page,),) = connection.execute("SELECT rootpage FROM sqlite_master WHERE name = ?", (tree,))
        ((page_bytes,),) = connection.execute("PRAGMA page_size")
    with database.open("r+b") as file:
        file.seek((page - 1) * page_bytes)
        content = file.read(page_bytes)
        assert old in content
        file.seek((page - 1) * page_bytes)
        file.write(content.replace(old, new))
