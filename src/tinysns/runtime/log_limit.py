"""A rate limit for log lines that clients or peers can cause as often as they like."""

import logging
import time
from collections.abc import Callable

PAUSE_SECONDS = 10.0


class LogLimit:
    """The rate limit for one kind of line: one in PAUSE_SECONDS, with the number of lines that it stands for."""

    def __init__(self, log: logging.Logger, clock: Callable[[], float] = time.monotonic) -> None:
        self._log, self._clock = log, clock
        self._logged_at: float | None = None
        self._suppressed = 0
        self.count = 0
        """all lines, logged or not"""

    def warn(self, sentence: str) -> None:
        """Log a warning, unless there was one in the last PAUSE_SECONDS."""
        if (more := self._more()) is not None:
            self._log.warning("%s%s", sentence, more)

    def filter(self, record: logging.LogRecord) -> bool:
        """Limit the lines of another logger, of any level. For Logger.addFilter."""
        if (more := self._more()) is None:
            return False
        record.msg, record.args = f"{record.getMessage()}{more}", ()
        return True

    def _more(self) -> str | None:
        """Return the text to add to the line, or None if the line must not be logged."""
        self.count += 1
        now = self._clock()
        if self._logged_at is not None and now - self._logged_at < PAUSE_SECONDS:
            self._suppressed += 1
            return None
        more = f" (the last of {self._suppressed + 1}, {self.count} in all)" if self._suppressed else ""
        self._logged_at, self._suppressed = now, 0
        return more
