"""The recent log of a host outlives its processes."""

import json
import logging
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tinysns.domain.events import Elected
from tinysns.runtime import recent_log

log = logging.getLogger("tinysns.test")
ELECTED = Elected(leader="h2", term=3, at=1.0)


@pytest.fixture
def folder(tmp_path: Path) -> Iterator[Path]:
    before, level = list(logging.getLogger().handlers), logging.getLogger().level
    logging.getLogger().setLevel(logging.INFO)
    recent_log.keep(tmp_path, "master")
    yield tmp_path
    logging.getLogger().setLevel(level)
    for handler in set(logging.getLogger().handlers) - set(before):
        logging.getLogger().removeHandler(handler)
        handler.close()


def test_lines_come_back_in_the_order_of_their_times(folder: Path) -> None:
    log.info(ELECTED)
    recent_log.write(folder, recent_log.Entry(1.0, "slave", 7, "WARNING", "the slave (pid 7) has ended"))
    log.error("the disk is gone")
    slave, leader, last = recent_log.read(folder)
    assert (slave.kind, slave.is_bad, leader.is_bad, last.is_bad) == ("slave", True, False, True)
    assert (leader.event, leader.leader, leader.term, leader.pid) == (ELECTED, "h2", 3, os.getpid())


def test_every_user_of_the_host_can_read_the_log(folder: Path) -> None:
    log.info("hello")
    assert (folder / "master.diary").stat().st_mode & 0o777 == 0o644


def test_the_log_stays_small_and_keeps_the_newest_lines(folder: Path) -> None:
    log.info("y" * 2000)
    assert recent_log.read(folder)[0].text.endswith("y ...")
    recent_log.write(folder, recent_log.Entry(5.0, "slave", 1, "INFO", "the first line after a reboot"))
    assert recent_log.complete_since(recent_log.read(folder)) == 5.0
    for number in range(1000):
        log.info("%d %s", number, "x" * 400)
    found = recent_log.read(folder)
    assert 100 < len(found) < 400
    assert found[-1].text.startswith("999 ")
    assert recent_log.complete_since(found) == found[1].at > found[0].at


def test_a_line_that_was_cut_off_is_left_out(folder: Path) -> None:
    log.info("whole")
    with (folder / "master.diary").open("a") as file:
        file.write(json.dumps({"at": 1.0, "new": "field"}) + '\n{"at": 1.5, "ki')
    assert [entry.text for entry in recent_log.read(folder)] == ["whole"]
