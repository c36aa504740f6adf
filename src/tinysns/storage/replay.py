"""Complete the salvaged copy of a master's own database from the Raft log beside it.

A master acknowledges writes before SQLite commits them (state.py), so after a crash the last ones are only in the log.
The stored commit index can lag, so the replay takes all entries. If one was never committed, no client got its result.
"""

import shutil
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TypeAlias

from tinysns.domain import levels
from tinysns.storage.layout import DATABASE, INCOMING, put_in_force
from tinysns.storage.schema import connect, read_applied_index, read_cluster_id, write_level, write_lost_entries
from tinysns.storage.state import StateMachine

_Entries: TypeAlias = Sequence[tuple[int, int, bool, bytes | None]]  # (index, term, is_committed, data)


class UnusableLog(Exception):
    """The log cannot be read, or does not continue the database."""


def replay(source: Path, draft: Path, level: int) -> int:
    """Apply the entries that `draft`, a copy of `source` at this level, lacks. Return their number.

    Raise UnusableLog, which leaves `draft` as it was. A `source` outside a data folder, such as a backup, has no log.
    """
    state = source.resolve().parent.parent
    if state.name != "state" or not state.with_name("log").is_dir():
        return 0
    with closing(connect(draft, read_only=True)) as database:
        cluster_id, applied_index = read_cluster_id(database), read_applied_index(database)
    with TemporaryDirectory(prefix=f"{draft.stem}-", dir=draft.parent) as name:
        folder = Path(name)
        entries = _read(state.with_name("log"), folder / "log", applied_index)
        if entries and entries[0][0] > applied_index + 1:
            raise UnusableLog(f"it begins at entry {entries[0][0]}, but the database ends at {applied_index}")
        if entries:
            (folder / INCOMING).mkdir()
            draft.rename(folder / INCOMING / DATABASE)
            path = put_in_force(folder, folder / INCOMING, applied_index)
            _apply(folder, path, cluster_id, level, entries)
            path.rename(draft)
    return len(entries)


def _read(log: Path, copy: Path, after_index: int) -> _Entries:
    """Read a copy, because a master can have the log open, and opening it changes it."""
    try:
        import raftnode
    except ImportError:
        raise UnusableLog("this installation lacks the servers, so run the command on a host") from None
    try:
        return raftnode.read_log(str(shutil.copytree(log, copy)), after_index)
    except (OSError, raftnode.Unusable) as e:
        raise UnusableLog(str(e)) from e


def _apply(folder: Path, path: Path, cluster_id: str, level: int, entries: _Entries) -> None:
    with closing(connect(path, read_only=False)) as database:
        database.execute("UPDATE meta SET level = ?", (level,))  # the outcomes of writes depend on it
    last_index = entries[-1][0]
    with closing(StateMachine.open(folder, cluster_id)) as state:
        state.apply([(index, data) for index, _, _, data in entries if data], last_index)
    with closing(connect(path, read_only=False)) as database:
        database.execute("PRAGMA journal_mode = DELETE").fetchall()
        write_level(database, levels.NEWEST)
        if doubtful := [index for index, _, is_committed, _ in entries if not is_committed]:
            write_lost_entries(database, doubtful[0], last_index)  # another leader may have committed others there
