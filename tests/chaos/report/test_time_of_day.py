"""Each fault on the page has the time of day that `sns logs` shows on its host, on whichever machine it is reported."""

import json
import re
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path

import pytest

from chaos.hosts.clock import HostClock
from chaos.report import build
from chaos.report.html import time_of_day
from tests.chaos.factories import RECORD, S
from tests.chaos.runs import unpack
from tinysns.cli.logs import LogLine, shown
from tinysns.runtime.recent_log import Entry

FAULT = RECORD.faults[0]
AT = 1_798_761_599.0625  # in the last second of 2026, in UTC


@pytest.fixture
def set_zone() -> Iterator[Callable[[str], None]]:
    with pytest.MonkeyPatch.context() as patch:

        def set_to(zone: str) -> None:
            patch.setenv("TZ", zone)
            time.tzset()

        yield set_to
    time.tzset()


def test_the_time_is_that_of_sns_logs_on_a_host_in_another_zone(set_zone: Callable[[str], None]) -> None:
    set_zone("HOST-5:30")
    logged = shown(LogLine("h1", Entry(AT, "master", 1, "INFO", "text")), as_json=False)
    set_zone("RUNNER+8")
    clock = HostClock(round(AT * 1e4) * 10**5 - 7 * S, zone=timezone(timedelta(hours=5, minutes=30)))
    fault = replace(FAULT, time_of_day=clock.time_of_day(7 * S))
    set_zone("READER-1")
    assert time_of_day("2026-12-31T15:00:00-08:00", fault) == "2027-01-01 05:29:59.062 +0530"
    assert "2027-01-01 05:29:59.062 h1 " in logged


def test_a_record_without_the_zone_of_the_host_uses_that_of_the_runner(set_zone: Callable[[str], None]) -> None:
    set_zone("READER-1")
    fault = replace(FAULT, host_clock=str(AT))
    assert time_of_day("2026-12-31T15:00:00-08:00", fault) == "2026-12-31 15:59:59.062 -0800"
    assert time_of_day("", fault) == "2026-12-31 23:59:59.062 +0000"


def test_a_fault_that_was_not_injected_has_no_time() -> None:
    assert time_of_day(RECORD.started, replace(FAULT, host_clock="")) == ""


@pytest.mark.seconds
@pytest.mark.usefixtures("empty_picture")
def test_each_fault_of_an_earlier_release_has_its_time_on_the_page(tmp_path: Path) -> None:
    folder = unpack("0.4.0", tmp_path)
    clocks = [float(fault["host_clock"]) for fault in json.loads((folder / "report.json").read_text())["faults"]]
    build(folder)
    times = re.findall(r"<time>(.*?)\.\d{3} \+0000</time>", (folder / "report.html").read_text())
    assert times == [f"{datetime.fromtimestamp(clock, UTC):%Y-%m-%d %H:%M:%S}" for clock in clocks]
    assert len(times) == 4
