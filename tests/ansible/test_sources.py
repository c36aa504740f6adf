"""The check of a member that is to supply a snapshot, on real databases. test_lost_hosts.py has the playbook's part."""

import json
import runpy
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.ansible.playbook import REPOSITORY
from tests.storage.edits import run_script
from tests.storage.logs import CLUSTER, Log
from tinysns.domain.events import DataDiffers
from tinysns.storage import wrong_data
from tinysns.storage.state import StateMachine

main = runpy.run_path(str(REPOSITORY / "roles/members/files/check_source.py"))["main"]

Check = Callable[..., str]


@pytest.fixture
def database(tmp_path: Path) -> Iterator[Path]:
    """The database of a running master."""
    StateMachine.create(tmp_path / "state", CLUSTER).close()
    with closing(StateMachine.open(tmp_path / "state", CLUSTER)) as machine:
        log = Log(machine)
        log.login("ann")
        log.post("ann", "hello")
        yield machine.database()


@pytest.fixture
def check(tmp_path: Path, database: Path, capsys: pytest.CaptureFixture[str]) -> Check:
    def problem(*options: str, reserve_mb: int = 0) -> str:
        (tmp_path / "master.toml").write_text(f'data = "{tmp_path}"\nreserve_mb = {reserve_mb}\n')
        main(str(tmp_path / "master.toml"), *options)
        return str(json.loads(capsys.readouterr().out)["problem"])

    return problem


def test_a_corrupt_text_is_found_and_is_not_quoted(check: Check, database: Path) -> None:
    assert check("--serves", "--needs-room") == ""
    run_script(database, "PRAGMA wal_checkpoint(TRUNCATE)")
    with database.open("r+b") as file:
        file.seek(file.read().index(b"hello"))
        file.write(b"jello")
    problem = check("--serves")
    assert ("damaged" in problem, "wrong checksum" in problem, "ello" in problem) == (True, True, False)


def test_a_master_that_does_not_serve_or_whose_data_differs_is_no_source(check: Check, database: Path) -> None:
    assert "does not serve" in check()
    database.with_name("sns.db-differs").write_text("{}")
    assert "its data differs" in check() == check("--serves") == check("--serves", "--only-voter")
    wrong_data.write_mark(database, DataDiffers(table="posts", sides=({1: "h1"}, {2: "h2"})))
    assert ("its data differs" in check("--serves"), check("--serves", "--only-voter")) == (True, "")


def test_a_full_disk_prevents_a_replacement_but_no_removal(check: Check) -> None:
    assert "no room" in check("--serves", "--needs-room", reserve_mb=1 << 40)
    assert check("--serves", reserve_mb=1 << 40) == ""


def test_a_missing_database_is_no_source(check: Check, tmp_path: Path) -> None:
    (tmp_path / "state/current").write_text("7\n")
    assert "cannot be checked" in check("--serves")
