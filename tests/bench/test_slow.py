"""The benchmark of lasting faults finds a planted wait of known length, and none without a cause."""

import subprocess
import sys
from collections.abc import Callable

import pytest

from bench.slow.waits import PAUSE_SECONDS, Call, Waits
from chaos.measures.recovery import FACTOR, MARGIN_MS, MIN_SECONDS

USUAL = 0.01


def calls(seconds_at: Callable[[float], float], fails_until: float = 0) -> list[Call]:
    """Return the calls of a client, around a fault from second 0 to 30."""
    found, now = [], -3.0
    while now < 30:
        ended = min(30, now + (USUAL if now < 0 else seconds_at(now)))
        found.append(Call(now, ended, 0 <= now < fails_until))
        now = ended + PAUSE_SECONDS
    return found


def row(follower: list[Call], full_at: float = 0) -> dict[str, str]:
    return Waits({"writer": calls(lambda _: USUAL), "follower": follower}, 0, full_at, 30).row()


def recovered(follower: list[Call], full_at: float = 0) -> str:
    return row(follower, full_at)["recovered, s"]


def test_the_limit_is_that_of_the_chaos_report() -> None:
    limit = FACTOR * USUAL + MARGIN_MS / 1000
    assert recovered(calls(lambda _: limit - 0.001)) == "0"
    assert recovered(calls(lambda _: limit + 0.001)) == "never (follower)"
    assert row(calls(lambda _: 0.099))["under 100 ms, s"] == "0"
    assert row(calls(lambda _: 0.101))["under 100 ms, s"] == "never (follower)"


def test_a_short_fault_is_too_short_to_tell() -> None:
    assert recovered(calls(lambda _: USUAL), full_at=31 - MIN_SECONDS) == "too short to tell"


def test_recovery_counts_from_the_full_fault_to_the_end_of_the_wait() -> None:
    follower = calls(lambda now: max(USUAL, 4 - now))
    assert [recovered(follower, full_at) for full_at in (0, 3, 5)] == ["4.0 (follower)", "1.0 (follower)", "0"]


def test_a_relapse_counts_if_it_outlasts_the_good_time_before_it() -> None:
    assert recovered(calls(lambda now: max(USUAL, (2 if now < 5 else 9) - now))) == "9.0 (follower)"
    assert recovered(calls(lambda now: max(USUAL, (2 if now < 5 else 7) - now))) == "2.0 (follower)"


def test_failed_calls_wait_for_the_next_success() -> None:
    found = row(calls(lambda _: USUAL, fails_until=4))
    assert found["recovered, s"] == "4.0 (follower)"
    assert found["follower, ms"].startswith("10 / 10 / 3,9")


def test_a_single_late_call_shows_only_as_the_longest_wait() -> None:
    found = row(calls(lambda now: 0.2 if 28 < now < 28.1 else USUAL))
    assert found["recovered, s"] == "0"
    assert found["follower, ms"].endswith("/ 200")


def test_many_quick_calls_do_not_hide_that_late_ones_fill_the_time() -> None:
    assert recovered(calls(lambda now: 0.7 if now % 1 < 0.1 else USUAL)) == "never (follower)"


def test_a_call_without_an_end_is_no_recovery() -> None:
    assert recovered(calls(lambda _: 100)) == "never (follower)"


def test_quick_failures_are_no_recovery() -> None:
    assert recovered(calls(lambda _: USUAL, fails_until=30)) == "never (follower)"


@pytest.mark.cluster
@pytest.mark.programs
@pytest.mark.minutes
def test_a_run_shows_the_planted_delay_of_all_disks(tmp_path_factory: pytest.TempPathFactory) -> None:
    output = tmp_path_factory.mktemp("s")  # short enough for the sockets in it
    options = ("--only=busy-disks", "--only=quorum-control", "--seconds=3", f"--output={output}")
    done = subprocess.run((sys.executable, "-m", "bench", "slow", *options), capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    headings, _, cells = (line.split(" | ") for line in (output / "slow.md").read_text().splitlines()[2:5])
    longest_ms = cells[headings.index("writer, ms")].rpartition(" ")[2]
    assert float(longest_ms.replace(",", "")) >= 400  # a busy machine only adds to it
