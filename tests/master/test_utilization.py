"""A master measures its utilization, and its read rate."""

import time
from pathlib import Path
from unittest import mock

import pytest

from tinysns.master.utilization import MIN_SAMPLE_SECONDS, Meter, Totals, busy_seconds

NOTHING = Totals(0, 0, 0, 0)
AFTER_TWO_SECONDS = {
    "pages": (Totals(1, 0.1, 500, 0), 0.5, 250),
    "pages from a slow disk": (Totals(0.1, 2, 50, 0), 1, 25),
    "deliveries": (Totals(3, 0, 0, 20_000), 1, 500),
    "idle": (NOTHING, 0, 0),
}


@pytest.mark.parametrize("load", AFTER_TWO_SECONDS)
def test_the_utilization_covers_the_time_since_the_last_sample(load: str) -> None:
    totals, *expected = AFTER_TWO_SECONDS[load]
    meter = Meter(iter((NOTHING, totals, totals)).__next__, now=10)
    found = meter.read(12)
    assert [found.share, found.read_rate] == pytest.approx(expected, abs=0.01)
    assert meter.read(12 + MIN_SAMPLE_SECONDS / 2) == found
    assert meter.read(14).share == 0


@pytest.mark.parametrize(("schedstat", "waited_seconds"), [(b"1 7000000000 3\n", 7), (FileNotFoundError(), 0)])
def test_the_wait_for_a_processor_counts_if_the_kernel_reports_it(schedstat: object, waited_seconds: float) -> None:
    with mock.patch.object(Path, "read_bytes", side_effect=[schedstat]):
        assert time.process_time() + waited_seconds <= busy_seconds() <= time.process_time() + waited_seconds
