"""A page with a wrong checksum reaches no query and no copy, and each file that we write has right checksums."""

import random
import shutil
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path

import pytest

from tests.storage.logs import CLUSTER, Log, digest, stage
from tests.storage.plans import recording
from tests.storage.shell import read_with_sqlite3
from tinysns.domain.writes import Deletion
from tinysns.storage import backups, checksums, pages
from tinysns.storage.checksums import PAGE_BYTES, SCAN_PAGES
from tinysns.storage.damage import QUERY_ERRORS, Unreadable
from tinysns.storage.layout import database_in_force
from tinysns.storage.lookups import Lookups
from tinysns.storage.recovery import log_of
from tinysns.storage.schema import connect_empty, connect_unchanging
from tinysns.storage.snapshots import BadCopy
from tinysns.storage.state import StateMachine

SHORT = [f"short {n:03} " + "s" * 100 for n in range(300)]
LONG = "begin " + "a" * 10_000 + " middle " + "b" * 10_000 + " end"
LARGE_POSTS = 320  # 19 MB, more than the largest cache of a connection that writes

Flip = tuple[int, int]  # the byte of the file, and its bit
KINDS = ("leaf", "inner", "overflow", "last overflow", "checksum", "page 1", "free")
FLIPS = (*KINDS, *(f"bit {bit} of the reserved size" for bit in range(8)))


def fill(machine: StateMachine) -> Log:
    log = Log(machine)
    log.login("ann", "bob"), log.follow("bob", "ann")
    log.post("ann", *SHORT, LONG)
    log.do(Deletion("ann", log.post("ann", "f" * 30_000)))  # leaves free pages
    return log


@pytest.fixture(scope="module")
def intact(tmp_path_factory: pytest.TempPathFactory) -> Path:
    with closing(StateMachine.create(folder := tmp_path_factory.mktemp("intact"), CLUSTER)) as machine:
        fill(machine)
    return folder


@pytest.fixture
def folder(intact: Path, tmp_path: Path) -> Path:
    return shutil.copytree(intact, tmp_path / "corrupt")


@pytest.fixture(scope="module")
def flips(intact: Path) -> dict[str, Flip]:
    """Flips that leave a valid database, as far as possible, so that only a checksum finds them."""
    content = (path := database_in_force(intact)).read_bytes()
    with closing(connect_unchanging(path)) as database:
        root = database.execute("SELECT rootpage FROM sqlite_schema WHERE name = 'posts'").get
    inner = (root - 1) * PAGE_BYTES
    trunk = (int.from_bytes(content[32:36]) - 1) * PAGE_BYTES  # of the list of free pages
    leaf = content.index(b"short 299")
    assert (content[inner], content[leaf - leaf % PAGE_BYTES]) == (2, 10)  # the types of the pages
    places = {
        "leaf": leaf,
        "inner": content.index(b"short", inner, inner + PAGE_BYTES),
        "overflow": content.index(b" middle "),
        "last overflow": content.index(b"b end"),
        "checksum": leaf | (PAGE_BYTES - 1),
        "page 1": 80,  # unused
        "free": (int.from_bytes(content[trunk + 8 : trunk + 12]) - 1) * PAGE_BYTES + 100,
    }
    chance = random.Random(127)
    found = [(places[kind], chance.randrange(5)) for kind in KINDS] + [(20, bit) for bit in range(8)]
    return dict(zip(FLIPS, found, strict=True))


def flip(path: Path, at: int, bit: int) -> None:
    with path.open("r+b") as file:
        file.seek(at)
        (byte,) = file.read(1)
        file.seek(at)
        file.write(bytes([byte ^ 1 << bit]))


def texts(lookups: Lookups) -> list[str]:
    return [post.text for post in lookups.newest("bob", 1000).posts]


def first_wrong_page(path: Path) -> int | None:
    content = path.read_bytes()
    pages = (content[start : start + PAGE_BYTES] for start in range(0, len(content) - PAGE_BYTES + 1, PAGE_BYTES))
    with closing(connect_empty()) as verifier:
        return next(
            (n for n, page in enumerate(pages) if not verifier.execute("SELECT verify_checksum(?)", (page,)).get), None
        )


@contextmanager
def opened(folder: Path, on_bad_disk: Callable = lambda _: None) -> Iterator[tuple[StateMachine, Lookups]]:
    with closing(StateMachine.open(folder, CLUSTER)) as machine, closing(Lookups(machine, on_bad_disk)) as lookups:
        yield machine, lookups


