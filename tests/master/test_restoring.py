"""A restore can be interrupted at every step, and replaces data only after a confirmation."""

import json
import os
import re
import shlex
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest
import raftnode

from plugins.filter.restored_tokens import restored_tokens
from tests.master.test_founding import Interrupted, settings
from tests.router.support import free_address
from tests.storage.edits import run_script
from tests.storage.logs import DAY_TICKS, EXPIRY_TICKS, entry, lose_first_page, lower_level, ticks
from tinysns.cli import host_backup
from tinysns.domain import levels
from tinysns.domain.positions import end_of, index_after_restore
from tinysns.domain.writes import Command, Follow, Login, Post
from tinysns.master import founding, restoring
from tinysns.master.member_data import ROLLED_BACK
from tinysns.master.restoring import host_data
from tinysns.runtime.process import CannotStart
from tinysns.runtime.settings import MasterSettings
from tinysns.storage import backup_file, backups, disk, layout
from tinysns.storage.backups import Contents
from tinysns.storage.lookups import Lookups
from tinysns.storage.retention import Expiry
from tinysns.storage.schema import StateError
from tinysns.storage.session_limit import LIFETIME_ENTRIES
from tinysns.storage.state import StateMachine

OLD, NEW = "old-cluster", "new-cluster"
AGE = 5_000_000  # the log index after some weeks
BEGIN = index_after_restore(AGE)


def host_with_posts(folder: Path, cluster_id: str = OLD) -> MasterSettings:
    """A master with two users, one follow and one post, at the log index AGE."""
    folder.mkdir(exist_ok=True)
    host = settings(folder)
    founding.invite(host, cluster_id)
    founding.confirm(host)
    writes = (Login("ann"), Login("bob"), Follow("bob", "ann"), Post("ann", ("hello",)))
    commands = [Command(7, number, write) for number, write in enumerate(writes, 1)]
    state = StateMachine.open(host.data / "state", cluster_id)
    state.apply([entry(AGE, *commands)], AGE)
    state.close()
    return host


@pytest.fixture
def backup(tmp_path: Path) -> Path:
    host, file = host_with_posts(tmp_path / "first"), tmp_path / "backup.db"
    assert backups.make(host.data / "state", file, AGE, 0.0) == Contents(OLD, AGE, 2, 1, 1)
    assert file.stat().st_mode & 0o777 == 0o600
    return file


def test_a_backup_of_an_earlier_release_starts_at_the_newest_level(tmp_path: Path) -> None:
    old, new, file = host_with_posts(tmp_path / "old"), host_with_posts(tmp_path / "new"), tmp_path / "backup.db"
    lower_level(old.data / "state", levels.OLDEST)
    backups.make(old.data / "state", file, AGE, 0.0)
    restore(new, file, OLD)
    with closing(StateMachine.open(new.data / "state", NEW)) as state:
        assert state.level == levels.NEWEST
        assert state.plan_expiry(1) == Expiry(1, 0, 0), "the limit may be that of the old cluster"


def restore(host: MasterSettings, backup: Path, named: str = "") -> None:
    """All phases, each done only as far as need be, as the playbook does them."""
    if host_data(host).plan is None and host_data(host).cluster_id != NEW:
        upload = host.data / "upload.db"
        upload.write_bytes(backup.read_bytes())
        restoring.prepare(host, upload, NEW, 0)
    restoring.replace(host, named)
    founding.confirm(host)


def posts(host: MasterSettings) -> list[str]:
    state = StateMachine.open(host.data / "state", NEW)
    try:
        assert (state.applied_index, state.installed_index) == (BEGIN, BEGIN)
        lookups = Lookups(state)
        found = [post.text for post in lookups.timeline("bob", 0, 10).posts]
        lookups.close()
        return found
    finally:
        state.close()


def test_a_cluster_begins_with_a_backup(tmp_path: Path, backup: Path) -> None:
    host = settings(tmp_path)
    restore(host, backup)
    assert founding.membership(host).cluster_id == NEW
    assert posts(host) == ["hello"]
    peers = {node: free_address() for node in (1, 2, 3)}
    node = raftnode.Node(str(host.data / "log"), 1, peers[1], peers, NEW, 1, BEGIN, BEGIN)
    assert (node.status().first, node.status().last) == (BEGIN + 1, BEGIN)
    node.stop()
    backups.end(host.data)
    assert host_data(host) == restoring.HostData("founded", NEW, 2, BEGIN, None)
    assert posts(host) == ["hello"]


