"""The state survives kills, power cuts and long queries. A foreign or damaged state is refused."""

import shutil
import subprocess
import sys
from pathlib import Path

import apsw
import pytest

from tests.storage.applier import ENTRIES, long_log
from tests.storage.edits import edit
from tests.storage.logs import CLUSTER, Log, digest, lose_first_page
from tinysns.storage import disk, state
from tinysns.storage.lookups import Lookups
from tinysns.storage.schema import ForeignState, StateError, UnknownSchema
from tinysns.storage.state import StateMachine


@pytest.mark.seconds
def test_a_replay_after_a_kill_at_any_moment_gives_the_same_state(tmp_path: Path, machine: StateMachine) -> None:
    folder = tmp_path / "killed"
    StateMachine.create(folder, CLUSTER).close()
    log = list(long_log())
    for target in (1, 150, 700, 1501):
        command = [sys.executable, "-m", "tests.storage.applier", str(folder)]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
            assert process.stdout is not None
            try:
                reported = next(index for line in process.stdout if (index := int(line)) >= target)
            finally:
                process.kill()
        killed = StateMachine.open(folder, CLUSTER)
        assert killed.applied_index >= reported
        killed.close()
    killed = StateMachine.open(folder, CLUSTER)
    killed.apply(log, ENTRIES)
    machine.apply(log, ENTRIES)
    assert digest(killed) == digest(machine)
    killed.close()


def test_a_checkpoint_is_synced_even_if_a_query_holds_the_file(
    tmp_path: Path, machine: StateMachine, log: Log, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A power cut keeps what was synced: here the database as it was made, and the write-ahead log at its sync."""
    cut = tmp_path / "cut"
    shutil.copytree(machine.database().parent.parent, cut, ignore=shutil.ignore_patterns("*-shm", "*-wal"))

    def sync_and_keep(path: Path) -> None:
        disk.sync_file(path)
        shutil.copy(path, cut / "0" / path.name)

    monkeypatch.setattr(state, "sync_file", sync_and_keep)
    log.login("ann")
    lookups = Lookups(machine)
    with lookups._views.view():
        log.login("bob", "cid")
        promised = machine.checkpoint()
        promised_digest = digest(machine)
        log.login("dan")
    lookups.close()
    assert promised == 3
    survivor = StateMachine.open(cut, CLUSTER)
    assert digest(survivor) == promised_digest
    survivor.close()


def test_the_write_ahead_log_does_not_grow_for_ever(
    machine: StateMachine, log: Log, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(state, "WAL_LIMIT_BYTES", 100_000)
    write_ahead_log = machine._opened.write_ahead_log
    log.login("ann", "bob")
    lookups = Lookups(machine)
    with lookups._views.view():
        log.post("bob", *("x" * 1000,) * 200)
        assert machine.checkpoint() == machine.applied_index  # cannot empty it now, and does not wait for it either
        assert write_ahead_log.stat().st_size > 100_000
    log.post("bob", "x")
    assert machine.checkpoint() == machine.applied_index
    assert write_ahead_log.stat().st_size == 0
    log.follow("ann", "bob")
    log.post("bob", "last")
    assert [post.text for post in lookups.timeline("ann", 0, 9).posts] == ["last"]
    lookups.close()


def test_no_checkpoint_runs_on_a_fully_copied_write_ahead_log(
    machine: StateMachine, log: Log, monkeypatch: pytest.MonkeyPatch
) -> None:
    begun = list[str]()
    machine._opened.checkpointer.trace_v2(
        apsw.SQLITE_TRACE_STMT, lambda event: begun.append(event["sql"]) if "wal_checkpoint" in event["sql"] else None
    )
    assert machine.checkpoint() == 0
    assert begun == [], "whoever had the state open before may have copied it"

    def commit_meanwhile(path: Path) -> None:
        monkeypatch.undo()
        log.login("bob")
        disk.sync_file(path)

    log.login("ann")
    monkeypatch.setattr(state, "sync_file", commit_meanwhile)
    assert machine.checkpoint() == 1
    assert len(begun) == 1
    assert machine.checkpoint() == 2
    assert len(begun) == 1, "bob is copied already"
    monkeypatch.setattr(state, "WAL_LIMIT_BYTES", 0)
    log.login("cid")
    assert machine.checkpoint() == 3
    assert len(begun) == 2


def test_an_interrupted_creation_is_repeated(tmp_path: Path) -> None:
    images = []

    def keep(step: str) -> None:
        images.append(step)
        shutil.copytree(tmp_path / "state", tmp_path / step)

    StateMachine.create(tmp_path / "state", CLUSTER, keep).close()
    assert images == ["placed", "placed durably", "pointed"]
    for step in images[:2]:
        with pytest.raises(StateError, match="there is no state"):
            StateMachine.open(tmp_path / step, CLUSTER)
        StateMachine.create(tmp_path / step, CLUSTER).close()
    for step in images:
        machine = StateMachine.open(tmp_path / step, CLUSTER)
        assert machine.applied_index == 0
        machine.close()


def test_a_state_is_never_replaced_by_an_empty_one(machine: StateMachine, tmp_path: Path) -> None:
    with pytest.raises(StateError, match="not replaced by an empty one"):
        StateMachine.create(tmp_path / "state", CLUSTER)


def test_a_state_of_another_cluster_is_refused(machine: StateMachine, tmp_path: Path) -> None:
    machine.close()
    with pytest.raises(ForeignState, match="belongs to cluster 4e9d, not to 77aa"):
        StateMachine.open(tmp_path / "state", "77aa")


@pytest.mark.parametrize(
    ("pragma", "why"), [("user_version = 9", "schema version 9"), ("application_id = 1", "not a state of Tiny SNS")]
)
def test_an_unknown_schema_is_refused(machine: StateMachine, tmp_path: Path, pragma: str, why: str) -> None:
    machine.close()
    edit(machine.database(), f"PRAGMA {pragma}")
    with pytest.raises(UnknownSchema, match=why):
        StateMachine.open(tmp_path / "state", CLUSTER)


@pytest.mark.parametrize("content", ["", "7\n", "../elsewhere\n", "\0" * 4096, "x" * 4096], ids=lambda c: repr(c[:9]))
def test_a_dangling_pointer_is_reported_and_nothing_is_removed(
    machine: StateMachine, tmp_path: Path, content: str
) -> None:
    machine.close()
    (tmp_path / "state" / "current").write_text(content)
    with pytest.raises(StateError, match="holds no state") as raised:
        StateMachine.open(tmp_path / "state", CLUSTER)
    assert len(str(raised.value)) < len(str(tmp_path)) + 200
    assert machine.database().exists()


@pytest.mark.parametrize("table", ["sqlite_schema", "users", "posts"])
def test_a_damaged_file_is_reported_with_the_remedy(log: Log, tmp_path: Path, table: str) -> None:
    log.login("ann")
    log.machine.close()
    lose_first_page(log.machine.database(), table)
    with pytest.raises(StateError, match=r"sns.db is damaged .*; .*dmesg.* rebuild this member"):
        Log(StateMachine.open(tmp_path / "state", CLUSTER), session=2).post("ann", "x")  # nothing reads posts before
