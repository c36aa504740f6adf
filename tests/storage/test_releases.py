"""A state that an earlier release wrote opens, and stays the same however often it is opened."""

import json
import shutil
import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.storage import releases
from tests.storage.logs import digest
from tinysns.runtime import failed_starts
from tinysns.storage import backups
from tinysns.storage.layout import database_in_force
from tinysns.storage.lookups import Lookups
from tinysns.storage.schema import connect, lacks_post_keys
from tinysns.storage.state import StateMachine


@pytest.mark.parametrize("host", releases.HOSTS)
@pytest.mark.parametrize("release", releases.RELEASES)
def test_a_state_of_an_earlier_release_opens_twice(release: str, host: str, tmp_path: Path) -> None:
    releases.unpack(release, tmp_path)
    data = tmp_path / host / "data"
    cluster_id = json.loads((data / "cluster.json").read_text())["cluster_id"]
    if index := releases.details(release).copying.get(host):
        note = database_in_force(data / "state").with_name("sns.db-copying")
        assert int.from_bytes(note.read_bytes()[:8]) == index
    backups.make(data / "state", tmp_path / "backup.db", 0, 0)
    found = []
    for _ in range(2):
        machine = StateMachine.open(data / "state", cluster_id)
        machine.check()
        found.append(digest(machine))
        machine.close()
    assert found[0] == found[1]
    assert found[0][0] > 0
    if unapplied := releases.details(release).unapplied.get(host):
        assert found[0][0] == unapplied[0], "a cluster with this data must apply the rest of the log"


@pytest.mark.parametrize("release", releases.RELEASES)
def test_a_backup_of_an_earlier_release_restores_whole_and_can_be_salvaged(release: str, tmp_path: Path) -> None:
    backup, is_stored = tmp_path / "backup.db", release in releases.WITH_BACKUP
    if is_stored:
        releases.unpack_backup(release, backup)
    else:
        releases.unpack(release, tmp_path)
        with closing(sqlite3.connect(database_in_force(tmp_path / "h1/data/state"))) as database:
            database.execute("VACUUM INTO ?", (str(backup),))  # as these releases make one
    salvaged, losses = backups.salvage(backup, tmp_path / "salvaged.db")
    assert (salvaged.posts > 0, losses.incomplete_tables) == (True, [])
    assert backups.prepare(tmp_path, backup, "new", 0) == replace(salvaged, has_checksum=is_stored)
    backups.begin(tmp_path, tmp_path / "state")
    with closing(StateMachine.open(tmp_path / "state", "new")) as machine:
        machine.check()


@pytest.mark.parametrize(
    ("release", "answers", "counts"), [("0.8.0", "0.8.0-backup", (46, 200, 651)), ("0.10.0", "0.10.0", (11, 28, 282))]
)
def test_a_stored_backup_with_a_checksum_verifies_and_restores_whole(release, answers, counts, tmp_path) -> None:
    releases.unpack_backup(release, backup := tmp_path / "backup.db")
    contents = backups.check(backup)
    assert (contents.users, contents.follows, contents.posts, contents.has_checksum) == (*counts, True)
    assert backups.prepare(tmp_path, backup, "new", 0) == contents
    backups.begin(tmp_path, tmp_path / "state")
    with closing(StateMachine.open(tmp_path / "state", "new")) as machine, closing(Lookups(machine)) as lookups:
        machine.check()
        for name, user in releases.users(answers).items():
            found = lookups.newest(name, 1000).posts
            assert sorted((post.position, post.text) for post in found) == [(p.position, p.text) for p in user.timeline]


@pytest.mark.parametrize("release", [one for one in releases.RELEASES if releases.details(one).post_keys])
def test_a_state_of_an_earlier_release_keeps_or_gets_its_index_of_posts(release: str, tmp_path: Path) -> None:
    releases.unpack(release, tmp_path)
    for host, has_index in releases.details(release).post_keys.items():
        data = tmp_path / host / "data"
        copy = shutil.copytree(data / "state", tmp_path / host / "copy")  # SQLite would change the files
        with closing(connect(database_in_force(copy), read_only=True)) as database:
            assert lacks_post_keys(database) != has_index, host
        StateMachine.open(data / "state", json.loads((data / "cluster.json").read_text())["cluster_id"]).close()
        with closing(connect(database_in_force(data / "state"), read_only=True)) as database:
            assert not lacks_post_keys(database), host


def test_a_state_gets_its_index_of_posts_only_if_the_disk_has_room(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    releases.unpack("0.6.0", tmp_path)
    data, timeline = tmp_path / "h1/data", releases.users("0.6.0")["u1"].timeline
    cluster_id = json.loads((data / "cluster.json").read_text())["cluster_id"]
    for free_bytes, reserve_bytes, has_room in ((1 << 20, 0, False), (1 << 30, 1 << 30, False), (1 << 30, 0, True)):
        caplog.clear()
        monkeypatch.setattr(shutil, "disk_usage", Mock(return_value=Mock(free=free_bytes)))
        machine = StateMachine.open(data / "state", cluster_id, reserve_bytes)
        with closing(machine), closing(Lookups(machine)) as lookups:
            assert lookups.newest("u1", 1).posts[0].position == timeline[-1].position
            with lookups.view() as view:
                assert lacks_post_keys(view.database) != has_room
        assert ("MiB on its disk" in caplog.text) != has_room


@pytest.mark.parametrize("release", [one for one in releases.RELEASES if releases.details(one).failed_start])
def test_a_failed_start_of_an_earlier_release_keeps_its_code(release: str, tmp_path: Path) -> None:
    files = releases.details(release).failed_start
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    assert (
        failed_starts.reason(tmp_path, "master").problem.code == json.loads(files["master.problem"])["problem"]["code"]
    )
