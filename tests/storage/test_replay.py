"""The salvage of a master's own file continues with its log. tests/integration/test_repair.py reads a real log."""

from contextlib import closing

import pytest
import raftnode

from tests.storage.logs import CLUSTER, entry, lose_first_page, lower_level
from tinysns.domain import levels
from tinysns.domain.writes import Command, Login, Post
from tinysns.storage import backups, drafts, replay
from tinysns.storage.layout import database_in_force
from tinysns.storage.schema import StateError, connect_unchanging
from tinysns.storage.state import StateMachine

STORED = [entry(1, Command(7, 1, Login("ann"))), entry(2, Command(7, 2, Login("bob")))]


@pytest.fixture
def salvage(tmp_path, monkeypatch):
    """Ann posts twice from this entry on, and only the first is known as committed. A retry follows."""

    def salvage(lost_table=""):
        with closing(StateMachine.create(tmp_path / "state", CLUSTER)) as machine:
            machine.apply(STORED, 2)
            source = machine.database()
        if lost_table:
            lose_first_page(source, lost_table)
        tail = [entry(3 + at, Command(7, n, Post("ann", (f"post {n}",)))) for at, n in enumerate((3, 4, 3))]
        monkeypatch.setattr(replay, "_read", lambda *_: (5, [(index, 5, index == 3, data) for index, data in tail]))
        (tmp_path / "log").mkdir()
        _, losses = backups.salvage(source, tmp_path / "salvaged.db")
        with closing(connect_unchanging(tmp_path / "salvaged.db")) as database:
            texts = [text for (text,) in database.execute("SELECT text FROM posts")]
            return texts, losses, database.execute("SELECT first_entry, last_entry FROM lost_entries").fetchall()

    return salvage


def test_all_entries_are_applied_once_and_timelines_reload_from_the_uncommitted_ones(salvage):
    texts, losses, doubtful = salvage()
    assert (texts, doubtful) == (["post 3", "post 4"], [(4, 5)])
    assert (losses.incomplete_tables, losses.log_term, losses.log_problem) == ([], 5, "")


@pytest.mark.parametrize("level", [levels.NEWEST - 1, levels.NEWEST])
def test_a_backup_without_an_index_has_the_unapplied_entries_and_keeps_its_level(tmp_path, monkeypatch, level):
    with closing(StateMachine.create(tmp_path / "state", CLUSTER)) as machine:
        machine.apply(STORED, 2)
    if level < levels.NEWEST:
        lower_level(tmp_path / "state", level)
    index, data = entry(3, Command(7, 3, Post("ann", ("acknowledged",))))
    monkeypatch.setattr(replay, "_read", lambda *_: (5, [(index, 5, False, data)]))
    (tmp_path / "log").mkdir()
    (tmp_path / "log/1.raftlog").write_text("entries")
    found = backups.make(tmp_path / "state", file := tmp_path / "whole.db", 0, 0)
    assert (found.posts, found.log_term, backups.check(file, full=True).posts) == (1, 5, 1)
    with closing(connect_unchanging(file)) as database:
        assert database.execute("SELECT level, user_version FROM meta, pragma_user_version").get == (level, level)
    assert file.stat().st_mode & 0o777 == 0o600
    assert backups.make(tmp_path / "state", tmp_path / "applied.db", 2, 0).posts == 0


@pytest.mark.parametrize("log", ["missing", "empty", "corrupt", "cut short", "with a gap"])
def test_a_backup_fails_with_an_unusable_log_unless_its_master_has_moved_on(tmp_path, monkeypatch, log):
    def read_compacted(*_):
        machine.apply([entry(3, Command(7, 3, Login("cid")))], 3)
        machine.close()
        raise replay._UnusableLog("the state is at 2 but the log begins at 4")

    with closing(StateMachine.create(tmp_path / "state", CLUSTER)) as machine:
        machine.apply(STORED, 2)
    if log != "missing":
        (tmp_path / "log").mkdir()
    if log == "corrupt":
        (tmp_path / "log/0000000000000001.raftlog").write_text("not a log" * 100)
    if last_index := {"cut short": 1, "with a gap": 3}.get(log):
        raftnode.found(str(tmp_path / "log"), [1], last_index)
    with pytest.raises(StateError, match="--salvage") as error:
        backups.make(tmp_path / "state", file := tmp_path / "backup.db", 0, 0)
    assert not file.exists()
    assert "replace" not in str(error.value), "that would delete the data of the last survivor"
    salvaged, losses = backups.salvage(database_in_force(tmp_path / "state"), tmp_path / "salvaged.db")
    assert (salvaged.users, bool(losses.log_problem)) == (2, True)

    machine = StateMachine.open(tmp_path / "state", CLUSTER)
    monkeypatch.setattr(replay, "_read", read_compacted)
    assert backups.make(tmp_path / "state", file, 0, 0).users == 2


def test_a_state_that_has_applied_nothing_gets_the_whole_log_of_a_new_cluster(tmp_path, monkeypatch):
    StateMachine.create(tmp_path / "state", CLUSTER).close()
    index, data = entry(2, Command(7, 1, Login("ann")))
    monkeypatch.setattr(replay, "_read", lambda *_: (2, [(index, 2, True, data)]))
    assert backups.make(tmp_path / "state", tmp_path / "backup.db", 0, 0).users == 1


def test_a_master_that_has_not_joined_gives_no_empty_backup(tmp_path):
    StateMachine.create(tmp_path / "state", CLUSTER).close()
    raftnode.found(str(tmp_path / "log"), [])
    with pytest.raises(StateError, match="has not joined"):
        backups.make(tmp_path / "state", tmp_path / "backup.db", 0, 0)


def test_a_log_that_leaves_a_gap_is_not_applied(tmp_path):
    with closing(StateMachine.create(tmp_path / "state", CLUSTER)) as machine:
        machine.apply(STORED, 2)
    raftnode.found(str(tmp_path / "log"), [1], 3)
    found, losses = backups.salvage(database_in_force(tmp_path / "state"), tmp_path / "salvaged.db")
    assert (found.applied_index, "begins at 4" in losses.log_problem) == (2, True)


def test_lost_sessions_lose_no_write_of_the_log(salvage):
    texts, losses, _ = salvage(lost_table="sessions")
    assert (texts, losses.incomplete_tables, losses.estimated["posts"]) == (["post 3", "post 4"], ["sessions"], 2)


def test_the_posts_of_lost_users_count_as_lost(salvage):
    texts, losses, _ = salvage(lost_table="users")
    assert (texts, "posts" in losses.incomplete_tables, losses.estimated["posts"]) == ([], True, 2)


def test_a_lost_applied_index_is_reported(salvage):
    assert "meta" in salvage(lost_table="meta")[1].log_problem


def test_the_next_draft_removes_the_folder_of_a_killed_salvage(tmp_path):
    (lock := tmp_path / f".tinysns-draft-{32 * 'a'}").touch()
    (drafts.folder_beside(lock.with_name(f"{lock.name}.db")) / "copy").touch()
    with drafts.draft_in(tmp_path):
        pass
    assert [*tmp_path.iterdir()] == []
