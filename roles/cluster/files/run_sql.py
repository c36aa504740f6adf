"""Runs read-only queries for sns-sql on a host without sqlite3, and prints rows in the same format."""

import argparse
import signal
import sqlite3
import sys

COMMANDS = {
    ".schema": "SELECT sql || ';' FROM sqlite_master WHERE sql NOT NULL",
    ".tables": "SELECT name FROM sqlite_master WHERE type = 'table' ORDER BY name",
}

parser = argparse.ArgumentParser(
    "sns-sql", usage="sns-sql [-header] QUERY ... (for a prompt and more options, install sqlite3)"
)
parser.add_argument("-header", "--header", action="store_true", help="print the column names first")
parser.add_argument("queries", nargs="+", metavar="QUERY", help="one SQL statement, .schema or .tables")
arguments = parser.parse_intermixed_args(sys.argv[2:])
signal.signal(signal.SIGPIPE, signal.SIG_DFL)
try:
    database = sqlite3.connect(f"file:{sys.argv[1]}?mode=ro", uri=True)
    for query in arguments.queries:
        rows = database.execute(COMMANDS.get(query, query))
        if arguments.header and rows.description:
            print(*(column[0] for column in rows.description), sep="|")
        for row in rows:
            print(*("" if value is None else value for value in row), sep="|")
except sqlite3.Error as error:
    sys.exit(f"sns-sql: {error}")
