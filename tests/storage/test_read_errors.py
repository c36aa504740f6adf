"""SQLite reports a failed read like damage. So each message names both causes, and the disk before any remedy."""

import os
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import apsw
import pytest

from tests.storage.logs import CLUSTER, Log, lose_first_page, stage
from tinysns.storage import backups
from tinysns.storage.lookups import Lookups
from tinysns.storage.schema import StateError
from tinysns.storage.state import StateMachine

BOTH_CAUSES = r"is damaged or its disk cannot read it [^;]*; [^;]*dmesg"


@contextmanager
def failing_reads(path: Path) -> Iterator[None]:
    """Let the kernel answer reads from the open file with EIO, as it does for memory that is not mapped."""
    descriptors = [int(link.name) for link in Path("/proc/self/fd").iterdir() if link.resolve() == path.resolve()]
    originals = {descriptor: os.dup(descriptor) for descriptor in descriptors}
    with open("/proc/self/mem", "rb") as memory:
        for descriptor in descriptors:
            os.dup2(memory.fileno(), descriptor)
    try:
        yield
    finally:
        for descriptor, original in originals.items():
            os.dup2(original, descriptor)
            os.close(original)


def test_a_failed_read_of_a_query_names_the_disk(log: Log) -> None:
    log.login("ann")
    reported: list[Exception] = []
    with (
        closing(Lookups(log.machine, reported.append)) as lookups,
        suppress(apsw.Error),
        lookups.view(),
        failing_reads(log.machine.database()),
    ):
        lookups.token_of("ann")
    with pytest.raises(StateError, match=BOTH_CAUSES):
        raise reported[0]


def test_a_failed_read_of_a_write_names_the_disk_and_the_data_stays_usable(log: Log, tmp_path: Path) -> None:
    log.login("ann")
    with failing_reads(log.machine.database()), pytest.raises(StateError, match=BOTH_CAUSES):
        log.post("ann", "x")
    log.machine.close()
    with closing(StateMachine.open(tmp_path / "state", CLUSTER)) as again:
        again.check()


def test_a_failed_read_of_a_check_names_the_disk(log: Log) -> None:
    log.login("ann")
    with failing_reads(log.machine.database()), pytest.raises(StateError, match=BOTH_CAUSES):
        log.machine.check()


@pytest.mark.parametrize("table", ["meta", "posts"])
def test_backups_and_snapshots_name_both_causes(machine: StateMachine, tmp_path: Path, table: str) -> None:
    with closing(StateMachine.create(tmp_path / "other", CLUSTER)) as other:
        path = other.database()
    lose_first_page(path, table)
    with pytest.raises(StateError, match=BOTH_CAUSES):
        backups.make(tmp_path / "other", tmp_path / "backup.db", 0, 0)
    with pytest.raises(StateError, match=f"{BOTH_CAUSES}.*another backup"):
        backups.check(path)
    with pytest.raises(StateError, match=BOTH_CAUSES):
        stage(machine, path, 0)
