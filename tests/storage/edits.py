"""Change a database as an administrator, a flipped bit or a later release would."""

from contextlib import closing

from tinysns.storage import checksums
from tinysns.storage.checksums import PAGE_BYTES
from tinysns.storage.integrity import expected_tables
from tinysns.storage.schema import FOLLOWERS_WITHOUT_CHECKSUMS, connect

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
    """Change rows or the schema, with right page checksums. The master may run."""
    with closing(connect(database, read_only=False, busy_seconds=60)) as connection:
        for statement in statements:
            is_change = statement.startswith(("INSERT", "UPDATE", "DELETE"))
            if is_change and not connection.in_transaction:  # VACUUM fails inside a transaction
                connection.execute("BEGIN IMMEDIATE")
            connection.execute(statement)
            assert connection.changes() or not is_change, statement
        if connection.in_transaction:
            connection.execute("COMMIT")


def run_script(database, script):
    """Run statements outside a transaction, with right page checksums."""
    with closing(connect(database, read_only=False)) as connection:
        connection.execute(script).fetchall()


def root_offset(database, tree):
    """Return the byte at which the first page of a table or an index begins."""
    with closing(connect(database, read_only=False)) as connection:  # a read-only one would leave files behind
        roots = dict(connection.execute("SELECT name, rootpage FROM sqlite_schema")) | {"sqlite_schema": 1}
    return (roots[tree] - 1) * PAGE_BYTES


def replace_in_page(database, tree, old, new):
    """Change bytes in the only page of a table or an index, with a right checksum. The file must not be open."""
    start = root_offset(database, tree)
    with database.open("r+b") as file:
        file.seek(start)
        content = file.read(PAGE_BYTES)
        assert old in content
        file.seek(start)
        file.write(content.replace(old, new))
    checksums.seal(database)


def remove_checksums(database):
    """Give a database the pages and the index of followers of release 0.9.0. The file must not be open."""
    plain = database.with_name("plain.db")
    with closing(connect(database, read_only=False)) as connection:
        connection.execute("VACUUM INTO ?", (f"{plain.absolute().as_uri()}?reserve=0",))
    run_script(plain, f"DROP INDEX followers; {FOLLOWERS_WITHOUT_CHECKSUMS}; ALTER TABLE meta DROP has_checksums")
    assert plain.read_bytes()[20] == 0  # the reserved bytes of each page
    plain.replace(database)