@pytest.mark.parametrize("is_open", [False, True], ids=["closed", "open"])
@pytest.mark.parametrize("kind", FLIPS)
def test_a_flipped_bit_is_found_and_reaches_no_query_snapshot_or_backup(
    folder: Path, flips: dict[str, Flip], tmp_path: Path, kind: str, is_open: bool
) -> None:
    reported = list[Exception]()
    with ExitStack() as stack:
        if is_open:
            machine, lookups = stack.enter_context(opened(folder, reported.append))
            assert sorted(texts(lookups)) == [LONG, *SHORT]
            with lookups.view() as view:
                pooled = view.database
            pooled.release_memory()  # as if other pages had displaced these from its cache
        flip(database_in_force(folder), *flips[kind])
        if kind == "free":  # a copy of the rows does not read it
            assert backups.make(folder, tmp_path / "backup.db", 1, 0).posts == len(SHORT) + 1
        else:
            with pytest.raises(Unreadable, match="back up another host"):
                backups.make(folder, tmp_path / "backup.db", 1, 0)
        if not is_open:
            if flips[kind][0] < PAGE_BYTES:
                with pytest.raises(Unreadable):
                    StateMachine.open(folder, CLUSTER)
                return
            machine, lookups = stack.enter_context(opened(folder, reported.append))
        for count in (1, 2):  # if it was open: with a connection from the pool, then with a new one
            if kind == "free":
                assert sorted(texts(lookups)) == [LONG, *SHORT]
                continue
            with pytest.raises((*QUERY_ERRORS, Unreadable)):
                texts(lookups)
            assert [*map(type, reported)] == [Unreadable] * count
        with pytest.raises(Unreadable):
            machine.copy_to(tmp_path / "snapshot.db")
        assert not (tmp_path / "snapshot.db").exists()
        assert machine.has_wrong_page(0)
        with pytest.raises(Unreadable):
            machine.check()


@pytest.mark.parametrize("kind", ["leaf", "page 1", "bit 0 of the reserved size", "bit 3 of the reserved size"])
def test_no_write_gives_a_corrupt_page_a_right_checksum(folder: Path, flips: dict[str, Flip], kind: str) -> None:
    with opened(folder) as (machine, _):
        flip(machine.database(), *flips[kind])
        machine._opened.writer.release_memory()
        for _ in range(2):
            with pytest.raises(Unreadable):
                Log(machine, session=2).post("ann", "next to the corrupt one")
    assert first_wrong_page(machine.database()) == flips[kind][0] // PAGE_BYTES


def test_each_flipped_bit_of_the_header_is_reported_as_corruption(folder: Path) -> None:
    """Any other error would keep the master from repairing itself."""
    chance = random.Random(127)
    for at in range(100):
        flip(database_in_force(folder), at, bit := chance.randrange(8))
        with pytest.raises(Unreadable):
            StateMachine.open(folder, CLUSTER)
        flip(database_in_force(folder), at, bit)


def test_a_query_that_fails_at_its_start_leaves_no_connection_open(folder: Path) -> None:
    """A repair replaces the file while the error, which refers to the connection, is still alive."""
    reported = list[Exception]()
    with opened(folder, reported.append) as (machine, lookups):
        for at in (80, 20):
            flip(machine.database(), at, 0)
            with suppress(*QUERY_ERRORS, Unreadable):
                texts(lookups)
            flip(machine.database(), at, 0)
    assert len(reported) == 2
    assert not log_of(machine.database()).exists()  # the last connection removes it


@pytest.mark.parametrize("kind", FLIPS)
def test_a_received_snapshot_with_a_flipped_bit_is_rejected(
    folder: Path, flips: dict[str, Flip], machine: StateMachine, tmp_path: Path, kind: str
) -> None:
    with opened(folder) as (sender, _):
        index = sender.copy_to(snapshot := tmp_path / "snapshot.db")
    stage(machine, snapshot, index)
    flip(snapshot, *flips[kind])
    with pytest.raises(BadCopy, match="is damaged"):
        stage(machine, snapshot, index)


@pytest.mark.parametrize("kind", FLIPS)
def test_a_salvage_reads_past_a_wrong_checksum_and_names_its_table(
    folder: Path, flips: dict[str, Flip], tmp_path: Path, kind: str
) -> None:
    flip(database_in_force(folder), *flips[kind])
    contents, losses = backups.salvage(database_in_force(folder), tmp_path / "salvaged.db")
    if kind in KINDS:
        assert contents.posts == len(SHORT) + 1
    else:  # the reserved size decides where a long text continues
        assert contents.posts >= len(SHORT)
    if flips[kind][0] >= PAGE_BYTES:
        assert losses.incomplete_tables == ([] if kind == "free" else ["posts"])
    else:
        assert "posts" in losses.incomplete_tables


