"""Log lines that clients cause are limited and counted."""

import logging

import pytest

from tinysns.runtime.log_limit import PAUSE_SECONDS, LogLimit


def test_the_first_line_is_logged_at_once_and_the_next_has_the_count(
    caplog: pytest.LogCaptureFixture,
) -> None:
    now = [0.0]
    strangers = LogLimit(logging.getLogger("test"), lambda: now[0])
    for n in range(1000):
        strangers.warn(f"refused {n}")
    assert [r.getMessage() for r in caplog.records] == ["refused 0"]
    now[0] = PAUSE_SECONDS
    strangers.warn("refused again")
    assert caplog.records[-1].getMessage() == "refused again (the last of 1000, 1001 in all)"
    assert strangers.count == 1001
