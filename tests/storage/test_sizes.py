"""Posts take as much disk space as docs/operations.md says."""

import random
import re
from contextlib import closing
from pathlib import Path

import pytest

from tests.storage.logs import Log, entry, item_entry
from tinysns.domain.writes import Command, Deletion, Login
from tinysns.storage.schema import connect

PAGE = Path(__file__).parents[2] / "docs/operations.md"
AUTHORS = [f"user{n}" for n in range(10)]


def stated() -> dict[int, int]:
    """Return the bytes on disk, by the bytes of the text."""
    section = PAGE.read_text().partition("## Disk space")[2].partition("\n#")[0]
    rows = re.findall(r"^\| (\d+) \| (\d+) \|$", section.replace(",", ""), re.MULTILINE)
    return {int(text): int(disk) for text, disk in rows}


def file_bytes(log: Log) -> int:
    log.machine.checkpoint()
    return log.machine.database().stat().st_size


@pytest.mark.parametrize("text_bytes", [100, 280, 900, 1100, 4000, 5500, 65536])
def test_a_post_takes_the_stated_disk_space(log: Log, text_bytes: int) -> None:
    log.login(*AUTHORS)
    before, batch = file_bytes(log), ["x" * text_bytes] * max(1, 5000 // text_bytes)
    for author in AUTHORS * 10:
        log.post(author, *batch)
    measured = (file_bytes(log) - before) / (10 * len(AUTHORS) * len(batch))
    assert stated().get(text_bytes) == pytest.approx(measured, rel=0.1)


@pytest.mark.parametrize(("proof", "stated_bytes"), [(b"", 35), (bytes(32), 70)])
def test_a_key_takes_the_stated_disk_space(log: Log, proof: bytes, stated_bytes: int) -> None:
    assert "takes about 35 bytes, or 70 with a token" in PAGE.read_text()
    before, index, rng = file_bytes(log), 1 << 30, random.Random(0)
    keys = (Command(rng.getrandbits(64), 1, Login("ann"), proof=proof) for _ in range(10_000))
    log.machine.apply([entry(index, *keys)], index)
    assert (file_bytes(log) - before) / 10_000 == pytest.approx(stated_bytes, rel=0.1)


def test_a_deletion_takes_the_stated_disk_space(log: Log) -> None:
    stated_bytes = int(re.search(r"deletion of a post keeps about (\d+) bytes", PAGE.read_text())[1])
    log.machine.apply([entry(index := 500_000, Command(9, 1, Login("late")))], index)  # larger numbers take more
    log.login(*AUTHORS)
    firsts = {author: log.post(author, *["x"] * 500) for author in AUTHORS}
    for n in range(500):
        index = log.machine.applied_index + 1
        data = b"".join(item_entry(index, Deletion(author, first + n))[1] for author, first in firsts.items())
        log.machine.apply([(index, data)], index)
    with closing(connect(log.machine.database(), read_only=True)) as database:
        query = "SELECT sum(pgsize) FROM dbstat WHERE name LIKE 'delet%'"
        assert database.execute(query).fetchone()[0] / 5000 == pytest.approx(stated_bytes, rel=0.1)
