"""The log's folder stays small after any number of kills, and the status gives its true size."""

import secrets
import shutil
from pathlib import Path

import pytest
import raftnode
from nodes import Member, Process, free_addresses, leading, running

from tests.waiting import wait_until

pytestmark = [pytest.mark.cluster, pytest.mark.tier("main")]

MIB = 1 << 20
SMALL_FILES = {"file_mb": 1, "keep_mb": 4}
COMPACTED_BYTES = 7 * MIB  # at most four files stay, and a slow disk makes a file exceed its size by a whole batch


@pytest.fixture
def peers(tmp_path: Path) -> dict[int, str]:
    raftnode.found(str(tmp_path / "1"), [1])
    return free_addresses(1)


def sizes(folder: Path) -> dict[str, int]:
    return {file.name: file.stat().st_size for file in (folder / "1").iterdir()}


def grow_and_kill(folder: Path, peers: dict[int, str], incarnation: int, applied: int, *, compacts: bool) -> int:
    """Write 10 MiB, and return the applied index."""
    member = Process(folder, 1, peers, incarnation, applied=applied, **SMALL_FILES)
    try:
        leading([member])
        for _ in range(10):
            before = member.ask()["applied"]
            for _ in range(21):
                member.ask(propose=[secrets.token_urlsafe(37_500)])  # the log cannot compress it
            wait_until(lambda: member.ask()["pending"] == 0 and member.ask()["applied"] > before)  # noqa: B023
        if compacts:
            wait_until(lambda: member.ask()["log_bytes"] > 9 * MIB)  # it is measured only a few times a second
            member.ask(compact=1)
            wait_until(lambda: member.ask()["log_bytes"] <= COMPACTED_BYTES)
        return int(member.ask()["applied"])
    finally:
        member.kill()


def test_kills_leave_no_files_behind(tmp_path: Path, peers: dict[int, str]) -> None:
    applied = 0
    for incarnation in (1, 2, 3):
        applied = grow_and_kill(tmp_path, peers, incarnation, applied, compacts=True)
        assert sum(sizes(tmp_path).values()) <= COMPACTED_BYTES


def test_a_start_deletes_the_files_before_a_gap_and_counts_the_others(tmp_path: Path, peers: dict[int, str]) -> None:
    applied = grow_and_kill(tmp_path, peers, 1, 0, compacts=True)
    needed = set(sizes(tmp_path))
    for name in (f"{1:016}.raftlog", f"{3:016}.raftlog", f"{1:016}.raftlog.reserved", f"{3:016}.raftlog.reserved"):
        shutil.copy(min((tmp_path / "1").glob("*.raftlog")), tmp_path / "1" / name)

    with running(Member(tmp_path, 1, peers, 2, applied, **SMALL_FILES)) as (member,):
        assert needed <= set(sizes(tmp_path))
        assert min(name for name in sizes(tmp_path) if "raftlog" in name) > f"{4:016}"
        wait_until(lambda: member.node.status().log_bytes == sum(sizes(tmp_path).values()))


def test_a_log_that_has_lost_a_file_keeps_all_others(tmp_path: Path, peers: dict[int, str]) -> None:
    applied = grow_and_kill(tmp_path, peers, 1, 0, compacts=False)
    (tmp_path / "1" / f"{3:016}.raftlog").unlink()
    names = set(sizes(tmp_path))

    with pytest.raises(raftnode.Unusable):
        Member(tmp_path, 1, peers, 2, applied, **SMALL_FILES)
    assert set(sizes(tmp_path)) == names


def test_names_that_raft_engine_ignores_are_no_gap(tmp_path: Path, peers: dict[int, str]) -> None:
    (tmp_path / "1" / "99.raftlog").touch()
    (tmp_path / "1" / f"{99:016}.raftlog").mkdir()
    names = set(sizes(tmp_path))

    with running(Member(tmp_path, 1, peers)):
        assert names <= set(sizes(tmp_path))
