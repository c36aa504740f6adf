"""A plugin of pytest that shows progress during long tests: their steps, and which tests still run."""

import os
import threading
import time
from collections.abc import Callable, Iterator

import pytest

_SILENCE_SECONDS = 20.0


class Progress:
    def __init__(self) -> None:
        self._terminal = os.dup(1)  # pytest redirects the original while a test runs
        self._running: dict[str, float] = {}  # when each test began
        self._shown_at = time.monotonic()
        self._ended = threading.Event()

    def show(self, text: str) -> None:
        self._shown_at = time.monotonic()
        os.write(self._terminal, f"\n    {text} ".encode())

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        self._running[nodeid] = time.monotonic()

    def pytest_runtest_logfinish(self, nodeid: str) -> None:
        self._running.pop(nodeid, None)
        self._shown_at = time.monotonic()  # pytest has printed its result

    @pytest.hookimpl(wrapper=True)
    def pytest_runtestloop(self) -> Iterator[None]:
        threading.Thread(target=self._break_silences, name="progress", daemon=True).start()
        try:
            return (yield)
        finally:
            self._ended.set()

    def _break_silences(self) -> None:
        while not self._ended.wait(1.0):
            now = time.monotonic()
            if now - self._shown_at >= _SILENCE_SECONDS:
                names = [
                    f"{test.rpartition('/')[2]} ({now - began:.0f} s)" for test, began in self._running.copy().items()
                ]
                self.show(f"running: {', '.join(names) or 'the collection of tests'}")


def pytest_configure(config: pytest.Config) -> None:
    if not hasattr(config, "workerinput"):  # the main process of xdist prints for its workers
        config.pluginmanager.register(Progress(), "progress-of-tests")


@pytest.fixture
def step(pytestconfig: pytest.Config) -> Callable[[str], None]:
    """Name the next step of a long test. pytest also prints the steps after a failure."""
    progress, began = pytestconfig.pluginmanager.get_plugin("progress-of-tests"), time.monotonic()

    def begin(name: str) -> None:
        print(line := f"{time.monotonic() - began:4.0f} s  {name}")
        if progress:
            progress.show(line)

    return begin
