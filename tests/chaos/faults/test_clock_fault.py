"""Undoing a clock fault leaves the clock right. The clock is a double, because tests must not set the real one."""

import ast
from pathlib import Path

import pytest

from chaos.faults import clock_on_host, on_host
from tests.chaos.factories import MS, S

BOOT_NS = 1_700_000_000 * S + 440 * MS


class Clocks:
    """Replaces the module `time`."""

    CLOCK_REALTIME, CLOCK_BOOTTIME = 0, 7
    boot_ns, uptime_ns = BOOT_NS, 90 * S + 260 * MS

    def time_ns(self) -> int:
        return self.boot_ns + self.uptime_ns

    def clock_gettime_ns(self, _: int) -> int:
        return self.uptime_ns

    def clock_settime_ns(self, _: int, now_ns: int) -> None:
        self.boot_ns = now_ns - self.uptime_ns


@pytest.mark.parametrize("seconds", [3600, -3600])
def test_the_clock_is_right_after_two_injections_and_two_undos(
    seconds: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(clock_on_host, "time", clocks := Clocks())
    for ahead in (seconds, seconds, 0, 0):
        clock_on_host.main(str(tmp_path / "boot"), "save")
        clocks.uptime_ns += 7_321 * MS
        clock_on_host.main(str(tmp_path / "boot"), "set", str(ahead))
        assert clocks.boot_ns == BOOT_NS + ahead * S


def test_the_scripts_for_hosts_have_the_syntax_of_python_3_9() -> None:
    for script in (clock_on_host, on_host):
        ast.parse(Path(script.__file__).read_text(), feature_version=(3, 9))
