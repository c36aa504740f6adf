"""A damaged write-ahead log gives the right state or is reported. A kill or a power cut is never taken for damage."""

import contextlib
import random
import shutil
import sqlite3
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.storage.logs import CLUSTER, digest, entry
from tinysns.domain.writes import Command, Follow, Login, Post
from tinysns.storage import backups
from tinysns.storage.damage import Unreadable
from tinysns.storage.database import Database, remove_write_ahead_log
from tinysns.storage.state import StateMachine
from tinysns.storage.views import Views

pytestmark = pytest.mark.seconds

PAGE_BYTES, SECTOR_BYTES = 4096, 512
HEADER_BYTES, FRAME_BYTES = 32, 24 + PAGE_BYTES
DATABASE, LOG = "0/sns.db", "0/sns.db-wal"
WRITES = [Login("ann"), Login("bob"), Follow("bob", "ann")]
WRITES += [Post(author, ("x" * 700,) * 10) for author in ("ann", "bob")]
WRITES += [Login("cid"), Post("bob", ("z",)), Follow("cid", "ann"), Post("ann", ("z",))]
ENTRIES = [entry(n, Command(1, n, write)) for n, write in enumerate(WRITES, 1)]
# The entries that an earlier checkpoint has copied. The others let the file grow, or fit into its pages.
BEFORE_GROWTH, AFTER_GROWTH = 4, 5

Files = dict[str, bytes]


@dataclass(frozen=True)
class History:
    """The files of one state, as a kill leaves them at several moments."""

    earlier: Files  # after the earlier checkpoint
    committed: Files  # after the last commit
    copying: Files  # when SQLite begins to copy the last commits
    copied: Files
    digest: tuple[int, str]


def files_of(folder: Path) -> Files:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def record(
    folder: Path, finish: Callable[[StateMachine], object], copied: int = AFTER_GROWTH, *, with_query: bool = False
) -> History:
    """`with_query`: a query keeps the last commit from being copied, and with it the page of the applied index."""
    copying = Files()
    copy = Database.copy_to_database

    def keep_and_copy(database: Database, mode: str) -> None:
        copying.update(files_of(folder))
        copy(database, mode)

    with contextlib.ExitStack() as stack:
        machine = stack.enter_context(contextlib.closing(StateMachine.create(folder, CLUSTER)))
        for one in ENTRIES[:copied]:
            machine.apply([one], one[0])
        machine.checkpoint()
        earlier = files_of(folder)
        for one in ENTRIES[copied:]:
            if with_query and one is ENTRIES[-1]:
                stack.enter_context(stack.enter_context(contextlib.closing(Views(machine))).view())
            machine.apply([one], one[0])
        committed = files_of(folder)
        stack.enter_context(pytest.MonkeyPatch.context()).setattr(Database, "copy_to_database", keep_and_copy)
        finish(machine)
        return History(earlier, committed, copying, files_of(folder), digest(machine))


@pytest.fixture(params=[(StateMachine.checkpoint, AFTER_GROWTH), (StateMachine.tidy, BEFORE_GROWTH)])
def history(tmp_path: Path, request: pytest.FixtureRequest) -> History:
    return record(tmp_path / "recorded", *request.param)


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr("os.fsync", lambda _: None)  # these tests open hundreds of states
    return tmp_path / "state"


def put(folder: Path, files: Files) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    (folder / "0").mkdir(parents=True)
    for name, content in files.items():
        (folder / name).write_bytes(content)


def replayed(folder: Path, files: Files) -> tuple[int, str]:
    put(folder, files)
    return replay(StateMachine.open(folder, CLUSTER))


def replay(machine: StateMachine) -> tuple[int, str]:
    """Apply the rest of the log, close the state, and return its digest."""
    machine._opened.writer.execute("PRAGMA synchronous = OFF")
    with contextlib.closing(machine):
        machine.apply(ENTRIES, len(ENTRIES))
        return digest(machine)


def frames(log: bytes) -> list[int]:
    """Return the offsets of the frames that have the salt of the header."""
    return [at for at in range(HEADER_BYTES, len(log), FRAME_BYTES) if log[at + 8 : at + 16] == log[16:24]]


def flipped(files: Files, at: int) -> Files:
    log = files[LOG]
    return files | {LOG: log[:at] + bytes([log[at] ^ 1]) + log[at + 1 :]}


def flips(files: Files) -> Iterator[Files]:
    """Yield the files with one wrong bit: in the header, in the salt of a frame, and in the page of each frame."""
    offsets = frames(files[LOG])
    for at in (0, 16, 24, offsets[0] + 8, offsets[-1] + 8, *(at + 99 for at in offsets)):
        yield flipped(files, at)


