"""A process that locks the state is named in the error. Writes continue when it releases the lock."""

import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from unittest import mock

import pytest

from tests.replication.cluster import running
from tests.storage.edits import edit
from tests.storage.logs import CLUSTER, Log
from tests.waiting import until
from tinysns.domain.writes import Login, Outcome
from tinysns.replication.interface import NotServing
from tinysns.storage import failed_writes, state
from tinysns.storage.schema import StateLocked, connect
from tinysns.storage.state import StateMachine

pytestmark = pytest.mark.seconds

_SOMEBODY = """
import sqlite3, sys
database = sqlite3.connect(sys.argv[1], isolation_level=None)
for statement in sys.argv[2:]:
    database.execute(statement).fetchone()
print("done", flush=True)
sys.stdin.read()
"""


@contextmanager
def somebody(database: Path, *statements: str) -> Iterator[int]:
    """Has done this and sits there; gives their pid."""
    command = (sys.executable, "-c", _SOMEBODY, str(database), *statements)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == b"done\n"
        yield process.pid
        process.communicate()


def test_the_holder_of_a_lock_is_named_and_nothing_changes(machine: StateMachine) -> None:
    log = Log(machine)
    log.login("ann")
    with somebody(machine.database(), "BEGIN IMMEDIATE") as pid:
        with pytest.raises(StateLocked, match=rf"python\S* \(pid {pid}\) holds a lock on the state, .*-readonly"):
            log.do(Login("bob"))
        assert machine.applied_index == 1
    log = Log(machine, session=2)
    log.login("bob")


def test_the_holder_of_a_lock_that_blocks_a_migration_is_named(
    machine: StateMachine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("tinysns.storage.database.connect", partial(connect, busy_seconds=0.05))
    edit(machine.database(), "DROP TABLE accounts")
    machine.close()
    folder = machine.database().parents[1]
    with (
        somebody(machine.database(), "BEGIN IMMEDIATE") as pid,
        pytest.raises(StateLocked, match=rf"\(pid {pid}\) holds a lock on the state"),
    ):
        StateMachine.open(folder, CLUSTER)
    StateMachine.open(folder, CLUSTER).close()


@pytest.mark.parametrize(
    "statements",
    [("PRAGMA locking_mode = EXCLUSIVE", "DELETE FROM users"), ("DELETE FROM users", "BEGIN IMMEDIATE")],
    ids=["it blocks reads", "it can change the files while the start compares them"],
)
def test_a_start_waits_for_a_lock_and_then_names_its_holder(machine: StateMachine, statements: tuple[str, ...]) -> None:
    Log(machine).login("ann")
    machine.close()
    folder = machine.database().parents[1]
    with ExitStack() as holder:
        pid = holder.enter_context(somebody(machine.database(), *statements))
        with (
            mock.patch.object(failed_writes, "_LOCK_WAIT_SECONDS", 0.05),
            pytest.raises(StateLocked, match=rf"\(pid {pid}\) holds a lock on the state"),
        ):
            StateMachine.open(folder, CLUSTER)
        with mock.patch("time.sleep", side_effect=lambda _: holder.close()):
            StateMachine.open(folder, CLUSTER).close()


async def test_a_master_reports_a_locked_state_and_continues_afterwards(tmp_path: Path) -> None:
    async with running(tmp_path, 1) as cluster:
        leader = await cluster.settled()
        await leader.write(5, 1, Login("ann"))
        leader.state.commit()  # the event loop cannot do it while `somebody` waits for the lock
        with somebody(leader.state.database(), "BEGIN IMMEDIATE") as pid:
            with pytest.raises(NotServing, match=rf"h1: .*\(pid {pid}\) holds a lock on the state"):
                await leader.write(5, 2, Login("bob"), seconds=60)
            assert leader.replica.view.leads
        await until(lambda: not leader.replica.problem, "it serves again")
        assert (await leader.write(5, 2, Login("bob"), seconds=60)).outcome is Outcome.DONE


def test_a_process_that_keeps_the_write_ahead_log_from_ending_is_named(
    machine: StateMachine, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(state, "WAL_LIMIT_BYTES", 100_000)
    log = Log(machine)
    log.login("ann")
    with somebody(machine.database(), "BEGIN", "SELECT * FROM users") as pid:
        for _ in range(20):
            log.post("ann", "x" * 60_000)
        machine.checkpoint()
        assert f"(pid {pid}) reads the state; close it" in caplog.text
        caplog.clear()
    log.post("ann", "x")
    machine.checkpoint()
    assert not caplog.text
    assert machine.database().with_name("sns.db-wal").stat().st_size < 100_000
