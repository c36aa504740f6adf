"""Complete a copy of a master's own database from the Raft log beside it.

A master acknowledges writes before SQLite commits them (state.py), so after a crash the last ones are only in the log.
The stored commit index can lag, so the replay takes all entries. Those of a deposed leader may have been replaced on
other hosts, whose logs then end in a later term.

The outcome of a write depends on the rows before it, which the salvage may have lost. Without its sessions, the replay
rather repeats a retried write than drops one. Other losses are only reported.
"""

import errno
import shutil
from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import TypeAlias

from tinysns.domain.writes import Effect, Outcome, Post
from tinysns.storage.drafts import folder_beside
from tinysns.storage.entries import decode_entry
from tinysns.storage.layout import DATABASE, INCOMING, put_in_force
from tinysns.storage.salvage import Losses
from tinysns.storage.schema import (
    StateError,
    connect,
    read_applied_index,
    read_cluster_id,
    read_meta,
    write_lost_entries,
)
from tinysns.storage.session_rows import write_sessions
from tinysns.storage.sessions import SessionRecord
from tinysns.storage.state import StateMachine

_Entries: TypeAlias = Sequence[tuple[int, int, bool, bytes | None]]  # (index, term, is_committed, data)
_SESSION_TABLES = {"sessions", "older_sessions"}
_REFUSALS = (Outcome.UNKNOWN_USER, Outcome.DENIED, Outcome.GAP, Outcome.SESSION_EXPIRED)


class _UnusableLog(Exception):
    pass


def replay(source: Path, draft: Path, losses: Losses) -> Losses:
    """Apply the entries that `draft`, a copy of `source` at its level, lacks. Raise StateError or OSError.

    A `source` outside a data folder, such as a backup, has no log. The estimates grow only by refused posts.
    """
    state = source.resolve().parent.parent
    if state.name != "state":
        return losses
    with closing(connect(draft, read_only=True)) as database:
        cluster_id, applied_index = read_cluster_id(database), read_applied_index(database)
        installed_index = read_meta(database, "installed_index")
    folder = folder_beside(draft)
    try:
        term, entries = _read(state.with_name("log"), folder / "log", applied_index, installed_index)
    except _UnusableLog as e:
        return replace(losses, log_problem=str(e))
    if not term:
        return replace(losses, log_problem="it is empty, because this master has not joined its cluster yet")
    problem = "the table meta, which says where to continue, is corrupt" if "meta" in losses.incomplete_tables else ""
    losses = replace(losses, log_term=term, replayed_entries=len(entries), log_problem=problem)
    if not entries:
        return losses
    (folder / INCOMING).mkdir()
    draft.rename(folder / INCOMING / DATABASE)
    path = put_in_force(folder, folder / INCOMING, applied_index)
    effects = _apply(path, cluster_id, entries, {*losses.incomplete_tables})
    path.rename(draft)
    return _with_refusals(losses, effects)


def _read(log: Path, copy: Path, applied_index: int, installed_index: int) -> tuple[int, _Entries]:
    """Read a copy, because a master can have the log open, and opening it changes it."""
    try:
        import raftnode
    except ImportError:
        raise _UnusableLog("this installation lacks the servers; run the command on a host") from None
    try:
        copy.mkdir()
        for file in filter(Path.is_file, log.iterdir()):
            shutil.copyfile(file, copy / file.name)
        return raftnode.read_log(str(copy), applied_index, installed_index)
    except PermissionError as e:
        raise _UnusableLog(f"{e}; run the command with sudo") from e
    except (OSError, raftnode.Unusable) as e:
        if isinstance(e, OSError) and e.errno == errno.ENOSPC:
            raise StateError(f"there is no room for a copy of {log}", "use a folder on another disk") from e
        raise _UnusableLog(str(e)) from e


def _apply(path: Path, cluster_id: str, entries: _Entries, incomplete_tables: set[str]) -> list[Effect]:
    writes, last_index = [(index, data) for index, _, _, data in entries if data], entries[-1][0]
    if incomplete_tables & _SESSION_TABLES:
        with closing(connect(path, read_only=False)) as database, database:
            write_sessions(database, _sessions_before(writes, entries[0][0] - 1))
    with closing(StateMachine.open(path.parent.parent, cluster_id)) as state:
        effects = state.apply(writes, last_index)
    with closing(connect(path, read_only=False)) as database:
        database.execute("PRAGMA journal_mode = DELETE").fetchall()
        if doubtful := [index for index, _, is_committed, _ in entries if incomplete_tables or not is_committed]:
            write_lost_entries(database, doubtful[0], last_index)  # clients may have seen other results there
    return effects


def _sessions_before(writes: Sequence[tuple[int, bytes]], index: int) -> dict[int, SessionRecord | None]:
    """Return records with which each session continues at its lowest number in these entries."""
    commands = sorted((one for _, data in writes for one in decode_entry(data).commands), key=lambda one: -one.number)
    first = {command.session: command for command in commands}
    return {name: SessionRecord(one.number - 1, index, b"", one.proof) for name, one in first.items() if one.number > 1}


def _with_refusals(losses: Losses, effects: Sequence[Effect]) -> Losses:
    """With rows missing, a write that is refused now may have succeeded on the master."""
    last_copies = {(one.command.session, one.command.number): one for one in effects}.values()
    writes = [one.command.write for one in last_copies if one.answer.outcome in _REFUSALS]
    if not writes or not losses.incomplete_tables:
        return losses
    posts, estimate = sum(len(one.texts) for one in writes if isinstance(one, Post)), losses.estimated["posts"]
    return replace(
        losses,
        incomplete_tables=sorted({*losses.incomplete_tables, "posts", "follows", "deletions"}),
        estimated=losses.estimated | {"posts": None if estimate is None else estimate + posts},
    )