def interrupted_copies(history: History) -> Iterator[Files]:
    """Yield the files after each page that a checkpoint writes. It writes them in the order of their numbers."""
    old, new = history.copying[DATABASE], history.copied[DATABASE]
    for end in range(PAGE_BYTES, len(new) + 1, PAGE_BYTES):
        if new[end - PAGE_BYTES : end] != old[end - PAGE_BYTES : end]:
            yield history.copying | {DATABASE: new[:end] + old[end:]}


def torn(old: bytes, new: bytes, chance: random.Random, unit_bytes: int) -> bytes:
    """Return a file of which only some writes have reached the disk."""
    share, old = chance.choice((0.5, 0.9)), old.ljust(len(new), b"\0")
    starts = range(0, len(new), unit_bytes)
    return b"".join((new if chance.random() < share else old)[at : at + unit_bytes] for at in starts)


def assert_right_or_reported(folder: Path, files: Files, right: tuple[int, str]) -> None:
    reported = 0
    for damaged in flips(files):
        put(folder, damaged)
        try:
            machine = StateMachine.open(folder, CLUSTER)
        except Unreadable:
            reported += 1
        else:
            assert replay(machine) == right
    assert reported


def test_damage_after_a_checkpoint_is_reported(tmp_path: Path, folder: Path) -> None:
    history = record(tmp_path / "recorded", StateMachine.checkpoint)
    assert_right_or_reported(folder, history.copied, history.digest)


def test_damage_after_a_checkpoint_that_a_query_has_limited_is_reported(tmp_path: Path, folder: Path) -> None:
    history = record(tmp_path / "recorded", StateMachine.checkpoint, with_query=True)
    assert_right_or_reported(folder, history.copied, history.digest)


def test_damage_after_an_interrupted_checkpoint_is_reported(history: History, folder: Path) -> None:
    for files in interrupted_copies(history):
        assert_right_or_reported(folder, files, history.digest)


def test_damage_that_leaves_a_whole_state_is_repaired_by_the_replay(tmp_path: Path, folder: Path) -> None:
    history = record(tmp_path / "recorded", StateMachine.checkpoint)
    for files in (*flips(history.committed), flipped(history.copied, 0), flipped(history.copied, HEADER_BYTES + 99)):
        assert replayed(folder, files) == history.digest


def test_nothing_uses_or_changes_a_state_with_a_damaged_log(tmp_path: Path, folder: Path) -> None:
    copied = record(tmp_path / "recorded", StateMachine.checkpoint).copied
    damaged = flipped(copied, frames(copied[LOG])[-1] + 99) | {"left over": b""}
    put(folder, damaged)
    for use in (
        lambda: StateMachine.open(folder, CLUSTER),
        lambda: remove_write_ahead_log(folder / DATABASE, 1 << 40),
        lambda: backups.make(folder, tmp_path / "backup.db", 0, 0.0),
    ) * 2:
        with pytest.raises(Unreadable, match=r"sns.db-wal is damaged .*dmesg.* rebuild this member"):
            use()
        with contextlib.closing(sqlite3.connect(f"file:{folder / DATABASE}?mode=ro", uri=True)) as sns_sql:
            sns_sql.execute("SELECT * FROM meta").fetchall()
    index = {"0/sns.db-shm": b""}  # SQLite rebuilds it for each first connection
    assert files_of(folder) | index == damaged | index


def test_a_kill_in_a_commit_or_a_checkpoint_is_no_damage(history: History, folder: Path) -> None:
    old, new = history.earlier[LOG], history.committed[LOG]
    ends = [at + written for at in frames(new) for written in (0, 24, 2000)]
    commits = (history.committed | {LOG: new[:end] + old[end:]} for end in ends)
    for files in (*commits, *interrupted_copies(history), history.copied):
        assert replayed(folder, files) == history.digest


@pytest.mark.parametrize("unit_bytes", [SECTOR_BYTES, PAGE_BYTES])
def test_a_power_cut_in_a_commit_or_a_checkpoint_is_no_damage(history: History, folder: Path, unit_bytes: int) -> None:
    """SQLite syncs the header of the log before its frames, and the log before a copy. Other files can be outdated."""
    chance = random.Random(unit_bytes)
    old, new = history.earlier[LOG], history.committed[LOG]
    moments = (history.earlier, history.committed, history.copying)
    for _ in range(10):
        log = new[:HEADER_BYTES] + torn(old, new, chance, unit_bytes)[HEADER_BYTES:]
        assert replayed(folder, chance.choice(moments[:2]) | {LOG: log}) == history.digest
        database = torn(history.copying[DATABASE], history.copied[DATABASE], chance, unit_bytes)
        assert replayed(folder, chance.choice(moments) | {LOG: new, DATABASE: database}) == history.digest
        copied = {name: history.copied[name] for name in (DATABASE, LOG)}
        assert replayed(folder, chance.choice(moments) | copied) == history.digest
