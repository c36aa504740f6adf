"""Read databases as `sns-sql` does: with a stock SQLite, in a process of its own, so that the locks work."""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

_READER = """
import json, sqlite3, sys
query, *uris = sys.argv[1:]
print(json.dumps([sqlite3.connect(uri + "?mode=ro", uri=True).execute(query).fetchall() for uri in uris]))
"""


def read_with_sqlite3(query: str, *databases: Path) -> list[list[list[Any]]]:
    """Return the rows from each database."""
    uris = (database.as_uri() for database in databases)
    return json.loads(subprocess.check_output([sys.executable, "-IS", "-c", _READER, query, *uris]))
