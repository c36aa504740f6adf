"""Record the SQL statements that the storage package runs, with their query plans, and find those in its source."""

import ast
import re
import sqlite3
import traceback
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any
from unittest import mock

import apsw

from tinysns import storage

PACKAGE = Path(storage.__file__).parent
_SQL_WORD = re.compile(r"\b(SELECT|INSERT|REPLACE|UPDATE|DELETE|FROM|WHERE)\b")
_TABLES_OF_FIXED_SIZE = re.compile(r"meta|sqlite_\w+|pragma_\w+|json_each|CONSTANT|\d+(-ROW)?|SUBQUERY|\(.*")


@dataclass(frozen=True)
class Statement:
    sql: str
    growing_steps: list[str]  # the steps of its plan that cost more in a larger table
    callers: list[str]  # the running functions of the package, as "module.function"
    place: tuple[str, int]  # the file and the line that ran it


def is_script(sql: str) -> bool:
    """Return whether the text has more than one statement."""
    return any(apsw.complete(sql[: end.end()]) for end in re.finditer(r";(?=\s*\S)", sql))


def growing_steps(database: apsw.Connection | sqlite3.Connection, sql: str, parameters: Any = ()) -> list[str]:
    """Return the steps of a plan that read a whole table or index, or a range of it without a LIMIT."""
    if re.match(r"\s*(VACUUM|ANALYZE|REINDEX|CREATE|ALTER|DROP|PRAGMA \w+_check)\b", sql):
        return ["it has no plan, and can read everything"]
    if is_script(sql) and not all(part.split()[0] == "PRAGMA" for part in sql.split(";")):
        return ["a script has no plan"]
    if re.match(r"\s*(PRAGMA|BEGIN|COMMIT|ROLLBACK|EXPLAIN)", sql):
        return []
    steps = [row[3] for row in database.cursor().execute(f"EXPLAIN QUERY PLAN {sql}", parameters)]
    subqueries = {step.split()[1] for step in steps if step.startswith(("CO-ROUTINE", "MATERIALIZE"))}
    growing = []
    for step in steps:
        read = re.match(r"(SCAN|SEARCH) (\S+)", step)
        if not read or read[2] in subqueries or _TABLES_OF_FIXED_SIZE.fullmatch(read[2]):
            continue
        has_key = re.search(r"\(\w+=\?", step)
        is_limited_range = "?" in step and "LIMIT" in sql
        if "AUTOMATIC" in step or not (has_key or is_limited_range):
            growing.append(step)
    return growing


@contextmanager
def recording() -> Iterator[list[Statement]]:
    """Provide a list that receives the statements of all connections that are opened in the block."""
    statements: list[Statement] = []

    def record(sql: str, steps: list[str]) -> None:
        frames = [frame for frame in traceback.extract_stack() if frame.filename.startswith(str(PACKAGE))]
        if frames:
            callers = [f"{Path(frame.filename).stem}.{frame.name}" for frame in frames]
            statements.append(Statement(sql, steps, callers, (frames[-1].filename, frames[-1].lineno or 0)))

    class Recording:
        def execute(self, sql: str, parameters: Any = (), /) -> Any:
            record(sql, growing_steps(self, sql, parameters))
            return super().execute(sql, parameters)

        def executemany(self, sql: str, parameters: Iterable[Any], /) -> Any:
            rows = list(parameters)
            record(sql, growing_steps(self, sql, rows[0] if rows else [None] * sql.count("?")))
            return super().executemany(sql, rows)

    class Recorder(Recording, apsw.Connection):
        pass

    class StockRecorder(Recording, sqlite3.Connection):  # for backup_file.py
        pass

    with (
        mock.patch.object(apsw, "Connection", Recorder),
        mock.patch.object(sqlite3, "connect", partial(sqlite3.connect, factory=StockRecorder)),
    ):
        yield statements


def not_run(statements: list[Statement]) -> Iterator[str]:
    """Yield the place of each call of SQLite, and each piece of SQL, that is in the source but in no statement."""
    places = {statement.place for statement in statements}
    all_sql = "\n".join({statement.sql for statement in statements})
    for path in PACKAGE.rglob("*.py"):
        nodes = list(ast.walk(ast.parse(path.read_text(encoding="utf-8"))))
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        for node in nodes:
            match node:
                case ast.Attribute(attr="execute", value=ast.Attribute(attr="_ledger")):
                    pass  # it executes commands
                case ast.Attribute(attr="execute" | "executemany"):
                    if (str(path), node.end_lineno) not in places:
                        yield f"{path.name}:{node.lineno}"
                case ast.Constant(value=str(text)) if node not in docstrings and _SQL_WORD.search(text):
                    if not all(piece in all_sql for piece in re.split(r"\{\w*\}", text)):
                        yield f"{path.name}:{node.lineno}: {text}"


def statements_of_triggers(database: apsw.Connection) -> Iterator[str]:
    """Yield the conditions and statements of all triggers, with a parameter for each value of the changed row."""
    for (trigger,) in database.execute("SELECT sql FROM sqlite_master WHERE type = 'trigger'").fetchall():
        head, _, body = re.sub(r"(?i)\b(new|old)\.\w+", "?", trigger).partition("BEGIN")
        assert body, f"write BEGIN in capitals: {trigger}"
        if condition := head.partition("WHEN")[2]:
            yield f"SELECT {condition}"
        yield from body.split(";")[:-1]