def test_positions_stay_exact_as_json_numbers_through_a_hundred_restores() -> None:
    index = 0
    for _ in range(100):
        index = index_after_restore(index + 300_000_000)
    assert end_of(index) < 2**53


@pytest.mark.parametrize(
    ("level", "age", "is_kept"),
    [
        (levels.NEWEST, DAY_TICKS, True),
        (levels.NEWEST, EXPIRY_TICKS - 1, False),
        (levels.ALL_NUMBERED, LIFETIME_ENTRIES, True),
        (levels.ALL_NUMBERED, LIFETIME_ENTRIES + 1, False),
    ],
)
def test_a_key_keeps_its_age_in_a_restore(tmp_path: Path, level: int, age: int, is_kept: bool) -> None:
    def post(state: StateMachine, session: int, idle_entries: int = 0) -> int:
        index = state.applied_index + 1
        keyed = Command(session, 1, Post("ann", ("once",)), since=index - 1, key_session=99)
        return state.apply([entry(index, keyed)], index + idle_entries)[0].answer.position

    old, new = host_with_posts(tmp_path / "old"), settings(tmp_path)
    lower_level(old.data / "state", level)
    with closing(StateMachine.open(old.data / "state", OLD)) as state:
        first = post(state, 8, 0 if level == levels.NEWEST else age)
        if level == levels.NEWEST:
            ticks(state, age)
    backups.make(old.data / "state", tmp_path / "backup.db", AGE, 0.0)
    restore(new, tmp_path / "backup.db")
    with closing(StateMachine.open(new.data / "state", NEW)) as state:
        ticks(state, 1)
        again = post(state, 9)
    assert again == first if is_kept else again > end_of(BEGIN)


def test_a_restore_replaces_only_named_or_empty_hosts_and_keeps_old_data(tmp_path: Path, backup: Path) -> None:
    host = host_with_posts(tmp_path / "other")
    for named in ("", "another"):
        with pytest.raises(CannotStart, match=f"holds the data of cluster {OLD}; confirm with restore_replaces"):
            restore(host, backup, named)
    assert founding.status(host) == ("founded", OLD)
    restore(host, backup, OLD)
    assert posts(host) == ["hello"]
    assert sorted(path.name for path in (host.data / f"replaced-{OLD}").iterdir()) == ["cluster.json", "log", "state"]


def test_a_damaged_host_is_replaced_when_it_is_named(tmp_path: Path, backup: Path) -> None:
    host = host_with_posts(tmp_path / "other")
    (host.data / "cluster.json").write_text("{")
    (host.data / "state/current").write_text("nowhere\n")
    (host.data / ROLLED_BACK).write_text("said its peers\n")
    assert (host_data(host).state, host_data(host).users) == ("damaged", -1)
    assert restoring.count_posts(host) == {"posts": -1}
    restore(host, backup, "unknown")
    assert posts(host) == ["hello"]
    assert founding.membership(host).cluster_id == NEW