def test_a_torn_page_that_the_write_ahead_log_replaces_is_no_alarm(folder: Path, tmp_path: Path) -> None:
    """A power cut has interrupted a checkpoint in the middle of each page."""
    with opened(folder) as (machine, _):
        Log(machine, session=2).post("ann", *SHORT)
        expected, old = digest(machine), machine.database().read_bytes()
        torn = database_in_force(shutil.copytree(folder, tmp_path / "torn"))
    new = machine.database().read_bytes()
    halves = range(0, len(new), size := PAGE_BYTES // 2)
    torn.write_bytes(b"".join((old if at % PAGE_BYTES else new)[at : at + size].ljust(size, b"\0") for at in halves))
    assert first_wrong_page(torn) == 0
    backups.make(tmp_path / "torn", tmp_path / "backup.db", 1, 0)
    with opened(tmp_path / "torn") as (machine, lookups), lookups.view():  # a query does not prevent the copy
        assert machine.has_wrong_page(0)
        assert digest(machine) == expected
        stage(machine, tmp_path / "snapshot.db", machine.copy_to(tmp_path / "snapshot.db"))
        machine.check()
        assert not machine.has_wrong_page(0)


def test_each_large_file_that_we_write_has_right_checksums_and_is_plain_sqlite(
    machine: StateMachine, tmp_path: Path
) -> None:
    """SQLite writes the pages of a file that exceeds its cache before the header, which announces the checksums."""
    log = fill(machine)
    machine.tidy()
    log.post("ann", *["x" * 60_000] * LARGE_POSTS)  # it stays in the write-ahead log
    snapshot, backup, salvaged = (tmp_path / f"{name}.db" for name in ("snapshot", "backup", "salvaged"))
    staged = stage(machine, snapshot, machine.copy_to(snapshot))
    backups.make(tmp_path / "state", backup, 1, 0)
    backups.salvage(backup, salvaged)
    backups.prepare(tmp_path, Path(shutil.copy(backup, tmp_path / "restored.db")), "new", 0)
    machine.tidy()
    files = (snapshot, staged.folder / "sns.db", backup, salvaged, tmp_path / "restoring/sns.db", machine.database())
    query = "SELECT count(*), has_checksums, (SELECT * FROM pragma_integrity_check) FROM posts, meta"
    assert read_with_sqlite3(query, *files) == [[[len(SHORT) + 1 + LARGE_POSTS, 1, "ok"]]] * len(files)
    for path in files:
        with closing(connect_unchanging(path)) as database:
            assert checksums.is_verifying(database), path
        assert first_wrong_page(path) is None, path
    machine.check()
    flip(machine.database(), machine.database().stat().st_size - 100, 0)
    wrong = [first for first in range(0, machine.page_count, SCAN_PAGES) if machine.has_wrong_page(first)]
    assert wrong == [(machine.page_count - 1) // SCAN_PAGES * SCAN_PAGES]


def test_a_deleted_text_is_in_neither_the_file_nor_its_log(machine: StateMachine) -> None:
    log = Log(machine)
    log.login("ann")
    secrets = ["secret " * repeats for repeats in (10, 300, 8000)]
    log.post("ann", *SHORT)
    first = log.post("ann", *secrets)
    machine.tidy()
    assert b"secret" in machine.database().read_bytes()
    for position in (*range(first, first + len(secrets)), log.post("ann", "a secret that only the log has")):
        log.do(Deletion("ann", position))
    machine.tidy()
    assert b"secret" not in machine.database().read_bytes()
    assert log_of(machine.database()).read_bytes() == b""


def test_queries_for_followers_read_only_their_index(log: Log, lookups: Lookups) -> None:
    log.login("ann", "bob"), log.follow("bob", "ann")
    with recording() as recorded, lookups.view() as view:
        assert pages.count_names(view, pages.Names.FOLLOWERS, "ann", "") == 1
        pages.names(view, pages.Names.FOLLOWERS, "ann", "", "", 5)
    queries = [one.sql for one in recorded if "follows" in one.sql]
    assert len(queries) == 2
    for sql in queries:
        plan = view.database.execute(f"EXPLAIN QUERY PLAN {sql}", defaultdict(int)).fetchall()
        assert any("COVERING INDEX followers" in step[3] for step in plan), plan


def test_an_emptied_file_is_corrupt_and_not_that_of_another_release(tmp_path: Path) -> None:
    with closing(StateMachine.create(tmp_path, CLUSTER)) as state:
        database = state.database()
    database.write_bytes(b"")
    with pytest.raises(Unreadable, match="it is empty"):
        StateMachine.open(tmp_path, CLUSTER)
