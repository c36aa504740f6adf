"""Corruption is found before it can crash a master, and a corrupt backup gives up what is still readable."""

import bz2
import gzip
import io
import json
import lzma
import os
import random
import shutil
import sqlite3
import subprocess
import sys
import tarfile
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from pathlib import Path

import pytest
from click.testing import CliRunner

from tests.storage.edits import LATER_SCHEMA, remove_checksums, run_script
from tests.storage.logs import CLUSTER, Log, entry, lose_first_page, stage
from tinysns.cli.__main__ import main
from tinysns.domain.writes import Command, Deletion, Login, Register
from tinysns.storage import backup_file, backups
from tinysns.storage.damage import Unreadable
from tinysns.storage.integrity import expected_tables
from tinysns.storage.lookups import Lookups
from tinysns.storage.schema import StateError, connect
from tinysns.storage.state import StateMachine

USERS, POSTS_EACH, PAGE_BYTES = ("ann", "bob", "cyd"), 60, 4096
POSTS = len(USERS) * POSTS_EACH - 1


@pytest.fixture(scope="module", params=[True, False], ids=["page checksums", "earlier release"])
def has_page_checksums(request: pytest.FixtureRequest) -> bool:
    return request.param


@pytest.fixture(scope="module")
def intact(tmp_path_factory: pytest.TempPathFactory, has_page_checksums: bool) -> bytes:
    """A backup with rows in every table."""
    folder = tmp_path_factory.mktemp("intact")
    with closing(StateMachine.create(folder / "state", CLUSTER)) as machine:
        log = Log(machine)
        log.login(*USERS, "dee")
        log.follow("bob", "ann"), log.follow("bob", "cyd"), log.unfollow("bob", "cyd")
        firsts = [log.post(user, *(f"post {n} of {user} " + "é" * 100 for n in range(POSTS_EACH))) for user in USERS]
        log.do(Deletion("ann", firsts[0] + 1)), log.do(Register("dee", b"\1" * 32))
    if not has_page_checksums:
        remove_checksums(machine.database())
    backups.make(folder / "state", folder / "backup.db", 1, 0)
    return (folder / "backup.db").read_bytes()


@pytest.fixture
def backup(intact: bytes, tmp_path: Path) -> Path:
    (path := tmp_path / "my backup.db").write_bytes(intact)
    return path


def flipped(data: bytes, places: range, count: int) -> Iterator[bytes]:
    chance = random.Random(1)
    for _ in range(count):
        copy = bytearray(data)
        copy[chance.choice(places)] ^= 1 << chance.randrange(8)
        yield bytes(copy)


def restore_and_use(backup: Path) -> None:
    """Run every kind of query and write. Any exception would end a master."""
    shutil.rmtree(data := backup.with_name("data"), ignore_errors=True)
    data.mkdir()
    backups.prepare(data, backup, "new", 0)
    backups.begin(data, data / "state")
    with closing(StateMachine.open(data / "state", "new")) as machine, closing(Lookups(machine)) as lookups:
        index = machine.applied_index + 1
        machine.apply([entry(index, *(Command(1, number, Login("ann")) for number in range(1, 14)))], index)
        log = Log(machine, session=2)
        log.login("eve", "fay"), log.follow("eve", "fay"), log.unfollow("eve", "fay")
        log.do(Deletion("eve", log.post("eve", "new"))), log.do(Register("fay", b"\2" * 32))
        for user in USERS:
            lookups.timeline(user, 0, POSTS), lookups.lists(user, 1000), lookups.deletions(user, (0, 0), index, 10)
        lookups.digest()


def test_no_flipped_bit_passes_the_check_of_a_backup(intact: bytes, backup: Path) -> None:
    everywhere, header, trailer = range(len(intact)), range(100), range(len(intact) - 47, len(intact))
    for places in (everywhere, header, trailer):
        for data in flipped(intact, places, 100):
            backup.write_bytes(data)
            with pytest.raises(StateError, match="wrong checksum"):
                backups.check(backup)


