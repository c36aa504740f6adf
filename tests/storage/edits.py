"""Change a database as an administrator, or a flipped bit, would."""

import sqlite3
from contextlib import closing

# For each table, a change of one row that stays valid, and that no later write of the tests undoes.
EDITS = {
    "meta": "UPDATE meta SET user_count = user_count + 1",
    "users": "UPDATE users SET since = since + 1 WHERE name = 'ann'",
    "accounts": "UPDATE accounts SET token_sha256 = zeroblob(32) WHERE name = 'cora'",
    "follows": "DELETE FROM follows WHERE user = 'bob'",
    "posts": "UPDATE posts SET text = 'pay 900' WHERE text = 'pay 100'",
    "deletions": "DELETE FROM deletions WHERE number = 1",
    "sessions": "UPDATE sessions SET owner = x'01' WHERE session = 1",
}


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