def test_posts_that_cannot_be_counted_prevent_no_restore(
    tmp_path: Path, backup: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host = host_with_posts(tmp_path / "other")
    monkeypatch.setattr(host_backup, "host_settings", lambda *_: host)
    monkeypatch.setattr(os, "geteuid", lambda: 1)  # root would change the groups of this process
    assert host_backup.restore(tmp_path, "look", "", 0, None)["posts"] == 1
    assert restoring.count_posts(settings(tmp_path)) == {"posts": 0}
    assert backup_file.read_summary(backup) == backup_file.Summary(OLD, 2, 1, 0)
    for name in ("posts", "post_keys"):
        lose_first_page(layout.database_in_force(host.data / "state"), name)
    assert (restoring.count_posts(host), host_data(host).users) == ({"posts": -1}, 2)
    restore(host, backup, OLD)
    for name in ("posts", "post_keys"):
        lose_first_page(backup, name)
    assert backup_file.read_summary(backup) == backup_file.Summary(OLD, 2, None, 0)


def test_a_restore_counts_the_names_whose_tokens_change(tmp_path: Path) -> None:
    def registered(name: str, **tokens: str) -> MasterSettings:
        host = host_with_posts(tmp_path / name)
        rows = ", ".join(f"('{user}', x'{token}')" for user, token in tokens.items())
        run_script(layout.database_in_force(host.data / "state"), f"INSERT INTO accounts VALUES {rows}")
        return host

    then = registered("then", same="01", rotated="02", revoked="03")
    now = registered("now", same="01", rotated="04", later="05")
    backups.make(then.data / "state", file := tmp_path / "backup.db", AGE, 0.0)
    assert restoring.compare_tokens(now) is None
    restoring.prepare(now, file, NEW, 0)
    held = {"applied_index": AGE, "tokens": restoring.compare_tokens(now)}
    stale = {"applied_index": 1, "tokens": {"older": 0, "lost": 0}}
    assert re.findall(r"\d+", restored_tokens([stale, {}, held])) == ["2", "1"]
    restore(now, file, OLD)
    assert "no old data" in restored_tokens([{"tokens": restoring.compare_tokens(now)}])


def test_the_commands_in_the_manual_undo_a_restore(tmp_path: Path, backup: Path) -> None:
    host = host_with_posts(tmp_path / "other")
    (earlier := host.data / "replaced-earlier/state").mkdir(parents=True)
    os.utime(earlier, (0, 0))
    # A killed master leaves its last writes in the write-ahead log.
    with closing(StateMachine.open(host.data / "state", OLD)) as state:
        state.apply([entry(AGE + 1, Command(8, 1, Post("ann", ("after the backup",))))], AGE + 1)
        left = {path: path.read_bytes() for path in layout.database_files(state.database().parent)}
    for path, content in left.items():
        path.write_bytes(content)
    restore(host, backup, OLD)
    backups.end(host.data)

    manual = (Path(__file__).parents[2] / "docs/recovery.md").read_text()
    commands = "\n".join(re.findall(r"(?m)^    (.*)", manual.partition("## Undo a restore")[2].partition("##")[0]))
    commands = commands.replace("/srv/data/tinysns", str(host.data)).replace("sudo ", "")
    commands = commands.replace("/usr/local/bin/sns", f"{shlex.quote(sys.executable)} -m tinysns.cli")
    printed = json.loads(subprocess.check_output(("sh", "-ec", commands), env=os.environ | {"HOME": str(tmp_path)}))
    assert (printed["applied_index"], printed["incomplete_tables"]) == (AGE + 1, [])

    restoring.prepare(host, tmp_path / "undo.db", "third", index_after_restore(BEGIN))
    restoring.replace(host, NEW)
    founding.confirm(host)
    with closing(StateMachine.open(host.data / "state", "third")) as state, closing(Lookups(state)) as lookups:
        assert [post.text for post in lookups.timeline("bob", 0, 10).posts] == ["hello", "after the backup"]


@pytest.mark.parametrize("count", range(1, 24))
def test_an_interrupted_restore_goes_on(
    tmp_path: Path, backup: Path, monkeypatch: pytest.MonkeyPatch, count: int
) -> None:
    """A kill after each rename, link and sync in turn; the last ones come when all is done."""
    host, left = host_with_posts(tmp_path / "other"), count

    def counted(real: Callable[..., object]) -> Callable[..., object]:
        def step(*arguments: object, **more: object) -> object:
            nonlocal left
            result = real(*arguments, **more)
            left -= 1
            if left == 0:
                raise Interrupted
            return result

        return step

    with monkeypatch.context() as patch:
        patch.setattr(Path, "rename", counted(Path.rename))
        patch.setattr(os, "link", counted(os.link))
        for module in (disk, layout, restoring, backups):
            patch.setattr(module, "sync_folder", counted(disk.sync_folder))
        try:
            restore(host, backup, OLD)
        except Interrupted:
            assert founding.status(host) in [("founded", OLD), ("invited", NEW), ("founded", NEW)]
    restore(host, backup, OLD)
    assert founding.status(host) == ("founded", NEW)
    assert posts(host) == ["hello"]


def test_a_log_on_a_disk_of_its_own_is_refused_while_the_old_cluster_serves(
    tmp_path: Path, backup: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host = host_with_posts(tmp_path / "old")
    monkeypatch.setattr(Path, "is_mount", lambda path: path.name == "log")
    with pytest.raises(CannotStart, match="log is a mount point"):
        restore(host, backup, OLD)
    assert (host_data(host).cluster_id, host_data(host).plan) == (OLD, None)


def test_a_backup_of_a_state_that_is_behind_is_refused(tmp_path: Path) -> None:
    host = host_with_posts(tmp_path / "first")
    with pytest.raises(StateError, match=f"is at {AGE}, behind {AGE + 1}; back up another host"):
        backups.make(host.data / "state", tmp_path / "backup.db", AGE + 1, 0.0)


def test_an_incomplete_backup_is_refused(tmp_path: Path, backup: Path) -> None:
    host = settings(tmp_path)
    backup.write_bytes(backup.read_bytes()[:9000])
    with pytest.raises(StateError, match="use another backup"):
        backups.prepare(host.data, backup, NEW, BEGIN)
    assert host_data(host) == restoring.HostData("empty", "", 0, 0, None)