@pytest.mark.seconds
def test_without_a_checksum_a_flipped_bit_is_found_or_harmless_and_can_be_salvaged(backup: Path) -> None:
    backup_file.unseal(backup)
    data, salvaged = backup.read_bytes(), backup.with_name("salvaged.db")
    schema = range(data.index(b"CREATE") - 20, PAGE_BYTES)
    ends_of_pages = [end - n for end in range(2 * PAGE_BYTES, len(data), PAGE_BYTES) for n in range(1, 60)]
    found = []
    for corrupt in flipped(data, schema, 60):
        backup.write_bytes(corrupt)
        with suppress(StateError):
            restore_and_use(backup)
    for corrupt in flipped(data, ends_of_pages, 60):
        backup.write_bytes(corrupt)
        try:
            backups.check(backup)
        except StateError:
            found.append(backups.salvage(backup, salvaged)[0].posts)
            salvaged.replace(backup)
        restore_and_use(backup)
    assert len(found) > 10
    assert sorted(found)[len(found) // 4] >= POSTS - 1


FLAWS = {
    "invalid text": "UPDATE posts SET text = CAST(x'ef6c' AS TEXT) WHERE text LIKE 'post 7 of bob%'",
    "an invalid name": "UPDATE accounts SET name = CAST(x'ef6c' AS TEXT)",
    "a wrong type": "UPDATE posts SET text = x'00' WHERE text LIKE 'post 7 of bob%'",
    "a negative time": "UPDATE posts SET time_unix_ns = -1 WHERE text LIKE 'post 7 of bob%'",
    "a position beyond the log": "UPDATE posts SET position = 1 << 60 WHERE text LIKE 'post 7 of bob%'",
    "an unknown outcome": "UPDATE sessions SET answers = x'0f00000000000000'",
    "a renamed column": "ALTER TABLE sessions RENAME answers TO answerz",
    "a renamed last column": "ALTER TABLE sessions RENAME owner TO ownez",
    "an invalid value next to later columns": f"{LATER_SCHEMA} UPDATE users SET since = -1 WHERE name = 'dee'",
    "an added column without a default": """
        DROP TABLE accounts;
        CREATE TABLE accounts(name TEXT PRIMARY KEY, token_sha256 BLOB NOT NULL, later NOT NULL) WITHOUT ROWID
    """,
    "an index that disagrees with its table": """
        DROP INDEX post_keys; CREATE INDEX post_keys ON posts(upper(author), position);
        PRAGMA writable_schema = ON;
        UPDATE sqlite_master SET sql = 'CREATE INDEX post_keys ON posts(author, position)' WHERE name = 'post_keys'
    """,
    "an index that lacks rows": """
        DROP INDEX post_keys; CREATE INDEX post_keys ON posts(author, position) WHERE author != 'bob';
        PRAGMA writable_schema = ON;
        UPDATE sqlite_master SET sql = 'CREATE INDEX post_keys ON posts(author, position)' WHERE name = 'post_keys'
    """,
}
FOUND_BY_QUICK_CHECK = (
    "a renamed column",
    "a renamed last column",
    "an added column without a default",
    "an index that lacks rows",
)


@pytest.mark.parametrize("flaw", FLAWS)
def test_backups_restores_snapshots_and_starts_find_the_same_flaws(
    backup: Path, machine: StateMachine, tmp_path: Path, has_page_checksums: bool, flaw: str
) -> None:
    """With right page checksums, only a bug or an edit can cause such a flaw, so copies skip the full check."""
    backup_file.unseal(backup)
    index = backups.check(backup).applied_index
    run_script(backup, FLAWS[flaw])
    with closing(StateMachine.create(tmp_path / "other", CLUSTER)) as other:
        database = other.database()
    shutil.copy(backup, database)
    if has_page_checksums and flaw not in FOUND_BY_QUICK_CHECK:
        backups.make(tmp_path / "other", sealed := tmp_path / "sealed.db", 1, 0)
        assert sns_backup("--verify", sealed)[0] == 0
    else:
        with pytest.raises(Unreadable, match=f"^{database} is damaged.*back up another host"):
            backups.make(tmp_path / "other", tmp_path / "new.db", 1, 0)
        with pytest.raises(StateError, match=r"cannot use the received snapshot.* is damaged"):
            stage(machine, backup, index)
        backup_file.seal(sealed := Path(shutil.copy(backup, tmp_path / "sealed.db")))
        with pytest.raises(Unreadable, match="--salvage"):
            backups.check(sealed)
    status, output = sns_backup("--verify", "--full", sealed)
    assert (status, "--salvage" in output) == (1, True)
    with pytest.raises(Unreadable, match="--salvage"):
        backups.prepare(tmp_path, backup, "new", 0)  # it has no SHA-256
    if flaw != "a renamed column":  # no master gets that far
        with closing(StateMachine.open(tmp_path / "other", CLUSTER)) as other, pytest.raises(Unreadable):
            other.check()
    assert backups.salvage(database, tmp_path / "new.db")[0].posts >= POSTS - 1
    restore_and_use(tmp_path / "new.db")


def test_what_an_operator_or_a_later_release_has_added_is_no_flaw(backup: Path) -> None:
    backup_file.unseal(backup)
    run_script(backup, "CREATE TABLE notes(x); CREATE INDEX mine ON posts(text); ALTER TABLE meta ADD COLUMN mine TEXT")
    run_script(backup, LATER_SCHEMA)
    assert backups.check(backup).posts == POSTS
    salvaged, losses = backups.salvage(backup, backup.with_name("salvaged.db"))
    assert (salvaged.posts, losses.incomplete_tables) == (POSTS, [])
    restore_and_use(backup)


def sns_backup(*words: object) -> tuple[int, str]:
    result = CliRunner().invoke(main, ["backup", *map(str, words)], catch_exceptions=False)
    return result.exit_code, result.output


def test_a_backup_is_an_sqlite_file_and_its_verification_changes_nothing(intact: bytes, backup: Path) -> None:
    status, output = sns_backup("--verify", backup)
    assert (status, json.loads(output)["posts"], json.loads(output)["has_checksum"]) == (0, POSTS, True)
    with closing(sqlite3.connect(backup)) as database:
        assert database.execute("SELECT * FROM pragma_integrity_check, pragma_journal_mode").fetchall() == [
            ("ok", "delete")
        ]
    assert ([*backup.parent.iterdir()], backup.read_bytes()) == ([backup], intact)


def test_a_backup_can_be_verified_on_windows(backup: Path) -> None:
    command = (sys.executable, Path(__file__).parents[1] / "like_windows.py", "backup", "--verify", backup)
    assert json.loads(subprocess.check_output(command))["posts"] == POSTS


def tar_of(data: bytes) -> bytes:
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as archive:
        (member := tarfile.TarInfo("backup.db")).size = len(data)
        archive.addfile(member, io.BytesIO(data))
    return packed.getvalue()


def foreign(_: bytes) -> bytes:
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("CREATE TABLE notes(text)")
        return database.serialize()


WRONG_FILES: dict[str, Callable[[bytes], bytes]] = {
    "is encrypted with ansible-vault; give": lambda data: b"$ANSIBLE_VAULT;1.1;AES256\n" + data.hex().encode(),
    "is truncated: it has 40,960 of": lambda data: data[: 10 * PAGE_BYTES],
    "is truncated: it has only 10 bytes; copy": lambda data: data[:10],
    "does not end with its checksum, so it was truncated": lambda data: data[:-10],
    "does not end with its checksum, so it was truncated or extended": lambda data: data + b"\n",
    "is empty; copy": lambda _: b"",
    "is not a backup of Tiny SNS: it is no SQLite database; unpack": lambda _: b"posts\n",
    "is not a backup of Tiny SNS: it is the SQLite database of another program; use": foreign,
    "has a wrong checksum": lambda data: data[:-PAGE_BYTES] + bytes(PAGE_BYTES),
}


@pytest.mark.parametrize("cause", WRONG_FILES)
def test_a_wrong_file_gets_one_sentence_with_its_name_and_the_cause(intact: bytes, backup: Path, cause: str) -> None:
    backup.write_bytes(WRONG_FILES[cause](intact))
    status, output = sns_backup("--verify", backup)
    assert (status, output.count("\n")) == (1, 1)
    assert f"{backup} {cause}" in output
    if cause.startswith("is encrypted"):
        assert sns_backup("--salvage", backup, backup.with_name("salvaged.db")) == (status, output)


@pytest.mark.parametrize("pack", [gzip.compress, lzma.compress, bz2.compress, tar_of])
def test_a_packed_backup_gets_the_advice_to_unpack_it(intact: bytes, backup: Path, pack: Callable) -> None:
    backup.write_bytes(pack(intact))
    for arguments in (("--verify", backup), ("--salvage", backup, backup.with_name("salvaged.db"))):
        status, output = sns_backup(*arguments)
        assert (status, output.count("\n"), str(backup) in output, "unpack it" in output) == (1, 1, True, True)


@pytest.mark.parametrize("is_stock", [True, False], ids=["sqlite3", "apsw"])
def test_an_edited_backup_is_salvaged_whole(backup: Path, has_page_checksums: bool, is_stock: bool) -> None:
    with closing(sqlite3.connect(backup) if is_stock else connect(backup, read_only=False)) as database, database:
        database.execute("DELETE FROM posts WHERE author = 'cyd'")
    assert "--salvage" in sns_backup("--verify", backup)[1]
    if os.geteuid() == 0:  # as with sudo in the operator's home
        os.chown(backup.parent, 1234, -1)
    status, output = sns_backup("--salvage", backup, salvaged := backup.with_name("salvaged.db"))
    # The module sqlite3 has broken the checksum of the first page, on which all tables depend.
    suspect = sorted(expected_tables()) if has_page_checksums and is_stock else []
    assert (status, json.loads(output.splitlines()[-1])["incomplete_tables"]) == (0, suspect)
    with closing(sqlite3.connect(backup)) as old, closing(sqlite3.connect(salvaged)) as new:
        if suspect:
            old.execute("INSERT INTO lost_entries SELECT applied_index, 0 FROM meta")
        for table, columns in expected_tables().items():
            names = ", ".join(name for name in columns if has_page_checksums or name != "has_checksums")
            query = f"SELECT {names} FROM {table}"
            assert sorted(new.execute(query)) == sorted(old.execute(query)), table
    assert (salvaged.stat().st_mode & 0o777, salvaged.stat().st_uid) == (0o600, backup.parent.stat().st_uid)
    restore_and_use(salvaged)


@pytest.mark.parametrize("has_users", [True, False])
def test_a_salvage_reads_around_lost_pages_and_reports_them(backup: Path, has_users: bool) -> None:
    if not has_users:
        lose_first_page(backup, "users")
    data = bytearray(backup.read_bytes())
    for user in ("ann", "cyd"):
        start = data.index(f"post 25 of {user}".encode()) // PAGE_BYTES * PAGE_BYTES
        data[start : start + PAGE_BYTES] = bytes(PAGE_BYTES)
    backup.write_bytes(data)
    status, output = sns_backup("--salvage", backup, salvaged := backup.with_name("salvaged.db"))
    assert (status, "rows of posts" in output, f"of about {POSTS} posts" in output) == (0, True, True)
    assert POSTS - 2 * 22 <= backups.check(salvaged).posts < POSTS
    assert backup.read_bytes() == data


def test_a_salvage_reports_rows_that_a_scan_skips_without_an_error(intact: bytes, backup: Path) -> None:
    data = bytearray(intact)
    data[data.index(b"dee" + b"\1" * 32) // PAGE_BYTES * PAGE_BYTES + 4] ^= 1  # the number of cells in that page
    backup.write_bytes(data)
    assert backups.salvage(backup, backup.with_name("salvaged.db"))[1].incomplete_tables == ["accounts"]


@pytest.mark.parametrize(
    ("lost", "said", "estimated"),
    [
        (["posts"], f"saved 0 of about {POSTS} posts", (4, 1, POSTS)),
        (["post_keys"], f"saved {POSTS} of about {POSTS} posts", (4, 1, POSTS)),
        (["posts", "post_keys"], "saved 0 posts; no estimate", (4, 1, None)),
        (["follows"], "of about 1 follows", (4, 1, POSTS)),
        (["users"], "saved 3 of about 4 users", (4, 1, POSTS)),  # dee has neither posts nor follows
    ],
)
def test_a_salvage_says_how_much_it_lost(backup: Path, lost: list[str], said: str, estimated: tuple[int, ...]) -> None:
    for name in lost:
        lose_first_page(backup, name)
    status, output = sns_backup("--salvage", backup, salvaged := backup.with_name("salvaged.db"))
    summary = json.loads(output.splitlines()[-1])
    assert (status, said in output) == (0, True), output
    assert summary["estimated"] == dict(zip(("users", "follows", "posts"), estimated, strict=True))
    assert summary["rebuilt_users"] == (3 if lost == ["users"] else 0)
    restore_and_use(salvaged)
