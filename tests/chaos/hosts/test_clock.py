"""The instant of a signal is right on a host whose clock is wrong."""

import time
from datetime import datetime

import pytest

from chaos.hosts.clock import HostClock, read_clock
from tests.chaos.factories import MS, S
from tests.chaos.fake_hosts import FakeHosts


@pytest.mark.parametrize("ahead_ns", [0, 3600 * S, -3600 * S])
def test_the_instant_is_within_the_stated_error(ahead_ns: int) -> None:
    host = FakeHosts()
    host.clock_ahead_ns = ahead_ns
    clock = read_clock(host)
    before_ns, host_ns, after_ns = time.monotonic_ns(), time.time_ns() + ahead_ns, time.monotonic_ns()
    at_ns, error_ns = clock.instant(f"{host_ns // S}.{host_ns % S:09d}", before_ns - S, after_ns + S)
    assert error_ns == clock.error_ns > 0
    assert before_ns - error_ns <= at_ns <= after_ns + error_ns


@pytest.mark.parametrize("seconds", ["1003600.05", "996400.05"])
def test_after_a_jump_of_the_clock_the_error_is_the_time_of_the_command(seconds: str) -> None:
    clock = HostClock(ahead_ns=999_990 * S, error_ns=MS)
    assert clock.instant("1000000.05", 10 * S, 10 * S + 200 * MS) == (10 * S + 50 * MS, MS)
    assert clock.instant(seconds, 10 * S, 10 * S + 200 * MS) == (10 * S, 200 * MS)


def test_the_time_of_day_is_that_of_the_clock_and_the_zone_of_the_host() -> None:
    host = FakeHosts()
    host.clock_ahead_ns = 3600 * S
    clock = read_clock(host)
    assert clock.time_of_day(86_400 * S + 999_999_999 - clock.ahead_ns) == "1970-01-02T05:30:00.999+05:30"
    shown = datetime.fromisoformat(clock.time_of_day(time.monotonic_ns()))
    assert shown.timestamp() == pytest.approx(time.time() + 3600, abs=60)
